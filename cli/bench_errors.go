package cli

// This file finds the errors that the scripts and functions of a benchmark declare. Such a reply is a result like any other.

import (
	"context"
	"slices"
	"strings"

	"github.com/evald/evald/bench"
	"github.com/evald/evald/scripting/check"
	"github.com/evald/evald/scripts"
)

// declareErrors sets Call.Errors in versions of one workload. An error that one version declares counts for all, since a change may add
// the header. server has the functions that no version has, and may be nil.
func declareErrors(ctx context.Context, server *endpoint, versions ...*bench.Options) {
	var served map[string][]scripts.Failure // read at most once
	declared := make([][]string, len(versions[0].Calls))
	for _, o := range versions {
		var sources []string
		for _, lib := range o.Libraries {
			sources = append(sources, lib.Source)
		}
		own := failuresByFunction(sources)
		ofFunction := func(name string) []scripts.Failure {
			if failures, ok := own[name]; ok {
				return failures
			}
			if served == nil && server != nil {
				libraries, _ := servedLibraries(ctx, server) // a user who may not list functions can still call them
				served = failuresByFunction(libraries)
			}
			if failures, ok := served[name]; ok {
				return failures
			}
			bundled, _, _ := scripts.LookupFunction(name)
			return bundled.Errors
		}
		for i, call := range o.Calls {
			var failures []scripts.Failure
			if head, _, _ := callWords(call); head != nil {
				failures = ofFunction(strings.ToLower(head[1]))
			} else if headers, _, _ := check.Headers(call.Script); len(headers) > 0 {
				failures = headers[0].Errors
			}
			for _, f := range failures {
				if !slices.Contains(declared[i], f.Code) {
					declared[i] = append(declared[i], f.Code)
				}
			}
		}
	}
	for _, o := range versions {
		for i := range o.Calls {
			o.Calls[i].Errors = declared[i]
		}
	}
}

// failuresByFunction has an entry for each function of the libraries, by its name in lower case.
func failuresByFunction(libraries []string) map[string][]scripts.Failure {
	failures := map[string][]scripts.Failure{}
	for _, source := range libraries {
		headers, bare, _ := check.Headers(source) // the server reports a syntax error
		for _, name := range bare {
			failures[strings.ToLower(name)] = nil
		}
		for _, h := range headers {
			failures[strings.ToLower(h.Name)] = h.Errors
		}
	}
	return failures
}
