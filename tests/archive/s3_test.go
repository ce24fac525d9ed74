package archive

import (
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/evald/evald/persistence/archive/host"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
)

const accessKey, secretKey = "hidden-id", "hidden-key"

// startS3 runs SeaweedFS on the loopback interface, and returns its address. It has the bucket "backups".
func startS3(t *testing.T) string {
	weed, dir := redistest.Peer{Name: "seaweedfs"}.Path(t, "weed"), t.TempDir()
	os.WriteFile(dir+"/s3.json", fmt.Appendf(nil, `{"identities": [{"name": "test", "credentials": [{"accessKey": %q, "secretKey": %q}],
		"actions": ["Admin", "Read", "Write", "List"]}]}`, accessKey, secretKey), 0o600)
	addr, args := "", []string{"server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.peers=none",
		"-master.volumeSizeLimitMB=256", "-volume.max=30", "-s3", "-s3.config=s3.json", "-s3.iam=false", "-s3.port.iceberg=0",
		"-s3.localSocket=s3.sock", "-filer.localSocket=filer.sock", "-volume.minFreeSpace=1MiB"} // the default is 1% of the disk
	for _, part := range []string{"master", "volume", "filer", "s3"} {
		port := proctest.FreePort(t)
		addr, args = "127.0.0.1:"+port, append(args, "-"+part+".port="+port, "-"+part+".port.grpc="+proctest.FreePort(t))
	}
	log, _ := os.Create(dir + "/log")
	cmd := proctest.Command(weed, args...)
	cmd.Dir, cmd.Env, cmd.Stderr = dir, []string{"HOME=" + dir, "TMPDIR=" + dir}, log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
		log.Close()
		if text, _ := os.ReadFile(log.Name()); t.Failed() {
			t.Logf("%s", text[max(0, len(text)-2000):])
		}
	})
	c, err := minio.New(addr, &minio.Options{Creds: credentials.NewStaticV4(accessKey, secretKey, ""), Region: "us-east-1",
		Transport: &http.Transport{}, BucketLookup: minio.BucketLookupPath, MaxRetries: 1})
	if err != nil {
		t.Fatal(err)
	}
	proctest.Eventually(t, func() error { return c.MakeBucket(t.Context(), "backups", minio.MakeBucketOptions{}) })
	return addr
}

func s3Settings(endpoint, prefix string) []string {
	return []string{"archive-url=s3://backups/" + prefix, "archive-s3-endpoint=" + endpoint, "archive-s3-access-key=" + accessKey,
		"archive-s3-secret-key=" + secretKey}
}

func writeConfig(t *testing.T, settings []string) string {
	file := filepath.Join(t.TempDir(), "evald.conf")
	os.WriteFile(file, []byte(strings.ReplaceAll(strings.Join(settings, "\n"), "=", " ")), 0o600)
	return file
}

func TestS3ThroughAnOutage(t *testing.T) {
	t.Parallel()
	var down atomic.Bool
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: startS3(t)})
	proxy.Transport = &http.Transport{}
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if down.Load() {
			http.Error(w, "down", http.StatusServiceUnavailable)
		} else {
			proxy.ServeHTTP(w, r)
		}
	}))
	defer front.Close()
	bin, dir, port, settings := build(t), t.TempDir(), proctest.FreePort(t), s3Settings(front.URL, "a/b")
	p := serve(t, bin, dir, append(settings, "archive-buffer-size=1mb", "http-port="+port)...)
	defer p.Kill()
	file := writeConfig(t, settings)
	restore := func(pattern string, args ...string) {
		t.Helper()
		proctest.Tool(t, bin, pattern,
			append([]string{"restore", "--from", "s3://backups/a/b", "--config", file, "--dir", t.TempDir()}, args...)...)
	}
	archived(t, p.Addr)

	// The buffer bridges a short outage.
	down.Store(true)
	want(t, p.Addr, "OK", "SET", "a", "1")
	proctest.Await(t, "an error", func() bool { return info(p.Addr)["archive_status"] == "err" })
	down.Store(false)
	first := archived(t, p.Addr)
	proctest.Await(t, "the error to clear", func() bool { return info(p.Addr)["archive_status"] == "ok" })
	want(t, p.Addr, "archive_gaps:0", "INFO", "persistence")

	down.Store(true)
	var meanwhile string
	for i := range 10 {
		want(t, p.Addr, "OK", "SET", fmt.Sprint(i), strings.Repeat(rand.Text(), 20_000))
		if i == 6 {
			meanwhile = host.FormatTime(serverTime(t, p.Addr))
		}
	}
	proctest.Await(t, "a gap", func() bool { return info(p.Addr)["archive_gaps"] == "1" && info(p.Addr)["archive_status"] == "err" })
	r, err := http.Get("http://127.0.0.1:" + port + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	page, _ := io.ReadAll(r.Body)
	r.Body.Close()
	if text := string(page); !strings.Contains(text, "evald_archive_gaps_total 1\n") || !strings.Contains(text, "evald_archive_ok 0\n") {
		t.Error("the metrics do not show the gap")
	}
	config, _ := proctest.Do(p.Addr, "CONFIG", "GET", "archive-*")
	command, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", p.PID()))
	if shown := fmt.Sprint(config, info(p.Addr), p.Log(), string(page), string(command)); strings.Contains(shown, "hidden-") {
		t.Errorf("a credential is shown: %s", shown)
	}
	down.Store(false)
	archived(t, p.Addr)
	restore("11 keys")
	restore(" 1 keys", "--until", first)
	// Where the gap lies depends on which uploads and which checkpoint had begun during the outage.
	const refusal = "!evald: .*gap in the archive: nothing can be restored after .* and before"
	list := proctest.Tool(t, bin, "gap", "restore", "--from", "s3://backups/a/b", "--config", file, "--list")
	end, _ := time.Parse(time.RFC3339, regexp.MustCompile(`to (\S+)\n  gap`).FindStringSubmatch(list)[1])
	restore(refusal, "--until", host.FormatTime(end.UnixMicro()+1))
	if inGap(list, meanwhile) {
		restore(refusal, "--until", meanwhile)
	} else {
		restore(" 8 keys", "--until", meanwhile)
	}
	file = writeConfig(t, append(settings, "archive-s3-secret-key=wrong"))
	restore("!evald: .*signature")

	pruned := serve(t, bin, t.TempDir(), append(s3Settings(front.URL, "pruned"), "archive-checkpoint-interval=1", "archive-retention=1")...)
	defer pruned.Kill()
	old, file := archived(t, pruned.Addr), writeConfig(t, settings)
	proctest.Await(t, "pruning", func() bool {
		want(t, pruned.Addr, `^\d`, "INCR", "n")
		archived(t, pruned.Addr)
		out, _ := proctest.Command(bin, "restore", "--from", "s3://backups/pruned", "--config", file, "--until", old, "--dir", t.TempDir()).
			CombinedOutput()
		return strings.Contains(string(out), "outside the restorable range")
	})
}
