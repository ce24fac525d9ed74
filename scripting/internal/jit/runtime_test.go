package jit

import "testing"

func TestOnlyTestedGoReleasesCompile(t *testing.T) {
	for name, want := range map[string]bool{
		"go1.26.0": true, "go1.26.8": true, "go1.26.8 X:nogreenteagc": true, "go1.26.8-X:nogreenteagc": true,
		"go1.27.3": true, "go1.28.0": false, "go1.28rc1": false, "go1.260.0": false, "devel go1.27-1a2b3c4": false, "": false,
	} {
		if got := isTested(name); got != want {
			t.Errorf("isTested(%q) = %v, want %v", name, got, want)
		}
	}
}
