package main

import (
	"fmt"
	"strings"
	"testing"
)

func TestOnlyMissingDependenciesFailCI(t *testing.T) {
	for reason, fails := range map[string]bool{
		"needs redis-cli on PATH": true, "cannot make a namespace": true,
		"takes minutes: make soak": false, "not applicable: no GCRA": false,
	} {
		events := fmt.Sprintf(`{"Action":"output","Package":"p","Test":"T","Output":"    a_test.go:1: see make other\n"}
{"Action":"output","Package":"p","Test":"T","Output":"    a_test.go:2: %s\n"}
{"Action":"skip","Package":"p","Test":"T"}
{"Action":"output","Package":"p","Test":"U","Output":"panic: cut short\n"}`, reason)
		for _, ci := range []bool{false, true} {
			var out strings.Builder
			err := report(&out, strings.NewReader(events), ci)
			text := out.String()
			if (err != nil) != (ci && fails) || !strings.Contains(text, reason+" (p.T)") || !strings.Contains(text, "cut short") {
				t.Errorf("%q, CI %v: %v\n%s", reason, ci, err, text)
			}
		}
	}
}
