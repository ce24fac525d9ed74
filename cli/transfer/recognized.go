package transfer

// This file counts the keys of bundled functions that an evald target protects from eviction as they arrive.

import (
	"context"
	"fmt"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/respclient"
)

// recognizedKeys adds up the counters of the target's leaders. No command may be waiting.
func (t *target) recognizedKeys(ctx context.Context, to Server) (n int64, err error) {
	add := func(c *respclient.Client) error {
		info, err := remote.ReadInfo(c, "memory", "replication", "cluster")
		if leader := remote.RaftLeader(info); err == nil && leader != "" {
			err = to.Dial.With(ctx, leader, func(c *respclient.Client) (err error) {
				info, err = remote.ReadInfo(c, "memory")
				return err
			})
		}
		n += info.Int("recognized_keys")
		return err
	}
	if t.shards != nil {
		err = t.shards.Each(ctx, add)
	} else {
		err = add(t.c)
	}
	return n, err
}

// countRecognized returns a function that words, for the summary, how many keys the target has protected since this call. It says nothing
// if the user may not run INFO: the server's log has the number too.
func (t *target) countRecognized(ctx context.Context, to Server) (summary func() string) {
	before, err := t.recognizedKeys(ctx, to)
	return func() string {
		if err != nil {
			return ""
		}
		if after, err := t.recognizedKeys(ctx, to); err == nil && after > before {
			return fmt.Sprintf(", %d keys of bundled functions protected from eviction", after-before)
		}
		return ""
	}
}
