package cli

// This file builds calls from NAME=VALUE words for `evald debug`, `evald bench` and `evald cli --eval`, as `evald cli` does for FCALL.

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting/check"
	"github.com/evald/evald/scripts"
)

var namedWord = regexp.MustCompile(`^[A-Za-z][\w.]*=`)

// allNamed reports whether there are words, and all have the form NAME=VALUE.
func allNamed(words []string) bool {
	return len(words) > 0 && !slices.ContainsFunc(words, func(word string) bool { return !namedWord.MatchString(word) })
}

// callByName returns the keys and arguments for words that are allNamed.
func callByName(header scripts.Pattern, words []string) (keys, args []string, err error) {
	values := map[string][]string{}
	for _, word := range words {
		name, value, _ := strings.Cut(word, "=")
		values[name] = append(values[name], value)
	}
	return header.BuildCall("", values)
}

// splitCall returns the keys and arguments of a call from words that a comma separates. With a header, they may be named instead.
func splitCall(header *scripts.Pattern, words []string) (keys, args []string, err error) {
	if header != nil && (allNamed(words) || len(words) == 0 && len(header.GivenKeys()) < len(header.Keys)) {
		return callByName(*header, words)
	}
	if i := slices.Index(words, ","); i >= 0 {
		return words[:i], words[i+1:], nil
	}
	return words, nil, nil
}

// usable returns a header if it is valid and declares keys or arguments, and otherwise nil.
func usable(h scripts.Header) *scripts.Pattern {
	if len(h.Problems) > 0 || len(h.Keys)+len(h.Args) == 0 {
		return nil
	}
	return &h.Pattern
}

// scriptHeader returns the usable header of a script, or nil.
func scriptHeader(name, source string) *scripts.Pattern {
	headers, _, _ := check.Headers(source) // the server reports a syntax error
	if len(headers) == 0 {
		return nil
	}
	headers[0].Name = name
	return usable(headers[0])
}

// functionHeader returns the usable header of a function, or nil. It looks in the given libraries, then in the server's, and then in the
// bundled ones. server may be nil.
func functionHeader(ctx context.Context, name string, libraries []string, server *endpoint) (*scripts.Pattern, error) {
	for _, source := range libraries {
		headers, _, _ := check.Headers(source)
		if i := slices.IndexFunc(headers, func(h scripts.Header) bool { return strings.EqualFold(h.Name, name) }); i >= 0 {
			return usable(headers[i]), nil
		}
	}
	if server == nil {
		f, _, _ := scripts.LookupFunction(strings.ToLower(name))
		return usable(scripts.Header{Pattern: f.Pattern}), nil
	}
	served, err := servedLibraries(ctx, server)
	if err != nil {
		return nil, fmt.Errorf("named arguments need the function's header, but FUNCTION LIST failed: %w", err)
	}
	return functionHeader(ctx, name, served, nil)
}

// servedLibraries returns the sources of a server's libraries.
func servedLibraries(ctx context.Context, server *endpoint) (sources []string, _ error) {
	list, err := server.do(ctx, "FUNCTION", "LIST", "WITHCODE")
	for _, e := range list.Array() {
		sources = append(sources, respclient.Fields(e)["library_code"].String())
	}
	return sources, err
}
