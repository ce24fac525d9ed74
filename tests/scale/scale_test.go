// Package scale tests large values: that a small change costs little, and that the default limits accept what Redis
// accepts.
package scale

import (
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
)

const _ = testtier.SlowPackage

// conn has the measurements of this package.
type conn struct{ *proctest.Conn }

func dial(t testing.TB, addr string) conn {
	c := proctest.Dial(t, addr)
	c.Timeout = 20 * time.Minute // for the largest values
	return conn{c}
}
