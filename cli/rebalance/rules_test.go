package rebalance

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/tidwall/resp"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/respclient"
)

// rulePages has the replies to CLUSTER SLOT-STATS RULES by cursor.
type rulePages struct {
	Cluster
	pages map[string]resp.Value
}

func (r rulePages) Do(_ context.Context, _ string, args ...string) (resp.Value, error) {
	if page, ok := r.pages[args[3]]; ok {
		return page, nil
	}
	return resp.Value{}, respclient.Error("ERR syntax error")
}

func TestRulesAcrossSlots(t *testing.T) {
	page := func(next, count int, names ...resp.Value) resp.Value {
		return resp.ArrayValue([]resp.Value{resp.IntegerValue(next), resp.IntegerValue(count), resp.ArrayValue(names)})
	}
	for want, pages := range map[string]map[string]resp.Value{
		"<nil>":                         {"0": page(7, 0), "7": page(0, 0)},
		`3 time series, such as ["a"],`: {"0": page(7, 1), "7": page(0, 2, resp.StringValue("a"))},
		"1 time series have":            {"0": page(0, 1)},
		"cannot check shard 0":          {"0": page(7, 0)},
	} {
		err := (&Job{Cluster: rulePages{pages: pages}}).checkRules(t.Context(), new(remote.State))
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("checkRules = %v, want %s", err, want)
		}
	}
}
