package certs_test

import (
	"crypto/tls"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/server/certs"
	"github.com/evald/evald/tests/testutil/certtest"
	"github.com/evald/evald/tests/testutil/textforms"
)

// TestLoadErrors holds that a wrong file is named, by its parameter too.
func TestLoadErrors(t *testing.T) {
	a := certtest.New(t)
	cert, key := a.Issue("server", nil)
	_, otherKey := a.Issue("other", nil)
	garbage := filepath.Join(t.TempDir(), "garbage")
	if err := os.WriteFile(garbage, []byte("-----BEGIN CERTIFICATE-----\nno\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	good := certs.Settings{CertFile: cert, KeyFile: key, CAFile: a.CA, AuthClients: "yes"}
	if _, err := certs.Load(good, true); err != nil {
		t.Fatal(err)
	}
	for want, change := range map[string]func(*certs.Settings){
		"tls-cert-file is not set":                                     func(s *certs.Settings) { s.CertFile = "" },
		"tls-key-file is not set":                                      func(s *certs.Settings) { s.KeyFile = "" },
		"tls-cert-file /no/such: no such file":                         func(s *certs.Settings) { s.CertFile = "/no/such" },
		"tls-key-file " + cert + ": there is no private key":           func(s *certs.Settings) { s.KeyFile = cert },
		"tls-key-file " + garbage + ": there is no private key":        func(s *certs.Settings) { s.KeyFile = garbage },
		"tls-cert-file " + garbage:                                     func(s *certs.Settings) { s.CertFile = garbage },
		"tls-key-file " + otherKey + ": tls: private key does not":     func(s *certs.Settings) { s.KeyFile = otherKey },
		"tls-ca-cert-file " + garbage + ": there is no certificate":    func(s *certs.Settings) { s.CAFile = garbage },
		"tls-ca-cert-dir /no/such: no such file":                       func(s *certs.Settings) { s.CADir = "/no/such" },
		"tls-ca-cert-file or tls-ca-cert-dir must name":                func(s *certs.Settings) { s.CAFile = "" },
		"tls-client-key-file is not set":                               func(s *certs.Settings) { s.ClientCertFile = cert },
		"tls-ca-cert-dir " + filepath.Dir(garbage) + ": there is no c": func(s *certs.Settings) { s.CADir = filepath.Dir(garbage) },
	} {
		s := good
		change(&s)
		if _, err := certs.Load(s, false); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got  %v\nwant %s", err, want)
		}
	}
	good.CAFile, good.CADir = "", filepath.Dir(a.CA) // keys lie there, too
	if l, err := certs.Load(good, true); err != nil || len(l.CAs) != 3 {
		t.Errorf("a directory: %v", err)
	}
}

// TestEncryptedKey reads keys that OpenSSL has encrypted.
func TestEncryptedKey(t *testing.T) {
	s := certs.Settings{CertFile: "testdata/server.crt", AuthClients: "no"}
	for _, c := range []struct{ file, pass, want string }{
		{"aes256-sha256.key", "geheim", ""},
		{"aes128-sha1.key", "geheim", ""},
		{"aes256-sha256.key", "wrong", "wrong password"},
		{"aes256-sha256.key", "", "its password is not set"},
		{"des3.key", "geheim", "not supported: convert"},
		{"traditional.key", "geheim", "not supported: convert"},
	} {
		s.KeyFile, s.KeyPass = "testdata/"+c.file, c.pass
		_, err := certs.Load(s, false)
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s with %q: %v, want %q", c.file, c.pass, err, c.want)
		}
	}
}

func TestExpiring(t *testing.T) {
	a := certtest.New(t)
	cert, key := a.Issue("server", nil)
	l, err := certs.Load(certs.Settings{CertFile: cert, KeyFile: key, CAFile: a.CA, AuthClients: "yes"}, false)
	if err != nil {
		t.Fatal(err)
	}
	end := l.Server.NotAfter
	if c := l.Expiring(end.Add(-31 * 24 * time.Hour)); c != nil {
		t.Errorf("%s ends in 31 days, and is reported", c.Subject)
	}
	if c := l.Expiring(end.Add(-29 * 24 * time.Hour)); c == nil {
		t.Error("a certificate that ends in 29 days is not reported")
	}
}

// TestSite: an HTTP port asks for no certificate, though the server's other ports do, and uses what is in force.
func TestSite(t *testing.T) {
	a := certtest.New(t)
	var f certs.InForce
	for _, name := range []string{"first", "second"} {
		cert, key := a.Issue(name, nil)
		l, err := certs.Load(certs.Settings{CertFile: cert, KeyFile: key, CAFile: a.CA, AuthClients: "yes"}, false)
		if err != nil {
			t.Fatal(err)
		}
		f.Set(l)
		near, far := net.Pipe()
		client := tls.Client(near, a.Client(""))
		go client.Handshake()
		if err := tls.Server(far, f.Site()).Handshake(); err != nil {
			t.Error(err)
		}
		if got := client.ConnectionState().PeerCertificates[0].Subject.CommonName; got != name {
			t.Errorf("the certificate of %q, want that of %q", got, name)
		}
		near.Close()
	}
}

func TestProtocols(t *testing.T) {
	for text, want := range map[string][2]uint16{
		"":                        {tls.VersionTLS12, tls.VersionTLS13},
		"TLSv1.3":                 {tls.VersionTLS13, tls.VersionTLS13},
		"tlsv1.3 TLSv1.2 TLSv1.2": {tls.VersionTLS12, tls.VersionTLS13},
		"TLSv1 TLSv1.1":           {tls.VersionTLS10, tls.VersionTLS11},
		"TLSv1.1 TLSv1.3":         {},
		"SSLv3":                   {},
	} {
		lowest, highest, err := certs.Protocols(text)
		if got := [2]uint16{lowest, highest}; got != want || (err == nil) != (want[0] != 0) {
			t.Errorf("%q: %x, %v", text, got, err)
		}
	}
}

func TestCiphers(t *testing.T) {
	const gcm, chacha = tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256
	for text, want := range map[string][]uint16{
		"":                            nil,
		"ECDHE-RSA-AES128-GCM-SHA256": {gcm},
		"DHE-RSA-AES128-GCM-SHA256:ECDHE-ECDSA-CHACHA20-POLY1305:@STRENGTH": {chacha},
		"TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256":                             {gcm},
		"!SHA1:ECDHE-RSA-AES128-SHA:ECDHE-RSA-AES128-GCM-SHA256:!aNULL":     {gcm},
		"ECDHE-RSA-AES128-GCM-SHA256:!AES128-SHA":                           {gcm}, // which is never offered
		"DEFAULT:!ECDHE-RSA-AES128-GCM":                                     {0},   // a slip, which would leave a cipher in
		"AES128-SHA":                                                        {0},   // no such cipher here
		"HIGH:!ECDHE":                                                       {0},   // not understood
		"DEFAULT:!SHA1:!HIGH":                                               {0},   // nothing left
	} {
		got, err := certs.Ciphers(text)
		if refused := len(want) == 1 && want[0] == 0; refused != (err != nil) || !refused && !reflect.DeepEqual(got, want) {
			t.Errorf("%q: %x, %v", text, got, err)
		}
	}
	if all, err := certs.Ciphers("DEFAULT:!MEDIUM"); err != nil || len(all) != 10 {
		t.Errorf("the example of redis.conf: %x, %v", all, err)
	}
	if certs.Ciphersuites("TLS_CHACHA20_POLY1305_SHA256") == nil {
		t.Error("one cipher of TLS 1.3 is accepted, though all are offered")
	}
	if err := certs.Ciphersuites("TLS_CHACHA20_POLY1305_SHA256:TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384"); err != nil {
		t.Error(err)
	}
}

func TestFormsOfFiles(t *testing.T) {
	a, dir := certtest.New(t), t.TempDir()
	cert, key := a.Issue("server", nil)
	for form := range textforms.All("") {
		saved := func(name string, paths ...string) string {
			var data string
			for _, path := range paths {
				text, err := os.ReadFile(path)
				if err != nil {
					t.Fatal(err)
				}
				data += textforms.All(string(text))[form]
			}
			if err := os.WriteFile(filepath.Join(dir, name), []byte(data), 0o600); err != nil {
				t.Fatal(err)
			}
			return filepath.Join(dir, name)
		}
		if err := os.WriteFile(filepath.Join(dir, "binary"), []byte{0, 1, 2}, 0o600); err != nil {
			t.Fatal(err)
		}
		s := certs.Settings{CertFile: saved("cert", cert), KeyFile: saved("key", key), CAFile: saved("joined", a.CA, cert), CADir: dir}
		if l, err := certs.Load(s, false); err != nil {
			t.Errorf("%s: %v", form, err)
		} else if len(l.CAs) != 5 {
			t.Errorf("%s: %d CA certificates, want 2 of the file and 3 of the directory", form, len(l.CAs))
		}
	}
}
