package config

import (
	"strings"

	"github.com/evald/evald/server/certs"
)

// tls declares the parameters of secure connections. Each node of a cluster has its own.
func tls(t *TLS) []Parameter {
	list := []Parameter{
		{Name: "tls-port", Default: "0", Value: Int{To: &t.Port, Max: 65535},
			Summary: "The TLS port; 0 for none. Set port to 0 to accept only TLS."},
		{Name: "tls-cert-file", Default: "", Value: Text{&t.CertFile},
			Summary: "The server's certificate chain. CONFIG SET reloads the files even if the name is unchanged."},
		{Name: "tls-key-file", Default: "", Value: Text{&t.KeyFile},
			Summary: "The private key of tls-cert-file."},
		{Name: "tls-key-file-pass", Default: "", Value: Text{&t.KeyPass}, Credential: true,
			Summary: "The password of tls-key-file."},
		{Name: "tls-client-cert-file", Default: "", Value: Text{&t.ClientCertFile},
			Summary: "A separate certificate for outgoing connections."},
		{Name: "tls-client-key-file", Default: "", Value: Text{&t.ClientKeyFile},
			Summary: "The private key of tls-client-cert-file."},
		{Name: "tls-client-key-file-pass", Default: "", Value: Text{&t.ClientKeyPass}, Credential: true,
			Summary: "The password of tls-client-key-file."},
		{Name: "tls-ca-cert-file", Default: "", Value: Text{&t.CAFile},
			Summary: "The CA certificates that verify clients and nodes."},
		{Name: "tls-ca-cert-dir", Default: "", Value: Text{&t.CADir},
			Summary: "A directory of additional CA certificates."},
		{Name: "tls-auth-clients", Default: "yes", Value: Enum{&t.AuthClients, []string{"no", "yes", "optional"}},
			Summary: "Whether clients must present a certificate. With optional, a certificate is verified if presented."},
		{Name: "tls-auth-clients-user", Default: "off", Value: Enum{&t.AuthUser, []string{"off", "CN", "URI"}},
			Summary: "Authenticates a client as the user in its certificate's common name or URI, without a password."},
		{Name: "tls-protocols", Default: "", Value: List{&t.Protocols, checkProtocols},
			Summary: "The enabled TLS versions; by default \"TLSv1.2 TLSv1.3\"."},
		{Name: "tls-ciphers", Default: "", Value: List{&t.Ciphers, checkCiphers},
			Summary: "The ciphers for TLS 1.2 and older, as OpenSSL names them."},
		{Name: "tls-session-caching", Default: "yes", Value: Bool{&t.SessionCaching},
			Summary: "Enables TLS session resumption."},
		{Name: "tls-session-cache-timeout", Default: "300", Value: Int{To: &t.SessionTimeout, Max: maxInt32},
			Summary: "Seconds for which a session can be resumed."},
		{Name: "tls-cluster", Default: "no", Value: Bool{&t.Cluster}, Mode: Immutable,
			Summary: "Requires certificates between the nodes of a cluster, and uses TLS for MIGRATE."},
		{Name: "tls-replication", Default: "no", Value: Bool{&t.Replication}, Mode: Immutable,
			Summary: "Uses TLS to connect to a primary. It also implies tls-cluster."},
		{Name: "tls-ciphersuites", Default: "", Value: List{new(string), checkCiphersuites},
			NoEffect: "All three TLS 1.3 cipher suites are always enabled."},
		{Name: "tls-auto-reload-interval", Default: "0", Value: Int{To: new(int), Max: maxInt32},
			NoEffect: "Certificates are always reloaded when their files change."},
		{Name: "tls-dh-params-file", Default: "", Value: Text{new(string)},
			NoEffect: "Key exchange uses elliptic curves, which need no DH parameters."},
		{Name: "tls-prefer-server-ciphers", Default: "no", Value: Bool{new(bool)},
			NoEffect: "The server always chooses the cipher."},
		{Name: "tls-session-cache-size", Default: "20480", Value: Int{To: new(int), Max: maxInt32},
			NoEffect: "Resumption uses session tickets, so there is no server-side cache."},
		{Name: "max-new-tls-connections-per-cycle", Default: "1", Value: Int{To: new(int), Min: 1, Max: 1000},
			NoEffect: "Handshakes run off the event loop."},
	}
	for i := range list {
		list[i].PerNode = true
	}
	return list
}

func checkProtocols(words []string) error {
	_, _, err := certs.Protocols(strings.Join(words, " "))
	return err
}

func checkCiphers(words []string) error {
	_, err := certs.Ciphers(strings.Join(words, " "))
	return err
}

func checkCiphersuites(words []string) error { return certs.Ciphersuites(strings.Join(words, " ")) }
