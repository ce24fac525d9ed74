package archive

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"flag"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/internal/testutil/s3mock"
)

var (
	binary  = flag.String("binary", "", "the evald that TestMeasure measures")
	seconds = flag.Int("seconds", 3, "of each load in TestMeasure")
)

// TestMeasure prints the lag, the throughput and the restore speed under a saturating load. Rounds alternate between the servers.
func TestMeasure(t *testing.T) {
	if *binary == "" {
		t.Skip("runs only with -args -binary")
	}
	endpoint := "http://" + startS3(t)
	rounds := *rounds
	for _, pipeline := range []string{"1", "16"} {
		s3, file := s3Settings(endpoint, pipeline), "file://"+t.TempDir()
		setups := []struct {
			name, url string
			settings  []string
		}{{"off", "", nil}, {"file", file, []string{"archive-url=" + file}}, {"s3", "s3://backups/" + pipeline, s3}}
		rates, lags, addrs := make([][]float64, len(setups)), make([]int64, len(setups)), make([]string, len(setups))
		var stops []func()
		for i, s := range setups {
			p := serve(t, *binary, t.TempDir(), s.settings...)
			if addrs[i], stops = p.Addr, append(stops, p.Kill); s.url != "" {
				archived(t, p.Addr)
			}
		}
		for range rounds {
			for i := range setups {
				rate, lag := load(t, addrs[i], pipeline)
				rates[i], lags[i] = append(rates[i], rate), max(lags[i], lag)
			}
		}
		median := func(i int) float64 { return slices.Sorted(slices.Values(rates[i]))[rounds/2] }
		t.Logf("pipeline %2s  off   %7.0f SET/s", pipeline, median(0))
		for i := 1; i < len(setups); i++ {
			archived(t, addrs[i])
			gaps, began := info(addrs[i])["archive_gaps"], time.Now()
			evald(t, *binary, "restored", "restore", "--from", setups[i].url, "--config", writeConfig(t, s3), "--dir", t.TempDir())
			t.Logf("pipeline %2s  %-4s  %7.0f SET/s = %.2fx (target 0.9x), largest lag %d ms (2000), %s gaps, "+
				"restore %.1fx as fast as the writes (1x)", pipeline, setups[i].name,
				median(i), median(i)/median(0), lags[i], gaps, float64(rounds*(*seconds))/time.Since(began).Seconds())
		}
		for _, stop := range stops {
			stop()
		}
	}
}

// TestMeasureSlowBucket prints the gaps and the lag at 50 MB of rows a second, on a bucket with 200 ms per request and 5% errors.
// The values compress to about half. The bucket is in memory.
func TestMeasureSlowBucket(t *testing.T) {
	if *binary == "" {
		t.Skip("runs only with -args -binary")
	}
	const bytesPerSecond, valueSize, keys, clients = 50e6, 50_000, 1000, 8
	mock := s3mock.Start(t, *seed)
	mock.SetFaults(s3mock.Faults{Latency: 200 * time.Millisecond, Errors: 0.05})
	settings := s3Settings(mock.URL, "slow")
	p := serve(t, *binary, t.TempDir(), settings...)
	archived(t, p.Addr)
	values := make([]string, keys+1) // one more, so that each write changes its key
	for i := range values {
		random := make([]byte, valueSize/2)
		rand.Read(random)
		values[i] = hex.EncodeToString(random)
	}
	duration := time.Duration(*rounds**seconds) * time.Second
	largestLag, began := watchLag(t, p.Addr), time.Now()
	var written atomic.Int64
	var writers sync.WaitGroup
	for range clients {
		c, err := respclient.Dial(t.Context(), p.Addr)
		if err != nil {
			t.Fatal(err)
		}
		writers.Go(func() {
			defer c.Close()
			pace := time.NewTicker(time.Millisecond)
			defer pace.Stop()
			for time.Since(began) < duration {
				if float64(written.Load()*valueSize) > time.Since(began).Seconds()*bytesPerSecond {
					<-pace.C
					continue
				}
				n := int(written.Add(1))
				if _, err := c.Do("SET", strconv.Itoa(n%keys), values[n%len(values)]); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	writers.Wait()
	archived(t, p.Addr)
	t.Logf("%.1f MB of rows a second (target 50) for %v: %s gaps (0), largest lag %d ms (5000), %d of %d requests failed",
		float64(written.Load()*valueSize)/1e6/duration.Seconds(), duration, info(p.Addr)["archive_gaps"], largestLag(),
		mock.Injected(), mock.Requests(""))
	p.Kill()
	began = time.Now()
	evald(t, *binary, "restored", "restore", "--from", "s3://backups/slow", "--config", writeConfig(t, settings), "--dir", t.TempDir())
	t.Logf("restore %.1fx as fast as the writes", duration.Seconds()/time.Since(began).Seconds())
}

// watchLag polls the lag until the function that it returns is called, which returns the largest in ms.
func watchLag(t *testing.T, addr string) func() int64 {
	ctx, stop := context.WithCancel(t.Context())
	largest := make(chan int64, 1)
	go func() {
		poll, most := time.NewTicker(50*time.Millisecond), int64(0)
		defer poll.Stop()
		for ; ctx.Err() == nil; <-poll.C {
			most = max(most, int64(info(addr).Int("archive_lag_ms")))
		}
		largest <- most
	}()
	return func() int64 {
		stop()
		return <-largest
	}
}

// load returns the writes a second, and the largest lag meanwhile in ms.
func load(t *testing.T, addr, pipeline string) (rate float64, lag int64) {
	largestLag := watchLag(t, addr)
	sets := func() float64 {
		v, _, _ := call(addr, "INFO", "commandstats")
		n, _ := strconv.ParseFloat(append(regexp.MustCompile(`cmdstat_set:calls=(\d+)`).FindStringSubmatch(v.String()), "", "0")[1], 64)
		return n
	}
	before := sets()
	evald(t, *binary, "", "bench", "--addr", addr, "--command", "SET k:%{uniform:100000} %{data:100}", "--pipeline", pipeline,
		"--duration", strconv.Itoa(*seconds)+"s")
	lag = largestLag()
	return (sets() - before) / float64(*seconds), lag
}
