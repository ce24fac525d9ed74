package reply

// This file reads the modules in INFO, whose lines all have the same field name.

import (
	"slices"
	"strings"
)

// ModulesIn returns the names of the modules in the text of INFO.
func ModulesIn(text string) (names []string) {
	for line := range strings.Lines(text) {
		if name := ParseInfo(line).Parts("module")["name"]; name != "" {
			names = append(names, name)
		}
	}
	return names
}

// IsStockModule reports whether a module of this name comes with Redis or Valkey.
func IsStockModule(name string) bool {
	return slices.Contains([]string{"ReJSON", "json", "bf", "search", "timeseries", "vectorset", "lua"}, name)
}
