package kubernetes

// The kubelet's part: a container with its environment, mounts and probes. Each probe has a goroutine.

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/evald/evald/tests/testutil/netlab"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

type pod struct {
	c             *cluster
	name, address string
	machine       int
	labels        map[string]string
	spec          container
	root, volume  string
	env           map[string]string

	ready     atomic.Bool
	process   *os.Process
	exited    chan error
	endProbes func() // also waits for them
}

func startPod(c *cluster, ordinal, machine int) *pod {
	p := &pod{c: c, name: fmt.Sprint(c.set.Metadata.Name, "-", ordinal), address: c.lab.Host(machine), machine: machine,
		labels: c.set.Spec.Template.Metadata.Labels, spec: c.set.container(), root: c.t.TempDir(), volume: c.volume(ordinal),
		exited: make(chan error, 1)}
	p.writeRoot()
	p.setEnvironment()
	args := []string{"/evald"}
	for _, arg := range p.spec.Args {
		args = append(args, p.expand(arg))
	}
	log := must(os.OpenFile(c.logFile(ordinal), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644))
	defer log.Close()
	cmd := p.command(args...)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	p.process = cmd.Process

	ctx, cancel := context.WithCancel(c.t.Context())
	var probes sync.WaitGroup
	probes.Go(func() { p.watch(ctx, p.spec.ReadinessProbe, scaled, p.ready.Store) })
	probes.Go(func() { // in real time, or a busy machine would fail it
		p.watch(ctx, p.spec.LivenessProbe, func(d time.Duration) time.Duration { return d }, func(alive bool) {
			if !alive {
				c.t.Errorf("the liveness probe of %s has failed", p.name)
			}
		})
	})
	p.endProbes = func() { cancel(); probes.Wait() }
	go func() {
		err := cmd.Wait()
		if ctx.Err() == nil {
			c.t.Errorf("%s has exited: %v", p.name, err)
		}
		p.exited <- err
		close(p.exited)
	}()
	c.t.Cleanup(func() {
		p.endProbes()
		select {
		case <-p.exited:
		default:
			_ = syscall.Kill(-p.process.Pid, syscall.SIGKILL) // with the shards' processes
			<-p.exited
		}
	})
	return p
}

// stop ends the container, and then the pod's network: packets for its address get no answer.
func (p *pod) stop(grace time.Duration) {
	p.endProbes()
	_ = p.process.Signal(syscall.SIGTERM)
	select {
	case err := <-p.exited:
		if err != nil {
			p.c.t.Errorf("%s after SIGTERM: %v", p.name, err)
		}
	case <-time.After(grace):
		p.c.t.Fatalf("%s did not stop within its grace period", p.name)
	}
	p.c.lab.Run(p.machine, "ip link set eth0 down")
}

// writeRoot makes the container's root directory, with the mount points and the files of Secrets.
func (p *pod) writeRoot() {
	t := p.c.t
	for _, dir := range []string{p.volume, p.root + "/data", p.root + "/proc"} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	writeFile(t, p.root+"/evald", "")
	writeFile(t, p.root+"/dev/null", "")
	writeFile(t, p.root+"/etc/hosts", fmt.Sprintf("127.0.0.1 localhost\n%s %s.%s.%s.svc.%s %[2]s\n",
		p.address, p.name, p.c.set.Spec.ServiceName, namespace, domain))
	writeFile(t, p.root+"/etc/resolv.conf", fmt.Sprintf("search %s.svc.%s svc.%[2]s %[2]s\nnameserver %s\noptions ndots:5\n",
		namespace, domain, p.c.lab.Host(netlab.Outside)))
	for _, mount := range p.spec.VolumeMounts {
		for _, volume := range p.c.set.Spec.Template.Spec.Volumes {
			if volume.Name != mount.Name {
				continue
			}
			for key, value := range p.c.secrets[volume.Secret.SecretName] {
				writeFile(t, filepath.Join(p.root, mount.MountPath, key), value)
			}
		}
	}
}

func (p *pod) setEnvironment() {
	p.env = map[string]string{"TMPDIR": "/data"} // from the image
	for _, s := range p.c.services {
		if s.Spec.ClusterIP != "None" { // Kubernetes describes such a Service in variables, which begin with EVALD_ here
			name := strings.ToUpper(strings.ReplaceAll(s.Metadata.Name, "-", "_"))
			host, port := p.c.lab.Host(netlab.Outside), s.Spec.Ports[0].Port
			p.env[name+"_SERVICE_HOST"], p.env[name+"_PORT"] = host, fmt.Sprintf("tcp://%s:%d", host, port)
		}
	}
	for _, from := range p.spec.EnvFrom {
		for name, value := range p.c.secrets[from.SecretRef.Name] {
			p.env[name] = value
		}
	}
	for _, v := range p.spec.Env {
		switch secret, field := v.ValueFrom.SecretKeyRef, v.ValueFrom.FieldRef; {
		case secret != nil:
			if value, ok := p.c.secrets[secret.Name][secret.Key]; ok {
				p.env[v.Name] = value
			} else if !secret.Optional {
				p.c.t.Fatalf("%s cannot start: the Secret %s has no key %s", p.name, secret.Name, secret.Key)
			}
		case field != nil:
			p.env[v.Name] = map[string]string{"metadata.namespace": namespace, "status.podIP": p.address}[field.FieldPath]
		default:
			p.env[v.Name] = p.expand(v.Value)
		}
	}
}

var reference = regexp.MustCompile(`\$\(\w+\)`)

// expand replaces each $(NAME) of a variable that is set.
func (p *pod) expand(text string) string {
	return reference.ReplaceAllStringFunc(text, func(r string) string { return cmp.Or(p.env[r[2:len(r)-1]], r) })
}

// enter is a shell script that becomes a process on the pod's read-only root.
const enter = `name=$1 root=$2 volume=$3 binary=$4; shift 4
hostname "$name"
mount --bind -o ro "$root" "$root"
mount --bind "$volume" "$root/data"
mount --bind "$binary" "$root/evald"
mount --bind /dev/null "$root/dev/null"
mount --rbind /proc "$root/proc"
exec unshare --root "$root" "$@"`

// command returns a command that runs in the container, as with kubectl exec.
func (p *pod) command(args ...string) *exec.Cmd {
	cmd := p.c.lab.Command(p.machine,
		append([]string{"unshare", "--mount", "--uts", "sh", "-ec", enter, "sh", p.name, p.root, p.volume, *proctest.Binary}, args...)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	cmd.Env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin"}
	for name, value := range p.env {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	return cmd
}

// watch repeats a probe, and reports each success, and each failure from the threshold on.
func (p *pod) watch(ctx context.Context, pr probe, scale func(time.Duration) time.Duration, report func(ok bool)) {
	failures := 0
	for delay := pr.InitialDelaySeconds; ; delay = cmp.Or(pr.PeriodSeconds, 10) {
		select {
		case <-ctx.Done():
			return
		case <-time.After(testwait.Workload(scale(seconds(delay)))):
		}
		if failures++; p.probe(pr) == nil {
			failures = 0
		}
		if failures == 0 || failures >= cmp.Or(pr.FailureThreshold, 3) {
			report(failures == 0)
		}
	}
}

// probe runs a probe once.
func (p *pod) probe(pr probe) error {
	limit := seconds(cmp.Or(pr.TimeoutSeconds, 1))
	switch {
	case pr.Exec != nil:
		cmd := p.command(pr.Exec.Command...)
		if err := cmd.Start(); err != nil {
			return err
		}
		defer time.AfterFunc(limit, func() { _ = cmd.Process.Kill() }).Stop()
		return cmd.Wait()
	case pr.HTTPGet != nil:
		url := fmt.Sprintf("%s://%s:%s%s", cmp.Or(pr.HTTPGet.Scheme, "HTTP"), p.address, p.spec.port(pr.HTTPGet.Port), pr.HTTPGet.Path)
		if status, body := get(url, "", limit); status < 200 || status >= 400 {
			return fmt.Errorf("%s: %d %s", url, status, body)
		}
		return nil
	}
	conn, err := net.DialTimeout("tcp", net.JoinHostPort(p.address, p.spec.port(pr.TCPSocket.Port)), limit)
	if err != nil {
		return err
	}
	return conn.Close()
}

// get requests a page, with a bearer token unless that is "". Like the kubelet it has no certificate, and verifies none.
// The status is 0 without a response.
func get(url, token string, limit time.Duration) (status int, body string) {
	client := http.Client{Timeout: limit,
		Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	request := must(http.NewRequest(http.MethodGet, url, nil))
	if token != "" {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	response, err := client.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(text)
}
