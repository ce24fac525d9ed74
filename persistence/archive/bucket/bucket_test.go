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

	"github.com/minio/minio-go/v7"
)

func TestBadOptionsShowNoSecret(t *testing.T) {
	for _, o := range []Options{
		{URL: "/path"}, {URL: "file://relative/path"}, {URL: "ftp://host/path"}, {URL: "s3:///prefix"}, {URL: "s3://b\x00s3cret"},
		{URL: "s3://key:s3cret@bucket"}, {URL: "s3://key:s3/cret@bucket"}, {URL: "s3://bucket?key=s3cret"},
		{URL: "s3://bucket", AccessKey: "a", SecretKey: "s3cret"},
		{URL: "s3://bucket", Endpoint: "http://a:s3cret@127.0.0.1", AccessKey: "a", SecretKey: "s3cret"},
		{URL: "s3://bucket", Endpoint: "http://127.0.0.1", SecretKey: "s3cret"},
	} {
		if _, err := Open(o); err == nil || strings.Contains(err.Error(), "cret") && !strings.Contains(err.Error(), "secret-key") {
			t.Errorf("%+v: %v", o, err)
		}
	}
}

func TestS3TalksOnlyToItsEndpoint(t *testing.T) {
	var strays atomic.Int32
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { strays.Add(1) }))
	defer other.Close()
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("location") || !strings.Contains(r.Header.Get("Authorization"), "my-id/") {
			strays.Add(1)
		}
		w.Header().Set("Location", other.URL)
		w.WriteHeader(http.StatusTemporaryRedirect)
		fmt.Fprint(w, "<Error><Code>Moved</Code><Message>my-id my-s3cret</Message><Region>elsewhere</Region></Error>")
	}))
	defer endpoint.Close()
	b, err := Open(Options{URL: "s3://bucket/prefix", Endpoint: endpoint.URL, AccessKey: "my-id", SecretKey: "my-s3cret"})
	if err != nil {
		t.Fatal(err)
	}
	_, get := b.Get(t.Context(), "a")
	_, list := b.List(t.Context(), "a", "")
	for _, err := range []error{get, list, b.Put(t.Context(), "a", []byte("x")), b.Delete(t.Context(), "a")} {
		if err == nil || strings.Contains(err.Error(), "my-") {
			t.Errorf("got %v", err)
		}
	}
	guarded := http.Client{Transport: oneHost{"localhost", other.Client().Transport}}
	if _, err := guarded.Get(other.URL); err == nil || strays.Load() != 0 {
		t.Errorf("%d stray requests, %v", strays.Load(), err)
	}
}

func TestDirectoryThatWentAwayIsNotCreatedAgain(t *testing.T) {
	root := t.TempDir() + "/a/b"
	b, _ := Open(Options{URL: "file://" + root})
	if err := b.Put(t.Context(), "c/d", nil); err != nil {
		t.Fatal(err)
	}
	if info, _ := os.Stat(root + "/c/d"); info.Mode().Perm() != 0o600 {
		t.Errorf("mode %v", info.Mode())
	}
	os.RemoveAll(root)
	if _, err := b.List(t.Context(), "c", ""); err == nil || b.Put(t.Context(), "c/d", nil) == nil {
		t.Error("no error")
	}
	if err := requireSpace(t.TempDir(), 1<<60); err == nil {
		t.Error("there is room for an exabyte")
	}
}

func TestShortSecretLeavesErrorsReadable(t *testing.T) {
	secrets := []string{"no", "a"}
	answer := minio.ErrorResponse{Code: "SignatureDoesNotMatch", Message: "signature does not match: 'no' no no"}
	if got := redact(answer, secrets); got != "signature does not match: '(redacted)' (redacted) (redacted)" {
		t.Error(got)
	}
	if got := redact(errors.New("dial: no route to a host"), secrets); got != "dial: no route to a host" {
		t.Error(got)
	}
}
