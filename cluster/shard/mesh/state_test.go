package mesh

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
)

// Stored directories have these forms, so renaming a field must fail here.
const (
	storedNode     = `{"ID":7,"Host":"a","Port":1,"Learner":false,"Match":0,"Lag":0,"Alive":false,"Behind":0}`
	storedRegistry = `"Registry":{"Cluster":"c","Incarnation":"i","Version":2,"Entries":[{"Machines":"a:1","Index":1,"Group":"g",` +
		`"Generation":1,"Seed":` + storedNode + `,"Slots":"0-9","Epoch":1,"Removed":true}]}`
	storedRow   = `{` + storedRegistry + `,"Leaving":true}`
	storedState = `{"Index":1,"Group":"g","Replicated":true,"Node":` + storedNode + `,"Starts":3,"Divide":2,"Known":{` +
		storedRegistry + `,"Records":[{"Number":0,"Term":3,"Leader":7,"Nodes":[` + storedNode + `],"Epoch":1,"Slots":"0-9",` +
		`"Generation":1,"Seq":1}],"Unclaimed":{"1":"10"}}}`
)

func TestStoredForms(t *testing.T) {
	var m Member
	err := m.LoadRow(nil, []byte(storedRow))
	if got, _ := m.Row(nil); err != nil || string(got) != storedRow {
		t.Errorf("row: %s %v", got, err)
	}
	dir := t.TempDir()
	for _, text := range []string{storedState, storedState[:100], "", "null", "{}", storedState + "x"} {
		if err := os.WriteFile(filepath.Join(dir, StateFile), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		s, err := ReadState(dir)
		if got, _ := json.Marshal(s); (err == nil) != (text == storedState) || err == nil && string(got) != text {
			t.Errorf("%q: %s %v", text, got, err)
		}
	}
}
