package transfer

// This file is the target side of import. It sends keys to a server by RESTORE, in pipelines.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/respclient"
)

// target writes to a server. After the first error it writes no more.
type target struct {
	c       *respclient.Client
	addr    string
	replace bool // overwrite what exists
	missing bool // leave what exists; it wins over replace
	evald   bool // known only in a live copy

	db       int       // the selected database
	waiting  []subject // commands queued or sent that have no reply yet
	inFlight int       // how many of them have been sent
	err      error     // the first error
	broken   bool      // the connection ended: replies are missing
	keys     int       // acknowledged
	existing int       // keys that missing has left
	jobs     int       // and dead letters, acknowledged
	slotKeys []string  // see keysBySlot

	stringOf func(key, payload []byte) ([]byte, bool) // nil: strings are not batched
	batch    *stringBatch                             // not queued yet

	shards  *remote.Cluster                // nil for one server
	connect func(db int) (net.Conn, error) // to all shards
}

// A subject says what a command writes, for error messages.
type subject struct {
	key      string
	db       int
	function bool
	job      bool
	batch    *stringBatch
}

func (d subject) String() string {
	const most = 64
	switch {
	case d.function:
		return "the function libraries"
	case d.job:
		return "a job or dead letter"
	case len(d.key) > most:
		return fmt.Sprintf("key %q... of database %d", d.key[:most], d.db)
	}
	return fmt.Sprintf("key %q of database %d", d.key, d.db)
}

const (
	// A pipeline is sent when it has this many commands or bytes.
	pipelineCommands = 512
	pipelineBytes    = respclient.LargePayload
	// maxInFlight pipelines may await their replies, so that the target keeps working while its disk syncs. The window
	// grows to this with the keys written, so that few keys follow an early refusal.
	maxInFlight = 24
)

// key sends one key.
func (t *target) key(e RDBEntry) error {
	if e.DB != t.db {
		if err := t.selectDB(e.DB); err != nil {
			return err
		}
	}
	if !t.addToBatch(e) {
		t.queueRestore(e)
	}
	return t.pace()
}

// pace sends the queued commands if they fill a pipeline.
func (t *target) pace() error {
	if len(t.waiting)-t.inFlight >= pipelineCommands || t.c.Queued() >= pipelineBytes {
		t.advance()
	}
	return t.err
}

func (t *target) queueRestore(e RDBEntry) {
	key := string(e.Key)
	args := make([]string, 0, 4)
	if e.ExpireAt != 0 {
		args = append(args, "ABSTTL")
	}
	switch { // a server takes one of them
	case e.Idle >= 0:
		args = append(args, "IDLETIME", strconv.FormatInt(e.Idle, 10))
	case e.Freq >= 0:
		args = append(args, "FREQ", strconv.Itoa(e.Freq))
	}
	if t.replace && !t.missing {
		args = append(args, "REPLACE")
	}
	// A payload that the client does not copy fills the pipeline, so it is sent before the next entry is read.
	t.c.SendPayload([]string{"RESTORE", key, strconv.FormatInt(e.ExpireAt, 10)}, e.Payload, args)
	t.waiting = append(t.waiting, subject{key: key, db: e.DB})
}

// advance sends the queued pipeline, and receives the replies that fall out of the window.
func (t *target) advance() {
	window := (len(t.waiting) - t.inFlight) * min(1+(t.keys+t.existing+t.jobs)/1024, maxInFlight)
	t.flush()
	t.receive(t.inFlight - window)
}

// selectDB changes the database when no command is in flight. So no key can land in the previous database
// if the server refuses.
func (t *target) selectDB(db int) error {
	if err := t.drain(); err != nil {
		return err
	}
	if err := t.use(db); err != nil {
		t.fail(fmt.Sprintf("database %d", db), err)
		return t.err
	}
	t.db = db
	return nil
}

func (t *target) use(db int) error {
	if t.connect == nil {
		_, err := t.c.Do("SELECT", strconv.Itoa(db))
		return err
	}
	conn, err := t.connect(db)
	if err == nil {
		t.close()
		t.c = respclient.New(conn)
	}
	return err
}

func (t *target) close() { t.c.Close() }

// routeToShards makes a target that is a shard send each key to its owner. It leaves any other target as it is.
func (t *target) routeToShards(ctx context.Context, to Server) error {
	shards, err := remote.Discover(t.c, to.Dial)
	if shards == nil {
		return err
	}
	t.shards = shards
	t.stringOf = nil // a batch has keys of several slots
	t.connect = func(db int) (net.Conn, error) { return shards.Connect(ctx, dialForImport(to.Dial, db)) }
	return t.use(0)
}

// dialForImport returns a Dial whose connections have db selected and fire no triggers.
func dialForImport(dial remote.Dial, db int) remote.Dial {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		c := respclient.New(conn)
		if db > 0 {
			if _, err = c.Do("SELECT", strconv.Itoa(db)); err != nil {
				err = fmt.Errorf("select database %d on %s: %w", db, addr, err)
			}
		}
		if err = cmp.Or(err, muteTriggers(c)); err != nil {
			conn.Close()
			return nil, err
		}
		return conn, nil
	}
}

// functions sends FUNCTION DUMP's payload, and returns the server's error. No command may be waiting.
func (t *target) functions(payload []byte) error {
	args := []string{"FUNCTION", "RESTORE", string(payload)}
	if t.replace {
		args = append(args, "REPLACE")
	}
	_, err := t.c.Do(args...)
	return err
}

// refusedFunctions ends the import because of an error of functions.
func (t *target) refusedFunctions(err error) error {
	t.fail(subject{function: true}.String(), err)
	return t.err
}

// drain waits until everything is acknowledged.
func (t *target) drain() error {
	t.queueBatch()
	for more := true; more; more = t.err == nil && len(t.waiting) > 0 { // a refused batch queues its keys again
		t.flush()
		t.receive(t.inFlight)
	}
	return t.err
}

// finish waits for all replies and returns err, or else the first error among the replies.
func (t *target) finish(err error) error {
	if drained := t.drain(); err == nil {
		return drained
	}
	return err
}

func (t *target) flush() {
	if t.err != nil {
		return
	}
	if err := t.c.Flush(); err != nil {
		t.fail("", err)
		return
	}
	t.inFlight = len(t.waiting)
}

// receive reads n replies. After an error it reads all replies that are in flight, because the commands
// behind it may have been executed.
func (t *target) receive(n int) {
	done := 0
	defer func() { t.waiting = slices.Delete(t.waiting, 0, done) }()
	for ; n > 0 && !t.broken; n-- {
		d := t.waiting[done]
		done++
		t.inFlight--
		if d.batch != nil {
			t.receiveBatch(d.batch)
		} else if err := t.c.Discard(); t.missing && remote.Refused(err) && strings.HasPrefix(err.Error(), "BUSYKEY") {
			t.existing++
		} else if err != nil {
			t.fail(d.String(), err)
			n = t.inFlight + 1
		} else if d.job {
			t.jobs++
		} else {
			t.keys++
		}
	}
}

// fail keeps the first error. That is the refusal of the thing named by what, or the end of the connection.
func (t *target) fail(what string, err error) {
	var refused respclient.Error
	if errors.As(err, &refused) {
		err = fmt.Errorf("%s refused %s: %w", t.addr, what, err)
		if strings.HasPrefix(string(refused), "BUSYKEY") || strings.Contains(string(refused), "already exists") {
			err = fmt.Errorf("%w (--replace overwrites)", err)
		}
	} else {
		t.broken = true
		err = fmt.Errorf("%s: %w", t.addr, err)
	}
	if t.err == nil {
		t.err = err
	}
}

// written says how many keys were written, for the end of an error's line.
func (t *target) written() string {
	if t.broken {
		return fmt.Sprintf("at least %d keys were written", t.keys)
	}
	return fmt.Sprintf("%d keys were written", t.keys)
}

// summary is a part of the line that reports an import.
func (t *target) summary() string {
	if t.jobs > 0 {
		return fmt.Sprintf(", with %d jobs and dead letters", t.jobs)
	}
	if !t.missing {
		return ""
	}
	return fmt.Sprintf(", %d existing keys left unchanged", t.existing)
}
