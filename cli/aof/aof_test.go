package aof

import (
	"bytes"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/wire/respclient"
)

func commands(lines string) (b []byte) {
	for line := range strings.SplitSeq(lines, ";") {
		b = respclient.AppendCommand(b, strings.Fields(line)...)
	}
	return b
}

func TestBadFiles(t *testing.T) {
	transaction := commands("MULTI;INCR n;EXEC")
	for n := 1; n < len(transaction); n++ {
		if err := newReplayer(t.Context()).file(bytes.NewReader(transaction[:n])); err != errTruncated {
			t.Errorf("cut to %d bytes: %v", n, err)
		}
	}
	for lines, want := range map[string]string{
		"SET k v;LPUSH k a":          `command 2, ["LPUSH" "k"]: WRONGTYPE`,
		"MY.SET a;SUNIONSTORE out a": "WRONGTYPE",
		"NOSUCH k":                   "unknown command",
		"EVAL return 0":              "cannot be replayed",
		"FT._DROPINDEXIFX i DD":      "through a search index",
		"SELECT 300":                 "out of range",
	} {
		err := newReplayer(t.Context()).file(bytes.NewReader(commands(lines)))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", lines, err)
		}
	}
}

// TestLateReplay has a single file with a preamble, in which a counter's deadline is long past but was removed in time.
func TestLateReplay(t *testing.T) {
	const preamble = "REDIS0004\xfd\x01\x00\x00\x00\x00\x01n\x015\xff#TS:1\r\n"
	r := newReplayer(t.Context())
	err := r.file(strings.NewReader(preamble + string(commands("INCR n;PEXPIREAT n 2000;INCREX n PXAT 3000;PERSIST n"))))
	if n, _, _ := r.call.DB.StringInt([]byte("n")); err != nil || n != 7 {
		t.Error(n, err)
	}
}

// TestHandlersNeedNoServer calls every write command, those of the bundled modules too. None may panic.
func TestHandlersNeedNoServer(t *testing.T) {
	r := newReplayer(t.Context())
	for _, s := range r.call.Env.Table.All() {
		name := strings.ReplaceAll(s.FullName(), "|", " ")
		line := name + strings.Repeat(" 1", max(s.Arity, -s.Arity)-len(strings.Fields(name)))
		_ = r.file(bytes.NewReader(commands("FLUSHDB;" + line)))
	}
}

func TestUnknownModuleType(t *testing.T) {
	payload := new(rdb.Writer).Module(rdb.ModuleData{Name: "othertype"})
	r := newReplayer(t.Context())
	err := r.file(bytes.NewReader(respclient.AppendCommand(nil, "RESTORE", "k", "0", string(payload))))
	if what := marked(r.call.DB, []byte("k")); err != nil || !strings.Contains(what, "othertype") {
		t.Error(what, err)
	}
}

const manifest = "file old seq 1 type h\nfile \"a b\" seq 2 type i startoffset 0\r\nfile base seq 2 type b\n"

func TestManifest(t *testing.T) {
	if names, err := parseManifest(manifest); !slices.Equal(names, []string{"base", "a b"}) {
		t.Error(names, err)
	}
	for _, line := range []string{"file ../x seq 3 type i", "file x seq 1 type i", "file x seq 3 type b", "file x seq",
		"file x seq 3 type i\rfile y seq 4 type i"} {
		if _, err := parseManifest(manifest + line); err == nil {
			t.Errorf("%q is accepted", line)
		}
	}
}

func FuzzManifest(f *testing.F) {
	f.Add(manifest)
	f.Fuzz(func(t *testing.T, text string) {
		names, _ := parseManifest(text)
		for _, name := range names {
			if !filepath.IsLocal(name) {
				t.Fatalf("%q is outside the directory", name)
			}
		}
	})
}

func FuzzReplay(f *testing.F) {
	f.Add(commands("SELECT 1;MULTI;MSETEX 1 a 1 PXAT 5;INCREX a BYFLOAT 1 UBOUND 1 SATURATE;EXEC;MY.SET b;RENAME b c"))
	f.Add(commands("XADD s 1 a b;XGROUP CREATE s g 0;XNACK s g FAIL IDS 1 1 FORCE;XTRIM s MAXLEN 0 ACKED;XACKDEL s g IDS 1 1"))
	f.Add(append([]byte("REDIS0004\x00\x01k\x01v\xff#TS:1\r\n"), commands("FUNCTION FLUSH")...))
	f.Fuzz(func(t *testing.T, b []byte) {
		r := newReplayer(t.Context())
		r.call.Env.MaxBulk = 1 << 16
		if r.file(bytes.NewReader(b)) == nil {
			if err := r.call.KS.Check(); err != nil {
				t.Fatal(err)
			}
		}
	})
}
