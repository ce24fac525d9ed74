package acl

import (
	"slices"
	"strings"
)

const absent = `client|import-source module|load module|loadex module|unload
clusterscan trimslots cluster|flushslot cluster|migration cluster|syncslots`

// Absent reports whether Redis 8.8 or Valkey 9.1 has a command or @category of that name and evald has not. Their
// configurations may name it. No client can run it here, and a rule about it is kept for a release that has it.
func Absent(name string) bool { return slices.Contains(strings.Fields(absent), strings.ToLower(name)) }
