package search

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/datatype/jsondoc"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/server/resp"
	"github.com/evald/evald/tests/testutil/inprocess"
)

// world is a keyspace with a catalog, and no server around it.
type world struct {
	testing.TB
	ks    *engine.Keyspace
	cat   Catalog
	env   command.Env
	nanos int64
	resp3 bool
	mode  command.Mode
}

func newWorld(t testing.TB) *world {
	w := &world{TB: t, ks: engine.New(engine.Options{Random: rand.New(rand.NewPCG(1, 2)).Uint64})}
	w.mode, w.cat.manualGraphs = command.InScript, true
	w.cat.Attach(w.ks)
	w.env = command.Env{MaxBulk: 16 << 20, QueryMemory: 16 << 20, Table: command.NewTable(command.Families()...), Nanotime: func() int64 {
		w.nanos += 50_000
		return w.nanos
	}}
	w.env.Table.AddModule(jsondoc.Module())
	w.env.Table.AddModule(w.cat.Module())
	w.ks.BeginTurn(inprocess.Start)
	return w
}

// call runs a command in the open unit or in a new one.
func (w *world) call(words ...string) reply.Value {
	own, out := !w.ks.InUnit(), resp.Writer{RESP3: w.resp3}
	x := &command.Ctx{KS: w.ks, DB: w.ks.DB(0), Env: &w.env, Client: new(inprocess.Client), Reply: &out, Mode: w.mode}
	for _, word := range words {
		x.Args = append(x.Args, []byte(word))
	}
	var err error
	if x.Spec, err = w.env.Table.Resolve(x.Args); err != nil || command.CheckArity(x.Spec, x.Args) != nil {
		return reply.Value{Kind: '-', Text: "no such call"}
	}
	if own {
		w.ks.Begin(true)
	}
	command.Call(x)
	if own {
		w.ks.End()
	}
	list, err := reply.Parse(out.Buf)
	if err != nil || len(list) != 1 {
		w.Fatalf("%q replied %q: %v", words, out.Buf, err)
	}
	return list[0]
}

func flat(v reply.Value) string {
	switch {
	case v.Kind == '-':
		return "!" + v.Text
	case v.IsNull():
		return "nil"
	case !v.IsAggregate():
		return v.Text
	}
	var parts []string
	for _, e := range v.Elems {
		parts = append(parts, flat(e))
	}
	if v.Kind == '%' {
		return "{" + strings.Join(parts, " ") + "}"
	}
	return "[" + strings.Join(parts, " ") + "]"
}

// play runs lines of the form "command" or "command -> reply". A reply that begins with ! is part of an error, and one
// that begins with ~ is part of a result.
func (w *world) play(lines string) {
	w.Helper()
	for line := range strings.Lines(lines) {
		request, want, _ := strings.Cut(strings.TrimSpace(line), " -> ")
		if request == "" || request[0] == '#' {
			continue
		}
		words, err := reply.Words(request)
		if err != nil {
			w.Fatal(request, err)
		}
		got := flat(w.call(words...))
		ok := strings.HasPrefix(got, "!") == strings.HasPrefix(want, "!")
		if part := strings.TrimLeft(want, "!~"); !ok || !strings.Contains(got, part) || want != "" && part == want && got != want {
			w.Errorf("%.300s\n got %.900s\nwant %s", request, got, want)
		}
	}
}
