package bucket

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/evald/evald/tests/testutil/s3mock"
)

// open completes the options for a mock.
func open(t *testing.T, endpoint string, o Options) Bucket {
	t.Helper()
	o.URL, o.Endpoint = "s3://backups/p", endpoint
	if o.CredentialsFile == "" && o.TokenFile == "" {
		o.AccessKey, o.SecretKey = "hidden-id", "hidden-key"
	}
	b, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// operations are the four requests, on the object d/a.
func operations(ctx context.Context, b Bucket) map[string]func() error {
	return map[string]func() error{
		"put":    func() error { return b.Put(ctx, "d/a", []byte("data")) },
		"get":    func() error { _, err := b.Get(ctx, "d/a"); return err },
		"list":   func() error { _, err := b.List(ctx, "d", ""); return err },
		"delete": func() error { return b.Delete(ctx, "d/b") },
	}
}

func answer(status int, body string) func(http.ResponseWriter, *http.Request) bool {
	return func(w http.ResponseWriter, _ *http.Request) bool {
		w.WriteHeader(status)
		io.WriteString(w, body)
		return true
	}
}

func code(name string) string { return "<Error><Code>" + name + "</Code><Message>no</Message></Error>" }

func TestTemporaryErrors(t *testing.T) {
	for name, c := range map[string]struct {
		faults    s3mock.Faults
		intercept func(http.ResponseWriter, *http.Request) bool
		temporary bool
		requests  int
	}{
		"503":       {s3mock.Faults{Errors: 1}, nil, true, attempts},
		"truncated": {s3mock.Faults{Truncated: 1}, nil, true, attempts},
		"stalled":   {s3mock.Faults{Stalls: 1}, nil, true, 1},
		"502":       {intercept: answer(502, "<html>"), temporary: true, requests: attempts},
		"429":       {intercept: answer(429, ""), temporary: true, requests: attempts},
		"timeout":   {intercept: answer(400, code("RequestTimeout")), temporary: true, requests: attempts},
		"400":       {intercept: answer(400, code("InvalidArgument")), requests: 1},
		"403":       {intercept: answer(403, code("AccessDenied")), requests: 1},
		"no bucket": {intercept: answer(404, code("NoSuchBucket")), requests: 1},
	} {
		for operation := range operations(t.Context(), nil) {
			t.Run(name+"/"+operation, func(t *testing.T) {
				t.Parallel()
				mock, o := s3mock.Start(t, 1), Options{}
				mock.Store("p/d/a", []byte("data"))
				mock.SetFaults(c.faults)
				mock.Intercept(c.intercept)
				if name == "stalled" {
					o.stallTime = 100 * time.Millisecond
				}
				err := operations(t.Context(), open(t, mock.URL, o))[operation]()
				if err == nil || errors.Is(err, ErrTemporary) != c.temporary || errors.Is(err, fs.ErrNotExist) {
					t.Errorf("got %v, want an error with temporary=%v", err, c.temporary)
				}
				if n := mock.Requests(""); n > c.requests || n < c.requests && name != "stalled" {
					t.Errorf("%d requests, want %d", n, c.requests)
				}
			})
		}
	}
}

func TestConnectionErrors(t *testing.T) {
	untrusted := httptest.NewUnstartedServer(http.NotFoundHandler())
	untrusted.Config.ErrorLog = log.New(io.Discard, "", 0)
	untrusted.StartTLS()
	defer untrusted.Close()
	plain := s3mock.Start(t, 1).URL
	for _, endpoint := range []string{untrusted.URL, strings.Replace(plain, "http", "https", 1)} {
		if _, err := open(t, endpoint, Options{}).Get(t.Context(), "a"); err == nil || errors.Is(err, ErrTemporary) {
			t.Errorf("%s: got %v, want a permanent error", endpoint, err)
		}
	}
	refuse := func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("connection refused") }
	if _, err := open(t, plain, Options{dial: refuse}).Get(t.Context(), "a"); !errors.Is(err, ErrTemporary) {
		t.Errorf("got %v, want a temporary error", err)
	}
}

// TestOnlyAStallEndsASlowRequest uses the real limit, on a simulated clock and connection.
func TestOnlyAStallEndsASlowRequest(t *testing.T) {
	const chunk, chunks = 64 << 10, 8
	for _, method := range []string{"PUT", "GET"} {
		for _, sent := range []int{chunks, chunks / 2} {
			synctest.Test(t, func(t *testing.T) {
				near, far := net.Pipe()
				defer far.Close()
				go func() {
					pace, buffer := time.NewTicker(10*time.Second), make([]byte, chunk)
					defer pace.Stop()
					head := "HTTP/1.1 200 OK\r\nLast-Modified: Mon, 02 Jan 2006 15:04:05 GMT\r\nContent-Length: %d\r\n\r\n"
					for seen := ""; !strings.HasSuffix(seen, "\r\n\r\n"); seen += string(buffer[:1]) {
						far.Read(buffer[:1])
					}
					transfer := func() (int, error) { return io.ReadFull(far, buffer) }
					if method == "GET" {
						fmt.Fprintf(far, head, chunk*chunks)
						transfer = func() (int, error) { return far.Write(buffer) }
					}
					for range sent {
						<-pace.C
						transfer()
					}
					if method == "PUT" && sent == chunks {
						fmt.Fprintf(far, head, 0)
					}
				}()
				b := open(t, "http://127.0.0.1", Options{dial: func(context.Context, string, string) (net.Conn, error) { return near, nil }})
				began := time.Now()
				var err error
				if method == "GET" {
					_, err = b.Get(t.Context(), "a")
				} else {
					err = b.Put(t.Context(), "a", make([]byte, chunk*chunks))
				}
				silence := time.Since(began) - time.Duration(sent)*10*time.Second
				if sent == chunks && err != nil || sent < chunks && !errors.Is(err, ErrTemporary) || silence > 16*time.Second {
					t.Errorf("%s of %d chunks: %v after %v of silence", method, sent, err, silence)
				}
			})
		}
	}
}

func TestTruncationThatLooksComplete(t *testing.T) {
	mock, data := s3mock.Start(t, 1), []byte("all of the data")
	mock.Store("p/d/a", data)
	b := open(t, mock.URL, Options{})
	var first atomic.Bool
	for _, body := range []string{"", "<ListBucketResult><IsTrunc"} {
		first.Store(true)
		mock.Intercept(func(w http.ResponseWriter, r *http.Request) bool { return first.Swap(false) && answer(200, body)(w, r) })
		if names, err := b.List(t.Context(), "d", ""); err != nil || len(names) != 1 {
			t.Errorf("List after %q = %v, %v", body, names, err)
		}
	}
	first.Store(true)
	mock.Intercept(func(w http.ResponseWriter, _ *http.Request) bool {
		if !first.Swap(false) {
			return false
		}
		w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
		w.Write(data[:3])
		w.(http.Flusher).Flush() // so there is no Content-Length
		return true
	})
	if got, err := b.Get(t.Context(), "d/a"); err != nil || !bytes.Equal(got, data) {
		t.Errorf("Get = %q, %v", got, err)
	}
}

func TestLongListingThroughErrors(t *testing.T) {
	mock := s3mock.Start(t, 1)
	var want []string
	for i := range 5500 {
		want = append(want, fmt.Sprintf("%05d", i))
		mock.Store("p/d/"+want[i], nil)
	}
	mock.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		return mock.Requests("")%2 == 0 && answer(503, "")(w, r)
	})
	if got, err := open(t, mock.URL, Options{}).List(t.Context(), "d", want[9]); err != nil || !slices.Equal(got, want[10:]) {
		t.Errorf("got %d names, %v; want %d", len(got), err, len(want)-10)
	}
}

func TestDeleteOfAMissingObject(t *testing.T) {
	mock := s3mock.Start(t, 1)
	b := open(t, mock.URL, Options{})
	for _, body := range []string{"", "Not Found", code("NoSuchKey"), code("NotFound")} {
		mock.Intercept(answer(404, body))
		if err := b.Delete(t.Context(), "a"); err != nil {
			t.Errorf("404 with %q: %v", body, err)
		}
	}
}

func TestServerSideEncryption(t *testing.T) {
	mock := s3mock.Start(t, 1)
	mock.Store("p/d/a", nil)
	for _, o := range []Options{{}, {SSE: "AES256"}, {SSE: "aws:kms"}, {SSE: "aws:kms", KMSKeyID: "alias/backups"}} {
		mock.Intercept(func(_ http.ResponseWriter, r *http.Request) bool {
			const header = "X-Amz-Server-Side-Encryption"
			got, want := r.Header.Get(header)+" "+r.Header.Get(header+"-Aws-Kms-Key-Id"), " " // S3 refuses them on a read
			if r.Method == http.MethodPut {
				want = o.SSE + " " + o.KMSKeyID
			}
			if got != want {
				t.Errorf("%s has the encryption %q, want %q", r.Method, got, want)
			}
			return false
		})
		for name, operation := range operations(t.Context(), open(t, mock.URL, o)) {
			if err := operation(); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}

func TestVirtualHostAddressing(t *testing.T) {
	mock := s3mock.Start(t, 1)
	mock.Store("p/d/a", nil)
	o := Options{Addressing: "virtual", dial: func(_ context.Context, _, addr string) (net.Conn, error) {
		if addr != "backups.s3.test:9000" {
			t.Errorf("dialed %s", addr)
		}
		return net.Dial("tcp", strings.TrimPrefix(mock.URL, "http://"))
	}}
	b := open(t, "http://s3.test:9000", o)
	for name, operation := range operations(t.Context(), b) {
		if err := operation(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	for _, host := range []string{"s3.test", "other.s3.test", "a.backups.s3.test"} {
		r, _ := http.NewRequest(http.MethodGet, "http://"+host+":9000/", nil)
		if _, err := b.(*s3).options.Transport.RoundTrip(r); !errors.Is(err, errOtherHost) {
			t.Errorf("%s: got %v, want a refusal", host, err)
		}
	}
}
