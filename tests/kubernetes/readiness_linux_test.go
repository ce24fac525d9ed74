package kubernetes

// Which pods are ready, and what their HTTP port shows.

import (
	"crypto/x509"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/certtest"
	"github.com/evald/evald/tests/testutil/proctest"
)

// cli runs evald cli in a pod until its output has a text. A busy machine can cause an election at any time.
func (c *cluster) cli(ordinal int, want string, args ...string) {
	c.t.Helper()
	last := ""
	c.await(want+" from "+strings.Join(args, " "), func() bool {
		out, _ := c.pods[ordinal].command(append([]string{"/evald", "cli"}, args...)...).CombinedOutput()
		found := strings.Contains(string(out), want)
		if !found && string(out) != last {
			last = string(out)
			c.t.Logf("%v: %s", args, out)
		}
		return found
	})
}

// awaitProbes waits until a new run of the readiness probe has succeeded in each pod.
func (c *cluster) awaitProbes(after string) {
	c.t.Helper()
	for _, p := range c.pods {
		c.await(p.name+" to pass its probe after "+after, func() bool { return p.probe(p.spec.ReadinessProbe) == nil })
	}
}

// checkHTTP checks that the console is closed, and that the metrics need their password.
func (c *cluster) checkHTTP(scheme, token string) {
	c.t.Helper()
	for _, page := range []struct {
		path, token string
		want        int
	}{{"/console/", token, http.StatusNotFound}, {"/metrics", "", http.StatusUnauthorized}, {"/metrics", token, http.StatusOK}} {
		if status, body := get(scheme+"://"+c.pods[0].address+":9121"+page.path, page.token, time.Minute); status != page.want {
			c.t.Errorf("%s with the token %q: %d %.100s, want %d", page.path, page.token, status, body, page.want)
		}
	}
}

func TestFirstStart(t *testing.T) {
	if !inLab(t) {
		return
	}
	c := newCluster(t, 3)
	c.apply(render(t, *chart, ""))
	c.create(0)
	first := c.pods[0]
	c.await("a pod that waits for the others to be alive", func() bool { return first.probe(first.spec.LivenessProbe) == nil })
	c.cli(0, "LOADING", "PING")
	if err, addresses := first.probe(first.spec.ReadinessProbe), c.clientEndpoints(); err == nil || len(addresses) > 0 {
		t.Errorf("a pod answers LOADING, but its probe gives %v and clients reach %v", err, addresses)
	}
	c.create(1)
	c.create(2)
	c.awaitReady(0, 1, 2)
	c.checkHTTP("http", password)

	c.delete(2)
	c.delete(1)
	c.awaitReady() // without a majority
	if err := first.probe(first.spec.LivenessProbe); err != nil {
		t.Errorf("a pod without a majority is not alive: %v", err)
	}
}

func TestReadinessIgnoresKeysAndUsers(t *testing.T) {
	if !inLab(t) {
		return
	}
	c := newCluster(t, 3)
	c.install(render(t, *chart, ""))
	c.cli(0, "(integer)", "--no-raw", "HSET", "probe", "f", "v")
	c.awaitProbes("HSET probe")
	c.cli(0, "OK", "ACL", "SETUSER", "admin", "on", ">"+password, "+@all", "~*")
	c.cli(0, "OK", "--user", "admin", "ACL", "SETUSER", "default", "off")
	for i := range c.pods {
		c.cli(i, "WRONGPASS", "PING")
	}
	c.awaitProbes("the default user was disabled")
}

func TestFullDisks(t *testing.T) {
	if !inLab(t) {
		return
	}
	c := newCluster(t, 3)
	for i := range c.pods {
		proctest.MountDisk(t, c.volume(i), 128<<20)
	}
	c.install(render(t, *chart, "maxmemory: 100mb"))
	c.cli(0, "OK", "SET", "a", "1")

	follower := slices.IndexFunc(c.pods[:], func(p *pod) bool {
		out, _ := p.command("/evald", "cli", "ROLE").Output()
		return strings.HasPrefix(string(out), "slave")
	})
	others := []int{(follower + 1) % 3, (follower + 2) % 3}
	free := []func(){proctest.LeaveFree(t, c.volume(follower), 4<<20)}
	c.cli(others[0], "OK", "SET", "c", "3")
	c.awaitReady(others...) // so the disruption budget lets no other pod go
	if addresses := c.clientEndpoints(); slices.Contains(addresses, c.pods[follower].address) {
		t.Errorf("clients reach %v, which includes the follower with the full disk", addresses)
	}

	// No node takes writes now, so all are ready for reads and deletions.
	for _, i := range others {
		free = append(free, proctest.LeaveFree(t, c.volume(i), 4<<20))
	}
	c.awaitReady(0, 1, 2)
	c.cli(0, "(integer)", "--no-raw", "-h", c.clientEndpoints()[0], "UNLINK", "a")
	c.cli(0, "(nil)", "--no-raw", "GET", "a")
	for _, f := range free {
		f()
	}
	c.awaitReady(0, 1, 2)
	c.cli(follower, "OK", "SET", "d", "4")
}

// tlsSecret adds the Secret "certificate", with the names that the manual asks for.
func (c *cluster) tlsSecret() *certtest.Authority {
	ca := certtest.New(c.t)
	cert, key := ca.Issue("evald", func(c *x509.Certificate) {
		c.DNSNames, c.IPAddresses = []string{"evald-client." + namespace + ".svc", "*.evald." + namespace + ".svc"}, nil
	})
	read := func(name string) string { return string(must(os.ReadFile(name))) }
	c.secrets["certificate"] = map[string]string{"tls.crt": read(cert), "tls.key": read(key), "ca.crt": read(ca.CA)}
	return ca
}

func TestTLSAndMounts(t *testing.T) {
	if !inLab(t) {
		return
	}
	c := newCluster(t, 3)
	c.tlsSecret()
	c.secrets["evald"]["metrics"] = "for Prometheus"
	c.secrets["variables"] = map[string]string{"EVALD_ARCHIVE_S3_REGION": "from-variable", "EVALD_HTTP_PORT": "0"}
	c.secrets["files"] = map[string]string{"evald.conf": "archive-retention 12345\nhttp-tls no\n"}
	c.install(render(t, *chart, `
shards: 2
tls: {enabled: true, secretName: certificate, authClients: true}
metrics: {passwordKey: metrics}
envFrom: [{secretRef: {name: variables}}]
extraArgs: [--config, /config/evald.conf]
extraVolumes: [{name: config, secret: {secretName: files}}]
extraVolumeMounts: [{name: config, mountPath: /config}]`))
	c.checkHTTP("https", "for Prometheus")
	secure := strings.Fields("--tls --cacert /tls/ca.crt -h evald-0.evald." + namespace + ".svc -c")
	c.cli(0, "certificate required", append(secure, "PING")...)
	for command, want := range map[string]string{"SET a 1": "OK", "SET b 1": "OK", // on different shards
		"CONFIG GET archive-s3-region": "from-variable", "CONFIG GET archive-retention": "12345"} {
		c.cli(0, want, slices.Concat(secure, strings.Fields("--cert /tls/tls.crt --key /tls/tls.key "+command))...)
	}
}
