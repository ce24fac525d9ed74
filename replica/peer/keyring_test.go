package peer

import (
	"bytes"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// A dialer that is refused, or that times out, calls again several times a second.
func TestUnverifiedSaltIsDerivedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, err := newKeyring("s", salt{1})
		if err != nil {
			t.Fatal(err)
		}
		first, err := k.key(t.Context(), salt{2})
		if err != nil {
			t.Fatal(err)
		}
		k.secret = "another derivation would give another key"
		threeCalls := func() time.Duration {
			began := time.Now()
			var calls sync.WaitGroup
			for range 3 {
				calls.Go(func() {
					if key, err := k.key(t.Context(), salt{2}); !bytes.Equal(key, first) {
						t.Errorf("the key is %x, %v; want the first one, %x", key, err, first)
					}
				})
			}
			calls.Wait()
			return time.Since(began)
		}
		if took := threeCalls(); took != 150*time.Millisecond {
			t.Errorf("three concurrent guesses take %v, want 150ms", took)
		}
		k.remember(salt{2}, first)
		if took := threeCalls(); took != 0 {
			t.Errorf("an authenticated dialer waits %v, want no wait", took)
		}
	})
}
