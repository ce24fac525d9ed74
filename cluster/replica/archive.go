package replica

// CommittedIndex returns the index of the entry that has the newest durable turn of a server that leads, and all of the
// leaders before it.
func (s *Store) CommittedIndex() uint64 {
	s.n.mu.Lock()
	defer s.n.mu.Unlock()
	return s.n.core.lead.lastApplied
}
