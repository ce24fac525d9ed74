// Package searchsetting declares the numeric settings of search, which both FT.CONFIG and CONFIG serve.
package searchsetting

import "math"

// Setting has its Name in FT.CONFIG, and is the Parameter of CONFIG.
type Setting struct {
	Name, Parameter   string
	Default, Min, Max int
	Summary           string
}

// All returns the settings.
func All() [8]Setting {
	return [...]Setting{
		{"DEFAULT_DIALECT", "search-default-dialect", 1, 1, 4, "The dialect of a query without DIALECT."},
		{"MINPREFIX", "search-min-prefix", 1, 1, 128, "The fewest bytes of a prefix or suffix in a query."},
		{"TIMEOUT", "search-timeout", 10_000, 0, math.MaxInt32, "Milliseconds of work after which a query fails; 0 for no limit."},
		{"CURSOR_MAX_IDLE", "search-cursor-max-idle", 300_000, 1, math.MaxInt32, "Milliseconds after which an unread cursor ends."},
		{"CURSOR_MAX_MEMORY", "search-cursor-max-memory", 256 << 20, 0, math.MaxInt, "Bytes of all cursors on a node. An extension."},
		{"INDEX_CURSOR_LIMIT", "search-index-cursor-limit", 128, 0, 1 << 16, "The most cursors of one index on a node."},
		{"MAXSEARCHRESULTS", "search-max-search-results", -1, -1, math.MaxInt, "The most results of FT.SEARCH; -1 for no limit."},
		{"MAXAGGREGATERESULTS", "search-max-aggregate-results", -1, -1, math.MaxInt, "The most results of FT.AGGREGATE; -1 for no limit."},
	}
}
