package config

// web declares the parameters of the HTTP port, which shows the server to a monitoring system and to people.
func web(v *Values) []Parameter {
	return []Parameter{
		{Name: "http-port", PerNode: true, Default: "0", Value: Int{To: &v.HTTPPort, Max: 65535}, Mode: Immutable,
			Summary: "The port for /metrics, /healthz and /readyz; 0 for none. An extension."},
		{Name: "http-bind", PerNode: true, Default: "127.0.0.1", Value: List{To: &v.HTTPBind}, Mode: Immutable,
			Summary: "The addresses of the HTTP port; * is every address. An extension."},
		{Name: "http-hosts", PerNode: true, Default: "", Value: List{To: &v.HTTPHosts}, Mode: Immutable,
			Summary: "Host names that the HTTP port accepts, besides localhost, this machine's name and IP addresses. An extension."},
		{Name: "http-password", Default: "", Value: Text{&v.HTTPPassword}, Mode: Immutable, Secret: true,
			Summary: "Protects /metrics and the profiles, as a basic-auth password or bearer token; empty for none. " +
				"Hidden from CONFIG GET. An extension."},
		{Name: "http-tls", Default: "no", Value: Bool{&v.HTTPTLS}, Mode: Immutable,
			Summary: "Enables TLS on the HTTP port, using tls-cert-file. Client certificates are not required. An extension."},
		{Name: "http-pprof", Default: "no", Value: Bool{&v.HTTPProfile}, Mode: Immutable,
			Summary: "Serves Go's profiles under /debug/pprof/ on the HTTP port. An extension."},
		{Name: "console", Default: "yes", Value: Enum{&v.Console, []string{"yes", "read-only", "no"}}, Mode: Immutable,
			Summary: "Serves the web console at /console/ on the HTTP port; read-only refuses changes. An extension."},
	}
}
