package sharding

// ACL LOAD on a machine with several shards. They share the aclfile, so a user whom it revokes must be gone from all of them.

import (
	"fmt"
	"strings"
	"sync"

	"github.com/evald/evald/cluster/shard/mesh"
	"github.com/evald/evald/engine/command"
)

// SharesMachine reports whether this machine has other shards.
func (sh *Shard) SharesMachine() bool { return len(sh.host.Mesh.Siblings()) > 0 }

// LoadUsers has this process read the aclfile, and then the machine's other shards. It must not run on the loop.
func (sh *Shard) LoadUsers() error {
	if err := sh.Decide(mesh.Request{LoadUsers: true}); err != nil {
		return err
	}
	siblings := sh.host.Mesh.Siblings()
	failures := make([]string, len(siblings))
	var calls sync.WaitGroup
	for i, n := range siblings {
		calls.Go(func() {
			if err := sh.host.Mesh.LoadUsers(n); err != nil {
				failures[i] = fmt.Sprintf(" %s (%v)", n.Addr(), err)
			}
		})
	}
	if calls.Wait(); strings.Join(failures, "") != "" {
		return command.Error("UNCONFIRMED these shards of this machine have not loaded the aclfile:" + strings.Join(failures, ""))
	}
	return nil
}
