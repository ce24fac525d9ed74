package kubernetes

// A model of Kubernetes for one release: the StatefulSet controller, Services and DNS. The test's goroutine changes it, and the name
// server, the probes and the clients read it.

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/netlab"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

var (
	realTime = flag.Bool("real-time", false, "do not shorten the readiness probe's intervals and the time for which DNS is stale")
	keys     = flag.Int("keys", 1000, "keys to load before a rollout")
)

const (
	staleTime = 30 * time.Second // the TTL of CoreDNS in a default installation
	domain    = "cluster.local"
	password  = "the password"
	// timeout bounds the wait for a condition. It allows for millions of keys on a busy machine.
	timeout = 5 * time.Minute
)

// inLab runs the test again in namespaces of its own, without a route out. It reports whether this is that run.
func inLab(t *testing.T) bool {
	if netlab.Inside() {
		return true
	}
	findHelm(t)
	bin := proctest.Build(t)
	t.Parallel()
	netlab.Rerun(t, "-binary", bin, "-chart", *chart, fmt.Sprint("-real-time=", *realTime), fmt.Sprint("-keys=", *keys))
	return false
}

// scaled shortens one of Kubernetes's times, unless -real-time is set.
func scaled(d time.Duration) time.Duration {
	if *realTime {
		return d
	}
	return d / 20
}

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }

type cluster struct {
	t        *testing.T
	lab      *netlab.Lab
	dir      string
	machines int                          // how many of the lab's have had a pod
	secrets  map[string]map[string]string // by name and key

	mu       sync.Mutex
	set      statefulSet
	services []service
	pods     [3]*pod             // nil: deleted
	history  map[string][]record // the addresses that each pod's name has had
}

// A record is an address that a name has had since a time.
type record struct {
	address string
	since   time.Time
}

// newCluster returns a cluster with the Secret "evald", in which so many pods can start.
func newCluster(t *testing.T, starts int) *cluster {
	c := &cluster{t: t, lab: netlab.New(t, starts), dir: t.TempDir(), history: map[string][]record{},
		secrets: map[string]map[string]string{"evald": {"cluster": "the cluster secret", "password": password}}}
	c.lab.ServeDNS().Answer(func(_, name string) string {
		if name, ok := strings.CutSuffix(name, "."+domain); ok {
			return c.lookup(name)
		}
		return ""
	})
	t.Cleanup(func() {
		for i := range c.pods {
			if log, err := os.ReadFile(c.logFile(i)); err == nil && (t.Failed() || strings.Contains(string(log), "panic")) {
				t.Errorf("the log of pod %d:\n%s", i, log)
			}
		}
	})
	return c
}

func (c *cluster) logFile(ordinal int) string {
	return filepath.Join(c.dir, fmt.Sprint("log-", ordinal))
}

// volume returns the directory of a pod's volume claim.
func (c *cluster) volume(ordinal int) string {
	return filepath.Join(c.dir, fmt.Sprint("data-", ordinal))
}

// apply replaces the objects. Running pods keep their template.
func (c *cluster) apply(r release) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.set, c.services = r.statefulSet(), decode[service](r, "Service")
}

// install applies a release, and waits until its pods are ready.
func (c *cluster) install(r release) {
	c.t.Helper()
	c.apply(r)
	for i := range c.set.Spec.Replicas {
		if c.create(i); c.set.Spec.PodManagementPolicy != "Parallel" {
			c.await("a pod of an ordered StatefulSet to become ready", c.pods[i].ready.Load)
		}
	}
	c.awaitReady(0, 1, 2)
}

// create starts a pod at an address that no pod has had.
func (c *cluster) create(ordinal int) {
	p := startPod(c, ordinal, c.machines)
	c.machines++
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pods[ordinal] = p
	name := fmt.Sprintf("%s.%s.%s.svc", p.name, c.set.Spec.ServiceName, namespace)
	c.history[name] = append(c.history[name], record{p.address, time.Now()})
}

// delete takes a pod out of the Services and stops it.
func (c *cluster) delete(ordinal int) {
	c.mu.Lock()
	p := c.pods[ordinal]
	c.pods[ordinal] = nil
	c.mu.Unlock()
	p.stop(seconds(c.set.Spec.Template.Spec.TerminationGracePeriodSeconds))
}

// rollOut replaces the pods from the last to the first. Like the controller of a parallel StatefulSet, it waits only until the new pod is
// ready, and ignores minReadySeconds.
func (c *cluster) rollOut() {
	c.t.Helper()
	for i := c.set.Spec.Replicas - 1; i >= 0; i-- {
		start := time.Now()
		c.delete(i)
		stopped := time.Now()
		c.create(i)
		c.await(c.pods[i].name+" to become ready", c.pods[i].ready.Load)
		c.t.Logf("%s: %s stopped in %v, and was ready %v later at %s", start.Format(clock), c.pods[i].name,
			stopped.Sub(start).Round(time.Millisecond), time.Since(stopped).Round(time.Millisecond), c.pods[i].address)
	}
}

const clock = "15:04:05.000"

// lookup returns the address of a pod's name, one address of the headless Service, or "". A pod's new address replaces the old one only
// after staleTime.
func (c *cluster) lookup(name string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	published := c.endpointsLocked(c.set.Spec.ServiceName)
	if name == c.set.Spec.ServiceName+"."+namespace+".svc" && len(published) > 0 {
		return published[0]
	}
	records := c.history[name]
	if len(records) == 0 {
		return ""
	}
	for len(records) > 1 && time.Since(records[1].since) >= scaled(staleTime) {
		records = records[1:]
	}
	if address := records[0].address; len(records) > 1 || slices.Contains(published, address) {
		return address
	}
	return ""
}

// endpointsLocked returns the addresses to which a Service leads.
func (c *cluster) endpointsLocked(name string) (addresses []string) {
	for _, s := range c.services {
		if s.Metadata.Name != name {
			continue
		}
		for _, p := range c.pods {
			if p != nil && selects(s.Spec.Selector, p.labels) && (p.ready.Load() || s.Spec.PublishNotReadyAddresses) {
				addresses = append(addresses, p.address)
			}
		}
	}
	return addresses
}

func selects(selector, labels map[string]string) bool {
	return !slices.ContainsFunc(slices.Collect(maps.Keys(selector)), func(name string) bool { return labels[name] != selector[name] })
}

// clientEndpoints returns the addresses of the Service for clients. The chart of 0.4.0 has only the other one.
func (c *cluster) clientEndpoints() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.services) == 1 {
		return c.endpointsLocked("evald")
	}
	return c.endpointsLocked("evald-client")
}

// await waits for a condition. The test fails if it takes too long, or has failed meanwhile.
func (c *cluster) await(what string, done func() bool) {
	c.t.Helper()
	limit := timeout
	if !*realTime {
		limit /= 4
	}
	for range testwait.PollsWithin(limit) {
		if done() {
			return
		}
		if c.t.Failed() {
			break
		}
	}
	c.t.Fatalf("gave up waiting for %s", what)
}

// awaitReady waits until exactly these pods are ready.
func (c *cluster) awaitReady(ordinals ...int) {
	c.t.Helper()
	c.await(fmt.Sprintf("exactly the pods %v to be ready", ordinals), func() bool {
		for i, p := range c.pods {
			if (p != nil && p.ready.Load()) != slices.Contains(ordinals, i) {
				return false
			}
		}
		return true
	})
}
