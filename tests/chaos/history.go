package chaos

// Checking the history in parts. An hour of it takes tens of GB, so a long run checks and drops the objects of past phases.

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/evald/evald/internal/ctxtime"
)

// longHistory is the number of operations from which a run spends CPU time on checks while its clients are working.
const longHistory = 500_000

// enter records that a client has noted all its operations of earlier phases.
func (w *world) enter(client, phase int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.phases == nil {
		w.phases = map[int]int{}
	}
	w.phases[client] = phase
}

// takeFinished removes and returns the operations of the phases that all clients have left, if the history has at least so many.
func (w *world) takeFinished(atLeast int) (finished []porcupine.Operation) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.history) < atLeast {
		return nil
	}
	oldest := math.MaxInt
	for _, phase := range w.phases {
		oldest = min(oldest, phase)
	}
	w.history = slices.DeleteFunc(w.history, func(op porcupine.Operation) bool {
		done := op.Input.(operation).phase < oldest
		if done {
			finished = append(finished, op)
		}
		return done
	})
	return finished
}

// checkFinished checks the finished phases of a long history until ctx ends, or one is not linearizable.
func (w *world) checkFinished(ctx context.Context, seed uint64) error {
	for ctxtime.Sleep(ctx, time.Second) {
		if err := linearizable(w.takeFinished(longHistory), seed); err != nil {
			return err
		}
	}
	return nil
}

// linearizable asks porcupine whether there is an order of the operations that explains every reply. If not, it draws the object's history.
func linearizable(history []porcupine.Operation, seed uint64) error {
	for _, object := range objects().Partition(history) { // one by one: the checker needs much memory
		if porcupine.CheckOperations(objects(), object) {
			continue
		}
		_, info := porcupine.CheckOperationsVerbose(objects(), object, time.Minute)
		key, file := object[0].Input.(operation).key, filepath.Join(os.TempDir(), fmt.Sprintf("evald-chaos-%d.html", seed))
		if err := porcupine.VisualizePath(objects(), info, file); err != nil {
			return fmt.Errorf("the history of %s is not linearizable, and cannot be drawn: %w", key, err)
		}
		return fmt.Errorf("the history of %s is not linearizable: see %s", key, file)
	}
	return nil
}
