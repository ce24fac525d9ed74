package config

// The search-* parameters of Redis 8.

import (
	"strconv"

	"github.com/evald/evald/internal/base/searchsetting"
)

func searchParameters() (list []Parameter) {
	for _, s := range searchsetting.All() {
		list = append(list, Parameter{Name: s.Parameter, Default: strconv.Itoa(s.Default),
			Value: Int{To: new(int), Min: s.Min, Max: s.Max}, Summary: s.Summary})
	}
	return append(list,
		Parameter{Name: "search-on-timeout", Default: "fail",
			Value: Only{Enum{new(string), []string{"fail", "return"}}, []string{"fail"},
				"a query never returns partial results: raise search-timeout, or set it to 0"},
			Summary: "Redis returns partial results when a query times out."},
		Parameter{Name: "search-max-prefix-expansions", Default: "0",
			Value:   Only{Int{To: new(int)}, []string{"0"}, "prefixes expand without a limit: use search-min-prefix or search-timeout"},
			Summary: "Redis expands a prefix to this many words at most."})
}
