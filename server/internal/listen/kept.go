package listen

// Kept holds listening sockets between two servers of one process. Meanwhile the kernel queues new connections, so none is refused.
// The zero value is ready for the first server. Only the goroutine that runs the servers may use it.
type Kept struct {
	all     []*Socket
	boundTo [2]string
	closed  bool
}

// Close says that no further server follows. A server that has the sockets at the moment closes them when it ends.
func (k *Kept) Close() {
	for _, l := range k.all {
		l.close()
	}
	*k = Kept{closed: true}
}

// takeOver takes the previous server's sockets, and reports whether there were any. They stay where CONFIG SET has moved them:
// the server gets those settings after its load.
func (ls *Set) takeOver() bool {
	k := ls.Kept
	if k == nil || len(k.all) == 0 {
		return false
	}
	ls.All, ls.boundTo, k.all = k.all, k.boundTo, nil
	return true
}

// handOver leaves the sockets to the next server, and reports whether there is one.
func (ls *Set) handOver() bool {
	k := ls.Kept
	if k == nil || k.closed {
		return false
	}
	if len(ls.All) > 0 { // else the server may have failed before takeOver
		k.all, k.boundTo = ls.All, ls.boundTo
	}
	return true
}
