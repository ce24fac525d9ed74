package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"time"
)

// LimitHTTP is middleware that limits requests and tells callers how much is left:
//
//	RateLimit-Limit, RateLimit-Remaining, RateLimit-Reset (seconds)   on every answer
//	Retry-After (seconds)                                             with 429 Too Many Requests
//
// Seconds are rounded up: whoever waits that long is admitted. While the server refuses writes, as at maxmemory, each
// process adds its own requests to the server's last count.
type LimitHTTP struct {
	Limiter *Limiter
	Limit   Limit
	// Key returns who is limited; "" means no limit. By default it is the [ClientKey] of the connection's address.
	// Behind a proxy, pass ClientKey the header that your own proxy sets, and only that one.
	Key func(r *http.Request) string
	// Cost of a request: 1 by default.
	Cost func(r *http.Request) int64
	// OnError is called when the server is unavailable, which is logged, too. It returns true to let the request pass,
	// as is the default, and false for 503. Any other error is logged, and the request gets 500. A backlog is no outage:
	// see Timeout.
	OnError func(r *http.Request, err error) bool
	// Timeout is how long a request waits for a silent server: 500 ms by default. While the server answers the requests
	// ahead of it, it waits up to ten times as long, and then gets 503.
	Timeout time.Duration
}

// Validate returns an error if the middleware cannot work.
func (m LimitHTTP) Validate() error {
	switch {
	case m.Limiter == nil || m.Limit == nil:
		return errors.New("LimitHTTP needs a Limiter and a Limit")
	case m.Timeout < 0:
		return errors.New("LimitHTTP needs a Timeout of 0 or more")
	}
	return validate(m.Limit)
}

// Handler wraps next. It panics if Validate returns an error.
func (m LimitHTTP) Handler(next http.Handler) http.Handler {
	if err := m.Validate(); err != nil {
		panic(err)
	}
	m.warnIfShared()
	guard := m.Limiter.c.newGuard("the rate limit "+m.Limiter.base+" cannot be checked", m.Timeout)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id, cost := ClientKey(cmp.Or(r.RemoteAddr, "unknown")), int64(1)
		if m.Key != nil {
			id = m.Key(r)
		}
		if m.Cost != nil {
			cost = m.Cost(r)
		}
		if id == "" {
			next.ServeHTTP(w, r)
			return
		}
		var res Result
		err := guard.check(r.Context(), id, func(ctx context.Context) (err error) {
			res, err = m.Limiter.allowOrCountLocally(ctx, id, m.Limit, cost)
			return err
		}, func(ctx context.Context) error {
			_, err := m.Limiter.allowOrCountLocally(ctx, id, m.Limit, 0)
			return err
		})
		switch {
		case err == nil:
		case errors.Is(err, errOverloaded):
			http.Error(w, http.StatusText(http.StatusServiceUnavailable), http.StatusServiceUnavailable)
			return
		case !isOutage(err):
			m.Limiter.c.logFailure("evald: the rate limit "+m.Limiter.base+" failed, so requests get 500", err)
			http.Error(w, http.StatusText(http.StatusInternalServerError), http.StatusInternalServerError)
			return
		case m.OnError != nil && !m.OnError(r, err):
			http.Error(w, http.StatusText(http.StatusServiceUnavailable), http.StatusServiceUnavailable)
			return
		default:
			next.ServeHTTP(w, r)
			return
		}
		h := w.Header()
		h.Set("RateLimit-Limit", strconv.FormatInt(res.Limit, 10))
		h.Set("RateLimit-Remaining", strconv.FormatInt(res.Remaining, 10))
		h.Set("RateLimit-Reset", seconds(res.ResetAfter))
		if res.Allowed {
			next.ServeHTTP(w, r)
			return
		}
		if res.RetryAfter != Never {
			h.Set("Retry-After", seconds(res.RetryAfter))
		}
		http.Error(w, http.StatusText(http.StatusTooManyRequests), http.StatusTooManyRequests)
	})
}

// warnIfShared warns if other middleware counts in the same keys by another limit.
func (m LimitHTTP) warnIfShared() {
	limit := fmt.Sprint(m.Limit.describe())
	if first, _ := m.Limiter.c.seen.LoadOrStore("middleware "+m.Limiter.key(m.Limit, ""), limit); first != limit {
		m.Limiter.c.warnOnce("evald: two LimitHTTP with different limits share their keys; give each a name with NewNamedLimiter")
	}
}

// ClientKey returns the id under which to limit an IP address: an IPv4 address itself, and for IPv6 its /64 network, because one
// subscriber has all of that. It ignores a port, brackets, a zone and surrounding spaces. Any other text is returned as it is.
func ClientKey(address string) string {
	host := strings.Trim(address, " \t")
	if rest, ok := strings.CutPrefix(host, "["); ok {
		host, _, _ = strings.Cut(rest, "]")
	}
	host, _, _ = strings.Cut(host, "%")
	ip, err := netip.ParseAddr(host)
	if port := strings.LastIndexByte(host, ':'); err != nil && port >= 0 {
		ip, err = netip.ParseAddr(host[:port])
	}
	if err != nil {
		return address
	}
	if ip = ip.Unmap(); ip.Is4() {
		return ip.String()
	}
	return netip.PrefixFrom(ip, 64).Masked().String()
}

func seconds(d time.Duration) string {
	return strconv.FormatInt(int64((d+time.Second-1)/time.Second), 10)
}
