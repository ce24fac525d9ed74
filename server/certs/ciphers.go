package certs

import (
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
)

// Protocols reads tls-protocols, such as "TLSv1.2 TLSv1.3". Without any word it is these two.
func Protocols(text string) (lowest, highest uint16, err error) {
	known := []string{"tlsv1", "tlsv1.1", "tlsv1.2", "tlsv1.3"}
	var wanted []int
	for _, word := range strings.Fields(text) {
		i := slices.Index(known, strings.ToLower(word))
		if i < 0 {
			return 0, 0, fmt.Errorf("%q is none of TLSv1, TLSv1.1, TLSv1.2 and TLSv1.3", word)
		}
		wanted = append(wanted, i)
	}
	if len(wanted) == 0 {
		return tls.VersionTLS12, tls.VersionTLS13, nil
	}
	slices.Sort(wanted)
	wanted = slices.Compact(wanted)
	first, last := wanted[0], wanted[len(wanted)-1]
	if last-first >= len(wanted) {
		return 0, 0, fmt.Errorf("%q skips a version: the range must be contiguous", text)
	}
	return uint16(tls.VersionTLS10 + first), uint16(tls.VersionTLS10 + last), nil
}

// Ciphers reads tls-ciphers, a list for TLS 1.2 and older as OpenSSL writes it. nil stands for the safe ones. Like OpenSSL
// it leaves out names that it does not know, as long as it knows one.
func Ciphers(text string) ([]uint16, error) {
	words := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(": ,", r) })
	if len(words) == 0 {
		return nil, nil
	}
	var allowed, excluded []uint16
	for _, word := range words {
		switch word[0] {
		case '@', '+': // an order, which the server finds itself
		case '!', '-':
			found := suites(word[1:])
			if len(found) == 0 && !isNeverOffered(word[1:]) {
				return nil, fmt.Errorf("%s is not supported: list the allowed ciphers", word)
			}
			excluded = append(excluded, found...)
		default:
			allowed = append(allowed, suites(word)...)
		}
	}
	allowed = slices.DeleteFunc(allowed, func(id uint16) bool { return slices.Contains(excluded, id) })
	if len(allowed) == 0 {
		return nil, fmt.Errorf("%q has no supported cipher, such as ECDHE-RSA-AES128-GCM-SHA256", text)
	}
	return allowed, nil
}

// neverOffered are OpenSSL's names for groups of ciphers of which this server has none.
const neverOffered = "aNULL eNULL NULL ADH AECDH EXP EXPORT LOW MEDIUM DES 3DES RC2 RC4 IDEA SEED CAMELLIA ARIA MD5 PSK SRP " +
	"DSS aDSS KRB5 DH DHE kDHE aECDH kECDH kRSA"

// isNeverOffered reports whether OpenSSL's name stands for ciphers of which this server has none. It only has such with
// forward secrecy, whose names begin with ECDHE. Names of groups have no hyphen.
func isNeverOffered(name string) bool {
	return slices.Contains(strings.Fields(neverOffered), name) || strings.Contains(name, "-") && !strings.HasPrefix(name, "ECDHE-")
}

// suites returns the ciphers of a name or group.
func suites(name string) (list []uint16) {
	for _, c := range tls.CipherSuites() {
		if c.SupportedVersions[0] == tls.VersionTLS13 {
			continue // they cannot be chosen
		}
		switch name {
		case "DEFAULT", "HIGH", "ALL", c.Name, openSSLName(c):
			list = append(list, c.ID)
		case "SHA1", "SHA":
			if strings.HasSuffix(c.Name, "_SHA") {
				list = append(list, c.ID)
			}
		}
	}
	return list
}

// openSSLName returns a name like ECDHE-RSA-AES128-GCM-SHA256 for TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256.
func openSSLName(c *tls.CipherSuite) string {
	return strings.NewReplacer("TLS_", "", "_WITH", "", "_AES_", "-AES", "_CBC", "", "POLY1305_SHA256", "POLY1305", "_", "-").
		Replace(c.Name)
}

// Ciphersuites checks tls-ciphersuites, the list for TLS 1.3. crypto/tls always offers all three.
func Ciphersuites(text string) error {
	if text == "" {
		return nil
	}
	words := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(": ,", r) })
	for _, c := range tls.CipherSuites() {
		if c.SupportedVersions[0] == tls.VersionTLS13 && !slices.Contains(words, c.Name) {
			return fmt.Errorf("TLS 1.3 always offers %s, too: leave the parameter out", c.Name)
		}
	}
	return nil
}
