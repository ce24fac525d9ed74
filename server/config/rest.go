package config

// REST has the parameters of the port for commands over HTTP.
type REST struct {
	Port                                         int
	Bind                                         string
	TLS                                          bool
	MaxBody, MaxCommands, MaxRequests, MaxMemory int
}

func rest(v *REST) []Parameter {
	return []Parameter{
		{Name: "rest-port", PerNode: true, Default: "0", Value: Int{To: &v.Port, Max: 65535}, Mode: Immutable,
			Summary: "The port for commands over HTTP, in Upstash's REST format; 0 for none. An extension."},
		{Name: "rest-bind", PerNode: true, Default: "127.0.0.1", Value: List{To: &v.Bind}, Mode: Immutable,
			Summary: "The addresses of the REST port; * is every address. An extension."},
		{Name: "rest-tls", Default: "no", Value: Bool{&v.TLS}, Mode: Immutable,
			Summary: "Enables TLS on the REST port, using tls-cert-file. Client certificates are not required. An extension."},
		{Name: "rest-max-body", Default: "16mb", Value: Int{To: &v.MaxBody, Min: 1024, Unit: Bytes}, Mode: Immutable,
			Summary: "The largest body of a REST request. An extension."},
		{Name: "rest-max-commands", Default: "10000", Value: Int{To: &v.MaxCommands, Min: 1}, Mode: Immutable,
			Summary: "The most commands in a REST pipeline or transaction. An extension."},
		{Name: "rest-max-requests", Default: "1024", Value: Int{To: &v.MaxRequests, Min: 1, Max: 1 << 20}, Mode: Immutable,
			Summary: "The most concurrent REST requests. As many subscriptions, and four times as many connections, are allowed. An extension."},
		{Name: "rest-max-memory", Default: "256mb", Value: Int{To: &v.MaxMemory, Unit: Bytes}, Mode: Immutable,
			Summary: "Memory for the bodies and replies of all REST requests, beyond 64 KB of each. An extension."},
	}
}
