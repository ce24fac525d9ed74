// Package modules holds the Lua modules that come with the server. They use only the API of docs/modules.md. Their buffer
// layouts are stored formats: a change needs a new version of the type and an upgrade callback.
package modules

import _ "embed"

var (
	//go:embed bloom.lua
	bloom string
	//go:embed cuckoo.lua
	cuckoo string
	//go:embed cms.lua
	cms string
	//go:embed topk.lua
	topK string
	//go:embed tdigest.lua
	tDigest string

	//go:embed timeseries.lua
	samples string
	//go:embed timeseries_aggregate.lua
	aggregation string
	//go:embed timeseries_rules.lua
	rules string
	//go:embed timeseries_rdb.lua
	format string
	//go:embed timeseries_write.lua
	writes string
	//go:embed timeseries_read.lua
	reads string
)

// Probabilistic returns the libraries that replace RedisBloom.
func Probabilistic() []string { return []string{bloom, cuckoo, cms, topK, tDigest} }

// TimeSeries returns the library that replaces RedisTimeSeries. Each of its files uses the locals of those before it.
func TimeSeries() string { return samples + aggregation + rules + format + writes + reads }
