package server

import (
	"bufio"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/tests/testutil/docpage"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testtier"
)

const absentIntro = `# Absent commands and options

What COMMAND DOCS lists in Redis 8.8 or Valkey 9.1, and evald lacks or refuses. Loadable modules are not compared.
[Compatibility](compatibility.md#redis-810-and-812) lists the additions of later versions.

| absent | in | reason |
|---|---|---|
`

// absentReasons explains each absent command or option. A command that is declared but refused has the reason in its summary.
var absentReasons = map[string]string{
	"BGSAVE CANCEL":        "a save forks no process that could be stopped",
	"CLIENT IMPORT-SOURCE": "there is no import mode: use `evald migrate`",
	"CLUSTER FLUSHSLOT":    "a slot move removes its own keys. For others, use CLUSTER GETKEYSINSLOT and UNLINK",
	"CLUSTER MIGRATION":    "use CLUSTER MIGRATESLOTS",
	"CLUSTER SYNCSLOTS":    "internal to their slot moves; shards have their own protocol",
	"CLUSTERSCAN":          "a cursor covers one shard: send SCAN to each",
	"FAILOVER FORCE":       "it can lose acknowledged writes",
	"HOTKEYS START SLOTS":  "a measurement covers all of a server's slots",
	"MODULE LOAD":          noNativeModules,
	"MODULE LOADEX":        noNativeModules,
	"MODULE UNLOAD":        noNativeModules,
	"SHUTDOWN FAILOVER":    "send CLUSTER FAILOVER first",
	"SHUTDOWN SAFE":        "Raft replaces a stopped leader. Check with `evald cluster status` that a majority remains",
	"TRIMSLOTS":            "a slot move removes its own keys",
}

const noNativeModules = "modules are Lua libraries, managed with FUNCTION"

// undeclaredOptions work, but their Lua module parses them itself. tests/modules covers them.
var undeclaredOptions = map[string]string{
	"ARGREP": "EXACT MATCH GLOB RE AND OR LIMIT NOCASE WITHVALUES",
	"VADD":   "REDUCE FP32 VALUES CAS NOQUANT BIN Q8 EF SETATTR M",
	"VSIM":   "ELE FP32 VALUES WITHSCORES WITHATTRIBS COUNT EPSILON EF FILTER FILTER-EF TRUTH NOTHREAD",
}

func TestReferencePageOfAbsentCommands(t *testing.T) {
	testtier.Slow(t)
	own, absent := commandDocs(t, startServer(t, nil).Dial()), map[string]string{}
	for server, peer := range map[string]redistest.Peer{"Redis": redistest.Redis88, "Valkey": redistest.Valkey91} {
		nc, err := net.Dial("tcp", peer.Start(t))
		if err != nil {
			t.Fatal(err)
		}
		for _, entry := range absentFrom(own, commandDocs(t, nc)) {
			if absent[entry] == "" || absent[entry] == server {
				absent[entry] = server
			} else {
				absent[entry] = "both"
			}
		}
	}
	page := absentIntro
	for _, entry := range sortedNames(absent) {
		reason, refused := strings.CutPrefix(docField(own[entry], "summary").Text, unsupported)
		if !refused {
			reason = absentReasons[entry]
		}
		if reason == "" {
			t.Errorf("%s is absent: implement it, or add it to absentReasons", entry)
		}
		page += fmt.Sprintf("| `%s` | %s | %s |\n", entry, absent[entry], strings.TrimSuffix(reason, "."))
	}
	for entry := range absentReasons {
		if absent[entry] == "" {
			t.Errorf("%s is not absent: remove it from absentReasons", entry)
		}
	}
	docpage.Check(t, "../docs/reference/absent.md", page, *writeReference)
}

// absentFrom lists the peer's commands and options that own lacks or refuses.
func absentFrom(own, peer map[string]reply.Value) (list []string) {
	for name, theirs := range peer {
		ours, ok := own[name]
		if !ok || strings.HasPrefix(docField(ours, "summary").Text, unsupported) {
			list = append(list, name)
			continue
		}
		known := append(docTokens(ours), strings.Fields(undeclaredOptions[name])...)
		for _, token := range docTokens(theirs) {
			if !slices.Contains(known, token) {
				list = append(list, name+" "+token)
			}
		}
	}
	return list
}

// commandDocs returns a server's COMMAND DOCS by names such as "CLIENT LIST".
func commandDocs(t *testing.T, nc net.Conn) map[string]reply.Value {
	defer nc.Close()
	fmt.Fprint(nc, "COMMAND DOCS\r\n")
	all, err := reply.Read(bufio.NewReader(nc))
	if err != nil {
		t.Fatal(err)
	}
	docs := map[string]reply.Value{}
	for list := all.Elems; len(list) > 0; list = list[2:] {
		docs[strings.ToUpper(strings.ReplaceAll(list[0].Text, "|", " "))] = list[1]
		list = append(list, docField(list[1], "subcommands").Elems...)
	}
	return docs
}

func docField(doc reply.Value, name string) reply.Value {
	for pair := range slices.Chunk(doc.Elems, 2) {
		if pair[0].Text == name {
			return pair[1]
		}
	}
	return reply.Value{}
}

// docTokens returns the keywords of a command or an argument.
func docTokens(doc reply.Value) (tokens []string) {
	if token := strings.Trim(docField(doc, "token").Text, `"`); token != "" {
		tokens = append(tokens, strings.ToUpper(token))
	}
	for _, argument := range docField(doc, "arguments").Elems {
		tokens = append(tokens, docTokens(argument)...)
	}
	return tokens
}
