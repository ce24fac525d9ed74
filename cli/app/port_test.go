package app

// Tests of a server with the port of a C module, without Redis: as a replica, and as the target of an import.

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/evald/evald/cli"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/testwait"
)

const (
	pileHelper = "#!lua name=pilehelper\nredis.export{one = 1}"
	pilePort   = `#!lua name=pile
local module, one = redis.register_module{}, redis.require('pilehelper').one
local prefix = module.parameter{name = 'prefix', type = 'string', default = 'p'}
local Pile = module.type{name = 'pile-type', rdb = {version = 1,
  save = function(v, write)
    write('i', v:map(1):count())
    for _, item in ipairs((v:map(1):range())) do write('s', item) end
  end,
  load = function(v, read) for _ = 1, read('i') do v:map(1):set(read('s'), '') end end}}
module.command{syntax = 'PILEADD key item', callback = function(key, item)
  if item == 'bad' then return {err = 'ERR bad item'} end
  return (Pile.open(key) or Pile.create(key)):map(1):set(prefix() .. item, '') and one
end}
module.command{syntax = 'PILEOWNED key', flags = {'run-as-owner'}, callback = function() return one end}
module.command{syntax = 'PILELIST key', flags = {'no-writes'}, callback = function(key) return (Pile.open(key):map(1):range()) end}`
)

func plainLibrary(name string) string {
	return fmt.Sprintf("#!lua name=%s\nredis.register_function('%[1]s', function() return 1 end)", name)
}

func dumpOf(sources ...string) string { return string(rdbFormat().DumpCode(sources)) }

// pileFile returns an RDB file with libraries and the key k, which announces count items.
func pileFile(t *testing.T, libraries string, version, count int, items ...string) (path string) {
	value := rdb.ModuleData{Name: "pile-type", Version: version, Fields: []rdb.ModuleField{{Tag: rdb.IntField, Int: uint64(count)}}}
	for _, item := range items {
		value.Fields = append(value.Fields, rdb.ModuleField{Tag: rdb.StringField, String: []byte(item)})
	}
	f, err := os.Create(filepath.Join(t.TempDir(), "dump.rdb"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	w := rdb.NewFileWriter(f)
	failures := []error{w.Functions([]byte(libraries))}
	w.SelectDB(0, 2, 0)
	failures = append(failures, w.Key([]byte("first"), 0, new(rdb.Writer).String([]byte("1"))),
		w.Key([]byte("k"), 0, (&rdb.Writer{NoCompression: true}).Module(value)))
	_, err = w.Close()
	if err := errors.Join(append(failures, err)...); err != nil {
		t.Fatal(err)
	}
	return f.Name()
}

func startPortServer(t *testing.T) importServer {
	s := startImportServer(t)
	s.do("FUNCTION", "RESTORE", dumpOf(pileHelper, pilePort))
	return s
}

func (s importServer) libraryNames() string {
	list, _ := s.conn.Do("FUNCTION", "LIST")
	var names []string
	for _, item := range list.Array() {
		names = append(names, respclient.Fields(item)["library_name"].String())
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

// follow makes s the replica of a primary that accepts the given options of REPLCONF, and sends a file and commands.
// It returns the error of the link, or "" once all is applied.
func (s importServer) follow(options, path string, commands ...[]string) (failure string) {
	file, err := os.ReadFile(path)
	ln, failed := net.Listen("tcp", "127.0.0.1:0")
	if err := errors.Join(err, failed); err != nil {
		s.t.Fatal(err)
	}
	defer ln.Close()
	var stream []byte
	for _, args := range commands {
		stream = respclient.AppendCommand(stream, args...)
	}
	go func() {
		conn, err := ln.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		in := respclient.New(conn)
		for v, err := in.Receive(); err == nil; v, err = in.Receive() {
			switch option := v.Array()[1].String(); {
			case option == "?":
				fmt.Fprintf(conn, "+FULLRESYNC %040d 1\r\n$%d\r\n%s%s", 1, len(file), file, stream)
			case strings.Contains("listening-port capa "+options, option):
				fmt.Fprint(conn, "+OK\r\n")
			case option != "ACK":
				fmt.Fprint(conn, "-ERR Unrecognized REPLCONF option\r\n")
			}
		}
	}()
	host, port, _ := net.SplitHostPort(ln.Addr().String())
	s.do("REPLICAOF", host, port)
	testwait.For(s.t, "the end of the stream", func() bool {
		info := reply.ParseInfo(s.do("INFO", "replication"))
		failure = info["link_error"]
		return failure != "" || info["link_state"] == "up" && info.Int("link_offset") == int64(1+len(stream))
	})
	s.do("REPLICAOF", "NO", "ONE") // it fails if the server is left with a part of the data
	return failure
}

func TestLibrariesOfAReplica(t *testing.T) {
	const (
		redis, valkey, evald = "", "version", "version evald-records"
		usesServer           = "#!lua name=valkeys\nserver.register_function('v', function() return 1 end)"
		own                  = "pile pilehelper "
	)
	add := []string{"PILEADD", "k", "b"}
	for name, tt := range map[string]struct {
		primary   string
		libraries []string // of its snapshot
		command   []string
		want      string
		failure   string
	}{
		"full sync":              {redis, []string{plainLibrary("theirs")}, add, own + "theirs valkeys", ""},
		"full sync from Valkey":  {valkey, []string{plainLibrary("theirs")}, add, own + "theirs", ""},
		"FLUSH":                  {redis, []string{plainLibrary("theirs")}, []string{"FUNCTION", "FLUSH"}, own + "valkeys", ""},
		"RESTORE":                {redis, nil, []string{"FUNCTION", "RESTORE", dumpOf(plainLibrary("q")), "FLUSH"}, own + "q valkeys", ""},
		"LOAD with a taken name": {redis, nil, []string{"FUNCTION", "LOAD", plainLibrary("valkeys")}, own + "valkeys", ""},
		"LOAD over the module":   {redis, nil, []string{"FUNCTION", "LOAD", plainLibrary("pile")}, own + "valkeys", "would replace a module"},
		"sync over the module":   {redis, []string{plainLibrary("pile")}, add, "old " + own + "valkeys", "would replace a module"},
		"evald with the module":  {evald, []string{pileHelper, pilePort}, add, strings.TrimSpace(own), ""},
		"evald without it":       {evald, nil, add, "old " + own + "valkeys", "module type pile-type"},
	} {
		t.Run(name, func(t *testing.T) {
			s := startPortServer(t)
			s.do("FUNCTION", "RESTORE", dumpOf(plainLibrary("old"), usesServer))
			failure := s.follow(tt.primary, pileFile(t, dumpOf(tt.libraries...), 1, 1, "a"), tt.command, add)
			if (failure == "") != (tt.failure == "") || !strings.Contains(failure, tt.failure) {
				t.Fatalf("the link's error is %q, want %q", failure, tt.failure)
			}
			if got := s.libraryNames(); got != tt.want {
				t.Errorf("the libraries are %q, want %q", got, tt.want)
			}
			if failure == "" && s.do("PILELIST", "k") != "[a pb]" {
				t.Errorf("the value is %s, want [a pb]", s.do("PILELIST", "k"))
			}
			s.do("FUNCTION", "FLUSH")
			if got := s.libraryNames(); got != "" {
				t.Errorf("a client's FUNCTION FLUSH has left %q", got)
			}
		})
	}
}

func TestReplicaGetsTheModuleOfAnEvald(t *testing.T) {
	s := startImportServer(t)
	if failure := s.follow("evald-records", pileFile(t, dumpOf(pileHelper, pilePort), 1, 1, "a")); failure != "" {
		t.Fatal(failure)
	}
	if got := s.do("PILELIST", "k"); got != "[a]" {
		t.Errorf("the value is %s, want [a]", got)
	}
}

// wantImport runs evald import, whose output must contain want.
func wantImport(t *testing.T, want string, args ...string) {
	t.Helper()
	var out bytes.Buffer
	app := cli.App{Out: &out, Err: &out, RDB: rdbFormat()}
	if app.Run(t.Context(), append([]string{"evald", "import"}, args...)); !strings.Contains(out.String(), want) {
		t.Errorf("import %q printed %q, want %q", args, &out, want)
	}
}

func writeTemp(t *testing.T, name, text string) string {
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestImportOfCommandsThroughAPort(t *testing.T) {
	base, err := os.ReadFile(pileFile(t, dumpOf(plainLibrary("gone")), 1, 1, "a"))
	if err != nil {
		t.Fatal(err)
	}
	log := func(item string) string {
		text := base
		for _, args := range [][]string{{"FUNCTION", "FLUSH"}, {"FUNCTION", "LOAD", plainLibrary("theirs")}, {"PILEADD", "k", item}} {
			text = respclient.AppendCommand(text, args...)
		}
		return writeTemp(t, "appendonly.aof", string(text))
	}
	port, helper := writeTemp(t, "pile.lua", pilePort), writeTemp(t, "helper.lua", pileHelper)
	wantImport(t, "name that with --module", "--check", log("b"))
	wantImport(t, "pilehelper' not found", "--check", "--module", port, log("b"))
	wantImport(t, "declares no module", "--check", "--module", writeTemp(t, "plain.lua", plainLibrary("plain")), log("b"))
	wantImport(t, "is intact: 2 keys, 1 function", "--check", "--module", port, log("b"), "--module", helper)

	empty, deployed := startImportServer(t), startPortServer(t)
	deployed.do("CONFIG", "SET", "pile.prefix", "q")
	wantImport(t, "ERR bad item; nothing was written", "--to", deployed.addr, log("bad"))
	wantImport(t, "2 keys and 3 function libraries written", "--to", empty.addr, log("b"), "--module", port, "--module", helper)
	wantImport(t, "2 keys and 1 function libraries written", "--to", deployed.addr, "--module", port, log("b"))
	empty.do("PILEOWNED", "k")
	for s, want := range map[importServer]string{empty: "[a pb]", deployed: "[a qb]"} {
		if got, names := s.do("PILELIST", "k"), s.libraryNames(); got != want || names != "pile pilehelper theirs" {
			t.Errorf("the value is %s with the libraries %q, want %s", got, names, want)
		}
	}
}

func TestImportRestoresAValueOnce(t *testing.T) {
	s := startPortServer(t)
	var restores atomic.Int32
	addr := s.refusing(func(args []string) string {
		if args[0] == "RESTORE" && strings.HasPrefix(args[1], "k") {
			restores.Add(1)
		}
		return ""
	})
	var items []string
	for i := range 3 * sampleBytes / 1000 {
		items = append(items, fmt.Sprintf("%01000d", i))
	}
	none := dumpOf()
	wantImport(t, "version 2 is newer than 1; nothing was written", "--to", addr, pileFile(t, none, 2, len(items), items...))
	wantImport(t, "wrong type; nothing was written", "--to", addr, pileFile(t, none, 1, 2, "a"))
	wantImport(t, "a field is missing", "--check", "--to", addr, pileFile(t, none, 1, len(items)+1, items...))
	s.do("CONFIG", "SET", "max-unit-bytes", "2mb")
	wantImport(t, "raise max-unit-bytes", "--to", addr, pileFile(t, none, 1, len(items), items...))
	s.do("CONFIG", "SET", "max-unit-bytes", "1gb")
	wantImport(t, "2 keys and 0 function libraries written", "--to", addr, pileFile(t, none, 1, len(items), items...))
	if n := restores.Load(); n != 1 {
		t.Errorf("the value was sent %d times, want 1", n)
	}
	if got := s.do("PILELIST", "k"); got != fmt.Sprint(items) {
		t.Errorf("the value is %.80s..., want %d items", got, len(items))
	}
}
