package cli

// What deploy does about functions with the flag check-keys. The flag has no store format, so a leader accepts it while a follower is
// too old for it. That follower would quarantine the library, and lack its functions after a failover.

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/internal/tool/remote"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/project"
)

// beforeCheckKeys matches the releases that lack the flag.
var beforeCheckKeys = regexp.MustCompile(`^0\.[1-5]\.`)

// versionTimeout is how long a node may take to tell its version.
const versionTimeout = 5 * time.Second

// refuseOldNodes fails if a library has the flag check-keys, and a node is known to be too old for it.
func (a *App) refuseOldNodes(ctx context.Context, e endpoint, s *deployTarget, libs []project.File) error {
	if s.redis || !a.checksKeys(s, libs) {
		return nil
	}
	addrs := []string{e.addr}
	leaders, _ := e.leaders(ctx) // the user may lack the permission
	for _, leader := range leaders {
		addrs = append(addrs, leader.addr)
	}
	return requireCheckKeys(addrs, func(addr string) (info reply.Info) {
		err := remote.Dial(e.openNode).Within(ctx, versionTimeout, addr, func(c *respclient.Client) (err error) {
			if info, err = remote.ReadInfo(c); err == nil && info["node0"] == "" && remote.SeeRaft(c) == nil {
				info, err = remote.ReadInfo(c)
			}
			return err
		})
		if err != nil {
			fmt.Fprintf(a.Out, "warning: the flag check-keys needs evald 0.6.0, and the version of %s is unknown\n", addr)
		}
		return info
	})
}

// checksKeys reports whether a function of libs has the flag check-keys.
func (a *App) checksKeys(s *deployTarget, libs []project.File) bool {
	next, _, _ := a.trialLoad(s.libraries, byName("", libs))
	for _, lib := range libs {
		for _, flags := range next[lib.Name].flags {
			if slices.Contains(flags, "check-keys") {
				return true
			}
		}
	}
	return false
}

// requireCheckKeys looks at the INFO of the given nodes, and of the members of their Raft groups.
func requireCheckKeys(addrs []string, infoOf func(addr string) reply.Info) error {
	for i := 0; i < len(addrs); i++ {
		if slices.Contains(addrs[:i], addrs[i]) {
			continue
		}
		info := infoOf(addrs[i])
		if version := info["evald_version"]; beforeCheckKeys.MatchString(version) {
			return fmt.Errorf("nothing has changed: the flag check-keys needs evald 0.6.0 on every node, and %s runs %s",
				addrs[i], version)
		}
		for n := 0; info["node"+strconv.Itoa(n)] != ""; n++ {
			member, _, _ := strings.Cut(info["node"+strconv.Itoa(n)], " ")
			addrs = append(addrs, remote.ParseAddr(addrs[i], member))
		}
	}
	return nil
}
