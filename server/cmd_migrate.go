package server

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/tcpconn"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/server/config"
)

// MIGRATE sends keys to another server by RESTORE, and deletes those that the other server has taken. The
// loop waits for the other server meanwhile, as in Redis. So nobody sees a key in both places, or in none.

// A migrator runs MIGRATE.
type migrator struct {
	config *config.Table
	ks     *engine.Keyspace
	tls    *encryption
}

func (mg *migrator) spec() command.Spec {
	const use = command.RW | command.Access | command.Delete
	return command.Spec{Name: "migrate", Arity: -6, Since: "2.6.0", Do: mg.migrate, Replication: command.NeverAccepted,
		Flags: command.Write,
		Keys: []command.KeySpec{command.At(3, use),
			{Use: use | command.Incomplete, Keyword: "KEYS", From: -2, Options: 6, Last: -1, Step: 1}},
		Categories: "dangerous",
		Syntax: "host port <key | \"\"> destination-db timeout [COPY] [REPLACE] [AUTH password | AUTH2 " +
			"username password] [KEYS key [key ...]]",
		Summary: "Atomically transfers a key from one Redis instance to another.",
		Complexity: "This command actually executes a DUMP+DEL in the source instance, and a RESTORE in the " +
			"target instance. See the pages of these commands for time complexity. Also an O(N) data " +
			"transfer between the two instances is performed.",
		Tips: []string{"nondeterministic_output"}}
}

const (
	errMigrateKeys command.Error = "ERR When using MIGRATE KEYS option, the key argument must be set to the " +
		"empty string"
	errMigrateConnect  command.Error = "IOERR error or timeout connecting to the client"
	errMigrateWrite    command.Error = "IOERR error or timeout writing to target instance"
	errMigrateRead     command.Error = "IOERR error or timeout reading to target instance"
	migrateTargetError               = "ERR Target instance replied with error: "
)

// migration has the parsed arguments of a call.
type migration struct {
	addr          string
	db            []byte
	timeout       time.Duration // of the connection, of writing and of each reply
	copy, replace bool
	auth          [][]byte // AUTH's arguments, nil: no AUTH
	keys          [][]byte
}

func parseMigrate(x *command.Ctx) (m migration, err error) {
	m.addr, m.keys = net.JoinHostPort(string(x.Args[1]), string(x.Args[2])), x.Args[3:4]
	for i := 6; i < len(x.Args); i++ {
		more := len(x.Args) - 1 - i
		switch {
		case x.Is(i, "copy"):
			m.copy = true
		case x.Is(i, "replace"):
			m.replace = true
		case x.Is(i, "auth") && more >= 1:
			m.auth = x.Args[i+1 : i+2]
			i++
		case x.Is(i, "auth2") && more >= 2:
			m.auth = x.Args[i+1 : i+3]
			i += 2
		case x.Is(i, "keys"):
			if len(x.Args[3]) > 0 {
				return m, errMigrateKeys
			}
			m.keys = x.Args[i+1:]
			i = len(x.Args)
		default:
			return m, command.ErrSyntax
		}
	}
	ms, err := x.Int(5)
	if err != nil {
		return m, err
	}
	if _, err := x.Int(4); err != nil {
		return m, err
	}
	if m.db = x.Args[4]; ms <= 0 {
		ms = 1000
	}
	m.timeout = time.Duration(min(ms, 1<<40)) * time.Millisecond
	return m, nil
}

func (mg *migrator) migrate(x *command.Ctx) error {
	m, err := parseMigrate(x)
	if err != nil {
		return err
	}
	var keys [][]byte
	for _, key := range m.keys {
		if x.DB.Exists(key) {
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 {
		x.Reply.Status("NOKEY")
		return nil
	}
	mg.ks.RunOnce()
	if !m.copy && mg.ks.HasSuspended() {
		panic(engine.Conflict{}) // the other server would have taken a key that cannot be deleted here
	}
	var dialer *tls.Config
	if mg.config.TLS.Nodes() {
		dialer = mg.tls.active.Loaded().Dialer
	}
	t, err := m.connect(dialer)
	if err != nil {
		return err
	}
	defer t.Close()
	taken, err := m.send(x, t, keys)
	if err == errMigrateWrite || err == errMigrateRead {
		tcpconn.Abort(t) // a late RESTORE could replace a newer value
	}
	if !m.copy {
		for _, key := range taken {
			x.DB.Delete(key)
			x.Notify(engine.EventGeneric, "del", key)
		}
	}
	if err == nil {
		x.Reply.Status("OK")
	}
	return err
}

func (m *migration) connect(dialer *tls.Config) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), m.timeout)
	defer cancel()
	t, err := tcpconn.Dial(ctx, "tcp", m.addr, dialer, tcpconn.LinkSilence)
	var name *net.DNSError
	var address *net.AddrError
	var e net.Error
	switch {
	case err == nil:
		return t, nil
	case errors.As(err, &name), errors.As(err, &address), errors.As(err, &e) && e.Timeout():
		return nil, errMigrateConnect
	}
	return nil, errMigrateWrite // refused: Redis finds out when it writes
}

// send sends the keys to the other server. It returns the keys that the server has taken, and the first
// error. It selects the database first and waits for the reply. Redis does not wait: if the other server
// has no such database, the keys end up in its database 0.
func (m *migration) send(x *command.Ctx, t net.Conn, keys [][]byte) (taken [][]byte, err error) {
	w := target{t, bufio.NewReader(t), m.timeout}
	var out []byte
	n := 1
	if m.auth != nil {
		out, n = respclient.AppendCommand(out, append([][]byte{[]byte("AUTH")}, m.auth...)...), 2
	}
	if err := w.write(respclient.AppendCommand(out, []byte("SELECT"), m.db)); err != nil {
		return nil, err
	}
	for range n {
		if err := w.reply(); err != nil {
			return nil, err
		}
	}
	out = out[:0]
	for _, key := range keys {
		payload, _, err := x.DB.Export(key)
		if err != nil {
			return nil, command.Error("ERR " + err.Error())
		}
		out = m.appendRestore(out, x, key, payload)
	}
	if err := w.write(out); err != nil {
		return nil, err
	}
	for _, key := range keys {
		switch e := w.reply(); {
		case e == nil:
			taken = append(taken, key)
		case e == errMigrateRead:
			return taken, e
		case err == nil:
			err = e
		}
	}
	return taken, err
}

func (m *migration) appendRestore(out []byte, x *command.Ctx, key, payload []byte) []byte {
	ttl := int64(0)
	if at, _ := x.DB.Expire(key); at != 0 {
		ttl = max(1, at-x.KS.Now())
	}
	args := [][]byte{[]byte("RESTORE"), key, strconv.AppendInt(nil, ttl, 10), payload}
	if m.replace {
		args = append(args, []byte("REPLACE"))
	}
	return respclient.AppendCommand(out, args...)
}

// target is the connection to the other server.
type target struct {
	net.Conn
	r       *bufio.Reader
	timeout time.Duration
}

// write gives each chunk the whole timeout, so that a large value on a slow link is no error.
func (t *target) write(out []byte) error {
	for chunk := range slices.Chunk(out, 64<<10) {
		if t.SetDeadline(time.Now().Add(t.timeout)) != nil {
			return errMigrateWrite
		}
		if _, err := t.Write(chunk); err != nil {
			return errMigrateWrite
		}
	}
	return nil
}

// reply reads one reply. It returns an error reply as an error.
func (t *target) reply() error {
	if t.SetDeadline(time.Now().Add(t.timeout)) != nil {
		return errMigrateRead
	}
	line, err := t.r.ReadString('\n')
	if err != nil {
		return errMigrateRead
	}
	if text, isError := strings.CutPrefix(strings.TrimRight(line, "\r\n"), "-"); isError {
		return command.Error(migrateTargetError + text)
	}
	return nil
}
