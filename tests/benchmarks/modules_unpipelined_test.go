package benchmarks

// The throughput of the modules' short commands, from clients that wait for each reply.

import (
	"slices"
	"testing"

	"github.com/evald/evald/tests/testutil/measure"
)

const (
	unpipelined        = "no pipeline"
	unpipelinedClients = 50
)

func unpipelinedCalls(t *testing.T, all []*bundledModule) {
	var table *measure.Table
	var rates, costs measure.Sample // ratios to the first peer
	for _, m := range all {
		rows := slices.DeleteFunc(slices.Clone(m.unpipelined), func(c calls) bool { return !measure.Selected(c.line, m.name, unpipelined) })
		if len(rows) == 0 {
			continue
		}
		if table == nil {
			table = new(measure.NewTable("short call | module | load", measure.Names(t, "redis88"), measure.Higher("req/s"),
				measure.Lower("CPU us")))
		}
		scope(t, func(t *testing.T) {
			servers := m.deploy(t, everysec, "--auto-aof-rewrite-percentage", "0")
			for _, c := range rows {
				results := m.measureUnpipelined(c, servers)
				table.Row(results, c.line, m.name, unpipelined)
				if len(results) > 1 {
					rates = append(rates, results[0][0].Median()/results[1][0].Median())
					costs = append(costs, results[1][1].Median()/results[0][1].Median())
				}
			}
		})
	}
	if len(rates) > 0 {
		measure.Header("short calls without a pipeline | geometric mean | worst row")
		measure.Row("throughput", measure.Ratio(rates.GeometricMean()), measure.Ratio(rates.Quantile(0)))
		measure.Row("CPU time", measure.Ratio(costs.GeometricMean()), measure.Ratio(costs.Quantile(0)))
	}
}

// measureUnpipelined returns the rate and the CPU time of each server. All get the same calls, and the first round only warms them up.
func (m *bundledModule) measureUnpipelined(c calls, servers []*deployment) []measure.Result {
	perRound := measure.Scaled(400) * unpipelinedClients
	load := func(round int) pipeline { return c.pipelines(unpipelinedClients, round*perRound, perRound, 1) }
	for _, d := range servers {
		d.create(m, m.needs(c)...)
		load(0).runClosedLoop(d.Server)
		d.flush()
	}
	return measure.Alternate(measure.Rounds(5), servers, func(d *deployment, round int) []float64 {
		cpu, elapsed := load(1 + round).runClosedLoop(d.Server)
		return []float64{1e6 / elapsed, cpu}
	})
}
