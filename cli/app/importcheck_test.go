package app

// Tests of an import into a server that cannot load everything, such as an earlier release.

import (
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tidwall/resp"

	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/server"
	"github.com/evald/evald/tests/testutil/testtier"
)

// counterLibrary returns a module whose type has rdb callbacks.
func counterLibrary(name string) string {
	return strings.ReplaceAll(`#!lua name=NAME
local module = redis.register_module{name = 'NAME', version = 1}
local T = module.type{name = 'NAME-type', version = 1, fields = {'n'},
  rdb = {version = 1, save = function(v, write) write('i', v.n) end, load = function(v, read) v.n = read('i') end}}
module.command{syntax = 'NAME.SET key', callback = function(key) T.create(key).n = 1 return module.OK end}`, "NAME", name)
}

type importServer struct {
	t    *testing.T
	addr string
	conn *respclient.Client
	old  bool // its proxy shows a release that takes no attributes
}

func startImportServer(t *testing.T) importServer {
	s, err := server.New(server.Options{Addr: "127.0.0.1:0", Guest: true})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	t.Cleanup(func() { s.Close() })
	addr := fmt.Sprint(s.Addr())
	conn, err := respclient.Dial(t.Context(), addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return importServer{t: t, addr: addr, conn: conn}
}

func (s importServer) do(args ...string) string {
	s.t.Helper()
	v, err := s.conn.Do(args...)
	if err != nil {
		s.t.Fatalf("%.60q: %v", args, err)
	}
	return v.String()
}

// refusing returns the address of a proxy to s. It answers a command itself if refusal returns an error text.
func (s importServer) refusing(refusal func(args []string) string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { l.Close() })
	serve := func(conn net.Conn) {
		defer conn.Close()
		behind, err := respclient.Dial(s.t.Context(), s.addr)
		if err != nil {
			return
		}
		defer behind.Close()
		in := respclient.New(conn)
		for request, err := in.Receive(); err == nil; request, err = in.Receive() {
			var args []string
			for _, arg := range request.Array() {
				args = append(args, arg.String())
			}
			if text := refusal(args); text != "" {
				fmt.Fprintf(conn, "-%s\r\n", text)
			} else if v, err := behind.Do(args...); err != nil {
				fmt.Fprintf(conn, "-%s\r\n", err)
			} else if s.old && args[0] == "INFO" {
				resp.NewWriter(conn).WriteString(strings.Replace(v.String(), "key_attributes:1", "", 1))
			} else if resp.NewWriter(conn).WriteValue(v) != nil {
				return
			}
		}
	}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go serve(conn)
		}
	}()
	return l.Addr().String()
}

// lacksTypes refuses time series and hashes with field TTLs.
func lacksTypes(args []string) string {
	if args[0] != "RESTORE" {
		return ""
	}
	if rdb.PayloadVersion([]byte(args[3])) > 11 {
		return "ERR DUMP payload version or checksum are wrong"
	}
	if v, _ := rdb.Decode([]byte(args[3])); v.Kind == rdb.Module && v.Module.Name == "TSDB-TYPE" {
		return "ERR Bad data format"
	}
	return ""
}

func lacksLibrary(args []string) string {
	if args[0] != "FUNCTION" || args[1] != "RESTORE" {
		return ""
	}
	if sources, _ := rdb.DecodeFunctions([]byte(args[2])); slices.ContainsFunc(sources, func(source []byte) bool {
		return string(source) == counterLibrary("next")
	}) {
		return "ERR Error registering functions: unknown field"
	}
	return ""
}

func TestImportIntoServerThatLacksTypes(t *testing.T) {
	testtier.Slow(t)
	run := func(t *testing.T, succeeds bool, want string, args ...string) { // the parts of want are separated by |
		t.Helper()
		out, err := exec.Command("evald", args...).CombinedOutput()
		if (err == nil) != succeeds || slices.ContainsFunc(strings.Split(want, "|"), func(w string) bool {
			return !strings.Contains(string(out), w)
		}) {
			t.Errorf("evald %q: error %v, output:\n%swant success %v and %q", args, err, out, succeeds, want)
		}
	}
	src, file := startImportServer(t), filepath.Join(t.TempDir(), "now.rdb")
	src.do("FUNCTION", "LOAD", counterLibrary("next"))
	src.do("FUNCTION", "LOAD", counterLibrary("zold"))
	src.do("FUNCTION", "LOAD", "#!lua name=a\nredis.require('zold')\nredis.register_function('f', function() return 1 end)")
	for i := range 20 {
		src.do("SET", fmt.Sprint("s", i), "v")
		src.do("TS.ADD", fmt.Sprint("ts", i), "1", "1")
	}
	for _, line := range []string{"HSETEX h EX 1000 FIELDS 1 f v", "JSON.SET j $ 1", "BF.ADD b x", "NEXT.SET n", "ZOLD.SET z"} {
		src.do(strings.Fields(line)...)
	}
	run(t, true, "45 keys", "export", "--addr", src.addr, "--rdb", file)

	for name, from := range map[string]string{"file": file, "server": "--from=" + src.addr} {
		for target, c := range map[string]struct {
			refusal          func([]string) string
			refused, skipped string
			keys             string
		}{
			"complete": {refusal: func([]string) string { return "" }, skipped: "45 keys", keys: "45"},
			"types": {lacksTypes, `a time series|(20 keys, such as key "ts|a hash with field TTLs|(1 key, such as key "h" of database 0)|` +
				"--skip-unsupported|nothing was written", `skipping key "ts0"|skipping key "ts19"|skipping key "h"|21 unsupported keys`, "24"},
			"library": {lacksLibrary, "refused the function libraries|--skip-unsupported|0 keys were written",
				`skipping library next|skipping key "n"|1 unsupported keys skipped, 1 unsupported function libraries`, "44"},
			// The value waits for its library in evald's own form.
			"library of a current release": {lacksLibrary, "refused the function libraries", "skipping library next|45 keys", "45"},
		} {
			t.Run(name+"/"+target, func(t *testing.T) {
				dst := startImportServer(t)
				dst.old = target == "library"
				args := []string{"import", "--to", dst.refusing(c.refusal), from}
				if c.refused != "" {
					run(t, false, c.refused, args...)
					if keys, libraries := dst.do("DBSIZE"), dst.do("FUNCTION", "LIST"); keys != "0" || libraries != "[]" {
						t.Fatalf("the refused import left %s keys and the libraries %s", keys, libraries)
					}
					args = append(args, "--skip-unsupported")
				}
				run(t, true, c.skipped, args...)
				if keys, result := dst.do("DBSIZE"), dst.do("FCALL", "f", "0"); keys != c.keys || result != "1" {
					t.Errorf("DBSIZE = %s and FCALL = %s, want %s and 1", keys, result, c.keys)
				}
			})
		}
	}
}
