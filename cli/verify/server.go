package verify

// This file talks to one of the two servers.

import (
	"bufio"
	"cmp"
	_ "embed"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/evald/evald/bench/monitorlog"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

//go:embed probe.lua
var probeSource string

// How much of a value probe.lua returns. Dumping a large value after every call would take quadratic time.
const (
	noValues    = "0"
	smallValues = "64"
	allValues   = "-1"
)

const replyTimeout = time.Minute

// Server is a connection to one side of a comparison.
type Server struct {
	Name       string
	Twin       *Server // measures coverage if the server cannot; see coverage.go
	Unmeasured string  // why the coverage is unknown

	conn     net.Conn
	in       *bufio.Reader
	out      []byte
	pending  int // requests in out
	probeSHA string
	monitor  *Server    // nil if MONITOR is not available
	rollback string     // its script-rollback; "no" for Redis
	undo     [][]string // the commands that take back what the replay has set up
	background
	woken
}

// NewServer takes a connection that speaks RESP2. The caller closes it.
func NewServer(name string, conn net.Conn) *Server {
	return &Server{Name: name, conn: conn, in: bufio.NewReaderSize(conn, 64<<10), background: background{fired: map[string]*firing{}}}
}

// send queues a request, and returns the index of its reply.
func (s *Server) send(args ...string) int {
	s.out = respclient.AppendCommand(s.out, args...)
	s.pending++
	return s.pending - 1
}

// exchange returns the replies to the queued requests. Another goroutine writes, since a server may stop reading until it can reply.
func (s *Server) exchange() (replies []reply.Value, err error) {
	s.conn.SetDeadline(time.Now().Add(replyTimeout))
	written := make(chan error, 1)
	go func() {
		_, err := s.conn.Write(s.out)
		written <- err
	}()
	replies = make([]reply.Value, s.pending)
	for i := range replies {
		if replies[i], err = reply.Read(s.in); err != nil {
			s.conn.Close()
			break
		}
	}
	if err = cmp.Or(err, <-written); err != nil {
		return nil, fmt.Errorf("connection to %s: %w", s.Name, err)
	}
	s.out, s.pending = s.out[:0], 0
	return replies, nil
}

// Do runs a command that must succeed.
func (s *Server) Do(args ...string) (reply.Value, error) {
	last := s.send(args...)
	replies, err := s.exchange()
	if err != nil {
		return reply.Value{}, err
	}
	for _, v := range replies {
		if v.Kind == '-' {
			return v, fmt.Errorf("%s on %s: %s", args[0], s.Name, v.Text)
		}
	}
	return replies[last], nil
}

// run is Do without the reply.
func (s *Server) run(args ...string) error {
	_, err := s.Do(args...)
	return err
}

// doWithTwin is Do for a command that changes the server.
func (s *Server) doWithTwin(args ...string) (reply.Value, error) {
	v, err := s.Do(args...)
	if s.Twin != nil {
		if failed := s.Twin.run(args...); failed != nil && err == nil {
			s.Unmeasured = cmp.Or(s.Unmeasured, failed.Error())
		}
	}
	return v, err
}

// Restore takes back what the replay has set up: probes in code, and pauses. With clean it also removes the replay's timers and dead
// letters. conn is a new connection, because an interrupt closes the others. It returns the cron jobs that stay paused.
func (s *Server) Restore(conn net.Conn, clean bool) (paused []string, err error) {
	s.conn, s.in, s.out, s.pending, s.Twin = conn, bufio.NewReader(conn), nil, 0, nil
	if clean {
		err = s.removeJobs()
	}
	for _, args := range s.undo {
		err = cmp.Or(err, s.run(args...))
	}
	paused, failed := s.releaseJobs(clean)
	return paused, cmp.Or(err, failed)
}

// fields returns the fields of a reply that is a map.
func fields(v reply.Value) map[string]reply.Value {
	m := make(map[string]reply.Value, len(v.Elems)/2)
	for i := 0; i+1 < len(v.Elems); i += 2 {
		m[v.Elems[i].Text] = v.Elems[i+1]
	}
	return m
}

// Info runs INFO.
func (s *Server) Info() (reply.Info, error) {
	v, err := s.Do("INFO")
	return reply.ParseInfo(v.Text), err
}

func (v *Verifier) probe(s *Server, keys []monitorlog.Key, values string) []string {
	args := []string{"EVALSHA", s.probeSHA, "0", values, v.types}
	for _, key := range keys {
		large := "0"
		if v.large[key] {
			large = "1"
		}
		args = append(args, strconv.Itoa(key.DB), key.Name, large)
	}
	return args
}

// snapshot is the reply of probe.lua.
type snapshot []reply.Value

// absent is the expiry time of a key that does not exist. One without a TTL has -1.
const absent = -2

func (s snapshot) now() int64              { return integer(s[0]) }
func (s snapshot) expiry(i int) int64      { return integer(s[1+2*i]) }
func (s snapshot) ttl(i int) int64         { return s.expiry(i) - s.now() }
func (s snapshot) value(i int) reply.Value { return s[2+2*i] }
