package archive

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/s3mock"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testwait"
)

func archivingServer(t *testing.T, settings ...string) *measure.Server {
	c := measure.Config{Fsync: "always"}
	for _, s := range settings {
		c.Evald = append(c.Evald, "--set", s)
	}
	return c.Start(t, "evald")
}

// restoreSpeed restores the writes of a period, and returns how many times as fast that is.
func restoreSpeed(t *testing.T, url string, settings []string, period time.Duration) measure.Ratio {
	began := time.Now()
	measure.Run(t, measure.Evald(t), "restore", "--from", url, "--config", writeConfig(t, settings), "--dir", t.TempDir())
	return measure.Ratio(period.Seconds() / time.Since(began).Seconds())
}

// TestMeasure prints the lag, the throughput and the restore speed under a saturating load. Rounds alternate between the servers.
func TestMeasure(t *testing.T) {
	measure.Only(t, "archive")
	endpoint, rounds, length := "http://"+startS3(t), measure.Rounds(3), measure.Time(3*time.Second)
	measure.Header("archive | pipeline | SET/s | to no archive | largest lag ms | gaps | restore speed, relative to the writes")
	for _, pipeline := range []string{"1", "16"} {
		s3, urls := s3Settings(endpoint, pipeline), []string{"file://" + t.TempDir(), "s3://backups/" + pipeline}
		servers := []*measure.Server{archivingServer(t, "archive-url="+urls[0]), archivingServer(t, s3...), archivingServer(t)}
		archived(t, servers[0].Addr)
		archived(t, servers[1].Addr)
		results := measure.Alternate(rounds, servers, func(s *measure.Server, _ int) []float64 {
			sets := func() float64 { return s.Section("commandstats").Parts("cmdstat_set").Float("calls") }
			largestLag, before := watchLag(t, s.Addr), sets()
			measure.Run(t, s.Path, "bench", "--addr", s.Addr, "--command", "SET k:%{uniform:100000} %{data:100}", "--pipeline", pipeline,
				"--duration", length.String())
			return []float64{(sets() - before) / length.Seconds(), float64(largestLag())}
		})
		for i, name := range []string{"directory", "S3"} {
			archived(t, servers[i].Addr)
			rates := results[i][0]
			measure.Row(name, pipeline, rates.Median(), measure.Higher("").Ratio(rates, results[2][0]), results[i][1].Quantile(1),
				servers[i].Info("archive_gaps"), restoreSpeed(t, urls[i], s3, time.Duration(rounds)*length))
		}
		for _, s := range servers {
			s.Stop()
		}
	}
}

// TestMeasureSlowBucket prints the gaps and the lag at 50 MB of rows a second, on a bucket with 200 ms per request and 5% errors.
// The values compress to about half. The bucket is in memory.
func TestMeasureSlowBucket(t *testing.T) {
	measure.Only(t, "archive")
	const bytesPerSecond, valueSize, keys, clients = 50e6, 50_000, 1000, 8
	mock := s3mock.Start(t, testseed.FirstOr(1))
	mock.SetFaults(s3mock.Faults{Latency: 200 * time.Millisecond, Errors: 0.05})
	settings := s3Settings(mock.URL, "slow")
	p := archivingServer(t, settings...)
	archived(t, p.Addr)
	values := make([]string, keys+1) // one more, so that each write changes its key
	for i := range values {
		random := make([]byte, valueSize/2)
		rand.Read(random)
		values[i] = hex.EncodeToString(random)
	}
	duration := time.Duration(measure.Rounds(3)) * measure.Time(3*time.Second)
	largestLag, began := watchLag(t, p.Addr), time.Now()
	var written atomic.Int64
	var writers sync.WaitGroup
	for range clients {
		c := respclient.New(proctest.Dial(t, p.Addr).Conn)
		writers.Go(func() {
			defer c.Close()
			pace := time.NewTicker(testwait.Workload(time.Millisecond))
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
	gaps, lag, failed := p.Info("archive_gaps"), largestLag(), fmt.Sprint(mock.Injected(), " of ", mock.Requests(""))
	p.Stop()
	measure.Header("MB of rows a second | gaps | largest lag ms | failed requests | restore speed, relative to the writes")
	measure.Row(float64(written.Load()*valueSize)/1e6/duration.Seconds(), gaps, lag, failed,
		restoreSpeed(t, "s3://backups/slow", settings, duration))
}

// watchLag polls the lag until the function that it returns is called, which returns the largest in ms.
func watchLag(t *testing.T, addr string) func() int64 {
	ctx, stop := context.WithCancel(t.Context())
	largest := make(chan int64, 1)
	go func() {
		poll, most := time.NewTicker(testwait.Workload(50*time.Millisecond)), int64(0)
		defer poll.Stop()
		for ; ctx.Err() == nil; <-poll.C {
			text, _ := proctest.Do(addr, "INFO", "persistence")
			most = max(most, reply.ParseInfo(text).Int("archive_lag_ms"))
		}
		largest <- most
	}()
	return func() int64 {
		stop()
		return <-largest
	}
}
