package config

// The search-* parameters of Redis 8.

import (
	"strconv"

	"github.com/evald/evald/engine/datatype/searchsetting"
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
		Parameter{Name: "search-on-oom", Default: "fail", Value: Enum{new(string), []string{"fail", "return", "ignore"}},
			NoEffect: "A query that exceeds its memory limit always fails."},
		Parameter{Name: "search-min-stem-len", Default: "4",
			Value:   Only{Int{To: new(int)}, []string{"4"}, "use NOSTEM on a field, or VERBATIM in a query"},
			Summary: "Redis does not stem shorter words."},
		Parameter{Name: "search-default-scorer", Default: "BM25STD",
			Value:   Only{Text{new(string)}, []string{"BM25STD"}, "use SCORER in a query"},
			Summary: "Redis ranks results with this function."},
		Parameter{Name: "search-ext-load",
			Value:   Only{Text{new(string)}, []string{""}, "native code cannot be loaded: rank results with FT.AGGREGATE or in a script"},
			Summary: "Redis loads scorers and query expanders from this file."},
		Parameter{Name: "search-friso-ini",
			Value:   Only{Text{new(string)}, []string{""}, "custom dictionaries are not supported: separate the words before storing them"},
			Summary: "Redis splits Chinese text with this dictionary."})
}
