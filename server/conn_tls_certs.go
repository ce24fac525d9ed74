package server

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/server/acl"
	"github.com/evald/evald/server/certs"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/info"
	"github.com/evald/evald/server/internal/listen"
	"github.com/evald/evald/server/internal/stats"
)

// encryption is what the server has for TLS. Package transport has the connections.
type encryption struct {
	config    *config.Table
	clock     *clock.Clock
	log       *slog.Logger
	stats     *stats.Counters
	sockets   *sockets
	clients   *clients
	listeners *listen.Set

	active                        *certs.InForce
	failureWarning, expiryWarning clock.Limiter
	expiryOf                      *certs.Loaded // the certificates to which expiryWarning applies
}

// needsCertificates reports whether anything speaks TLS.
func (e *encryption) needsCertificates() bool {
	return e.config.TLS.Port != 0 || e.config.TLS.Nodes() || e.config.HTTPPort != 0 && e.config.HTTPTLS ||
		e.config.REST.Port != 0 && e.config.REST.TLS
}

// ReloadCertificates reads the certificate files again, for connections that begin from now on. If one of them is wrong, the
// log says so, and the old certificates stay in force. Any goroutine may call it.
func (s *Server) ReloadCertificates() {
	s.Do(func() {
		if !s.tls.needsCertificates() {
			return
		}
		if err := s.tls.loadCertificates(); err != nil {
			s.opts.Log.Error("TLS reload failed, keeping the current certificates", "error", err)
			return
		}
		c := s.tls.active.Loaded().Server
		s.opts.Log.Info("Reloaded the TLS certificates", "subject", c.Subject.String(), "end", c.NotAfter.Format(time.DateTime))
	})
}

// apply reads the certificates again, and moves the port. Open connections go on as they are. If it fails, the old
// certificates stay in force.
func (e *encryption) apply() error {
	if e.sockets.Kernel == nil {
		return nil // New calls loadCertificates once, when it knows every value
	}
	if err := e.loadCertificates(); err != nil {
		return config.Error("Unable to update TLS configuration: " + err.Error())
	}
	return e.listeners.Rebind()
}

// loadCertificates puts what the parameters name into force.
func (e *encryption) loadCertificates() error {
	if !e.needsCertificates() {
		return nil
	}
	loaded, err := e.config.TLS.Load()
	if err == nil {
		err = loaded.CanReplace(e.active.Loaded())
	}
	if err != nil {
		return err
	}
	e.active.Set(loaded)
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
func (e *encryption) watchCertificates() {
	loaded := e.active.Loaded()
	if loaded != e.expiryOf {
		e.expiryOf, e.expiryWarning = loaded, clock.Limiter{}
	}
	if loaded == nil || !e.expiryWarning.Due(e.clock.Uptime, certificateWarnings) {
		return
	}
	if c := loaded.Expiring(time.UnixMilli(e.clock.Millis)); c != nil {
		e.log.Warn("a TLS certificate expires soon: replace the file",
			"subject", c.Subject.String(), "end", c.NotAfter.Format(time.DateTime))
	}
}

// logInByCertificate makes c the user whom its certificate names, if tls-auth-clients-user asks for that.
func (ac *accounts) logInByCertificate(c *conn) {
	peer := c.socket.State().PeerCertificates
	if ac.Config.TLS.AuthUser == "off" || len(peer) == 0 {
		return
	}
	var names []string
	if ac.Config.TLS.AuthUser == "CN" {
		names = []string{peer[0].Subject.CommonName}
	} else {
		for _, uri := range peer[0].URIs {
			names = append(names, uri.String())
		}
	}
	for _, name := range names {
		if u := ac.Users[name]; u != nil && u.Enabled() {
			c.setUser(u, true)
			return
		}
	}
	ac.logRefusal(c, 0, acl.TLSCert, "", strings.Join(names, " "))
}

// info writes the names that Valkey has for certificates, and some for connections.
func (e *encryption) info(b *strings.Builder) {
	loaded := e.active.Loaded()
	if loaded == nil {
		loaded = &certs.Loaded{}
	}
	secured := 0
	for _, c := range e.clients.all {
		if c.socket.Secured() {
			secured++
		}
	}
	info.Fields(b, "tls_connected_clients", secured, "tls_handshakes_in_progress", e.sockets.Handshakes.Len(),
		"tls_failed_handshakes", e.stats.FailedHandshakes)
	e.writeCertificates(b, "server", loaded.Server)
	e.writeCertificates(b, "client", cmp.Or(loaded.Client, loaded.Server))
	e.writeCertificates(b, "ca", loaded.CAs...)
	info.Fields(b, "tls_ca_cert_count", len(loaded.CAs))
}

// writeCertificates describes the certificate that ends first.
func (e *encryption) writeCertificates(b *strings.Builder, role string, list ...*x509.Certificate) {
	serial, left := "none", int64(0)
	for _, c := range list {
		if c == nil {
			continue
		}
		if ends := c.NotAfter.Unix() - e.clock.Millis/1000; serial == "none" || ends < left {
			serial, left = fmt.Sprintf("%X", c.SerialNumber), ends
		}
	}
	info.Fields(b, "tls_"+role+"_cert_serial", serial, "tls_"+role+"_cert_expires_in_seconds", left)
}
