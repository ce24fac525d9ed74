package trigger

import (
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/datatype/jsondoc"
	"github.com/evald/evald/server/resp"
)

// TestChangedCostsWhatTheChangeDoes counts the work that Changed reports, in a document with 150,000 values.
func TestChangedCostsWhatTheChangeDoes(t *testing.T) {
	var names []string
	var steps, bytes int
	d, _ := setUp(fakeCode{"lib": {{Kind: Trigger, Name: "t", Prefix: "k", Call: func(e *Event) error {
		steps, bytes = 0, 0
		names = e.Changed(func(n int) { steps, bytes = steps+1, bytes+n })
		return nil
	}}}})
	if err := deploy(d); err != nil {
		t.Fatal(err)
	}
	d.Refresh()
	env := &command.Env{Table: command.NewTable(), MaxBulk: 1 << 30}
	env.Table.AddModule(jsondoc.Module())
	for _, c := range [][2]string{
		{`JSON.SET k $ {"state":1,"items":[` + strings.Repeat(`{"n":1},`, 150_000) + `{}]}`, "items state"},
		{"JSON.SET k $.state 2", "state"},
		{"JSON.SET k $.items[149999].n 2", "items"},
		{"JSON.SET k $.items[149999].n 2", ""},
		{"JSON.ARRAPPEND k $.items 1", "items"},
		{"JSON.DEL k $.items[100000]", "items"},
		{`JSON.MERGE k $ {"state":null,"new":1}`, "new state"},
	} {
		x := &command.Ctx{KS: d.ks, DB: d.ks.DB(0), Env: env, Reply: new(resp.Writer)}
		for arg := range strings.FieldsSeq(c[0]) {
			x.Args = append(x.Args, []byte(arg))
		}
		x.Spec = env.Table.Lookup(x.Args[0])
		d.ks.Begin(true)
		if err := x.Spec.Do(x); err != nil || d.Fire(0, 0) != nil {
			t.Fatal(err)
		}
		d.ks.End()
		if !slices.Equal(names, strings.Fields(c[1])) || steps > 20 || bytes > 100 {
			t.Errorf("%.50s: %q after %d steps over %d bytes", c[0], names, steps, bytes)
		}
	}
}
