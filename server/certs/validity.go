package certs

// The validity periods of certificates that are about to replace others. Any goroutine may call these functions.

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"time"
)

// CanReplace returns an error if l would put certificates that are outside their validity period in place of valid ones: the server's,
// the one for its own connections, or all CAs. l must come from Load. current is nil at the start, when any certificate is accepted.
func (l *Loaded) CanReplace(current *Loaded) error {
	if current == nil {
		return nil
	}
	s := l.source.settings
	check := func(file string, old, next *tls.Config) error {
		c := invalidIn(next.Certificates[0])
		if c == nil || invalidIn(old.Certificates[0]) != nil {
			return nil
		}
		return fmt.Errorf("%s: the new certificate is valid only from %v to %v (subject %s)", file, c.NotBefore, c.NotAfter, c.Subject)
	}
	if len(l.CAs) > 0 && !slices.ContainsFunc(l.CAs, isValid) && slices.ContainsFunc(current.CAs, isValid) {
		return fmt.Errorf("%s: no new CA certificate is within its validity period", cmp.Or(s.CAFile, s.CADir))
	}
	return cmp.Or(check(s.CertFile, current.Listener, l.Listener), check(cmp.Or(s.ClientCertFile, s.CertFile), current.Dialer, l.Dialer))
}

// invalidIn returns the certificate whose validity period makes a chain unusable, or nil. An expired intermediate does not count,
// because a chain may keep an old cross-signature that verifiers do not need.
func invalidIn(chain tls.Certificate) *x509.Certificate {
	if !isValid(chain.Leaf) {
		return chain.Leaf
	}
	for _, der := range chain.Certificate[1:] {
		if c, err := x509.ParseCertificate(der); err == nil && time.Now().Before(c.NotBefore) {
			return c
		}
	}
	return nil
}

func isValid(c *x509.Certificate) bool {
	now := time.Now()
	return !now.Before(c.NotBefore) && !now.After(c.NotAfter)
}
