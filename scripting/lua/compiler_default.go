//go:build !luaeager

package lua

// eagerBuild is described in compiler_eager.go.
const eagerBuild = false
