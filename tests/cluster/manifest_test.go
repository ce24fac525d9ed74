package cluster

import (
	"os"
	"regexp"
	"strconv"
	"testing"

	"github.com/evald/evald/server"
)

// TestManifest checks that the pods run on separate machines, and that their memory follows docs/memory.md.
func TestManifest(t *testing.T) {
	text, err := os.ReadFile("../../packaging/kubernetes.yaml")
	if err != nil {
		t.Fatal(err)
	}
	find := func(pattern string) string {
		m := regexp.MustCompile(pattern).FindSubmatch(text)
		if m == nil {
			t.Fatalf("the manifest lacks %s", pattern)
		}
		return string(m[1])
	}
	apart := find(`podAntiAffinity:.*\s+required\w+:\s+- {topologyKey: kubernetes.io/hostname, .*matchLabels: {(.*?)}`)
	if labels := find(`metadata: {labels: {(.*?)}`); apart != labels {
		t.Errorf("the anti-affinity selects %s, but the pods have %s", apart, labels)
	}
	o := server.Options{Config: map[string]string{"maxmemory": find(`EVALD_MAXMEMORY, value: (\w+)`)}}
	c, err := o.Parameters()
	if err != nil {
		t.Fatal(err)
	}
	for _, kind := range []string{"requests", "limits"} {
		gib, _ := strconv.Atoi(find(kind + `: {.*memory: (\d+)Gi`))
		if need := c.MaxMemory + c.MaxMemory/5 + c.ScriptMaxMemory; gib<<30 < need {
			t.Errorf("%s: %d GiB, but a node needs %d MiB", kind, gib, need>>20)
		}
	}
}
