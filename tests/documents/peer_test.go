package documents

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/internal/testutil/redistest"
)

var (
	binary = flag.String("binary", "", "the evald `binary` to measure")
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

// TestAgainstValkeyJSON exchanges DUMP payloads in both directions, prints CPU time and memory, and replicates.
func TestAgainstValkeyJSON(t *testing.T) {
	if *module == "" {
		t.Skip("needs valkey-json: make bench-json")
	}
	ours, _ := serve(t, *binary, "--in-memory")
	theirs := dial(t, redistest.StartServer(t, *valkey, "--loadmodule", *module))
	for key, text := range map[string]string{"sample": sample, "1KB": catalog(10), "1MB": catalog(10000)} {
		ours.Want("OK", "JSON.SET", key, "$", text)
		theirs.Want("OK", "RESTORE", key, "0", ours.Try("DUMP", key))
		ours.Want("OK", "RESTORE", key, "0", theirs.Try("DUMP", key), "REPLACE")
		ours.Want(text, "JSON.GET", key)
		t.Logf("memory for %d bytes of text: evald %s, valkey-json %s", len(text),
			ours.Try("MEMORY USAGE", key), theirs.Try("MEMORY USAGE", key))
	}
	for _, line := range []string{
		"JSON.GET 1KB $", "JSON.SET 1KB $ " + catalog(10), "JSON.GET 1KB $.items[5].name", "JSON.SET 1KB $.items[5].id #",
		"JSON.NUMINCRBY 1MB $.items[#].stock.shop 1", "JSON.SET 1MB $.items[#].price @", "JSON.ARRAPPEND 1MB $.items #",
	} {
		var a, b []float64
		for round := range 7 {
			line := strings.ReplaceAll(line, "@", strconv.Itoa(1<<(4*round))) // the value changes its size
			a, b = append(a, ours.cpuPerCall(line)), append(b, theirs.cpuPerCall(line))
		}
		slices.Sort(a)
		slices.Sort(b)
		t.Logf("%-44.44s evald %5.2f µs, valkey-json %5.2f µs: %.2fx", line, a[3], b[3], a[3]/b[3])
	}
	testReplica(ours, theirs)
}

// cpuPerCall returns the process's CPU time in µs, with pipelines of 16. # becomes each number below 10,000 once.
func (c conn) cpuPerCall(line string) float64 {
	const calls, pipeline = 10000, 16
	before := c.cpuSeconds()
	for i := 0; i < calls; i += pipeline {
		batch := make([][]string, pipeline)
		for j := range batch {
			batch[j] = strings.SplitN(strings.ReplaceAll(line, "#", strconv.Itoa((i+j)*7919%calls)), " ", 4)
		}
		c.DoAll(batch...)
	}
	return (c.cpuSeconds() - before) * 1e6 / calls
}

func (c conn) cpuSeconds() (sum float64) {
	for _, m := range regexp.MustCompile(`used_cpu_(?:sys|user):(\S+)`).FindAllStringSubmatch(c.Try("INFO cpu"), -1) {
		seconds, _ := strconv.ParseFloat(m[1], 64)
		sum += seconds
	}
	return sum
}
