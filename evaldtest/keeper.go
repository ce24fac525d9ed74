package evaldtest

import (
	"context"
	"errors"
	"net"
	"sync"

	"github.com/evald/evald/server"
)

// The keeper is a goroutine that starts and stops the server, moves its clock and makes connections for all others. Those
// who ask may be in a bubble of testing/synctest, whose channels the server must not touch.

// keep is the keeper. It ends with the server.
func (s *Server) keep() {
	defer close(s.ended)
	for s.run != nil {
		f := <-s.work
		f()
		s.ready <- struct{}{}
	}
}

// ask makes the keeper run f, and returns when it has. It returns false if the server is closed.
func (s *Server) ask(f func()) bool {
	select {
	case s.work <- f:
		<-s.ready
		return true
	case <-s.ended:
		return false
	}
}

// start runs a server, and returns when it has loaded its data and the functions.
func (s *Server) start() error {
	loaded := make(chan struct{})
	o := server.Options{Addr: s.addr, Dir: s.options.Dir, Config: s.options.Config, Clock: s.clock.now, Guest: true,
		OpenStore: s.options.OpenStore, Log: s.options.Log, CallbackFailed: s.callbacks.add}
	if o.OpenStore == nil {
		close(loaded)
	} else {
		end := sync.OnceFunc(func() { close(loaded) })
		o.Loading = func(_, total int) {
			if total == 0 {
				end()
			}
		}
	}
	run, err := server.New(o)
	if err != nil {
		return err
	}
	if s.result == nil { // later starts listen on the same address, which anybody may be reading
		s.addr = run.Addr()
	}
	s.run, s.result = run, make(chan error, 1)
	go func() { s.result <- run.Serve() }()
	select {
	case <-loaded:
		if s.options.Functions != nil {
			err = s.load(s.options.Functions)
		}
		if err != nil {
			s.stop()
		}
		return err
	case err := <-s.result:
		s.run = nil
		return err
	}
}

// stop ends the run.
func (s *Server) stop() error {
	s.run.Close()
	s.run = nil
	return <-s.result
}

// Close stops the server. Its address and its goroutines are free then. It may be called more than once.
func (s *Server) Close() { s.ask(func() { s.stop() }) }

// Restart stops the server and starts it again on the same address. Clients lose their connections. What was in memory is
// lost, and Options.Functions are loaded again; what was on disk is there again.
func (s *Server) Restart() error {
	err := errClosed
	s.ask(func() {
		if err = s.stop(); err == nil {
			err = s.start()
		}
	})
	return err
}

var errClosed = errors.New("evaldtest: the server is closed")

// Dial returns a new connection inside the process, without a socket. The arguments are not used: they make it fit
// where clients take a dialer, such as the Dialer of go-redis.
func (s *Server) Dial(_ context.Context, _, _ string) (conn net.Conn, err error) {
	if !s.ask(func() { conn = s.run.Dial() }) {
		return nil, errClosed
	}
	return conn, nil
}
