package verify

// This file moves the times of a snapshot to the start of a replay on real clocks.

import (
	"fmt"
	"math"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/rdb"
)

// A Shift moves the times of keys, and remembers the keys in which some remain.
type Shift struct {
	Millis int64

	w         rdb.Writer
	unshifted int
	example   string
}

// Key returns the expiry, which is 0 for none, and the payload of a key. The payload is valid until the next call.
func (s *Shift) Key(key []byte, expireAt int64, payload []byte) (int64, []byte, error) {
	if s.Millis == 0 {
		return expireAt, payload, nil
	}
	if expireAt != 0 {
		expireAt = min(expireAt, math.MaxInt64-max(0, s.Millis)) + s.Millis
	}
	payload, unshifted, err := engine.ShiftTimes(&s.w, payload, s.Millis)
	if unshifted {
		s.unshifted, s.example = s.unshifted+1, string(key)
	}
	return expireAt, payload, err
}

// Note tells the user of the times that remain. It is "" if none is known.
func (s *Shift) Note() string {
	if s.unshifted == 0 {
		return ""
	}
	return fmt.Sprintf("the snapshot has times that cannot be moved, inside module values or in the IDs of idempotent messages (keys: %d, "+
		"such as %.64q). They are %.1f s older than in the log, so calls may act differently than recorded, unless you omit --addr",
		s.unshifted, s.example, float64(s.Millis)/1000)
}
