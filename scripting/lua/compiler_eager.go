//go:build luaeager

package lua

// eagerBuild makes every State compile all loops at once, so that any test exercises the compiler: make lua-compiled.
const eagerBuild = true
