// Package certs makes TLS configurations of a server's parameters and certificate files. It knows no sockets.
package certs

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/evald/evald/internal/compressed"
	"github.com/evald/evald/internal/textfile"
)

// Settings are the tls- parameters of redis.conf that a TLS configuration depends on.
type Settings struct {
	CertFile, KeyFile, KeyPass                   string
	ClientCertFile, ClientKeyFile, ClientKeyPass string // for connections that the server opens; "": the ones above
	CAFile, CADir                                string // of those who sign the other side's certificates
	AuthClients                                  string // no, optional or yes
	Protocols, Ciphers                           string // "": the safe ones
	SessionCaching                               bool
	SessionTimeout                               int // s
}

// Loaded is what the files held when they were read.
type Loaded struct {
	Listener *tls.Config // for connections that the server accepts
	Dialer   *tls.Config // for those that it opens. The certificate of the other side needs no matching host name

	Server, Client *x509.Certificate // Client is nil if it is the same
	CAs            []*x509.Certificate

	source *source // nil unless Load has made it
}

var errNoCA = errors.New("tls-ca-cert-file or tls-ca-cert-dir must name the CA for client and node certificates, or " +
	"tls-auth-clients must be no")

// Load reads the files. The error names the file that is wrong. node says that the other side of connections may be a node
// of a cluster, whose certificate is always verified.
func Load(s Settings, node bool) (*Loaded, error) {
	// The digest comes first. If a file changes during the load, a watcher then sees a difference, and loads again.
	from := &source{settings: s, node: node, digest: scan(s).digest}
	own, err := loadPair("tls-cert-file", s.CertFile, "tls-key-file", s.KeyFile, s.KeyPass)
	if err != nil {
		return nil, err
	}
	l := &Loaded{Server: own.Leaf, source: from}
	dialled := own
	if s.ClientCertFile != "" {
		dialled, err = loadPair("tls-client-cert-file", s.ClientCertFile, "tls-client-key-file", s.ClientKeyFile, s.ClientKeyPass)
		if err != nil {
			return nil, err
		}
		l.Client = dialled.Leaf
	}
	pool, err := l.loadCAs(s)
	if err != nil {
		return nil, err
	}
	if pool == nil && (node || s.AuthClients != "no") {
		return nil, errNoCA
	}
	lowest, highest, err := Protocols(s.Protocols)
	if err != nil {
		return nil, fmt.Errorf("tls-protocols: %w", err)
	}
	suites, err := Ciphers(s.Ciphers)
	if err != nil {
		return nil, fmt.Errorf("tls-ciphers: %w", err)
	}
	common := tls.Config{MinVersion: lowest, MaxVersion: highest, CipherSuites: suites}

	l.Listener = common.Clone()
	l.Listener.Certificates = []tls.Certificate{own}
	l.Listener.ClientCAs = pool
	l.Listener.ClientAuth = map[string]tls.ClientAuthType{
		"no": tls.NoClientCert, "optional": tls.VerifyClientCertIfGiven, "yes": tls.RequireAndVerifyClientCert}[s.AuthClients]
	l.Listener.DynamicRecordSizingDisabled = true // replies are short, or their reader waits for all of them
	l.Listener.SessionTicketsDisabled = !s.SessionCaching
	limitSessions(l.Listener, time.Duration(s.SessionTimeout)*time.Second)

	l.Dialer = common.Clone()
	l.Dialer.Certificates = []tls.Certificate{dialled}
	l.Dialer.RootCAs = pool
	verifyChainOnly(l.Dialer)
	return l, nil
}

// loadPair reads a certificate with the chain that leads to its signer, and its key.
func loadPair(certName, certFile, keyName, keyFile, pass string) (pair tls.Certificate, err error) {
	cert, err := readFile(certName, certFile)
	if err != nil {
		return pair, err
	}
	key, err := readFile(keyName, keyFile)
	if err != nil {
		return pair, err
	}
	if key, err = decryptKey(key, pass); err != nil {
		return pair, fmt.Errorf("%s %s: %w", keyName, keyFile, err)
	}
	if pair, err = tls.X509KeyPair(cert, key); err != nil {
		return pair, fmt.Errorf("%s %s with %s %s: %w", certName, certFile, keyName, keyFile, err)
	}
	return pair, nil
}

func readFile(name, path string) ([]byte, error) {
	if path == "" {
		return nil, fmt.Errorf("%s is not set", name)
	}
	text, err := textfile.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", name, path, errors.Unwrap(err))
	}
	return text, nil
}

// loadCAs reads the certificates of signers, from the file and from every file of the directory. It returns nil if neither
// is set.
func (l *Loaded) loadCAs(s Settings) (*x509.CertPool, error) {
	if s.CAFile == "" && s.CADir == "" {
		return nil, nil
	}
	if s.CAFile != "" {
		text, err := readFile("tls-ca-cert-file", s.CAFile)
		if err != nil {
			return nil, err
		}
		if l.CAs, err = parseCertificates(text); err != nil {
			return nil, fmt.Errorf("tls-ca-cert-file %s: %w", s.CAFile, err)
		}
	}
	if s.CADir != "" {
		found, err := readCADir(s.CADir)
		if err != nil {
			return nil, err
		}
		l.CAs = append(l.CAs, found...)
	}
	pool := x509.NewCertPool()
	for _, c := range l.CAs {
		pool.AddCert(c)
	}
	return pool, nil
}

// readCADir reads every certificate in a directory. Other files may lie beside them.
func readCADir(dir string) (list []*x509.Certificate, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("tls-ca-cert-dir %s: %w", dir, errors.Unwrap(err))
	}
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
			continue
		}
		text, err := readFile("tls-ca-cert-dir", path)
		_, packed := errors.AsType[compressed.Error](err)
		if err != nil && !packed && !errors.Is(err, textfile.ErrBinary) && !errors.Is(err, textfile.ErrUTF16) {
			return nil, err
		}
		if found, err := parseCertificates(text); err == nil {
			list = append(list, found...)
		}
	}
	if len(list) == 0 {
		return nil, fmt.Errorf("tls-ca-cert-dir %s: %w", dir, errNoCertificate)
	}
	return list, nil
}

var errNoCertificate = errors.New("there is no certificate in PEM format")

func parseCertificates(text []byte) (list []*x509.Certificate, err error) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		list = append(list, c)
	}
	if len(list) == 0 {
		return nil, errNoCertificate
	}
	return list, nil
}

// verifyChainOnly makes a client accept every certificate that a known CA has signed, whatever host name it bears. Redis
// does the same between nodes, so existing certificates go on working.
func verifyChainOnly(c *tls.Config) {
	roots := c.RootCAs
	c.InsecureSkipVerify = true // VerifyConnection takes its place
	c.VerifyConnection = func(state tls.ConnectionState) error {
		between := x509.NewCertPool()
		for _, c := range state.PeerCertificates[1:] {
			between.AddCert(c)
		}
		_, err := state.PeerCertificates[0].Verify(x509.VerifyOptions{Roots: roots, Intermediates: between})
		return err
	}
}

// limitSessions makes a session that a client wants to resume end after limit. crypto/tls itself would take it for a week.
func limitSessions(c *tls.Config, limit time.Duration) {
	c.WrapSession = func(cs tls.ConnectionState, session *tls.SessionState) ([]byte, error) {
		session.Extra = append(session.Extra, binary.BigEndian.AppendUint64(nil, uint64(time.Now().Unix())))
		return c.EncryptTicket(cs, session)
	}
	c.UnwrapSession = func(ticket []byte, cs tls.ConnectionState) (*tls.SessionState, error) {
		session, err := c.DecryptTicket(ticket, cs)
		if err != nil || session == nil || len(session.Extra) == 0 {
			return nil, err
		}
		begun := time.Unix(int64(binary.BigEndian.Uint64(session.Extra[0])), 0)
		if time.Since(begun) > limit {
			return nil, nil
		}
		return session, nil
	}
}
