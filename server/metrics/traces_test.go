package metrics

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/evald/evald/server"
)

// collect starts a collector that gives these answers, the last one again and again. It returns its URL, and the requests.
func collect(t *testing.T, answers ...int) (string, chan string) {
	bodies := make(chan string, 100)
	c := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		bodies <- r.URL.Path + " " + r.Header.Get("Authorization") + " " + string(body)
		w.Header().Set("Location", "/elsewhere")
		w.WriteHeader(answers[0])
		if len(answers) > 1 {
			answers = answers[1:]
		}
	}))
	t.Cleanup(c.Close)
	return c.URL, bodies
}

func TestTraces(t *testing.T) {
	endpoint, bodies := collect(t, 200)
	traces, err := OpenTraces(TraceOptions{Endpoint: endpoint, Headers: "Authorization=Bearer%20token", Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	s, err := server.New(server.Options{Addr: "none", Dir: t.TempDir(), SlowRun: traces.Add, Config: map[string]string{"trace-slower-than": "0"}})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	const trace, parent = "0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331"
	do(t, s, []string{"CLIENT", "SETNAME", "shop"},
		[]string{"CLIENT", "SETINFO", "TRACEPARENT", "00-" + trace + "-" + parent + "-01"},
		[]string{"EVAL", "return redis.call('SET', KEYS[1], ARGV[1])", "1", "secret:key", "secret"},
		[]string{"CLIENT", "SETINFO", "TRACEPARENT", ""},
		[]string{"EVAL", "return redis.error_reply('secret word')", "0"},
		[]string{"EVAL", "return redis.error_reply('BUSY secret')", "0"},
		[]string{"CONFIG", "SET", "trace-slower-than", "60000000"},
		[]string{"EVAL", "return 1", "0"})
	s.Close()
	traces.Close()

	request := <-bodies
	if !strings.HasPrefix(request, "/v1/traces Bearer token {") || strings.Contains(request, "secret") {
		t.Fatal(request)
	}
	var got struct {
		ResourceSpans []struct {
			ScopeSpans []struct {
				Spans []struct {
					Name, TraceID, ParentSpanID string
					Attributes                  []attribute
				}
			}
		}
	}
	if err := json.Unmarshal([]byte(request[strings.Index(request, "{"):]), &got); err != nil {
		t.Fatal(err)
	}
	spans := got.ResourceSpans[0].ScopeSpans[0].Spans
	if len(spans) != 3 || len(bodies) > 0 {
		t.Fatalf("%d spans, and %d more requests: %s", len(spans), len(bodies), request)
	}
	value := func(i int, key string) string {
		for _, a := range spans[i].Attributes {
			if a.Key == key {
				return a.Value["stringValue"] + a.Value["intValue"]
			}
		}
		return ""
	}
	if s := spans[0]; s.TraceID != trace || s.ParentSpanID != parent || s.Name != "EVAL "+value(0, "db.stored_procedure.name") || len(s.Name) != 45 {
		t.Errorf("%+v", s)
	}
	if value(0, "evald.client.name") != "shop" || value(0, "evald.keys") != "1" || value(0, "user.name") != "default" || value(0, "error.type") != "" {
		t.Errorf("%+v", spans[0])
	}
	if spans[1].ParentSpanID != "" || value(1, "error.type") != "other" || value(2, "error.type") != "BUSY" {
		t.Errorf("%+v", spans[1:])
	}
}

// A collector that is away for a while gets the same request again. What it refuses for good is lost, and so is what does not fit
// into the queue.
func TestTracesLost(t *testing.T) {
	endpoint, bodies := collect(t, 503, 200, 400, 302, 200)
	traces, err := newTraces(TraceOptions{Endpoint: endpoint + "/otlp/v1/traces", Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	expect := func(what string, waiting int, sent, lost uint64) {
		t.Helper()
		if len(traces.queue) != waiting || traces.sent.Load() != sent || traces.lost.Load() != lost {
			t.Errorf("%s: %d wait, %d sent, %d lost", what, len(traces.queue), traces.sent.Load(), traces.lost.Load())
		}
	}
	send := func(n int) {
		for range n {
			traces.Add(server.SlowRun{Command: "FCALL", Script: "f"})
		}
		traces.flush(context.Background())
	}
	send(1)
	expect("503", 0, 0, 0)
	send(0)
	expect("200", 0, 1, 0)
	if first, second := <-bodies, <-bodies; first != second || !strings.HasPrefix(first, "/otlp/v1/traces ") {
		t.Errorf("%s\n%s", first, second)
	}
	send(2)
	expect("400", 0, 1, 2)
	send(1)
	expect("302", 0, 1, 3)
	send(maxQueue + 5)
	expect("more than fit", 0, 1+maxQueue, 3+5)
}

func TestTraceOptions(t *testing.T) {
	for _, o := range []TraceOptions{{Endpoint: "collector:4318"}, {Endpoint: "http://"}, {Endpoint: "http://u:p@c"}, {Endpoint: "http://c?key=1"},
		{Endpoint: "http://c", Headers: "secret"}, {Endpoint: "http://c", Headers: "a=%zz"}} {
		if _, err := newTraces(o); err == nil {
			t.Errorf("%+v is accepted", o)
		}
	}
}

// scriptedCollector gives every request the same answer, without a network.
type scriptedCollector struct {
	status, requests int
	retryAfter, body string
}

func (c *scriptedCollector) RoundTrip(*http.Request) (*http.Response, error) {
	c.requests++
	return &http.Response{StatusCode: c.status, Header: http.Header{"Retry-After": {c.retryAfter}},
		Body: io.NopCloser(strings.NewReader(c.body))}, nil
}

// export sends five spans to c.
func (c *scriptedCollector) export(t *testing.T) *Traces {
	traces, err := newTraces(TraceOptions{Endpoint: "http://collector", Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	traces.client.Transport = c
	for range 5 {
		traces.Add(server.SlowRun{})
	}
	traces.flush(t.Context())
	return traces
}

func TestTracesRetryAfter(t *testing.T) {
	for header, want := range map[string]time.Duration{
		"30": 30 * time.Second, "Sat, 01 Jan 2000 00:02:00 GMT": 2 * time.Minute, "99999999999999999999": time.Hour,
		"": time.Second, "-5": time.Second, "soon": time.Second, "Fri, 31 Dec 1999 00:00:00 GMT": time.Second,
	} {
		synctest.Test(t, func(t *testing.T) { // its clock starts on 1 January 2000
			c, start := &scriptedCollector{status: 429, retryAfter: header}, time.Now()
			traces := c.export(t)
			for c.status = 200; c.requests == 1; traces.flush(t.Context()) {
				<-time.After(time.Second)
			}
			if got := time.Since(start); got != want || traces.sent.Load() != 5 {
				t.Errorf("Retry-After %q: %d spans sent after %v, want 5 after %v", header, traces.sent.Load(), got, want)
			}
		})
	}
}

func TestTracesPartialSuccess(t *testing.T) {
	for rejected, lost := range map[string]uint64{`"2"`: 2, `3`: 3, `"0"`: 0, `99`: 5, `-1`: 0, `<html>`: 0} {
		c := &scriptedCollector{status: 200, body: `{"partialSuccess":{"rejectedSpans":` + rejected + `}}`}
		traces := c.export(t)
		traces.flush(t.Context())
		if traces.lost.Load() != lost || traces.sent.Load() != 5-lost || c.requests != 1 {
			t.Errorf("%s: %d lost, %d sent, %d requests", c.body, traces.lost.Load(), traces.sent.Load(), c.requests)
		}
	}
}
