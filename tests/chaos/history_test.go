package chaos

import (
	"strings"
	"testing"

	"github.com/anishathalye/porcupine"
)

// An object must be checked with all its operations, including that of a client that is a phase behind.
func TestHistoryInParts(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	w := &world{}
	w.enter(0, 0)
	w.enter(1, 0)
	w.note(porcupine.Operation{Input: operation{name: "set", key: "old", value: "a"}, Output: "OK", Call: 1, Return: 2}, true)
	w.enter(0, 1)
	w.note(porcupine.Operation{Input: operation{name: "get", key: "new", phase: 1}, Output: "", Call: 3, Return: 4}, false)
	if got := w.takeFinished(0); len(got) != 0 {
		t.Fatalf("%d operations are finished while a client is in their phase, want 0", len(got))
	}
	w.note(porcupine.Operation{ClientId: 1, Input: operation{name: "get", key: "old"}, Output: "", Call: 3, Return: 5}, false)
	w.enter(1, 1)
	if got := w.takeFinished(4); len(got) != 0 {
		t.Fatalf("took %d operations from a short history, want 0", len(got))
	}
	if err := linearizable(w.takeFinished(3), 1); err == nil || !strings.Contains(err.Error(), "old is not linearizable: see") {
		t.Errorf("a lost write in a finished phase: got %v, want a violation", err)
	}
	if len(w.history) != 1 || w.history[0].Input.(operation).key != "new" {
		t.Errorf("the history keeps %v, want only the operation of the current phase", w.history)
	}
}
