package redisrepl

import (
	"bufio"
	"cmp"
	"crypto/tls"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/engine/listpack"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

// This file asks a Redis or Valkey replica what it can load. Its handshake does not tell. Any goroutine may call it.

// Abilities are what a replica can load.
type Abilities struct {
	Version     string
	TooOld      bool            // it reads no RDB file of evald
	Databases   int             // 0: it does not tell
	Has         map[string]bool // by the keys of rdb.Witnesses, and by the names of ported types
	BackLengths listpack.BackLengths
}

// A Question says what AskAbilities needs to know of this server's modules.
type Question struct {
	Types []string // all that can be written in their C module's format
	// PortCommands returns the commands that belong to each deployed type. It is slow, and called only if necessary.
	PortCommands func() (map[string][]string, error)
}

// AskAbilities asks the replica at addr. config and password may be zero.
func AskAbilities(addr string, config *tls.Config, password string, q Question) (a Abilities, err error) {
	conn, r, err := dialReplica(addr, config, password)
	if err != nil {
		return a, err
	}
	defer conn.Close()
	text, err := readInfo(conn, r)
	info := reply.ParseInfo(text)
	if err := cmp.Or(err, checkWaiting(info)); err != nil {
		return a, err
	}
	first, _, _ := strings.Cut(info["redis_version"], ".")
	major, err := strconv.Atoi(first)
	if err != nil {
		return a, fmt.Errorf("its INFO has the version %.20q", info["redis_version"])
	}
	a = Abilities{Version: info["redis_version"], TooOld: major < 7, Has: map[string]bool{}, BackLengths: rdb.BackLengthsReadBy(info)}
	if a.TooOld {
		return a, nil
	}
	s := &questioning{conn: conn, r: bufio.NewReader(io.LimitReader(r, maxAnswers))}
	witnesses := rdb.Witnesses()
	commands := s.commands(slices.Collect(maps.Values(witnesses)))
	for name, command := range witnesses {
		_, a.Has[name] = commands[command]
	}
	if v := s.do("CONFIG", "GET", "databases"); len(v.Elems) == 2 {
		a.Databases, _ = strconv.Atoi(v.Elems[1].Text)
	}
	switch {
	case s.hasType("string") && !s.hasType("evald-no-such-type"): // Valkey refuses a type that it does not know
		for _, name := range q.Types {
			a.Has[name] = s.hasType(name)
		}
	case slices.ContainsFunc(reply.ModulesIn(text), func(name string) bool { return !reply.IsStockModule(name) }):
		s.findOriginals(q, a.Has)
	}
	return a, s.err
}

const maxAnswers = 16 << 20 // bytes

// questioning is a connection to a replica. It keeps its first error.
type questioning struct {
	conn net.Conn
	r    *bufio.Reader
	err  error
}

// do returns a refusal as a reply.
func (s *questioning) do(args ...string) (v reply.Value) {
	if s.err == nil {
		s.conn.Write(respclient.AppendCommand(nil, args...)) // the read reports a failure
		v, s.err = reply.Read(s.r)
	}
	return v
}

func (s *questioning) hasType(name string) bool {
	return s.do("SCAN", "0", "COUNT", "1", "TYPE", name).IsAggregate()
}

// commands returns those of the names that the replica has, each with its module.
func (s *questioning) commands(names []string) map[string]string {
	docs, found := s.do(append([]string{"COMMAND", "DOCS"}, names...)...), map[string]string{}
	if s.err == nil && !docs.IsAggregate() {
		code, _, _ := strings.Cut(docs.Text, " ")
		s.err = fmt.Errorf("it refused COMMAND DOCS with %.20q", code)
	}
	for i := 0; i+1 < len(docs.Elems); i += 2 {
		name, fields := strings.ToLower(docs.Elems[i].Text), docs.Elems[i+1].Elems
		found[name] = ""
		for j := 0; j+1 < len(fields); j += 2 {
			if fields[j].Text == "module" {
				found[name] = fields[j+1].Text
			}
		}
	}
	return found
}

// findOriginals adds the ported types whose C module the replica has. Redis lists no types, so the port's commands stand for them.
// Those of a stock module do not count: it may have the same commands for another type.
func (s *questioning) findOriginals(q Question, has map[string]bool) {
	ports, err := q.PortCommands()
	s.err = cmp.Or(s.err, err)
	for name, commands := range ports {
		if len(commands) == 0 { // COMMAND DOCS would list all
			continue
		}
		for _, module := range s.commands(commands) {
			has[name] = has[name] || module != "" && !reply.IsStockModule(module)
		}
	}
}
