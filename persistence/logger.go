package persistence

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
)

// What Pebble reports, and how the process ends when it reports the loss of rows. Runs on Pebble's goroutines.

// logger is Pebble's Logger. Its Fatalf must never return: Pebble would answer nil for a commit that is lost.
type logger struct{ t *Tables }

func (l logger) Infof(string, ...any)              {}
func (l logger) Errorf(format string, args ...any) { l.t.opts.Log.Warn(fmt.Sprintf(format, args...)) }

func (l logger) Fatalf(format string, args ...any) {
	for _, arg := range args {
		if err, ok := arg.(error); ok && errors.Is(err, syscall.ENOSPC) && !l.t.opened.Load() {
			l.t.fail(l.t.openError(err).Error())
		}
	}
	l.t.fail(fmt.Sprintf(format, args...))
}

// fail ends the process. From the moment that any goroutine calls it, no turn is acknowledged.
func (t *Tables) fail(text string) {
	t.failed.Store(true)
	t.failing()
	t.opts.Fatal("evald: stopping to prevent data loss: " + newlineInError.ReplaceAllString(text, "; "))
	fmt.Fprintln(os.Stderr, "evald: persistence: Fatal returned")
	os.Exit(1)
}

const damagedStore = "the store is corrupt; restore a backup, or see what is intact with evald check: "

func (t *Tables) listener() *pebble.EventListener {
	return &pebble.EventListener{
		BackgroundError: t.backgroundError,
		DataCorruption: func(info pebble.DataCorruptionInfo) {
			if t.opened.Load() && !t.opts.ReadOnly {
				t.fail(damagedStore + info.String())
			}
		},
		CompactionEnd: func(pebble.CompactionInfo) { t.compactor.wake.send() },
		TableDeleted: func(pebble.TableDeleteInfo) {
			t.disk.wake.send()
			t.compactor.wake.send() // for the metrics
		},
		WriteStallBegin: func(info pebble.WriteStallBeginInfo) {
			t.counters.stalls.Add(1)
			t.opts.Log.Warn("write stall in the store", "reason", info.Reason)
		},
	}
}

// backgroundError handles a failed compaction, or flush of Pebble's memtable. After ENOSPC the work is repeated later. Any other error
// ends the process.
func (t *Tables) backgroundError(err error) {
	if errors.Is(err, syscall.ENOSPC) {
		t.diskFull()
		return
	}
	if pebble.IsCorruptionError(err) {
		t.fail(damagedStore + err.Error())
	}
	t.fail("background work of the store: " + err.Error())
}

// must ends the process if err is not nil.
func (t *Tables) must(what string, err error) {
	if err != nil {
		t.fail(what + ": " + err.Error())
	}
}
