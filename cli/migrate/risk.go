package migrate

// A risk is a problem that the operator may accept: by its name, or together with all others by --force.

import (
	"fmt"
	"slices"
	"strings"
)

// A Risk is the name of a kind of finding.
type Risk string

// docs/operate/migrate.md describes each.
const (
	noRisk Risk = ""

	riskBundledCommand Risk = "bundled-command"
	riskClockSkew      Risk = "clock-skew"
	riskJobs           Risk = "jobs"
	riskLibraries      Risk = "libraries"
	riskLossyPort      Risk = "lossy-port"
	riskMemory         Risk = "memory"
	riskMissingCommand Risk = "missing-command"
	riskMissingType    Risk = "missing-type"
	riskNoLogin        Risk = "no-login"
	riskPermissions    Risk = "permissions"
	riskSentinel       Risk = "sentinel"
	riskTLS            Risk = "tls"
)

func allRisks() []Risk {
	return []Risk{riskBundledCommand, riskClockSkew, riskJobs, riskLibraries, riskLossyPort, riskMemory, riskMissingCommand,
		riskMissingType, riskNoLogin, riskPermissions, riskSentinel, riskTLS}
}

// ParseRisks refuses a name that no risk has. Each value may list several, with commas.
func ParseRisks(values []string) (risks []Risk, _ error) {
	for _, value := range values {
		for name := range strings.SplitSeq(value, ",") {
			if !slices.Contains(allRisks(), Risk(name)) {
				return nil, fmt.Errorf("no risk has the name %q: use any of %s", name, strings.Trim(fmt.Sprint(allRisks()), "[]"))
			}
			risks = append(risks, Risk(name))
		}
	}
	return risks, nil
}

// risk reports a problem, or a warning if the operator has accepted it. With noRisk it is always a warning.
func (r *report) risk(name Risk, found bool, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	switch {
	case name == noRisk:
		r.warning(found, "%s", text)
	case r.Force || slices.Contains(r.Accept, name):
		r.warning(found, "%s (accepted risk: %s)", text, name)
	default:
		r.problem(found, "%s (--accept %s continues)", text, name)
	}
}
