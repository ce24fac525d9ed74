package documents

import (
	"flag"
	"fmt"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
)

var (
	valkey = flag.String("valkey", "valkey-server", "the peer's `binary`")
	module = flag.String("module", "", "the `path` of valkey-json's libjson.so")
)

func catalog(records int) string {
	list := make([]string, records)
	for i := range list {
		list[i] = fmt.Sprintf(`{"id":%d,"name":"a product name","price":19.95,"tags":["new","sale"],`+
			`"stock":{"shop":7,"open":true}}`, i)
	}
	return `{"items":[` + strings.Join(list, ",") + "]}"
}

// TestAgainstValkeyJSON exchanges DUMP payloads in both directions, prints their memory, and replicates.
func TestAgainstValkeyJSON(t *testing.T) {
	if *module == "" {
		t.Skip("needs valkey-json: make valkey-json")
	}
	ours, _ := serve(t, proctest.Build(t), "--in-memory")
	theirs := dial(t, redistest.StartServer(t, *valkey, "--loadmodule", *module))
	for key, text := range map[string]string{"sample": sample, "1KB": catalog(10), "1MB": catalog(10000)} {
		ours.Want("OK", "JSON.SET", key, "$", text)
		theirs.Want("OK", "RESTORE", key, "0", ours.Try("DUMP", key))
		ours.Want("OK", "RESTORE", key, "0", theirs.Try("DUMP", key), "REPLACE")
		ours.Want(text, "JSON.GET", key)
		t.Logf("memory for %d bytes of text: evald %s, valkey-json %s", len(text),
			ours.Try("MEMORY USAGE", key), theirs.Try("MEMORY USAGE", key))
	}
	testReplica(ours, theirs)
}
