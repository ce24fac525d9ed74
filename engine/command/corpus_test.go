package command_test

import (
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/tests/testutil/corpus"
	"github.com/evald/evald/tests/testutil/inprocess"
	"github.com/evald/evald/tests/testutil/testtier"
)

// way is one way in which every file must give the same replies.
type way struct {
	name    string
	resp3   bool
	restart bool
	trial   inprocess.Trial
	mode    command.Mode
}

func ways() []way {
	return []way{{name: "resp2"}, {name: "resp3", resp3: true}, {name: "restart", restart: true}, {name: "rollback", trial: inprocess.Rollback},
		{name: "savepoint", trial: inprocess.Savepoint}, {name: "panic", trial: inprocess.Panic}, {name: "multi", mode: command.InMulti}}
}

// TestCorpus runs every file of the corpus in every way; with -record it records the replies of a real server first.
func TestCorpus(t *testing.T) {
	testtier.SlowSubtests(t, "*/*/multi", "*/*/panic", "*/*/restart", "*/*/rollback", "*/*/savepoint")
	files, err := corpus.Glob("testdata")
	if err != nil {
		t.Fatal(err)
	}
	if len(files) == 0 {
		t.Fatal("no files in testdata")
	}
	for _, f := range files {
		name := strings.TrimSuffix(filepath.ToSlash(f.Path), ".txt")
		t.Run(strings.TrimPrefix(name, "testdata/"), func(t *testing.T) {
			f.Record(t, true, func(redis func() (net.Conn, error), resp3 bool) corpus.Target {
				if redis == nil {
					return &corpus.Local{Server: inprocess.New(func(what string) { t.Fatal(what) }), RESP3: resp3}
				}
				return remote(t, redis, resp3)
			})
			if f.Marked("server") {
				return // the server's tests run it
			}
			for _, w := range ways() {
				if !t.Run(w.name, func(t *testing.T) { w.run(t, f) }) {
					break // the others would only say the same
				}
			}
		})
	}
}

func remote(t *testing.T, dial func() (net.Conn, error), resp3 bool) corpus.Target {
	r := &corpus.Remote{Dial: dial, RESP3: resp3}
	t.Cleanup(r.Close)
	return r
}

func (w way) run(t *testing.T, f *corpus.File) {
	if w.restart && f.Marked("norestart") || w.mode == command.InMulti && f.Marked("blocks") || w.trial != inprocess.NoTrial && f.Marked("notrial") {
		return
	}
	s := inprocess.New(func(what string) { t.Error(what) })
	s.Trial, s.Mode = w.trial, w.mode
	f.Test(t, &corpus.Local{Server: s, RESP3: w.resp3, Restart: w.restart}, w.resp3)
	for _, err := range s.KS.Check() {
		t.Error(err)
	}
}

// TestCorpusCoversEveryCommand makes sure that every command of the table is called in some file.
func TestCorpusCoversEveryCommand(t *testing.T) {
	files, err := corpus.Glob("testdata")
	if err != nil {
		t.Fatal(err)
	}
	table, called := command.NewTable(command.Families()...), map[*command.Spec]bool{}
	for _, f := range files {
		for _, b := range f.Blocks {
			for _, l := range b.Lines {
				args := make([][]byte, len(l.Args))
				for i, a := range l.Args {
					args[i] = []byte(a)
				}
				if len(args) > 0 {
					s, _ := table.Resolve(args)
					called[s] = true
				}
			}
		}
	}
	for _, s := range table.All() {
		if !called[s] && s.Do != nil {
			t.Errorf("no file calls %s", s.FullName())
		}
	}
}
