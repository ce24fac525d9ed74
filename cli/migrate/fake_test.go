package migrate

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

// The addresses are only names: a fake has no socket.
const (
	sourceAddr = "127.0.0.1:7001"
	targetAddr = "127.0.0.1:7002"
)

// A fake is the connection to a scripted server. It replies within Write.
type fake struct {
	net.Conn
	addr         string
	info, config fields
	replies      map[string]string // in RESP, by the beginning of a command
	refusals     map[string]string // errors of probes, by command
	on           map[string]func() // effects, likewise
	changes      *[]string         // the commands that change a server; the fakes of a test share the list
	out          bytes.Buffer
}

// newFake returns an empty Redis primary that passes the preflight without a warning.
func newFake(addr string, changes *[]string) *fake {
	_, port, _ := net.SplitHostPort(addr)
	return &fake{addr: addr, changes: changes, refusals: map[string]string{}, on: map[string]func(){},
		info: fields{"redis_version": "7.2.0", "run_id": addr, "role": "master", "master_replid": addr, "master_repl_offset": "100",
			"master_failover_state": "no-failover"},
		config: fields{"port": port, "databases": "16", "repl-backlog-size": "67108864", "min-replicas-max-lag": "10", fenceParameter: "0",
			"maxmemory-policy": "noeviction"},
		replies: map[string]string{"ACL LIST": array("user default on nopass ~* +@all"), "SCAN": "*2\r\n" + bulk("0") + array()}}
}

func (f *fake) server() *Server { return &Server{Addr: f.addr, Conn: f} }

func (f *fake) becomePrimary() { f.info["role"] = "master" }

// follow makes f a replica of addr. link is up or down.
func (f *fake) follow(addr, link string) {
	host, port, _ := net.SplitHostPort(addr)
	maps.Copy(f.info, fields{"role": "slave", "master_host": host, "master_port": port, "master_link_status": link, "master_replid": sourceAddr})
}

func bulk(s string) string         { return string(respclient.AppendBulk(nil, s)) }
func array(items ...string) string { return string(respclient.AppendCommand(nil, items...)) }

func (f *fake) SetReadDeadline(time.Time) error  { return nil }
func (f *fake) SetWriteDeadline(time.Time) error { return nil }
func (f *fake) Read(b []byte) (int, error)       { return f.out.Read(b) }

func (f *fake) Write(b []byte) (int, error) {
	for in := bufio.NewReader(bytes.NewReader(b)); ; {
		v, err := reply.Read(in)
		if err != nil {
			return len(b), nil
		}
		var args []string
		for _, e := range v.Elems {
			args = append(args, e.Text)
		}
		f.out.WriteString(f.answer(args))
	}
}

func (f *fake) answer(args []string) string {
	line := strings.Join(args, " ")
	is := func(prefix string) bool { return strings.HasPrefix(line, prefix) }
	if strings.HasSuffix(line, invalidWord) { // a probe
		return cmp.Or(f.refusals[args[0]], "-ERR syntax error at '"+invalidWord+"'") + "\r\n"
	}
	if slices.ContainsFunc([]string{"REPLICAOF", "FAILOVER", "CONFIG SET", "ACL SETUSER", "CLIENT PAUSE"}, is) {
		*f.changes = append(*f.changes, map[string]string{sourceAddr: "source", targetAddr: "target"}[f.addr]+" "+strings.TrimSpace(line))
	}
	for prefix, effect := range f.on {
		if is(prefix) {
			effect()
		}
	}
	for prefix, text := range f.replies {
		if is(prefix) {
			return text
		}
	}
	var items []string
	switch {
	case is("INFO"):
		for name, value := range f.info {
			items = append(items, name+":"+value+"\r\n")
		}
		return bulk(strings.Join(items, ""))
	case is("CONFIG GET"):
		for name, value := range f.config {
			items = append(items, name, value)
		}
	case is("TIME"):
		return timeReply(0)
	case is("CONFIG SET"):
		f.config[args[2]] = args[3]
	case is("REPLICAOF NO ONE"):
		f.becomePrimary()
	case is("REPLICAOF"):
		f.follow(net.JoinHostPort(args[1], args[2]), "up")
	}
	return array(items...)
}

// timeReply is the reply to TIME of a clock that is ahead by skew.
func timeReply(skew time.Duration) string {
	now := time.Now().Add(skew)
	return array(fmt.Sprint(now.Unix()), fmt.Sprint(now.Nanosecond()/1000))
}

// A lab is a migration between two fakes.
type lab struct {
	Migration
	from, to *fake
	changes  []string
	output   strings.Builder
}

func newLab() *lab {
	l := &lab{}
	l.from, l.to = newFake(sourceAddr, &l.changes), newFake(targetAddr, &l.changes)
	l.Migration = Migration{From: l.from.server(), To: l.to.server(), Out: &l.output, NoVerify: true,
		MaxPause: time.Second, Timeout: time.Minute}
	return l
}

// expect checks a result: a part of the error or "" for success, and all changes in their order.
func (l *lab) expect(t *testing.T, err error, failure string, changes []string) {
	t.Helper()
	if (err == nil) != (failure == "") || err != nil && !strings.Contains(err.Error(), failure) {
		t.Errorf("got %v, want %s\n%s", err, cmp.Or(failure, "success"), &l.output)
	}
	if got := slices.Compact(l.changes); !slices.Equal(got, changes) {
		t.Errorf("changes are %q, want %q", got, changes)
	}
}
