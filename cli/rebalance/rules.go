package rebalance

// A compaction rule of time series stops working when a split puts its two series out of each other's reach.

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/evald/evald/cluster/remote"
)

const maxExamples = 5

// checkRules refuses to split a shard that stores rules across slots.
func (j *Job) checkRules(ctx context.Context, s *remote.State) error {
	count, examples := 0, []string(nil)
	for cursor := 0; ; {
		v, err := j.Cluster.Do(ctx, s.Addr, "CLUSTER", "SLOT-STATS", "RULES", strconv.Itoa(cursor))
		page := v.Array()
		if err == nil && len(page) != 3 {
			err = errors.New("malformed reply")
		}
		if err != nil {
			return fmt.Errorf("cannot check shard %d for compaction rules across slots, which needs evald 0.9.0 or later "+
				"(--force continues): %w", s.Number, err)
		}
		cursor, count = page[0].Integer(), count+page[1].Integer()
		for _, name := range page[2].Array() {
			if len(examples) < maxExamples {
				examples = append(examples, name.String())
			}
		}
		if cursor == 0 {
			break
		}
	}
	if count == 0 {
		return nil
	}
	such := ""
	if len(examples) > 0 {
		such = fmt.Sprintf(", such as %.100q,", examples)
	}
	return fmt.Errorf("%d time series%s have compaction rules across slots, which would refuse samples on shards: "+
		"give both series of a rule one hash tag and let a bucket close, or delete the rule (--force continues)", count, such)
}
