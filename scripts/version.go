package scripts

// This file compares the version of a library on a server with this one, so that a loader never replaces a newer library.

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// CompareVersion returns -1, 0 or 1 if v, the reply of <area>_version, is older than, equal to or newer than [Version].
// Text that is no version compares as 0.
func CompareVersion(v string) int {
	if !versionRE.MatchString(v) {
		return 0
	}
	numbers := func(v string) (list []int) {
		for part := range strings.SplitSeq(v, ".") {
			n, _ := strconv.Atoi(part) // the greatest int if it overflows
			list = append(list, n)
		}
		return list
	}
	return slices.Compare(numbers(v), numbers(Version))
}

var sourceVersionRE = regexp.MustCompile(`return '([0-9]+\.[0-9]+\.[0-9]+)'`)

// SourceVersion returns the version in the source of a bundled library of any release, or "". It is for a user who may list
// functions but not call them.
func SourceVersion(source string) string {
	if m := sourceVersionRE.FindStringSubmatch(source); m != nil {
		return m[1]
	}
	return ""
}
