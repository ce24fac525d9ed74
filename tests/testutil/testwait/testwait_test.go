package testwait

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestUntil(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		if got := Until(func() bool { return false }); got || time.Since(start).Truncate(time.Second) != Timeout {
			t.Errorf("Until(never) = %v after %v, want false after %v", got, time.Since(start), Timeout)
		}
		calls := 0
		suspended := func() bool {
			time.Sleep(Virtual(2 * Timeout))
			calls++
			return calls == 2
		}
		if got := Until(suspended); !got || calls != 2 {
			t.Errorf("Until in a suspended process = %v after %d calls, want true after 2", got, calls)
		}
	})
}

func TestVirtualRefusesTheRealClock(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error("Virtual returned outside a bubble, want a panic")
		}
	}()
	Virtual(time.Second)
}
