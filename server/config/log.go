package config

// logging declares the parameters of the server's log.
func logging(v *Values) []Parameter {
	facilities := []string{"user", "local0", "local1", "local2", "local3", "local4", "local5", "local6", "local7"}
	return []Parameter{
		{Name: "logfile", PerNode: true, Default: "", Value: Text{&v.LogFile}, Mode: Immutable,
			Summary: "The log file, reopened on SIGHUP; empty for standard error."},
		{Name: "loglevel", PerNode: true, Default: "notice",
			Value:   Enum{&v.LogLevel, []string{"debug", "verbose", "notice", "warning", "nothing"}},
			Summary: "The minimum log level."},
		{Name: "log-format", PerNode: true, Default: "text",
			Value: Enum{&v.LogFormat, []string{"text", "logfmt", "json", "legacy"}}, Mode: Immutable,
			Summary: "The log format: plain text (legacy in Valkey), logfmt or JSON."},
		{Name: "syslog-enabled", Default: "no", Value: Bool{&v.Syslog}, Mode: Immutable,
			Summary: "Also logs to syslog."},
		{Name: "syslog-facility", Default: "local0", Value: Enum{&v.SyslogFacility, facilities}, Mode: Immutable,
			Summary: "The syslog facility."},
		{Name: "syslog-ident", Default: "evald", Value: Text{&v.SyslogIdent}, Mode: Immutable,
			Summary: "The program's name in syslog."},
	}
}
