package bucket

// The HTTP transport for S3 and STS. It talks to one host, uses no proxy, and ends requests that stall.

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"
)

const (
	stallTime = 15 * time.Second // without a byte of progress
	idleConns = 48               // more than the writer's concurrent uploads and deletions
)

var (
	errStalled   = errors.New("the request has stalled")
	errOtherHost = errors.New("archive-s3-endpoint and archive-s3-region do not match")
)

func newTransport(host string, o Options) http.RoundTripper {
	dial, limit := (&net.Dialer{Timeout: stallTime}).DialContext, stallTime
	if o.dial != nil {
		dial = o.dial
	}
	if o.stallTime != 0 {
		limit = o.stallTime
	}
	return oneHost{host, watchdog{limit, &http.Transport{DialContext: dial, TLSHandshakeTimeout: stallTime,
		IdleConnTimeout: time.Minute, MaxIdleConnsPerHost: idleConns, DisableCompression: true}}}
}

// oneHost refuses requests to other hosts. The library replaces an Amazon endpoint with that of the region.
type oneHost struct {
	name string
	next http.RoundTripper
}

func (h oneHost) RoundTrip(r *http.Request) (*http.Response, error) {
	if !strings.EqualFold(r.URL.Hostname(), h.name) {
		if r.Body != nil {
			r.Body.Close()
		}
		return nil, fmt.Errorf("%w: the endpoint has the host %s, but the region has %s", errOtherHost, h.name, r.URL.Hostname())
	}
	return h.next.RoundTrip(r)
}

// watchdog cancels a request when neither its body nor its response has advanced for the limit.
type watchdog struct {
	limit time.Duration
	next  http.RoundTripper
}

func (w watchdog) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(r.Context())
	timer := time.AfterFunc(w.limit, func() { cancel(fmt.Errorf("%w for %v", errStalled, w.limit)) })
	progress := func() { timer.Reset(w.limit) }
	done := func() {
		timer.Stop()
		cancel(nil)
	}
	r = r.WithContext(ctx)
	if r.Body != nil && r.Body != http.NoBody {
		r.Body = requestBody{r.Body, progress}
	}
	response, err := w.next.RoundTrip(r)
	if err != nil {
		done()
		return nil, err // the transport returns the cause of a cancellation
	}
	progress()
	response.Body = responseBody{response.Body, progress, done}
	return response, nil
}

type requestBody struct {
	io.ReadCloser
	progress func()
}

func (b requestBody) Read(p []byte) (int, error) {
	b.progress()
	return b.ReadCloser.Read(p)
}

type responseBody struct {
	io.ReadCloser
	progress, done func()
}

func (b responseBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.progress()
	if err != nil && err != io.EOF {
		err = temporary{fmt.Errorf("the response is incomplete: %w", err)}
	}
	return n, err
}

func (b responseBody) Close() error {
	defer b.done()
	return b.ReadCloser.Close()
}

// temporary makes an error match ErrTemporary, and keeps its text.
type temporary struct{ error }

func (t temporary) Unwrap() []error { return []error{t.error, ErrTemporary} }

// isNetworkFault reports whether a request got no response, for a reason other than its configuration.
func isNetworkFault(err error) bool {
	misconfigured := errors.Is(err, errOtherHost) || errors.Is(err, http.ErrSchemeMismatch) ||
		errors.As(err, new(*tls.CertificateVerificationError)) || errors.As(err, new(tls.RecordHeaderError))
	return !misconfigured && errors.As(err, new(*url.Error))
}
