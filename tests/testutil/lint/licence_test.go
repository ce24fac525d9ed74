package lint

import (
	"bytes"
	"os"
	"testing"
)

// npm and hatchling package only the licence file in the package's own directory.
func TestClientPackagesHaveTheLicence(t *testing.T) {
	want, err := os.ReadFile("../../../LICENSE")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{"clients/python/LICENSE", "clients/ts/LICENSE"} {
		if got, err := os.ReadFile("../../../" + file); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s must be a copy of LICENSE (error: %v)", file, err)
		}
	}
}
