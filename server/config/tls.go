package config

import (
	"strings"

	"github.com/evald/evald/server/certs"
)

// tls declares the parameters of secure connections. Each node of a cluster has its own.
func tls(t *TLS) []Parameter {
	list := []Parameter{
		{Name: "tls-port", Default: "0", Value: Int{To: &t.Port, Max: 65535},
			Summary: "The port for clients that speak TLS; 0 for none. With port 0 there is no other."},
		{Name: "tls-cert-file", Default: "", Value: Text{&t.CertFile},
			Summary: "The server's certificate, and the chain to its signer. CONFIG SET reads the files again, even by the same name."},
		{Name: "tls-key-file", Default: "", Value: Text{&t.KeyFile},
			Summary: "The private key of tls-cert-file."},
		{Name: "tls-key-file-pass", Default: "", Value: Text{&t.KeyPass},
			Summary: "The password of tls-key-file."},
		{Name: "tls-client-cert-file", Default: "", Value: Text{&t.ClientCertFile},
			Summary: "Another certificate, for connections that the server itself opens."},
		{Name: "tls-client-key-file", Default: "", Value: Text{&t.ClientKeyFile},
			Summary: "The private key of tls-client-cert-file."},
		{Name: "tls-client-key-file-pass", Default: "", Value: Text{&t.ClientKeyPass},
			Summary: "The password of tls-client-key-file."},
		{Name: "tls-ca-cert-file", Default: "", Value: Text{&t.CAFile},
			Summary: "The certificates of those who may sign the certificates of clients and nodes."},
		{Name: "tls-ca-cert-dir", Default: "", Value: Text{&t.CADir},
			Summary: "A directory with more such certificates as in tls-ca-cert-file."},
		{Name: "tls-auth-clients", Default: "yes", Value: Enum{&t.AuthClients, []string{"no", "yes", "optional"}},
			Summary: "Whether a client must have a certificate. With optional it may have one, which must be good then."},
		{Name: "tls-auth-clients-user", Default: "off", Value: Enum{&t.AuthUser, []string{"off", "CN", "URI"}},
			Summary: "Makes a client the user whom its certificate names, without a password: by its common name or by a URI."},
		{Name: "tls-protocols", Default: "", Value: List{&t.Protocols, checkProtocols},
			Summary: "The versions that are spoken, such as \"TLSv1.2 TLSv1.3\", which is the default."},
		{Name: "tls-ciphers", Default: "", Value: List{&t.Ciphers, checkCiphers},
			Summary: "The ciphers for TLS 1.2 and older, as OpenSSL names them."},
		{Name: "tls-session-caching", Default: "yes", Value: Bool{&t.SessionCaching},
			Summary: "Lets a client that comes back resume its session, which saves both sides most of the handshake."},
		{Name: "tls-session-cache-timeout", Default: "300", Value: Int{To: &t.SessionTimeout, Max: maxInt32},
			Summary: "Seconds for which a session can be resumed."},
		{Name: "tls-cluster", Default: "no", Value: Bool{&t.Cluster}, Mode: Immutable,
			Summary: "Requires certificates between the nodes of a cluster, and uses TLS for MIGRATE."},
		{Name: "tls-replication", Default: "no", Value: Bool{&t.Replication}, Mode: Immutable,
			Summary: "Does the same as tls-cluster: the nodes of a cluster replicate on the same connections."},
		{Name: "tls-ciphersuites", Default: "", Value: List{new(string), checkCiphersuites},
			NoEffect: "TLS 1.3 has three ciphers, all of them good, and the server always offers them."},
		{Name: "tls-dh-params-file", Default: "", Value: Text{new(string)},
			NoEffect: "Keys are exchanged by elliptic curves only, which need no such file."},
		{Name: "tls-prefer-server-ciphers", Default: "no", Value: Bool{new(bool)},
			NoEffect: "The server always chooses the best cipher that both sides have."},
		{Name: "tls-session-cache-size", Default: "20480", Value: Int{To: new(int), Max: maxInt32},
			NoEffect: "Clients keep their sessions themselves, so there is no cache that could be full."},
		{Name: "max-new-tls-connections-per-cycle", Default: "1", Value: Int{To: new(int), Min: 1, Max: 1000},
			NoEffect: "Handshakes run beside the commands, and do not hold them up."},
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
