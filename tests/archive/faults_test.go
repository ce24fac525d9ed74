package archive

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/s3mock"
)

func TestRestoreThroughFaults(t *testing.T) {
	t.Parallel()
	bin, mock := build(t), s3mock.Start(t, 1)
	settings := s3Settings(mock.URL, "a")
	p := serve(t, bin, t.TempDir(), settings...)
	archived(t, p.Addr)
	want(t, p.Addr, "OK", "MSET", "a", "1", "b", "2")
	archived(t, p.Addr)
	p.Kill()
	for name, faults := range map[string]s3mock.Faults{"truncated": {Truncated: 1}, "outage": {Outage: 2 * time.Second}} {
		t.Run(name, func(t *testing.T) {
			// The faults begin with the checkpoint's first part. Truncations end after more of them than one call repeats.
			var parts atomic.Int32
			mock.SetFaults(s3mock.Faults{})
			before := mock.Injected()
			mock.Intercept(func(_ http.ResponseWriter, r *http.Request) bool {
				if strings.HasSuffix(r.URL.Path, ".000000") {
					if n := parts.Add(1); n == 1 {
						mock.SetFaults(faults)
					} else if n == 5 && faults.Truncated > 0 {
						mock.SetFaults(s3mock.Faults{})
					}
				}
				return false
			})
			out := proctest.Tool(t, bin, " 2 keys",
				"restore", "--from", "s3://backups/a", "--config", writeConfig(t, settings), "--dir", t.TempDir())
			if mock.Injected() == before || strings.Contains(out, "corrupt") {
				t.Errorf("after %d faults: %s", mock.Injected()-before, out)
			}
		})
	}
}

// TestKindsOfCredentials gives each kind to a server as arguments, and to a restore in a file and in the environment.
func TestKindsOfCredentials(t *testing.T) {
	t.Parallel()
	sts := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.PostFormValue("WebIdentityToken") != "hidden-jwt" || r.PostFormValue("RoleArn") != "arn:role" {
			s3mock.Fail(w, http.StatusForbidden, "AccessDenied", "wrong token or role")
			return
		}
		fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
			<AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>hidden-id</AccessKeyId><SecretAccessKey>hidden-key</SecretAccessKey>
			<SessionToken>hidden-token</SessionToken><Expiration>%s</Expiration></Credentials></AssumeRoleWithWebIdentityResult>
			</AssumeRoleWithWebIdentityResponse>`, time.Now().Add(time.Hour).Format(time.RFC3339))
	}))
	t.Cleanup(sts.Close)
	dir := t.TempDir()
	os.WriteFile(dir+"/token", []byte("hidden-jwt"), 0o600)
	os.WriteFile(dir+"/keys", []byte("[ci]\naws_access_key_id=hidden-id\naws_secret_access_key=hidden-key\n"+
		"aws_session_token=hidden-token\n"), 0o600)
	for name, kind := range map[string][]string{
		"session": {"access-key=hidden-id", "secret-key=hidden-key", "session-token=hidden-token"},
		"file":    {"credentials-file=" + dir + "/keys", "profile=ci"},
		"web":     {"web-identity-token-file=" + dir + "/token", "role-arn=arn:role", "sts-endpoint=" + sts.URL},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bin, mock := build(t), s3mock.Start(t, 1)
			var revoked atomic.Bool
			mock.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
				signature, token := r.Header.Get("Authorization"), r.Header.Get("X-Amz-Security-Token")
				encrypted := r.Method != http.MethodPut || r.Header.Get("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id") == "alias/a"
				if !revoked.Load() && strings.Contains(signature, "=hidden-id/") && token == "hidden-token" && encrypted {
					return false
				}
				s3mock.Fail(w, http.StatusForbidden, "AccessDenied", "denied: "+signature+" "+token)
				return true
			})
			settings, environment := []string{"archive-url=s3://backups/a"}, []string{}
			for _, s := range append(kind, "endpoint="+mock.URL, "sse=aws:kms", "sse-kms-key-id=alias/a") {
				name, value, _ := strings.Cut("archive-s3-"+s, "=")
				settings = append(settings, name+"="+value)
				environment = append(environment, "EVALD_"+strings.ToUpper(strings.ReplaceAll(name, "-", "_"))+"="+value)
			}
			p := serve(t, bin, t.TempDir(), settings...)
			want(t, p.Addr, "OK", "SET", "a", "1")
			archived(t, p.Addr)
			proctest.Tool(t, bin, " 1 keys", "restore", "--from", "s3://backups/a", "--config", writeConfig(t, settings), "--dir", t.TempDir())
			list := proctest.Command(bin, "restore", "--from", "s3://backups/a", "--list")
			list.Env = append(list.Environ(), environment...)
			if out, err := list.CombinedOutput(); err != nil || !strings.Contains(string(out), "restorable") {
				t.Errorf("with the environment: %v\n%s", err, out)
			}

			revoked.Store(true)
			want(t, p.Addr, "OK", "SET", "a", "2")
			proctest.Await(t, "an error", func() bool { return strings.Contains(info(p.Addr)["archive_last_error"], "denied") })
			config, _ := proctest.Do(p.Addr, "CONFIG", "GET", "archive-*")
			command, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", p.PID()))
			if shown := fmt.Sprint(config, info(p.Addr), p.Log(), string(command)); strings.Contains(shown, "hidden-") {
				t.Errorf("a credential is shown: %s", shown)
			}
		})
	}
}
