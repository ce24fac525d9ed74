// Package httporigin decides whether an HTTP request comes from this machine. A reverse proxy on this machine connects from the loopback
// address too, so the connection's address alone does not tell.
package httporigin

import (
	"net/http"
	"net/netip"
	"strings"
)

// An Origin is where a request comes from.
type Origin struct {
	// Addr is the other end of the connection. For a proxy on this machine it is 0.0.0.0 with the proxy's port, so that no later check
	// takes it for local. The address in a proxy's header is never used, because the client may have written it.
	Addr netip.AddrPort
	// TLS reports that the request has come by TLS, to this server or to a proxy on this machine.
	TLS bool
}

// Local reports whether the client runs on this machine.
func (o Origin) Local() bool { return o.Addr.Addr().IsLoopback() }

// Of returns the origin of r. No header can make a request local.
func Of(r *http.Request) Origin {
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	o := Origin{netip.AddrPortFrom(from.Addr().Unmap(), from.Port()), r.TLS != nil}
	switch {
	case err != nil:
		o.Addr = netip.AddrPortFrom(netip.IPv4Unspecified(), 0)
	case o.Local() && proxied(r):
		o.Addr, o.TLS = netip.AddrPortFrom(netip.IPv4Unspecified(), from.Port()), o.TLS || forwardedTLS(r.Header)
	}
	return o
}

// proxied reports whether r shows a sign of a proxy. HTTP/1.0 is one: no browser sends it, but nginx does by default, without any header.
func proxied(r *http.Request) bool {
	for name := range r.Header {
		switch name {
		case "Forwarded", "Via", "X-Real-Ip", "X-Client-Ip", "True-Client-Ip", "Cf-Connecting-Ip":
			return true
		}
		if strings.HasPrefix(name, "X-Forwarded-") {
			return true
		}
	}
	return !r.ProtoAtLeast(1, 1)
}

// forwardedTLS reports whether the proxy says that its client used HTTPS. Of several proxies, the first one has met the client.
// A client that lies about this exposes only its own password.
func forwardedTLS(h http.Header) bool {
	first := func(name string) string {
		value, _, _ := strings.Cut(h.Get(name), ",")
		return strings.ToLower(strings.TrimSpace(value))
	}
	for pair := range strings.SplitSeq(first("Forwarded"), ";") {
		if proto, ok := strings.CutPrefix(strings.TrimSpace(pair), "proto="); ok {
			return strings.Trim(proto, `"`) == "https"
		}
	}
	return first("X-Forwarded-Proto") == "https"
}
