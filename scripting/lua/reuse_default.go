//go:build !luapoison

package lua

// defaultReuse is the mode of a new State. A build tag changes it: see reuse_poison.go.
const defaultReuse = ReuseOn
