package server

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"runtime"
	"strings"
	"time"

	"github.com/evald/evald/server/acl"
	"github.com/evald/evald/server/certs"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/clock"
)

// encryption is what the server has for TLS. secure.go has the connections, handshake.go how they begin.
type encryption struct {
	inForce                       *certs.InForce
	handshakes                    handshakes
	failureWarning, expiryWarning clock.Limiter
	received                      []byte // read from a socket, still encrypted
	sealed                        []byte // to be sent; its capacity is used again
}

func newEncryption(inForce *certs.InForce) encryption {
	return encryption{inForce: cmp.Or(inForce, new(certs.InForce)), handshakes: handshakes{processors: max(1, runtime.NumCPU()/2)}}
}

// needsCertificates reports whether anything speaks TLS.
func (s *Server) needsCertificates() bool {
	return s.config.TLS.Port != 0 || s.config.TLS.Nodes() || s.config.HTTPPort != 0 && s.config.HTTPTLS
}

// ReloadCertificates reads the certificate files again, for connections that begin from now on. If one of them is wrong, the
// log says so, and the old certificates stay in force. Any goroutine may call it.
func (s *Server) ReloadCertificates() {
	s.Do(func() {
		if !s.needsCertificates() {
			return
		}
		if err := s.loadCertificates(); err != nil {
			s.opts.Log.Error("The old TLS certificates stay in force", "error", err)
			return
		}
		c := s.tls.inForce.Loaded().Server
		s.opts.Log.Info("The TLS certificates were read again", "subject", c.Subject.String(), "end", c.NotAfter.Format(time.DateTime))
	})
}

// applyTLS reads the certificates again, and moves the port. Open connections go on as they are. If it fails, the old
// certificates stay in force.
func (s *Server) applyTLS() error {
	if s.sockets.poll == nil {
		return nil // New calls loadCertificates once, when it knows every value
	}
	if err := s.loadCertificates(); err != nil {
		return config.Error("Unable to update TLS configuration: " + err.Error())
	}
	return s.listeners.Rebind()
}

// loadCertificates puts what the parameters name into force.
func (s *Server) loadCertificates() error {
	if !s.needsCertificates() {
		return nil
	}
	loaded, err := s.config.TLS.Load()
	if err != nil {
		return err
	}
	if s.tls.received == nil {
		s.tls.received, s.tls.sealed = make([]byte, readSize), make([]byte, 0, sealedSpace)
	}
	s.tls.inForce.Set(loaded)
	s.tls.expiryWarning = clock.Limiter{}
	return nil
}

// firstWord returns the parameter with which an error of loadCertificates begins.
func firstWord(err error) string {
	name, _, _ := strings.Cut(err.Error(), " ")
	return strings.TrimSuffix(name, ":")
}

// certificateWarnings is how many ms pass between two log lines about a certificate that ends soon.
const certificateWarnings = 24 * 3600_000

// watchCertificates says so in the log if a certificate ends soon.
func (s *Server) watchCertificates() {
	loaded := s.tls.inForce.Loaded()
	if loaded == nil || !s.tls.expiryWarning.Due(s.clock.Uptime, certificateWarnings) {
		return
	}
	if c := loaded.Expiring(time.UnixMilli(s.clock.Millis)); c != nil {
		s.opts.Log.Warn("a TLS certificate ends soon: replace the file, and send the process SIGHUP",
			"subject", c.Subject.String(), "end", c.NotAfter.Format(time.DateTime))
	}
}

// logInByCertificate makes c the user whom its certificate names, if tls-auth-clients-user asks for that.
func (s *Server) logInByCertificate(c *conn) {
	peer := c.secure.tls.ConnectionState().PeerCertificates
	if s.config.TLS.AuthUser == "off" || len(peer) == 0 {
		return
	}
	var names []string
	if s.config.TLS.AuthUser == "CN" {
		names = []string{peer[0].Subject.CommonName}
	} else {
		for _, uri := range peer[0].URIs {
			names = append(names, uri.String())
		}
	}
	for _, name := range names {
		if u := s.acl.users[name]; u != nil && u.Enabled() {
			s.setUser(c, u, true)
			return
		}
	}
	s.logRefusal(c, 0, acl.TLSCert, "", strings.Join(names, " "))
}

// infoTLS writes the names that Valkey has for certificates, and some for connections.
func (s *Server) infoTLS(b *strings.Builder) {
	loaded := s.tls.inForce.Loaded()
	if loaded == nil {
		loaded = &certs.Loaded{}
	}
	secured := 0
	for _, c := range s.clients.all {
		if c.secure.established() {
			secured++
		}
	}
	writeFields(b, "tls_connected_clients", secured, "tls_handshakes_in_progress", s.tls.handshakes.all.Len(),
		"tls_failed_handshakes", s.stats.FailedHandshakes)
	s.writeCertificates(b, "server", loaded.Server)
	s.writeCertificates(b, "client", cmp.Or(loaded.Client, loaded.Server))
	s.writeCertificates(b, "ca", loaded.CAs...)
	writeFields(b, "tls_ca_cert_count", len(loaded.CAs))
}

// writeCertificates describes the certificate that ends first.
func (s *Server) writeCertificates(b *strings.Builder, role string, list ...*x509.Certificate) {
	serial, left := "none", int64(0)
	for _, c := range list {
		if c == nil {
			continue
		}
		if ends := c.NotAfter.Unix() - s.clock.Millis/1000; serial == "none" || ends < left {
			serial, left = fmt.Sprintf("%X", c.SerialNumber), ends
		}
	}
	writeFields(b, "tls_"+role+"_cert_serial", serial, "tls_"+role+"_cert_expires_in_seconds", left)
}
