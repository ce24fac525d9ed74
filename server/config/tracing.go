package config

// tracing declares where the server reports slow scripts to.
func tracing(v *Values) []Parameter {
	return []Parameter{
		{Name: "trace-endpoint", PerNode: true, Default: "", Value: Text{&v.TraceEndpoint}, Mode: Immutable,
			Summary: "The OpenTelemetry collector that gets a span for each slow script, such as http://127.0.0.1:4318; empty for none. An extension."},
		{Name: "trace-headers", PerNode: true, Default: "", Value: Text{&v.TraceHeaders}, Mode: Immutable, Secret: true,
			Summary: "Comma-separated HTTP headers for the collector, such as Authorization=Bearer secret. Hidden from CONFIG GET. An extension."},
		{Name: "trace-slower-than", Default: "10000", Value: Int{To: &v.TraceSlowerThan},
			Summary: "The minimum run time in microseconds for a script to be traced; 0 for every script. An extension."},
	}
}
