package app

import (
	"os/exec"
	"testing"

	"github.com/evald/evald/cli"
	"github.com/evald/evald/cluster/shard/supervise"
)

// Main starts a shard without asking package cli.
func TestCompletionStartsNoShard(t *testing.T) {
	if out, err := exec.Command("evald", supervise.Command, cli.CompletionFlag).CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("got %q and %v, want no output and no error", out, err)
	}
}
