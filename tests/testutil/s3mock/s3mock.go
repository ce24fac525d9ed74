// Package s3mock is an in-memory S3 server on the loopback interface, with seeded faults. It has one bucket and checks no signature.
package s3mock

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/testwait"
)

// Bucket is the name of the only bucket.
const Bucket = "backups"

// Faults say how the server misbehaves. A share is a probability per request.
type Faults struct {
	Latency   time.Duration // of every request
	Errors    float64       // share that gets 503
	Truncated float64       // share whose connection closes halfway through the response. A write has then taken effect
	Stalls    float64       // share that goes silent halfway through the response
	StallTime time.Duration // after which a stalled connection closes; 0 waits for the client to give up
	// All requests get 503 for the first Outage of every Period. Without a Period there is one outage. SetFaults starts the clock.
	Outage, Period time.Duration
	Delete404      bool // a DELETE of a missing object gets 404, as from GCS
}

// A Server is safe for concurrent use.
type Server struct {
	URL    string
	closed chan struct{}

	mu        sync.Mutex
	objects   map[string][]byte
	requests  map[string]int
	injected  int
	random    *rand.Rand
	faults    Faults
	since     time.Time
	intercept func(http.ResponseWriter, *http.Request) bool
}

// Start runs a server without faults until the test ends. The seed fixes the sequence of faults, but not which request comes first.
func Start(t testing.TB, seed uint64) *Server {
	s := &Server{closed: make(chan struct{}), objects: map[string][]byte{}, requests: map[string]int{}, random: rand.New(rand.NewPCG(seed, 3))}
	server := httptest.NewServer(http.HandlerFunc(s.serve))
	t.Cleanup(func() {
		close(s.closed)
		server.Close()
	})
	s.URL = server.URL
	return s
}

// SetFaults replaces the faults.
func (s *Server) SetFaults(f Faults) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults, s.since = f, time.Now()
}

// Intercept shows each request to f before the faults are chosen. f returns true if it has answered. It may run concurrently.
func (s *Server) Intercept(f func(http.ResponseWriter, *http.Request) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.intercept = f
}

// Requests counts the requests with a method, or all for "". A listing has the method LIST.
func (s *Server) Requests(method string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.requests[method]
}

// Injected counts the errors, truncations and stalls.
func (s *Server) Injected() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.injected
}

// Store creates an object without a request.
func (s *Server) Store(key string, data []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.objects[key] = data
}

// Fail answers with an S3 error.
func Fail(w http.ResponseWriter, status int, code, message string) {
	w.Header().Set("Content-Type", "application/xml")
	w.WriteHeader(status)
	w.Write(errorBody(code, message))
}

func errorBody(code, message string) []byte {
	return fmt.Appendf(nil, "<Error><Code>%s</Code><Message>%s</Message></Error>", code, message)
}

type fault int

const (
	none fault = iota
	unavailable
	truncate
	stall
)

func (s *Server) choose() (Faults, fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f, elapsed := s.faults, time.Since(s.since)
	if f.Period > 0 {
		elapsed %= f.Period
	}
	var chosen fault
	switch p := s.random.Float64(); {
	case elapsed < f.Outage || p < f.Errors:
		chosen = unavailable
	case p < f.Errors+f.Truncated:
		chosen = truncate
	case p < f.Errors+f.Truncated+f.Stalls:
		chosen = stall
	default:
		return f, none
	}
	s.injected++
	return f, chosen
}

func (s *Server) wait(r *http.Request, d time.Duration) {
	timer := time.NewTimer(testwait.Workload(d))
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-r.Context().Done():
	case <-s.closed:
	}
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	method := r.Method
	if r.URL.Query().Has("list-type") {
		method = "LIST"
	}
	s.mu.Lock()
	s.requests[method]++
	s.requests[""]++
	intercept := s.intercept
	s.mu.Unlock()
	if intercept != nil && intercept(w, r) {
		return
	}
	data := make([]byte, max(r.ContentLength, 0))
	if _, err := io.ReadFull(r.Body, data); err != nil {
		Fail(w, http.StatusBadRequest, "IncompleteBody", "The body is incomplete.")
		return
	}
	faults, fault := s.choose()
	s.wait(r, faults.Latency)
	if fault == unavailable {
		Fail(w, http.StatusServiceUnavailable, "SlowDown", "Please reduce your request rate.")
		return
	}
	status, body := s.apply(method, r, data)
	w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	if fault == none {
		w.WriteHeader(status)
		w.Write(body)
		return
	}
	if len(body) > 0 && method != http.MethodHead {
		w.WriteHeader(status)
		w.Write(body[:len(body)/2])
		w.(http.Flusher).Flush()
	}
	if fault == stall {
		s.wait(r, cmp.Or(faults.StallTime, 24*time.Hour))
	}
	panic(http.ErrAbortHandler) // closes the connection
}

func (s *Server) apply(method string, r *http.Request, data []byte) (status int, body []byte) {
	bucket, key, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	if strings.HasPrefix(r.Host, Bucket+".") {
		bucket, key = Bucket, strings.TrimPrefix(r.URL.Path, "/")
	}
	if bucket != Bucket {
		return http.StatusNotFound, errorBody("NoSuchBucket", "The specified bucket does not exist.")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	object, exists := s.objects[key]
	switch {
	case method == "LIST":
		return http.StatusOK, s.list(r)
	case method == http.MethodPut:
		s.objects[key] = data
		return http.StatusOK, nil
	case method == http.MethodDelete && (exists || !s.faults.Delete404):
		delete(s.objects, key)
		return http.StatusNoContent, nil
	case !exists:
		return http.StatusNotFound, errorBody("NoSuchKey", "The specified key does not exist.")
	}
	return http.StatusOK, object
}

// list returns a page of the objects directly below a prefix.
func (s *Server) list(r *http.Request) []byte {
	const pageSize = 1000
	query := r.URL.Query()
	after := cmp.Or(query.Get("continuation-token"), query.Get("start-after"))
	var keys []string
	for key := range s.objects {
		if name, ok := strings.CutPrefix(key, query.Get("prefix")); ok && key > after && !strings.Contains(name, "/") {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	type entry struct{ Key string }
	var page struct {
		XMLName               xml.Name `xml:"ListBucketResult"`
		IsTruncated           bool
		NextContinuationToken string
		Contents              []entry
	}
	if len(keys) > pageSize {
		keys, page.IsTruncated, page.NextContinuationToken = keys[:pageSize], true, keys[pageSize-1]
	}
	for _, key := range keys {
		page.Contents = append(page.Contents, entry{key})
	}
	body, _ := xml.Marshal(page) // it has only strings
	return body
}
