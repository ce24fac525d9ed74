package server

import (
	"bufio"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

// A replicaModel is what a fake replica tells about itself. Without a version it refuses every command.
type replicaModel struct {
	version, databases string
	module             string   // has the commands
	commands           []string // beyond those of Redis 7.0
	types              []string // not nil: SCAN refuses other types, as in Valkey
}

func (m replicaModel) answer(args []reply.Value) []byte {
	switch {
	case m.version == "":
		return []byte("-NOAUTH Authentication required.\r\n")
	case args[0].Text == "INFO":
		return respclient.AppendBulk(nil, emptyReplica+"redis_version:"+m.version+"\r\nmodule:name="+m.module+",ver=1\r\n")
	case args[0].Text == "CONFIG":
		return respclient.AppendCommand(nil, "databases", m.databases)
	case args[0].Text == "SCAN" && m.types != nil && args[5].Text != "string" && !slices.Contains(m.types, args[5].Text):
		return []byte("-ERR unknown type name\r\n")
	}
	known := slices.DeleteFunc(args, func(v reply.Value) bool { return !slices.Contains(m.commands, v.Text) })
	docs := respclient.AppendArray(nil, 2*len(known))
	for _, name := range known {
		docs = respclient.AppendCommand(respclient.AppendBulk(docs, name.Text), "module", m.module)
	}
	return docs
}

// listen returns its port.
func (m replicaModel) listen(t *testing.T) int {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	go func() {
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			r := bufio.NewReader(c)
			for v, err := reply.Read(r); err == nil; v, err = reply.Read(r) {
				c.Write(m.answer(v.Elems))
			}
			c.Close()
		}
	}()
	return ln.Addr().(*net.TCPAddr).Port
}

const digestPort = `#!lua name=digest
local module = redis.register_module{name = 'digest'}
local T = module.type{name = 't-digest0', rdb = {version = 0, save = function(_, write) write('i', 1) end,
  load = function(_, read) read('i') end}}
module.command{syntax = 'TDIGEST.ADD key', callback = function(key) T.create(key):map(1):set('a', 'b') return 1 end}`

func TestFullSyncSuitsTheReplica(t *testing.T) {
	const json, synced = "JSON.SET k $ 1", "$"
	plain, silent := replicaModel{version: "7.0.15"}, replicaModel{}
	with := func(module string, commands ...string) replicaModel {
		return replicaModel{version: "8.8.0", module: module, commands: commands}
	}
	long := "XADD k 1 f " + strings.Repeat("x", 16378)
	for name, tt := range map[string]struct {
		writes  string
		replica replicaModel
		want    string
	}{
		"core types":             {"SET k v", plain, synced},
		"JSON":                   {json, plain, `key "k" needs json`},
		"JSON with its module":   {json, with("ReJSON", "json.set"), synced},
		"the parameter adds":     {json + ";CONFIG SET repl-replica-lacks json", with("ReJSON", "json.set"), "needs json"},
		"but does not subtract":  {json + ";CONFIG SET repl-replica-lacks none", plain, "needs json"},
		"field TTL":              {"HSETEX k EX 999 FIELDS 1 a b", plain, "needs field-ttl"},
		"released entries":       {"XADD k 1 a b;XGROUP CREATE k g 0;XREADGROUP GROUP g c STREAMS k >;XNACK k g FAIL IDS 1 1", plain, "xnack"},
		"array":                  {"ARSET k 0 a", plain, "needs array"},
		"time series":            {"TS.ADD k 1 1", plain, "needs timeseries"},
		"vector set":             {"VADD k VALUES 1 1 a", plain, "needs vectorset"},
		"another Bloom filter":   {"BF.ADD k a", with("bf", "bf.add"), "needs bloom"},
		"suggestions":            {"FT.SUGADD k a 1", with("other"), "needs the module type trietype0"},
		"port, original":         {"TDIGEST.ADD k", with("t-digest", "tdigest.add"), synced},
		"port, stock module":     {"TDIGEST.ADD k", with("bf", "tdigest.add"), "needs the module type t-digest0"},
		"port, another module":   {"TDIGEST.ADD k", with("other", "other.add"), "needs the module type t-digest0"},
		"port, listed type":      {"TDIGEST.ADD k", replicaModel{version: "7.2.4", types: []string{"t-digest0"}}, synced},
		"port, unlisted type":    {"TDIGEST.ADD k", replicaModel{"7.2.4", "", "t", []string{"tdigest.add"}, []string{}}, "t-digest0"},
		"Redis 6":                {"SET k v", replicaModel{version: "6.2.14"}, "Redis 6.2.14"},
		"last database":          {"SELECT 3;SET k v", replicaModel{version: "7.0.15", databases: "4"}, synced},
		"too few databases":      {"SELECT 4;SET k v", replicaModel{version: "7.0.15", databases: "4"}, "database 4 has keys"},
		"back length, Redis 7":   {long, plain, synced},
		"back length, Redis 8.8": {long, with(""), "16,378"},
		"silent, back length":    {long + ";CONFIG SET repl-replica-lacks none", silent, "16,378"},
		"silent, core types":     {"SET k v", silent, synced},
		"silent, JSON":           {json, silent, "could not be asked"},
		"silent, port":           {"TDIGEST.ADD k", silent, "t-digest0"},
		"silent, lacks nothing":  {json + ";CONFIG SET repl-replica-lacks none", silent, synced},
		"silent, lacks another":  {json + ";CONFIG SET repl-replica-lacks array", silent, synced},
	} {
		t.Run(name, func(t *testing.T) {
			s := startServer(t, listening)
			admin := respclient.New(s.Dial())
			defer admin.Close()
			if _, err := admin.Do("FUNCTION", "LOAD", digestPort); err != nil {
				t.Fatal(err)
			}
			for write := range strings.SplitSeq(tt.writes, ";") {
				if _, err := admin.Do(strings.Fields(write)...); err != nil {
					t.Fatalf("%.40s: %v", write, err)
				}
			}
			w := newWire(t, dialNet(t, s.Addr()))
			w.expect(fmt.Sprint("REPLCONF listening-port ", tt.replica.listen(t), " capa eof capa psync2"), "OK")
			w.send("PSYNC " + foreignPosition[:40] + " 1")
			line, err := "\n", error(nil)
			for err == nil && (line == "\n" || strings.HasPrefix(line, "+FULLRESYNC")) {
				line, err = w.r.ReadString('\n')
			}
			if strings.HasPrefix(line, synced) != (tt.want == synced) || !strings.Contains(line, tt.want) {
				t.Errorf("the replica got %q, %v; want %q", line, err, tt.want)
			}
		})
	}
}

// A type without a witness would be refused even to a replica that has it.
func TestBundledTypesHaveWitnesses(t *testing.T) {
	table, witnesses := Commands(), rdb.Witnesses()
	for name := range table.Codecs() {
		if table.Lookup([]byte(witnesses[name])) == nil {
			t.Errorf("the witness of type %s is %q, which is no command", name, witnesses[name])
		}
	}
}
