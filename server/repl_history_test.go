package server

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/evald/evald/internal/wire/reply"
)

const (
	foreignPosition = "0123456789012345678901234567890123456789 500"
	emptyReplica    = "master_link_status:down\r\n"
	filledReplica   = emptyReplica + "db3:keys=7,expires=0\r\n"
)

// fakeReplica answers every command with info, or with an error if that is empty. It returns its port.
func fakeReplica(t *testing.T, info string) int {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	go func() {
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			if reply.Read(bufio.NewReader(c)); info == "" {
				fmt.Fprint(c, "-NOAUTH Authentication required.\r\n")
			} else {
				fmt.Fprintf(c, "$%d\r\n%s\r\n", len(info), info)
			}
			c.Close()
		}
	}()
	return ln.Addr().(*net.TCPAddr).Port
}

// askSync sends the handshake of a Redis that listens on port, and returns the words of the reply.
func askSync(w *wire, port int, request string) []string {
	defer w.conn.Close()
	w.expect(fmt.Sprint("REPLCONF listening-port ", port, " capa eof capa psync2"), "OK")
	w.send(request)
	for {
		line, err := w.r.ReadString('\n')
		if err != nil {
			w.t.Fatal(err)
		}
		if line != "\n" {
			return strings.Fields(line)
		}
	}
}

func listening(o *Options) { o.Addr = "127.0.0.1:0" }

func TestNewStoreSparesReplicas(t *testing.T) {
	const refused, synced = "-NOMASTERLINK", "+FULLRESYNC"
	for name, tt := range map[string]struct{ before, info, request, want string }{
		"reconnects":             {"PING", filledReplica, "PSYNC " + foreignPosition, refused},
		"restarted from an AOF":  {"PING", filledReplica, "PSYNC ? -1", refused},
		"falls back to SYNC":     {"PING", filledReplica, "SYNC", refused},
		"has only a library":     {"PING", emptyReplica + "number_of_libraries:1\r\n", "PSYNC ? -1", refused},
		"does not tell":          {"PING", "", "PSYNC ? -1", refused},
		"another server answers": {"PING", "role:master\r\n", "PSYNC ? -1", refused},
		"fresh":                  {"PING", emptyReplica, "PSYNC ? -1", synced},
		"empty":                  {"PING", emptyReplica, "PSYNC " + foreignPosition, synced},
		"first REPLICAOF":        {"PING", filledReplica, "PSYNC " + foreignPosition[:40] + " 1", synced},
		"the operator asks":      {"CONFIG SET repl-protect-replicas no", filledReplica, "PSYNC " + foreignPosition, synced},
		"migrate asks":           {"REPLCONF evald-overwrite " + foreignPosition[:40], filledReplica, "PSYNC " + foreignPosition, synced},
	} {
		t.Run(name, func(t *testing.T) {
			s := startServer(t, listening)
			admin := newWire(t, s.Dial())
			admin.do("SET early 1")
			askSync(newWire(t, dialNet(t, s.Addr())), fakeReplica(t, emptyReplica), "PSYNC ? -1") // changes nothing for the others
			admin.do(tt.before)
			if got := askSync(newWire(t, dialNet(t, s.Addr())), fakeReplica(t, tt.info), tt.request); got[0] != tt.want {
				t.Errorf("reply = %s, want %s", got, tt.want)
			}
			if want := fmt.Sprint("feed_refused_replicas:", strings.Count(tt.want, refused)); !strings.Contains(admin.do("INFO"), want) {
				t.Errorf("INFO lacks %s", want)
			}
		})
	}
}

// A host can come back without its volume, sync, and then get its volume back.
func TestKnownAddressWithOtherData(t *testing.T) {
	s := startServer(t, listening)
	newWire(t, s.Dial()).do("SET early 1")
	port := fakeReplica(t, emptyReplica+"db0:keys=11,expires=0\r\n")
	askSync(newWire(t, dialNet(t, s.Addr())), port, "PSYNC "+foreignPosition[:40]+" 1")
	if got := askSync(newWire(t, dialNet(t, s.Addr())), port, "PSYNC ? -1"); got[0] != "-NOMASTERLINK" {
		t.Errorf("a replica with 11 times the keys got %s", got)
	}
}

// After a restart, a store still refuses the replicas of other histories, and knows its own.
func TestHistorySurvivesARestart(t *testing.T) {
	m := newMemoryStore()
	dial := func() *wire {
		w := restarted(t, m, listening)
		w.do("SET early 1")
		return newWire(t, dialNet(t, "127.0.0.1:"+reply.ParseInfo(strings.ReplaceAll(w.do("INFO server"), `\r\n`, "\r\n"))["tcp_port"]))
	}
	own, other := fakeReplica(t, filledReplica), fakeReplica(t, filledReplica)
	dial()
	if got := askSync(dial(), other, "PSYNC "+foreignPosition); got[0] != "-NOMASTERLINK" {
		t.Errorf("before the first replica, another history got %s", got)
	}
	id := askSync(dial(), own, "PSYNC "+foreignPosition[:40]+" 1")[1]
	for _, tt := range []struct {
		port          int
		request, want string
	}{
		{other, "PSYNC " + id + " 500", "+FULLRESYNC"},
		{own, "PSYNC ? -1", "+FULLRESYNC"},
		{own, "PSYNC " + foreignPosition, "-NOMASTERLINK"},
	} {
		if got := askSync(dial(), tt.port, tt.request); got[0] != tt.want {
			t.Errorf("%s = %s, want %s", tt.request, got, tt.want)
		}
	}
	delete(m.rows, "!origin")
	if got := askSync(dial(), other, "PSYNC "+foreignPosition); got[0] != "+FULLRESYNC" {
		t.Errorf("a store with keys and no history replied %s", got)
	}
}

func TestHistorySurvivesAChangeOfLeader(t *testing.T) {
	c := newFakeCluster(t, 3, nil)
	c.dial(0).until("OK", "SET early 1")
	id := askSync(c.dial(0), fakeReplica(t, emptyReplica), "PSYNC ? -1")[1]
	c.dial(0).expect("SET early 2", "OK")
	c.elect(1)
	c.dial(1).until("OK", "SET early 3")
	for position, want := range map[string]string{foreignPosition: "-NOMASTERLINK", id + " 500": "+FULLRESYNC"} {
		if got := askSync(c.dial(1), fakeReplica(t, filledReplica), "PSYNC "+position); got[0] != want {
			t.Errorf("PSYNC %s = %s, want %s", position, got, want)
		}
	}
}
