package certs

import (
	"bytes"
	"crypto/x509"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/certtest"
)

// watched is a watcher that the test polls, on files that are laid out as Kubernetes mounts a Secret.
type watched struct {
	*testing.T
	watcher
	authority *certtest.Authority
	dir       string
	output    bytes.Buffer
}

func newWatched(t *testing.T) *watched {
	w := &watched{T: t, authority: certtest.New(t), dir: t.TempDir()}
	w.watcher = watcher{active: new(InForce), log: slog.New(slog.NewTextHandler(&w.output, nil))}
	w.swap("first")
	for _, name := range []string{"tls.crt", "tls.key", "ca.crt"} {
		w.check(os.Symlink("..data/"+name, w.path(name)))
	}
	w.set(func(*Settings) {})
	return w
}

func (w *watched) check(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *watched) path(name string) string { return filepath.Join(w.dir, name) }

func (w *watched) read(path string) []byte {
	text, err := os.ReadFile(path)
	w.check(err)
	return text
}

func (w *watched) write(name string, text []byte) { w.check(os.WriteFile(w.path(name), text, 0o600)) }

// issue returns a certificate and its key, padded so that all have the same size.
func (w *watched) issue(name string) (cert, key []byte) {
	pad := func(text []byte) []byte { return append(text, bytes.Repeat([]byte("\n"), 1000-len(text))...) }
	certFile, keyFile := w.authority.Issue(name, nil)
	return pad(w.read(certFile)), pad(w.read(keyFile))
}

// swap points ..data to a directory with a new certificate.
func (w *watched) swap(name string) {
	cert, key := w.issue(name)
	w.check(os.Mkdir(w.path(name), 0o700))
	w.write(name+"/tls.crt", cert)
	w.write(name+"/tls.key", key)
	w.write(name+"/ca.crt", w.read(w.authority.CA))
	w.check(os.Symlink(name, w.path("..tmp")))
	w.check(os.Rename(w.path("..tmp"), w.path("..data")))
}

// set loads the files as CONFIG SET does.
func (w *watched) set(change func(*Settings)) {
	s := Settings{CertFile: w.path("tls.crt"), KeyFile: w.path("tls.key"), CAFile: w.path("ca.crt"), AuthClients: "yes"}
	change(&s)
	loaded, err := Load(s, true)
	w.check(err)
	w.active.Set(loaded)
}

// expect polls several times, and checks the active certificate and the numbers of all reloads and errors so far.
func (w *watched) expect(name string, reloads, failures int) {
	w.Helper()
	for range 5 {
		w.poll()
	}
	log := w.output.String()
	got := w.active.Loaded().Server.Subject.CommonName
	if got != name || strings.Count(log, "level=INFO") != reloads || strings.Count(log, "level=ERROR") != failures {
		w.Fatalf("certificate %q, want %q after %d reloads and %d errors. Log:\n%s", got, name, reloads, failures, log)
	}
}

func TestWatchNoticesReplacement(t *testing.T) {
	for name, replace := range map[string]func(w *watched){
		"symlink swap": func(w *watched) { w.swap("next") },
		"rename": func(w *watched) {
			cert, key := w.authority.Issue("next", nil)
			w.check(os.Rename(cert, w.path("tls.crt")))
			w.check(os.Rename(key, w.path("tls.key")))
		},
		"in place, with the same time and size": func(w *watched) {
			cert, key := w.issue("next")
			for name, text := range map[string][]byte{"tls.crt": cert, "tls.key": key} {
				before, err := os.Stat(w.path(name))
				w.check(err)
				w.write(name, text)
				w.check(os.Chtimes(w.path(name), before.ModTime(), before.ModTime()))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWatched(t)
			w.expect("first", 0, 0)
			replace(w)
			w.expect("next", 1, 0)
		})
	}
}

func TestWatchKeepsCertificateUntilFilesAreValid(t *testing.T) {
	for name, spoil := range map[string]func(w *watched, cert, key []byte){
		"mismatched key":    func(w *watched, cert, _ []byte) { w.write("tls.crt", cert) },
		"half a key":        func(w *watched, _, key []byte) { w.write("tls.key", key[:100]) },
		"empty certificate": func(w *watched, _, _ []byte) { w.write("tls.crt", nil) },
		"missing key":       func(w *watched, _, _ []byte) { w.check(os.Remove(w.path("tls.key"))) },
		"half a chain": func(w *watched, cert, key []byte) {
			w.write("tls.crt", slices.Concat(cert, w.read(w.authority.CA)[:100]))
			w.write("tls.key", key)
		},
		"half a CA bundle": func(w *watched, cert, _ []byte) { w.write("ca.crt", slices.Concat(w.read(w.authority.CA), cert[:7])) },
		"a pipe": func(w *watched, _, _ []byte) {
			w.check(os.Remove(w.path("tls.key")))
			w.check(syscall.Mkfifo(w.path("tls.key"), 0o600))
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWatched(t)
			cert, key := w.issue("next")
			spoil(w, cert, key)
			w.expect("first", 0, 1)
			w.check(os.RemoveAll(w.path("tls.key")))
			w.write("tls.crt", cert)
			w.write("tls.key", key)
			w.write("ca.crt", w.read(w.authority.CA))
			w.expect("next", 1, 1)
			w.write("tls.key", nil)
			w.expect("next", 1, 2)
		})
	}
}

func TestWatchWaitsForWriter(t *testing.T) {
	w := newWatched(t)
	cert, key := w.issue("next")
	w.write("tls.crt", cert)
	w.poll()
	w.write("tls.key", key)
	w.expect("next", 1, 0)
}

func TestWatchFollowsEveryFile(t *testing.T) {
	w := newWatched(t)
	w.expect("first", 0, 0)
	w.check(os.Mkdir(w.path("cas"), 0o700))
	w.write("cas/a", w.read(w.authority.CA))
	cert, key := w.authority.Issue("dialer", nil)
	w.set(func(s *Settings) { s.ClientCertFile, s.ClientKeyFile, s.CADir = cert, key, w.path("cas") })
	w.expect("first", 0, 0)
	before := w.active.Loaded()

	w.authority.Issue("dialer", nil)
	w.expect("first", 1, 0)
	w.write("ca.crt", slices.Concat(w.read(w.authority.CA), w.read(certtest.New(t).CA)))
	w.expect("first", 2, 0)
	w.write("cas/b", w.read(certtest.New(t).CA))
	w.expect("first", 3, 0)
	if now := w.active.Loaded(); now.Client.Equal(before.Client) || len(now.CAs) != 4 {
		t.Errorf("client certificate unchanged = %v, and %d CAs; want false and 4", now.Client.Equal(before.Client), len(now.CAs))
	}
}

func TestWatchKeepsValidCertificate(t *testing.T) {
	w := newWatched(t)
	cert, key := w.authority.Issue("expired", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) })
	w.write("tls.crt", w.read(cert))
	w.write("tls.key", w.read(key))
	w.expect("first", 0, 1)
}

func TestWatchChecksValidityOfEveryFile(t *testing.T) {
	tomorrow := func(c *x509.Certificate) { c.NotBefore = time.Now().Add(24 * time.Hour) }
	expired := func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) }
	other := func(w *watched, change func(*x509.Certificate)) []byte {
		cert, _ := w.authority.Issue("other", change)
		return w.read(cert)
	}
	extend := func(w *watched, name string, change func(*x509.Certificate)) {
		w.write(name, slices.Concat(w.read(w.path(name)), other(w, change)))
	}
	for name, c := range map[string]struct {
		change  func(w *watched)
		reloads int
	}{
		"future client":        {func(w *watched) { w.authority.Issue("dialer", tomorrow) }, 0},
		"expired client":       {func(w *watched) { w.authority.Issue("dialer", expired) }, 0},
		"future intermediate":  {func(w *watched) { extend(w, "tls.crt", tomorrow) }, 0},
		"only a future CA":     {func(w *watched) { w.write("ca.crt", other(w, tomorrow)) }, 0},
		"one more future CA":   {func(w *watched) { extend(w, "ca.crt", tomorrow) }, 1},
		"expired cross-signer": {func(w *watched) { extend(w, "tls.crt", expired) }, 1},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWatched(t)
			cert, key := w.authority.Issue("dialer", nil)
			w.set(func(s *Settings) { s.ClientCertFile, s.ClientKeyFile = cert, key })
			c.change(w)
			w.expect("first", c.reloads, 1-c.reloads)
		})
	}
}

func TestWatchReplacesInvalidCertificate(t *testing.T) {
	w := newWatched(t)
	expired := func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) }
	cert, key := w.authority.Issue("dialer", expired)
	w.set(func(s *Settings) { s.ClientCertFile, s.ClientKeyFile = cert, key })
	w.swap("next")
	w.expect("next", 1, 0)
}
