package evaldtest_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/evald/evald/evaldtest"
	"github.com/evald/evald/server/logs"
)

// verdict is a test that keeps its errors.
type verdict struct {
	testing.TB
	errors string
}

func (v *verdict) Errorf(format string, args ...any) { v.errors += fmt.Sprintf(format, args...) }

func TestFailingCallback(t *testing.T) {
	files := fstest.MapFS{"lua/shop.lua": {Data: []byte(`#!lua name=shop
redis.register_consumer{name = 'sum', prefix = 'sales', retries = 0, callback = function(e)
  error('no cents')
end}
redis.register_trigger{name = 'no', prefix = 'no', callback = function() error('refused') end}`)}}
	const want = `callback sum failed for key "sales": lua/shop.lua:3:3: no cents`
	var log bytes.Buffer
	run := func(body func(s *evaldtest.Server)) string {
		v := new(verdict)
		log.Reset()
		t.Run("", func(t *testing.T) {
			v.TB = t
			body(evaldtest.StartWith(v, evaldtest.Options{Functions: files, Time: time.Unix(1_800_000_000, 0), Log: logs.New(&log)}))
		})
		return v.errors
	}
	if got := run(func(s *evaldtest.Server) { do(t, s, "XADD", "sales", "*", "a", "1") }); !strings.Contains(got, want) {
		t.Errorf("an unexpected failure gave %q", got)
	}
	if got := run(func(s *evaldtest.Server) {
		s.Do("SET", "no", "1") // the client gets this error
		for _, wait := range []time.Duration{0, 0, time.Minute} {
			s.Advance(wait)
			do(t, s, "XADD", "sales", "*", "a", "1")
			s.Advance(0)
		}
		if err := s.CallbackErrors(); err == nil || err.Error() != want {
			t.Errorf("CallbackErrors: %v", err)
		}
	}); got != "" {
		t.Errorf("an expected failure gave %q", got)
	}
	if got := log.String(); strings.Count(got, "left a dead letter") != 2 || !strings.Contains(got, "no cents") {
		t.Errorf("want a line for the first dead letter of each minute:\n%s", got)
	}
}
