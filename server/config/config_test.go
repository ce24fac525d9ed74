package config

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/engine"
)

func newTable() *Table {
	return New(engine.New(engine.Options{Random: func() uint64 { return 0 }}))
}

// TestParametersAreDescribed holds that every parameter says what it is for, or why it has no effect.
func TestParametersAreDescribed(t *testing.T) {
	for _, p := range newTable().All() {
		if p.Name != strings.ToLower(p.Name) {
			t.Errorf("%s: want lower case", p.Name)
		}
		sentence := p.Summary + p.NoEffect
		if !strings.HasSuffix(sentence, ".") || strings.ToUpper(sentence[:1]) != sentence[:1] {
			t.Errorf("%s: want a sentence in Summary or NoEffect, not %q", p.Name, sentence)
		}
	}
}

// TestValuesAreRead holds that the server reads every value. A parameter that it does not read belongs into
// accepted.go.
func TestValuesAreRead(t *testing.T) {
	files, err := filepath.Glob("../*.go")
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	program, _ := filepath.Glob("../../cli/app/*.go")
	subsystems, _ := filepath.Glob("../internal/*/*.go")
	files = append(append(files, program...), subsystems...)
	read := map[string]bool{}
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile(`\b([cC]onfig|c|start)\.([A-Z]\w+)`).FindAllSubmatch(text, -1) {
			read[string(m[2])] = true
		}
	}
	for field := range reflect.TypeFor[Values]().Fields() {
		if !read[field.Name] {
			t.Errorf("nothing in the server reads %s", field.Name)
		}
	}
}

// TestEncodingDefaults holds that a keyspace without a server has the encodings of one with a server.
func TestEncodingDefaults(t *testing.T) {
	ks := engine.New(engine.Options{Random: func() uint64 { return 0 }})
	if New(ks); ks.Limits != engine.DefaultLimits() {
		t.Errorf("the table says %+v, the engine %+v", ks.Limits, engine.DefaultLimits())
	}
}

// another returns a value of the parameter that is not its present one.
func another(p *Parameter) string {
	switch v := p.Value.(type) {
	case Bool:
		return map[string]string{"yes": "no", "no": "yes"}[v.String()]
	case Int:
		if v.Max != 0 && *v.To == v.Max {
			return strconv.Itoa(v.Min)
		}
		return strconv.Itoa(*v.To + 1)
	case Enum:
		if v.Words[0] == v.String() {
			return v.Words[1]
		}
		return v.Words[0]
	case List:
		if v.Check == nil {
			return `a "b" 'c' # \d`
		}
		return map[string]string{"save": "3600 1 300 100", "oom-score-adj-values": "1 2 3", "replicaof": "127.0.0.1 0",
			"tls-protocols": "TLSv1.2", "tls-ciphers": "DEFAULT:!MEDIUM", "repl-replica-lacks": "json xnack",
			"tls-ciphersuites": "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256"}[p.Name]
	case Percentiles:
		return "99.999"
	case *OutputLimits:
		return "normal 1 2 3 slave 4 5 6 pubsub 7 8 9"
	case *checkedText:
		return map[string]string{"ts-chunk-size-bytes": "48", "ts-ignore-max-val-diff": "0.5", "ts-compaction-policy": "avg:1h:0"}[p.Name]
	case hostName:
		return "node-1.example"
	case *probability:
		return "0.125"
	case Events:
		return "AKE"
	default:
		return " \"quoted\" \\ #hash\n\x00\xff'"
	}
}

// TestRewrittenFile changes every parameter, and reads what Rewrite makes of the values into a new table.
func TestRewrittenFile(t *testing.T) {
	changed := newTable()
	for _, p := range changed.All() {
		if _, ok := p.Value.(Only); ok {
			continue
		}
		value := another(p)
		if strings.HasPrefix(p.Name, "shutdown-on-") {
			value = "save now"
		}
		if err := p.Value.Set(value); err != nil {
			t.Fatalf("%s %q: %v", p.Name, value, err)
		}
		if p.Value.String() == p.initial {
			t.Fatalf("%s still has its default", p.Name)
		}
	}
	path := filepath.Join(t.TempDir(), "redis.conf")
	old := "# first\nHZ 10\n\ntimeout 1\nhz 20\nuser bob off\n"
	if err := WriteFile(path, rewrite(t, changed, old, "user bob on\n")); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if want := "# first\nhz 11\n\ntimeout 1\n" + rewriteMark; !strings.HasPrefix(string(text), want) {
		t.Errorf("the file begins with %q, want %q", text[:len(want)], want)
	}
	if !strings.HasSuffix(string(text), "\nuser bob on\n") {
		t.Error("the file does not end with the user")
	}
	settings, err := ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	read := newTable()
	for _, v := range settings {
		if v.Name == "user" {
			continue
		}
		if err := read.Give(v); err != nil {
			t.Fatal(err)
		}
	}
	for i, p := range read.All() {
		if want := changed.All()[i].Value.String(); p.Value.String() != want && p.Name != "dir" {
			t.Errorf("%s is %q, was %q", p.Name, p.Value, want)
		}
	}
}

// TestBadFiles reads configuration files that a server must refuse.
func TestBadFiles(t *testing.T) {
	for text, want := range map[string]string{
		"hz 10\nlogfile \"x\n":   "line 2: unbalanced quotes",
		"databases\n":            "line 1: databases: wrong number of arguments",
		"databases 0\n":          "line 1: databases: argument must be between 1 and 255 inclusive",
		"# x\ntimeout 1 2\n":     "line 2: timeout: wrong number of arguments: want one value, in quotes if it has spaces, and # before a comment",
		"save 1 2 3\n":           "line 1: save: Invalid save parameters",
		"rename-me-not a b\n":    `line 1: unknown parameter "rename-me-not"`,
		"oom-score-adj-values 1": "line 1: oom-score-adj-values: wrong number of arguments",
	} {
		path := filepath.Join(t.TempDir(), "redis.conf")
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		settings, err := ReadFile(path)
		table := newTable()
		for i := 0; err == nil && i < len(settings); i++ {
			err = table.Give(settings[i])
		}
		if err == nil || err.Error() != "configuration file "+path+", "+want {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}

// TestIncludedFiles holds that the values of an included file stand where its "include" does, and that a
// rewritten file needs it no more.
func TestIncludedFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	write := func(name, text string) {
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	read := func() (*Table, error) {
		settings, err := ReadFile("redis.conf")
		table := newTable()
		for _, v := range settings {
			if err := table.Give(v); err != nil {
				t.Fatal(err)
			}
		}
		return table, err
	}
	values := func(table *Table) string {
		return fmt.Sprint(table.Hz, " ", table.Timeout, " ", table.TCPKeepalive, " ", table.Find("save").Value)
	}
	write("redis.conf", "hz 20\ntimeout 1\nsave 9 9\ninclude part*.conf\ninclude none*.conf\nhz 30\n")
	write("part1.conf", "hz 40\ntimeout 2\nsave 8 8\n")
	write("part2.conf", "timeout 3\ninclude \"last.conf\"\n")
	write("last.conf", "tcp-keepalive 4\n")
	table, err := read()
	if got := values(table); err != nil || got != "30 3 4 9 9 8 8" {
		t.Fatal(got, err)
	}
	table.Timeout = 5
	write("redis.conf", string(rewrite(t, table, "hz 20\ntimeout 1\nsave 9 9\ninclude part*.conf\nhz 30\n")))
	if table, err = read(); err != nil || values(table) != "30 5 4 9 9 8 8" {
		t.Error(values(table), err)
	}

	for text, want := range map[string]string{
		"include":                 "configuration file redis.conf, line 1: include: wrong number of arguments",
		"hz 1\ninclude gone.conf": "configuration file redis.conf, line 2: include: configuration file gone.conf: no such file or directory",
		"include redis.conf":      "configuration file redis.conf, line 1: include: configuration file redis.conf includes itself",
		"include r*.conf":         "configuration file redis.conf, line 1: include: configuration file redis.conf includes itself",
	} {
		write("redis.conf", text)
		if _, err := ReadFile("redis.conf"); err == nil || err.Error() != want {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}

// rewrite returns what CONFIG REWRITE makes of the file old.
func rewrite(t *testing.T, table *Table, old string, users ...string) []byte {
	var s Sources
	s.parse(old, "the file", fromMainFile, nil)
	text, err := s.Edit(old, (*Table).Give).Text(table, users)
	if err != nil {
		t.Fatal(err)
	}
	return text
}
