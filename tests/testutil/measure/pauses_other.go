//go:build !linux

package measure

import (
	"errors"
	"time"
)

// WatchHost needs Linux.
func WatchHost(time.Duration) (stop func() (Pauses, error)) {
	return func() (Pauses, error) { return nil, errors.ErrUnsupported }
}
