package metrics

// The HTTP port of a machine with shards. The supervisor's Site checks hosts and the password, and asks the Sites of the
// shard processes. These listen on the loopback interface, and answer only requests with the supervisor's token.

import (
	"context"
	"crypto/subtle"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httputil"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"

	"github.com/evald/evald/internal/httporigin"
)

// A Shard is one shard process of the machine.
type Shard struct {
	Number int    // -1: not known yet
	Addr   string // of its Site; "" while it is down
}

const (
	tokenHeader  = "Evald-Token"
	clientHeader = "Evald-Client" // the browser's address
	tlsHeader    = "Evald-Tls"
)

// supervised gives next the request as the supervisor has received it.
func (s *Site) supervised(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if subtle.ConstantTimeCompare([]byte(r.Header.Get(tokenHeader)), []byte(s.o.Token)) == 0 {
			http.Error(w, "this port is internal: use http-port", http.StatusForbidden)
			return
		}
		r.RemoteAddr = r.Header.Get(clientHeader)
		if r.Header.Get(tlsHeader) == "true" {
			r.TLS = new(tls.ConnectionState)
		}
		next.ServeHTTP(w, r)
	})
}

// front is the supervisor's side.
type front struct {
	*Site
	transport http.Transport
}

func (f *front) handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", f.private(promhttp.HandlerFor(f, promhttp.HandlerOpts{MaxRequestsInFlight: 4})))
	mux.HandleFunc("GET /healthz", f.probe)
	mux.HandleFunc("GET /readyz", f.probe)
	mux.HandleFunc("GET /shard/{number}/console/shards", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(f.numbers())
	})
	mux.HandleFunc("/shard/{number}/console/", f.proxy)
	mux.Handle("GET /shard/{number}/debug/", f.private(http.HandlerFunc(f.proxy)))
	mux.HandleFunc("/console/", f.toFirst)
	mux.HandleFunc("GET /debug/", f.toFirst)
	mux.Handle("GET /{$}", http.RedirectHandler("/console/", http.StatusFound))
	return f.called(mux)
}

func (f *front) numbers() []int {
	list := []int{}
	for _, s := range f.o.Shards() {
		if s.Number >= 0 {
			list = append(list, s.Number)
		}
	}
	return list
}

func (f *front) toFirst(w http.ResponseWriter, r *http.Request) {
	first := append(f.numbers(), 0)[0]
	http.Redirect(w, r, "/shard/"+strconv.Itoa(first)+r.URL.RequestURI(), http.StatusTemporaryRedirect)
}

func (f *front) proxy(w http.ResponseWriter, r *http.Request) {
	all, number := f.o.Shards(), r.PathValue("number")
	i := slices.IndexFunc(all, func(s Shard) bool { return strconv.Itoa(s.Number) == number && s.Addr != "" })
	if i < 0 {
		http.Error(w, "this shard is not running on this machine", http.StatusServiceUnavailable)
		return
	}
	prefix := "/shard/" + number
	from := httporigin.Of(r) // the shard cannot tell: ReverseProxy removes the headers of other proxies
	proxy := &httputil.ReverseProxy{Transport: &f.transport, ErrorLog: slog.NewLogLogger(f.o.Log.Handler(), slog.LevelDebug),
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL.Scheme, p.Out.URL.Host = "http", all[i].Addr
			p.Out.Header.Set(tokenHeader, f.o.Token)
			p.Out.Header.Set(clientHeader, from.Addr.String())
			p.Out.Header.Set(tlsHeader, strconv.FormatBool(from.TLS))
		},
		ModifyResponse: func(answer *http.Response) error { // each shard has its own sessions
			for j, c := range answer.Cookies() {
				c.Path = prefix + c.Path
				answer.Header["Set-Cookie"][j] = c.String()
			}
			return nil
		}}
	http.StripPrefix(prefix, proxy).ServeHTTP(streaming{w}, r)
}

// streaming applies the write timeout to each write, because event streams and profiles last longer than it.
type streaming struct{ http.ResponseWriter }

func (s streaming) Unwrap() http.ResponseWriter { return s.ResponseWriter }

func (s streaming) Write(p []byte) (int, error) {
	http.NewResponseController(s).SetWriteDeadline(time.Now().Add(time.Minute))
	return s.ResponseWriter.Write(p)
}

// get asks the shards for a page, all at once, and returns the error of each.
func (f *front) get(shards []Shard, path string, read func(i int, body io.Reader) error) []error {
	ctx, cancel := context.WithTimeout(context.Background(), answerTime+time.Second)
	defer cancel()
	one := func(i int) error {
		r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+shards[i].Addr+path, nil)
		if err != nil || shards[i].Addr == "" {
			return errStarting
		}
		r.Header = http.Header{tokenHeader: {f.o.Token}, "Accept-Encoding": {"identity"},
			"Accept": {string(expfmt.NewFormat(expfmt.TypeProtoDelim))}}
		answer, err := f.transport.RoundTrip(r)
		if err != nil {
			return errSilent
		}
		defer answer.Body.Close()
		if answer.StatusCode != http.StatusOK {
			why, _ := io.ReadAll(answer.Body)
			return fmt.Errorf("%s", strings.TrimSpace(string(why)))
		}
		return read(i, answer.Body)
	}
	errs := make([]error, len(shards))
	var all sync.WaitGroup
	for i := range shards {
		all.Go(func() { errs[i] = one(i) })
	}
	all.Wait()
	return errs
}

// probe succeeds if it does for every shard. A shard that the supervisor is restarting is healthy, but not ready.
func (f *front) probe(w http.ResponseWriter, r *http.Request) {
	shards, troubles := f.o.Shards(), []string{}
	discard := func(_ int, body io.Reader) error { _, err := io.Copy(io.Discard, body); return err }
	for i, err := range f.get(shards, r.URL.Path, discard) {
		switch {
		case err == nil, err == errStarting && r.URL.Path == "/healthz":
		case shards[i].Number < 0:
			troubles = append(troubles, err.Error())
		default:
			troubles = append(troubles, fmt.Sprintf("shard %d: %v", shards[i].Number, err))
		}
	}
	if len(troubles) > 0 {
		http.Error(w, strings.Join(troubles, "\n"), http.StatusServiceUnavailable)
		return
	}
	io.WriteString(w, "ok\n")
}

// Gather implements prometheus.Gatherer. A shard that does not answer has only evald_shard_up.
func (f *front) Gather() ([]*dto.MetricFamily, error) {
	shards := slices.DeleteFunc(f.o.Shards(), func(s Shard) bool { return s.Number < 0 })
	families := make([][]*dto.MetricFamily, len(shards))
	errs := f.get(shards, "/metrics", func(i int, body io.Reader) (err error) {
		families[i], err = readLabelled(body, "shard", strconv.Itoa(shards[i].Number))
		return err
	})
	up := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "evald_shard_up", Help: "1 if the shard's process answers."},
		[]string{"shard"})
	for i, err := range errs {
		gauge := up.WithLabelValues(strconv.Itoa(shards[i].Number))
		if err == nil {
			gauge.Set(1)
		}
	}
	own := prometheus.NewRegistry()
	own.MustRegister(up)
	theirs := func() ([]*dto.MetricFamily, error) { return slices.Concat(families...), nil }
	return prometheus.Gatherers{own, prometheus.GathererFunc(theirs)}.Gather()
}

func readLabelled(r io.Reader, name, value string) (list []*dto.MetricFamily, err error) {
	for d := expfmt.NewDecoder(r, expfmt.NewFormat(expfmt.TypeProtoDelim)); ; {
		family := new(dto.MetricFamily)
		if err := d.Decode(family); err == io.EOF {
			return list, nil
		} else if err != nil {
			return nil, err
		}
		for _, m := range family.Metric {
			m.Label = append(m.Label, &dto.LabelPair{Name: &name, Value: &value})
		}
		list = append(list, family)
	}
}
