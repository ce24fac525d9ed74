package redisrepl

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/tcpconn"
	"github.com/evald/evald/internal/wire/respclient"
)

// This file is one connection to a primary. One goroutine reads from it, and another sends acknowledgements.

// Settings describe a connection to a primary.
type Settings struct {
	Addr           string
	TLS            *tls.Config // nil: plain TCP
	User, Password string
	AnnounceIP     string
	AnnouncePort   int
	Timeout        time.Duration // for a primary that is reachable, but sends nothing
	Dir            string        // for temporary files
	Databases      int
	Codecs         engine.ModuleCodecs
	From           Position // without an ID: a full sync
	Failover       bool     // the other side is our replica, and is to become the primary
	Wake           func()   // called after each batch

	// CodecsWith returns the codecs of a server that has only the libraries of a FUNCTION DUMP payload.
	CodecsWith func(libraries []byte) (engine.ModuleCodecs, error)
	// CheckLayout, if set, refuses a value of a full sync that this server would misread.
	CheckLayout func(*rdb.Value) error
}

// Stats count over all sessions of a server.
type Stats struct {
	Received    atomic.Int64 // bytes
	LastReceive atomic.Int64 // unix ms
	SyncBytes   atomic.Int64 // of the latest full sync's RDB file
	SyncKeys    atomic.Int64 // in that file
	SyncSkipped atomic.Value // the rdb.Skipped of that file
	LoadedKeys  atomic.Int64
}

// A Session receives a primary's data until the first error. Any goroutine may call its methods.
type Session struct {
	// Batches must be applied in order. The last one has the step End.
	Batches chan *Batch

	set        Settings
	stats      *Stats
	ctx        context.Context
	cancel     func()
	conn       net.Conn
	pool       sync.Pool
	phase      atomic.Value
	asked      atomic.Bool
	records    bool
	attributes bool
	dialect    rdb.Dialect
	durable    atomic.Int64
	synced     atomic.Int64
	advanced   chan struct{}
}

// transient is an error that another connection may not have.
type transient struct{ error }

// Transient reports whether it makes sense to connect again after a session has ended with err.
func Transient(err error) bool { return errors.As(err, new(transient)) }

// Connect starts a session.
func Connect(set Settings, stats *Stats) *Session {
	s := &Session{Batches: make(chan *Batch, 16), set: set, stats: stats, advanced: make(chan struct{}, 1)}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.pool.New = func() any { return new(Batch) }
	s.phase.Store("connecting")
	go func() {
		defer s.cancel()
		s.deliver(&Batch{Step: End, Err: s.run()})
	}()
	return s
}

// Close ends the session without waiting for its goroutines.
func (s *Session) Close() { s.cancel() }

// Phase returns what precedes the stream: connecting, receiving, checking or loading.
func (s *Session) Phase() string { return s.phase.Load().(string) }

// Withdraw keeps the session from sending PSYNC. It returns false if the other side may have executed it already.
func (s *Session) Withdraw() bool { return !s.asked.Swap(true) }

// Ack tells the primary that everything up to offset is committed. With synced it is also on disk, which WAITAOF asks for.
func (s *Session) Ack(offset int64, synced bool) {
	s.durable.Store(offset)
	if synced {
		s.synced.Store(offset)
	}
	select {
	case s.advanced <- struct{}{}:
	default:
	}
}

// Recycle takes back a batch that has been applied.
func (s *Session) Recycle(b *Batch) {
	if n := b.args.Cap(); n > 0 && n <= 8*batchBytes {
		s.pool.Put(b)
	}
}

func (s *Session) newBatch(step Step) *Batch {
	b := s.pool.Get().(*Batch)
	b.args.Reset()
	*b = Batch{Step: step, Units: b.Units[:0], args: b.args, commands: b.commands[:0], records: s.records}
	return b
}

// deliver drops the batch if the session is closed.
func (s *Session) deliver(b *Batch) {
	select {
	case s.Batches <- b:
		s.set.Wake()
	case <-s.ctx.Done():
	}
}

const readSize = 64 << 10

func (s *Session) run() (err error) {
	ctx, cancel := context.WithTimeout(s.ctx, s.set.Timeout)
	s.conn, err = tcpconn.Dial(ctx, "tcp", s.set.Addr, s.set.TLS, tcpconn.LinkSilence)
	cancel()
	if err != nil {
		return transient{err}
	}
	context.AfterFunc(s.ctx, func() { s.conn.Close() })
	r := bufio.NewReaderSize((*socket)(s), readSize)
	at, full, err := s.handshake(r)
	if err != nil {
		return transient{err}
	}
	if full {
		return s.fullSync(r, at)
	}
	go s.acknowledge()
	s.deliver(&Batch{Step: Resume, Position: at})
	return s.follow(r)
}

// socket reads from the primary. All its errors are transient.
type socket Session

func (s *socket) Read(p []byte) (int, error) {
	s.conn.SetReadDeadline(time.Now().Add(s.set.Timeout))
	n, err := s.conn.Read(p)
	if n > 0 {
		s.stats.Received.Add(int64(n))
		s.stats.LastReceive.Store(time.Now().UnixMilli())
	}
	if err == io.EOF {
		err = errors.New("the primary closed the connection")
	}
	if err != nil {
		err = transient{err}
	}
	return n, err
}

func (s *Session) send(args ...string) error {
	s.conn.SetWriteDeadline(time.Now().Add(s.set.Timeout))
	_, err := s.conn.Write(respclient.AppendCommand(nil, args...))
	return err
}

func (s *Session) ask(r *bufio.Reader, args ...string) (string, error) {
	if err := s.send(args...); err != nil {
		return "", err
	}
	return readLine(r)
}

// introduce logs in and describes the replica.
func (s *Session) introduce(r *bufio.Reader) error {
	set := &s.set
	if set.User != "" || set.Password != "" {
		login := []string{"AUTH", set.User, set.Password}
		if set.User == "" {
			login = []string{"AUTH", set.Password}
		}
		line, err := s.ask(r, login...)
		if err != nil {
			return err
		}
		if line != "+OK" {
			code, _, _ := strings.Cut(line[1:], " ") // the remainder may repeat the password
			return fmt.Errorf("the primary refused AUTH with %.20q: check masteruser and masterauth", code)
		}
	}
	for i, args := range [][]string{
		{"REPLCONF", "listening-port", strconv.Itoa(set.AnnouncePort)},
		{"REPLCONF", "ip-address", set.AnnounceIP},
		{"REPLCONF", "capa", "eof", "capa", "psync2", "capa", "evald", "capa", PatchCapability},
		{"REPLCONF", "version", "9.0.0"}, // or Valkey cannot send expiring fields; Redis refuses the option
		{"REPLCONF", RecordsOption, "1"},
		{"REPLCONF", AttributesOption, "1"},
	} {
		if args[2] == "" || args[1] == AttributesOption && !s.records {
			continue
		}
		line, err := s.ask(r, args...)
		if err != nil {
			return err
		}
		if i == 0 && line != "+OK" { // it would refuse the acknowledgements too
			return fmt.Errorf("the primary refused REPLCONF: %.200q", line)
		}
		switch accepted := line == "+OK"; {
		case args[1] == "version" && accepted:
			s.dialect = rdb.Valkey
		case args[1] == RecordsOption:
			s.records = accepted
		case args[1] == AttributesOption:
			s.attributes = accepted
		}
	}
	return nil
}

// Foreign returns the primary's dialect, or nil if it is an evald. It is valid once the session has delivered a batch.
func (s *Session) Foreign() *rdb.Dialect {
	if s.records {
		return nil
	}
	return &s.dialect
}

// handshake returns where the stream begins, and whether an RDB file precedes it.
func (s *Session) handshake(r *bufio.Reader) (at Position, full bool, err error) {
	if err := s.introduce(r); err != nil {
		return at, false, err
	}
	at, request := s.set.From, []string{"PSYNC", "?", "-1"}
	if at.ID != "" {
		request = []string{"PSYNC", at.ID, strconv.FormatInt(at.Offset+1, 10)}
	}
	if s.set.Failover {
		request = append(request, "FAILOVER")
	}
	if s.asked.Swap(true) {
		return at, false, context.Canceled
	}
	line, err := s.ask(r, request...)
	if err != nil {
		return at, false, err
	}
	switch words := strings.Split(line, " "); {
	case line == "+CONTINUE" && at.ID != "":
		return at, false, nil
	case words[0] == "+CONTINUE" && at.ID != "" && len(words) == 2 && validID(words[1]):
		at.ID = words[1]
		return at, false, nil
	case words[0] == "+FULLRESYNC" && len(words) == 3 && validID(words[1]):
		if offset, err := strconv.ParseUint(words[2], 10, 62); err == nil {
			return Position{ID: words[1], Offset: int64(offset)}, true, nil
		}
	case words[0] == "-NOPERM", strings.HasPrefix(line, "-ERR unknown command"), strings.Contains(line, "replid must match"):
		s.asked.Store(false)
	}
	return at, false, fmt.Errorf("the primary refused PSYNC: %.200q", line)
}

func validID(id string) bool {
	return len(id) == idLength && strings.Trim(id, "0123456789abcdef") == ""
}

// ackInterval is short because a primary starts the stream at the first ACK after it has noticed the end of its own save.
const ackInterval = 100 * time.Millisecond

// acknowledge sends each durable offset at once, because WAIT and FAILOVER on the primary wait for it.
func (s *Session) acknowledge() {
	tick := time.NewTicker(ackInterval)
	defer tick.Stop()
	for {
		synced := s.synced.Load() // first, so that it does not exceed the other offset
		args := []string{"REPLCONF", "ACK", strconv.FormatInt(s.durable.Load(), 10)}
		if synced > 0 {
			args = append(args, "FACK", strconv.FormatInt(synced, 10))
		}
		if s.send(args...) != nil {
			return
		}
		select {
		case <-tick.C:
		case <-s.advanced:
		}
	}
}

// follow delivers the stream.
func (s *Session) follow(r *bufio.Reader) error {
	for s.ctx.Err() == nil {
		b := s.newBatch(Stream)
		err := b.readUnit(r)
		for err == nil && r.Buffered() > 0 && b.args.Len() < batchBytes {
			err = b.readUnit(r)
		}
		if len(b.Units) > 0 {
			s.deliver(b)
		}
		if err != nil {
			return fmt.Errorf("read the replication stream: %w", err)
		}
	}
	return s.ctx.Err()
}
