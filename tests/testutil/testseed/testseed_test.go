package testseed

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestFlagsReplaceTheDefaults(t *testing.T) {
	flags, firstBefore, countBefore := flag.CommandLine, *first, *count
	defer func() { flag.CommandLine, *first, *count = flags, firstBefore, countBefore }()
	seed, seeds := flag.Lookup("seed"), flag.Lookup("seeds")
	for args, want := range map[string]string{
		"":                 "[0 1] [5 6] true",
		"-seed 0":          "[0 1] [0 1] true",
		"-seed 7":          "[7 8] [7 8] true",
		"-seeds 3":         "[0 1 2] [5 6 7] true",
		"-seed 7 -seeds 1": "[7] [7] false",
	} {
		flag.CommandLine, *first, *count = flag.NewFlagSet("", flag.ContinueOnError), 0, 0
		flag.Var(seed.Value, seed.Name, "")
		flag.Var(seeds.Value, seeds.Name, "")
		if err := flag.CommandLine.Parse(strings.Fields(args)); err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(slices.Collect(Range(2)), slices.Collect(RangeFrom(5, 2)), AtLeast(2)); got != want {
			t.Errorf("with %q, Range, RangeFrom and AtLeast give %s, want %s", args, got, want)
		}
	}
}
