package migrate

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

func TestAcceptingOneRisk(t *testing.T) {
	advice := regexp.MustCompile(`\(--accept (\S+) continues\)`)
	for _, c := range preflightCases {
		if c.verdict != risk {
			continue
		}
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				check := func(failure string, accepted ...Risk) string {
					l := newLab()
					l.CheckOnly, l.Accept = true, accepted
					c.prepare(l)
					l.expect(t, l.Run(t.Context()), failure, nil)
					return l.output.String()
				}
				out := check("1 problem(s)")
				match := advice.FindStringSubmatch(out)
				if match == nil {
					t.Fatalf("the report names no risk:\n%s", out)
				}
				named, err := ParseRisks(match[1:])
				if err != nil {
					t.Fatal(err)
				}
				check("", named...)
				check("1 problem(s)", slices.DeleteFunc(allRisks(), func(r Risk) bool { return r == named[0] })...)
			})
		})
	}
}

func TestParseRisks(t *testing.T) {
	if got, err := ParseRisks([]string{"tls,jobs", "memory"}); err != nil || !slices.Equal(got, []Risk{riskTLS, riskJobs, riskMemory}) {
		t.Errorf("got %q, %v", got, err)
	}
	for _, value := range []string{"", "all", "tls,"} {
		if _, err := ParseRisks([]string{value}); err == nil || !strings.Contains(err.Error(), "clock-skew") {
			t.Errorf("%q gives %v, want an error that lists the names", value, err)
		}
	}
}

func TestRisksAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../../docs/operate/migrate.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range allRisks() {
		if !strings.Contains(string(page), "\n| `"+string(name)+"` |") {
			t.Errorf("the table of risks lacks %s", name)
		}
	}
}
