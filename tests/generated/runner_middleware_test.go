package generated

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"time"

	"github.com/evald/evald/client"
)

func middlewareOperations() map[string]operation {
	type options struct {
		Rule    rule
		Timeout millis
		Closed  bool // an outage stops requests
	}
	return map[string]operation{
		"connect.middleware": op(func(_ context.Context, a *app, o options) (any, error) {
			m := client.LimitHTTP{Limiter: client.NewNamedLimiter(a.Client, o.Rule.Name), Limit: o.Rule.limit(), Timeout: o.Timeout.duration()}
			if o.Closed {
				m.OnError = func(*http.Request, error) bool { return false }
			}
			return m.Handler(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})), nil
		}),
		"connect.clientKey": op(func(_ context.Context, _ *app, c struct{ Of []string }) (any, error) {
			for i, address := range c.Of {
				c.Of[i] = client.ClientKey(address)
			}
			return c.Of, nil
		}),
		"middleware.request": op(func(_ context.Context, h http.Handler, c struct{ From string }) (any, error) {
			w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil)
			if r.RemoteAddr = c.From; net.ParseIP(c.From) != nil {
				r.RemoteAddr = net.JoinHostPort(c.From, "1234")
			}
			h.ServeHTTP(w, r)
			return object{"status": w.Code, "remaining": w.Header().Get("RateLimit-Remaining"), "retry": w.Header().Get("Retry-After")}, nil
		}),
		"middleware.burst": op(func(_ context.Context, h http.Handler, c struct{ Count, Within int }) (any, error) {
			statuses, start := make([]int, c.Count), time.Now()
			var wg sync.WaitGroup
			for i := range statuses {
				wg.Go(func() {
					w := httptest.NewRecorder()
					h.ServeHTTP(w, httptest.NewRequest("GET", "/", nil))
					statuses[i] = w.Code
				})
			}
			wg.Wait()
			counts := map[int]int{}
			for _, status := range statuses {
				counts[status]++
			}
			return object{"passed": counts[200], "limited": counts[429], "failed": counts[500], "shed": counts[503],
				"late": time.Since(start) > millis(c.Within).duration()}, nil
		}),
	}
}
