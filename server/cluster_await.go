package server

// A cluster node listens before it has a store: while its group forms, until its first snapshot has arrived, and while it installs a
// snapshot. The same server then loads the store, so its clients stay connected. Everything here runs on the loop.

import (
	"context"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/engine/command"
)

// awaitedStore is member.store until Options.AwaitStore has returned. Its view has no nodes. View is its only usable method:
// refuseWithoutStore admits no command that needs another.
type awaitedStore struct {
	ClusterStore
	view cluster.View
}

func (a *awaitedStore) View() *cluster.View { return &a.view }

// awaitsStore reports whether the node is still waiting for its store.
func (m *member) awaitsStore() bool {
	_, awaited := m.store.(*awaitedStore)
	return awaited
}

// postponeStore makes the server a follower that knows no other node.
func (s *Server) postponeStore() {
	store := &awaitedStore{view: cluster.View{Syncing: true}}
	s.member.store, s.member.view = store, store.View()
	s.env.Loading, s.env.Redirect, s.progress.start = true, refuseWithoutStore, s.clock.Micros
	if s.opts.Shard != nil || s.opts.SharedValues != nil { // a shard serves nothing until it has the catalog's users
		s.env.Redirect = func(*command.Ctx) error { return command.ErrLoading }
	}
}

// refuseWithoutStore admits only the commands that set up a connection, or that inspect or stop the process. CLUSTER SLOTS is not among
// them, because a client would cache the empty slot map instead of asking another node.
func refuseWithoutStore(x *command.Ctx) error {
	switch x.Spec.FullName() {
	case "info", "role", "shutdown", "command", "command|docs", "command|info", "readonly", "readwrite":
		return nil
	}
	if x.Spec.Group == command.GroupConnection {
		return nil
	}
	return command.ErrLoading
}

// awaitStore serves clients until Options.AwaitStore returns, and then opens the store.
func (s *Server) awaitStore() error {
	if s.opts.AwaitStore == nil {
		return nil
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	result := make(chan error, 1)
	go func() {
		result <- s.opts.AwaitStore(ctx)
		s.Wake()
	}()
	for len(result) == 0 {
		s.tick()
		s.tendConnections()
		if err := s.restrictedTurn(s.timeout(restricted, 0)); err != nil {
			cancel()
			<-result
			return err
		}
	}
	if err := <-result; err != nil {
		return err
	}
	return s.openStore()
}

// tendConnections is the part of the housekeeping that needs no store. The wait may last until an operator adds the node.
func (s *Server) tendConnections() {
	if !s.housekeeping.due() {
		return
	}
	s.listeners.Resume()
	s.tls.endOldHandshakes()
	s.clients.cron()
}
