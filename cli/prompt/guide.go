package prompt

// This file asks the server, while a person types, for its commands, functions and keys. It has a connection of its own: the
// person's may have a transaction open, in which a question would be queued.

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/scripts"
)

// guide knows what a server offers. Its methods may be called by any goroutine.
type guide struct {
	asking  chan struct{} // has room for one: whoever uses session
	session *session      // nil before the first question, and after one that failed

	mu        sync.Mutex // for what follows. Nobody waits for the server with it.
	commands  map[string]*doc
	functions map[string]scripts.Pattern
	err       error // why there are no commands
}

func newGuide() *guide { return &guide{asking: make(chan struct{}, 1)} }

// A person does not wait longer for an answer than this.
const (
	patience = 300 * time.Millisecond
	loading  = 5 * time.Second // for what is asked in the background
)

// load asks for the commands and functions of a server.
func (g *guide) load(ctx context.Context, s Server) {
	v, err := g.ask(ctx, s, loading, "COMMAND", "DOCS")
	g.mu.Lock()
	if g.err = err; err == nil {
		g.commands = readDocs(v)
	}
	g.mu.Unlock()
	g.loadFunctions(ctx, s, loading)
}

// loadFunctions asks for the functions of a server. An evald has the pattern library beside those that are loaded.
func (g *guide) loadFunctions(ctx context.Context, s Server, limit time.Duration) error {
	functions := map[string]scripts.Pattern{}
	if v, err := g.ask(ctx, s, limit, "INFO", "server"); err == nil && strings.Contains(v.Text, "evald_version:") {
		functions = bundled()
	}
	v, err := g.ask(ctx, s, limit, "FUNCTION", "LIST", "WITHCODE")
	if err == nil {
		maps.Copy(functions, readFunctions(v))
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if err == nil || g.functions == nil {
		g.functions = functions
	}
	return err
}

// ask sends one command to the server that s describes, and waits for at most limit. The connection lasts until ctx ends.
func (g *guide) ask(ctx context.Context, s Server, limit time.Duration, args ...string) (reply.Value, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	select {
	case g.asking <- struct{}{}:
		defer func() { <-g.asking }()
	case <-ctx.Done():
		return reply.Value{}, ctx.Err()
	}
	s.RESP3 = false
	if old := g.session; old != nil {
		same := old.Addr == s.Addr && old.User == s.User && old.Password == s.Password && old.DB == s.DB
		if !same || !old.alive() {
			old.drop()
			g.session = nil
		}
	}
	old := g.session
	if old == nil {
		g.session = &session{Server: s, pushed: func(reply.Value) {}, warn: func(string) {}}
	}
	defer g.session.closeWhenDone(ctx)() // a server that says nothing keeps nobody
	var v reply.Value
	var err error
	if old == nil {
		if err = g.session.connect(ctx); err == nil {
			g.session.do("CLIENT", "SETNAME", "evald-cli-completion") // for those who look at CLIENT LIST
		}
	}
	if err == nil {
		v, err = g.session.ask(args...)
	}
	if _, refused := err.(serverError); err != nil && !refused {
		g.session.drop()
		g.session = nil
	}
	return v, err
}

// lookup finds the command with which words begin. n is how many words its name has.
func (g *guide) lookup(words []string) (d *doc, n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for n := min(2, len(words)); n > 0; n-- {
		if d := g.commands[strings.ToLower(strings.Join(words[:n], " "))]; d != nil {
			return d, n
		}
	}
	return nil, 0
}

// function finds a function as FCALL does: by its name in any case, with or without a call id.
func (g *guide) function(name string) (scripts.Pattern, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	name, _, _ = strings.Cut(name, "@")
	for known, p := range g.functions {
		if strings.EqualFold(known, name) {
			return p, true
		}
	}
	return scripts.Pattern{}, false
}

// functionNames returns the names of all functions, as the server has them now.
func (g *guide) functionNames(ctx context.Context, s Server) []string {
	g.loadFunctions(ctx, s, patience)
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Sorted(maps.Keys(g.functions))
}

// names returns the names of commands in capitals, without those of subcommands, and the groups that they are in.
func (g *guide) names() (commands, groups []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for name, d := range g.commands {
		if !strings.Contains(name, " ") {
			commands = append(commands, d.name)
			groups = append(groups, "@"+d.group)
		}
	}
	slices.Sort(commands)
	slices.Sort(groups)
	return commands, slices.Compact(groups)
}

// keys returns some keys that begin with prefix. Each SCAN looks at a few hundred keys, so no other client waits for it, and
// the search ends when a person would.
func (g *guide) keys(ctx context.Context, s Server, prefix string) []string {
	const enough, step = 100, "500"
	pattern := strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`).Replace(prefix) + "*"
	found := map[string]bool{}
	until := time.Now().Add(patience)
	ask := func(args ...string) (reply.Value, error) { return g.ask(ctx, s, time.Until(until), args...) }
	for page := range remote.Scan(ask, remote.ScanStart, "MATCH", pattern, "COUNT", step) { // an error only ends the search
		for _, k := range page.Keys {
			found[k] = true
		}
		if len(found) >= enough || !time.Now().Before(until) {
			break
		}
	}
	return slices.Sorted(maps.Keys(found))
}

// settings returns the names of parameters that begin with prefix.
func (g *guide) settings(ctx context.Context, s Server, prefix string) []string {
	v, err := g.ask(ctx, s, patience, "CONFIG", "GET", prefix+"*")
	if err != nil {
		return nil
	}
	return slices.Sorted(maps.Keys(fields(v)))
}
