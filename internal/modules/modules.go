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
)

// Probabilistic returns the libraries that replace RedisBloom.
func Probabilistic() []string { return []string{bloom, cuckoo, cms, topK, tDigest} }
