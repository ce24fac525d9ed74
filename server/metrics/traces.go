package metrics

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/evald/evald/server"
)

// This file sends slow scripts to an OpenTelemetry collector: by OTLP over HTTP, in its JSON encoding.

// TraceOptions say where the collector is, and who reports.
type TraceOptions struct {
	Endpoint string // a URL, to which /v1/traces is added
	Headers  string // name=value, separated by commas; a value can be percent-encoded
	Version  string // of evald
	Log      *slog.Logger
}

// Traces sends runs in the background. nil sends nothing.
type Traces struct {
	url        string
	header     http.Header
	resource   []attribute
	client     http.Client
	log        *slog.Logger
	queue      chan server.SlowRun
	sent, lost atomic.Uint64
	end        context.CancelFunc
	ended      chan struct{}

	// These belong to the goroutine that sends.
	next    []byte    // the request under way, which is sent again until the collector answers
	spans   int       // in next
	cut     bool      // the last request has failed
	retryAt time.Time // the collector has asked for no request before this time
}

// What waits for a collector that does not answer. What comes beyond that is lost, and counted.
const (
	maxQueue = 4096
	maxSpans = 512 // of a request
)

// maxRetryAfter keeps one wrong header from ending the export for good.
const maxRetryAfter = time.Hour

// OpenTraces begins to send what Add is given.
func OpenTraces(o TraceOptions) (*Traces, error) {
	t, err := newTraces(o)
	if err != nil {
		return nil, err
	}
	ctx, end := context.WithCancel(context.Background())
	t.end = end
	go t.run(ctx)
	return t, nil
}

func newTraces(o TraceOptions) (*Traces, error) {
	u, err := url.Parse(o.Endpoint)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return nil, fmt.Errorf("%q is not a URL like http://127.0.0.1:4318", o.Endpoint)
	}
	if u.User != nil || u.RawQuery != "" {
		return nil, errors.New("the URL must not have a password or a query: put secrets in trace-headers")
	}
	if !strings.HasSuffix(u.Path, "/v1/traces") {
		u = u.JoinPath("v1/traces")
	}
	t := &Traces{url: u.String(), header: http.Header{}, log: o.Log, queue: make(chan server.SlowRun, maxQueue), ended: make(chan struct{})}
	for word := range strings.SplitSeq(o.Headers, ",") {
		name, value, ok := strings.Cut(word, "=")
		if value, err = url.PathUnescape(strings.TrimSpace(value)); err != nil || !ok && word != "" {
			return nil, errors.New("trace-headers must be like Authorization=Bearer secret")
		}
		if ok {
			t.header.Set(strings.TrimSpace(name), value)
		}
	}
	t.header.Set("Content-Type", "application/json")
	// A redirect would take the headers to another server.
	t.client = http.Client{Timeout: 10 * time.Second, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	host, _ := os.Hostname()
	t.resource = []attribute{text("service.name", "evald"), text("service.version", o.Version),
		text("host.name", host), number("process.pid", os.Getpid())}
	return t, nil
}

// Add hands over a run, and never waits.
func (t *Traces) Add(r server.SlowRun) {
	select {
	case t.queue <- r:
	default:
		t.lost.Add(1)
	}
}

// Close sends what is left if the collector takes it within two seconds.
func (t *Traces) Close() {
	if t != nil {
		t.end()
		<-t.ended
	}
}

func (t *Traces) run(ctx context.Context) {
	defer close(t.ended)
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			t.flush(ctx)
		case <-ctx.Done():
			last, cancel := context.WithTimeout(context.Background(), 2*time.Second)
			defer cancel()
			t.flush(last)
			return
		}
	}
}

// flush sends what waits. If the collector does not answer it goes on at the next tick, or after Retry-After.
func (t *Traces) flush(ctx context.Context) {
	if time.Now().Before(t.retryAt) {
		return
	}
	for t.next != nil || len(t.queue) > 0 {
		if t.next == nil {
			t.next, t.spans = t.request()
		}
		accepted, again, err := t.post(ctx)
		if again && ctx.Err() != nil {
			return // the server stops
		}
		if (err != nil) != t.cut {
			if t.cut = err != nil; t.cut {
				t.log.Warn("Trace export failed", "error", err)
			} else {
				t.log.Info("Trace export recovered", "lost", t.lost.Load())
			}
		}
		if again {
			return
		}
		t.sent.Add(uint64(accepted))
		t.lost.Add(uint64(t.spans - accepted))
		t.next = nil
	}
}

// post sends the request, and returns how many spans were accepted. again says that the collector may take it later.
func (t *Traces) post(ctx context.Context) (accepted int, again bool, err error) {
	r, err := http.NewRequestWithContext(ctx, "POST", t.url, bytes.NewReader(t.next))
	if err != nil {
		return 0, false, err
	}
	r.Header = t.header.Clone()
	reply, err := t.client.Do(r)
	if err != nil {
		if u := (*url.Error)(nil); errors.As(err, &u) {
			err = u.Err
		}
		return 0, true, err
	}
	defer reply.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(reply.Body, 64<<10)) // the status stands even if the body breaks off
	switch reply.StatusCode {
	case http.StatusOK, http.StatusAccepted, http.StatusNoContent:
		rejected, err := rejectedSpans(body)
		return max(0, t.spans-rejected), false, err
	case http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		now := time.Now()
		again, t.retryAt = true, now.Add(retryAfter(reply.Header.Get("Retry-After"), now))
	}
	return 0, again, errors.New(reply.Status)
}

// retryAfter reads a Retry-After header, which has seconds or a date. It returns 0 for anything else.
func retryAfter(header string, now time.Time) time.Duration {
	if date, err := http.ParseTime(header); err == nil {
		return min(max(0, date.Sub(now)), maxRetryAfter)
	}
	seconds, _ := strconv.ParseUint(header, 10, 32) // saturates
	return min(time.Duration(seconds)*time.Second, maxRetryAfter)
}

// rejectedSpans reads a partial success. OTLP forbids sending such a request again.
func rejectedSpans(body []byte) (int, error) {
	var reply struct {
		PartialSuccess struct {
			RejectedSpans json.Number // quoted or not
			ErrorMessage  string
		}
	}
	_ = json.Unmarshal(body, &reply) // any other body means full success
	n, _ := strconv.Atoi(reply.PartialSuccess.RejectedSpans.String())
	if n <= 0 {
		return 0, nil
	}
	return n, fmt.Errorf("%d spans rejected: %.200s", n, reply.PartialSuccess.ErrorMessage)
}

// request makes a request of the oldest runs in the queue, and says how many.
func (t *Traces) request() (body []byte, spans int) {
	var list []any
	for len(list) < maxSpans && len(t.queue) > 0 {
		list = append(list, span(<-t.queue))
	}
	scope := map[string]any{"scope": map[string]any{"name": "evald"}, "spans": list}
	body, err := json.Marshal(map[string]any{"resourceSpans": []any{
		map[string]any{"resource": map[string]any{"attributes": t.resource}, "scopeSpans": []any{scope}}}})
	if err != nil {
		panic(err) // it has texts and numbers only
	}
	return body, len(list)
}

// attribute is a name with a value. OTLP writes numbers of 64 bits as texts.
type attribute struct {
	Key   string            `json:"key"`
	Value map[string]string `json:"value"`
}

func text(key, value string) attribute {
	return attribute{key, map[string]string{"stringValue": value}}
}

func number(key string, n int) attribute {
	return attribute{key, map[string]string{"intValue": strconv.Itoa(n)}}
}

// span returns a run as OTLP has it. Names are those of OpenTelemetry's conventions for databases, if there is one.
func span(r server.SlowRun) map[string]any {
	host, port, _ := net.SplitHostPort(r.Addr)
	client, _ := strconv.Atoi(port)
	list := []attribute{text("db.system.name", "redis"), text("db.operation.name", r.Command), text("db.stored_procedure.name", r.Script),
		text("db.namespace", strconv.Itoa(r.DB)), text("user.name", r.User), text("client.address", cmp.Or(host, r.Addr)), number("client.port", client),
		text("evald.client.name", r.Client), number("evald.keys", r.Keys), number("evald.waited_us", int(r.Waited.Microseconds()))}
	const server, failed = 2, 2 // of the enums SpanKind and StatusCode
	s := map[string]any{"name": r.Command + " " + r.Script, "kind": server, "traceId": randomID(16), "spanId": randomID(8),
		"startTimeUnixNano": strconv.FormatInt(r.Start.UnixNano(), 10), "endTimeUnixNano": strconv.FormatInt(r.Start.Add(r.Took).UnixNano(), 10)}
	if r.Error != "" {
		if !errorCode.MatchString(r.Error) { // a script can put anything there
			r.Error = "other"
		}
		list = append(list, text("db.response.status_code", r.Error), text("error.type", r.Error))
		s["status"] = map[string]any{"code": failed}
	}
	if r.Parent != "" {
		s["traceId"], s["parentSpanId"] = r.Parent[3:35], r.Parent[36:52]
	}
	s["attributes"] = list
	return s
}

func randomID(size int) string {
	b := make([]byte, size)
	rand.Read(b)
	return hex.EncodeToString(b)
}

// counters tell how many runs have been sent, and how many are lost.
func (t *Traces) counters() []prometheus.Collector {
	counter := func(name, help string, n *atomic.Uint64) prometheus.Collector {
		return prometheus.NewCounterFunc(prometheus.CounterOpts{Name: "evald_" + name, Help: help}, func() float64 { return float64(n.Load()) })
	}
	return []prometheus.Collector{counter("traces_sent_total", "Spans accepted by the collector.", &t.sent),
		counter("traces_lost_total", "Spans that were not delivered to the collector.", &t.lost)}
}
