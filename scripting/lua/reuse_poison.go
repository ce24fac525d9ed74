//go:build luapoison

package lua

// poisonBuild destroys a run's objects instead of reusing them, so that any test notices a later use of one: make lua-poisoned.
const poisonBuild = true
