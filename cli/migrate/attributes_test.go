package migrate

import (
	"testing"

	"github.com/evald/evald/engine/attribute"
	"github.com/evald/evald/engine/rdb"
)

func TestVerificationComparesEveryAttributeOfAKey(t *testing.T) {
	v := &verifier{exact: true}
	sum := func(a rdb.Attributes) string {
		var w rdb.Writer
		w.Module(rdb.ModuleData{Name: "some-type"})
		text, _, err := v.digest("k", dump{payload: w.AddAttributes(a)}, 0, nil)
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	if sum(nil) != sum(rdb.NoAttributes()) {
		t.Error("an empty list of attributes differs from none")
	}
	value := new(rdb.Writer).Module(rdb.ModuleData{Name: "evald-raw"})
	for _, a := range attribute.All() {
		if a.Place == attribute.InKey && attribute.Link.Adds(a.ID) && sum(rdb.NoAttributes().With(a.ID, value)) == sum(nil) {
			t.Errorf("verification ignores %s", a.Name)
		}
	}
}
