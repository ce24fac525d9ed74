//go:build !luapoison

package lua

// poisonBuild is false in releases: see reuse_poison.go.
const poisonBuild = false
