//go:build luapoison

package lua

// defaultReuse lets any test notice the use of a run's memory after its end: make lua-poisoned.
const defaultReuse = ReusePoisoned
