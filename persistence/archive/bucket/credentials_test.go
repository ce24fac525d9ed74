package bucket

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/s3mock"
)

func TestBadSettingsAreRefused(t *testing.T) {
	const static = "access-key=a secret-key=b "
	for settings, want := range map[string]string{
		"":                                     "needs archive-s3-access-key",
		"session-token=t":                      "needs archive-s3-access-key",
		"profile=p":                            "needs archive-s3-credentials-file",
		static + "credentials-file=f":          "archive-s3-access-key and archive-s3-credentials-file belong to different",
		"session-token=t role-arn=r":           "archive-s3-session-token and archive-s3-role-arn belong to different",
		"web-identity-token-file=f":            "archive-s3-role-arn",
		"web-identity-token-file=f role-arn=r": "needs archive-s3-sts-endpoint",
		static + "sse=des":                     "must be AES256",
		static + "sse=AES256 sse-kms-key-id=k": "needs archive-s3-sse aws:kms",
		static + "addressing=dns":              "must be path or virtual",
		static + "addressing=virtual":          "not an IP address",
	} {
		values := map[string]string{"archive-s3-endpoint": "http://127.0.0.1"}
		for setting := range strings.FieldsSeq(settings) {
			name, value, _ := strings.Cut(setting, "=")
			values["archive-s3-"+name] = value
		}
		_, err := Open(Configure("s3://backups", func(name string) string { return values[name] }))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", settings, err, want)
		}
	}
}

// requireKeys makes the mock accept only the keys with a number. It quotes all others in its error.
func requireKeys(mock *s3mock.Server, n int) {
	mock.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		signature, token := r.Header.Get("Authorization"), r.Header.Get("X-Amz-Security-Token")
		if strings.Contains(signature, fmt.Sprintf("=hidden-id-%d/", n)) && token == fmt.Sprint("hidden-token-", n) {
			return false
		}
		s3mock.Fail(w, http.StatusForbidden, "InvalidAccessKeyId", "unknown: "+signature+" "+token)
		return true
	})
}

func wantRefusal(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || errors.Is(err, ErrTemporary) || !strings.Contains(err.Error(), text) || strings.Contains(err.Error(), "hidden") {
		t.Errorf("got %v, want a permanent error with %q and no secret", err, text)
	}
}

func TestLongSessionTokenIsRedacted(t *testing.T) {
	mock, token := s3mock.Start(t, 1), strings.Repeat("hidden+/", 200)
	mock.Intercept(func(w http.ResponseWriter, r *http.Request) bool {
		return answer(400, "bad token "+r.Header.Get("X-Amz-Security-Token"))(w, r)
	})
	wantRefusal(t, open(t, mock.URL, Options{SessionToken: token}).Put(t.Context(), "a", nil), "bad token (redacted)")
}

func TestCredentialsFileIsReadAgain(t *testing.T) {
	t.Setenv("AWS_PROFILE", "other")
	mock, file, warnings := s3mock.Start(t, 1), t.TempDir()+"/credentials", ""
	b := open(t, mock.URL, Options{CredentialsFile: file, Warn: func(err error) { warnings += err.Error() + "\n" }})
	put := func(text string) error {
		os.WriteFile(file, []byte(text), 0o600)
		return b.Put(t.Context(), "a", nil)
	}
	version := func(n int) string {
		return fmt.Sprintf("[default]\naws_access_key_id=hidden-id-%d\naws_secret_access_key=hidden-key-%[1]d\n"+
			"aws_session_token=hidden-token-%[1]d\n", n)
	}
	wantRefusal(t, b.Put(t.Context(), "a", nil), "no such file")
	wantRefusal(t, put("[default]\ncredential_process = touch "+file+".ran\n"), "credential_process")
	if _, err := os.Stat(file + ".ran"); err == nil {
		t.Error("credential_process has run")
	}
	requireKeys(mock, 1)
	if err := put(version(1)); err != nil {
		t.Fatal(err)
	}
	for n := range len(version(2)) {
		if err := put(version(2)[:n]); err != nil {
			t.Fatalf("with %d bytes of the new file: %v", n, err)
		}
	}
	if !strings.Contains(warnings, "no profile") || !strings.Contains(warnings, "refuses the new") || strings.Contains(warnings, "hidden-id") {
		t.Errorf("warnings: %s", warnings)
	}
	requireKeys(mock, 2)
	if err := put(version(2)); err != nil {
		t.Fatal(err)
	}
	requireKeys(mock, 4)
	wantRefusal(t, put(version(3)), "unknown")
}

func TestParseProfile(t *testing.T) {
	const pair = "aws_access_key_id = id\naws_secret_access_key = a/b+c=\n"
	for text, want := range map[string]string{
		"[ci]\n" + pair: "",
		"[default]\naws_session_token=x\n[profile ci] ; ours\n" + pair + "s3 =\n  a = b\n[z]\naws_access_key_id=z": "",
		"# keys\n [ ci ]\n\tAWS_ACCESS_KEY_ID: \"id\" # new\naws_secret_access_key\u00a0='a/b+c='  ":               "",
		"[default]\n" + pair:                         "no profile [ci]",
		"[ci]\n" + pair + "hidden":                   "line 4 is neither",
		"[ci]\n" + pair + "aws_access_key_id=hidden": "line 4: the profile has a second",
		"[ci]\naws_access_key_id = “hidden”":         "line 2: aws_access_key_id contains",
		"[ci]\nsso_role_name = admin":                "SSO",
	} {
		if k, err := parseProfile(text, "ci"); want != "" {
			wantRefusal(t, err, want)
		} else if err != nil || k != (keys{"id", "a/b+c=", ""}) {
			t.Errorf("%q: got %v, %v", text, k, err)
		}
	}
}

func TestWebIdentity(t *testing.T) {
	mock, file, began := s3mock.Start(t, 1), t.TempDir()+"/token", time.Now()
	var status, exchanges, minutes atomic.Int64
	now := func() time.Time { return began.Add(time.Duration(minutes.Load()) * time.Minute) }
	sts := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		exchanges.Add(1)
		token := r.PostFormValue("WebIdentityToken")
		if r.URL.Path != "/" || r.PostFormValue("RoleArn") != "arn:role" {
			t.Errorf("STS got %s with the role %q", r.URL, r.PostFormValue("RoleArn"))
		}
		if status.Load() != 0 {
			w.Header().Set("Location", "/elsewhere")
			s3mock.Fail(w, int(status.Load()), "InvalidIdentityToken", "bad token "+token)
			return
		}
		fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
			<AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>hidden-id-%s</AccessKeyId>
			<SecretAccessKey>hidden-key-%[1]s</SecretAccessKey><SessionToken>hidden-token-%[1]s</SessionToken><Expiration>%s</Expiration>
			</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`,
			strings.TrimPrefix(token, "hidden-jwt-"), now().Add(time.Hour).Format(time.RFC3339))
	}))
	defer sts.Close()
	b := open(t, mock.URL, Options{TokenFile: file, RoleARN: "arn:role", STSEndpoint: sts.URL})
	b.(*s3).source.(*webIdentity).now = now
	b.(*s3).source.(*webIdentity).after = noPause
	put := func(minute, stsStatus int64) error {
		minutes.Store(minute)
		status.Store(stsStatus)
		return b.Put(t.Context(), "a", nil)
	}
	succeed := func(minute, stsStatus, wantExchanges int64) {
		t.Helper()
		exchanges.Store(0)
		if err := put(minute, stsStatus); err != nil || exchanges.Load() != wantExchanges {
			t.Fatalf("minute %d: %v, with %d exchanges, want %d", minute, err, exchanges.Load(), wantExchanges)
		}
	}
	wantRefusal(t, put(0, 0), "no such file")
	os.WriteFile(file, []byte("hidden-jwt-1\n"), 0o600)
	wantRefusal(t, put(0, 400), "bad token (redacted)")
	wantRefusal(t, put(0, 307), "307")
	requireKeys(mock, 1)
	succeed(0, 0, 1)
	os.WriteFile(file, []byte("hidden-jwt-2\n"), 0o600)
	succeed(40, 0, 0)
	succeed(50, 503, 1) // the keys are still valid
	succeed(50, 503, 0)
	if err := put(61, 503); !errors.Is(err, ErrTemporary) {
		t.Errorf("got %v, want a temporary error", err)
	}
	requireKeys(mock, 2)
	succeed(61, 0, 1)
	requireKeys(mock, 3)
	wantRefusal(t, put(62, 0), "unknown")
}

func noPause(time.Duration) <-chan time.Time { return time.After(0) }

func TestSTSErrorsAreRetried(t *testing.T) {
	mock, file := s3mock.Start(t, 1), t.TempDir()+"/token"
	os.WriteFile(file, []byte("hidden-jwt"), 0o600)
	for _, c := range []struct {
		code           string
		failures, want int64 // want counts the requests to STS
	}{{"InvalidIdentityToken", 2, 3}, {"InvalidIdentityToken", 9, 3}, {"IDPCommunicationError", 1, 2},
		{"TooManyRequestsException", 1, 2}, {"RequestTimeoutException", 1, 2}, {"AccessDenied", 1, 1}, {"ExpiredTokenException", 1, 1}} {
		var requests atomic.Int64
		sts := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			const namespace = `xmlns="https://sts.amazonaws.com/doc/2011-06-15/"`
			w.Header().Set("Content-Type", "text/xml")
			if requests.Add(1) <= c.failures {
				w.WriteHeader(http.StatusBadRequest)
				fmt.Fprintf(w, `<ErrorResponse %s><Error><Code>%s</Code></Error></ErrorResponse>`, namespace, c.code)
				return
			}
			fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse %s><AssumeRoleWithWebIdentityResult><Credentials>
				<AccessKeyId>a</AccessKeyId><SecretAccessKey>b</SecretAccessKey><Expiration>2200-01-01T00:00:00Z</Expiration>
				</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`, namespace)
		}))
		b := open(t, mock.URL, Options{TokenFile: file, RoleARN: "arn:role", STSEndpoint: sts.URL})
		b.(*s3).source.(*webIdentity).after = noPause
		if err := b.Put(t.Context(), "a", nil); (err == nil) != (c.want > c.failures) || requests.Load() != c.want {
			t.Errorf("%d times %s: %v after %d requests, want %d", c.failures, c.code, err, requests.Load(), c.want)
		}
		sts.Close()
	}
}
