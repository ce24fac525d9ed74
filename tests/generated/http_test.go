package generated

import (
	"testing"

	"github.com/evald/evald/evaldtest"
	"github.com/evald/evald/tests/testutil/proctest"
)

func TestTypeScriptOverHTTP(t *testing.T) {
	buildTS(t)
	port := proctest.FreePort(t)
	evaldtest.StartWith(t, evaldtest.Options{Config: map[string]string{"rest-port": port, "requirepass": "secret"}})
	if got := command(t, ".", nil, "node", "http.mjs", "http://127.0.0.1:"+port); got != "passed\n" {
		t.Errorf("http.mjs printed %q", got)
	}
}
