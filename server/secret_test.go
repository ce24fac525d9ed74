package server

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/server/logs"
)

// TestSecretsAreNowhere sends a password in every way that there is, and looks for it wherever the server shows commands.
func TestSecretsAreNowhere(t *testing.T) {
	var logged bytes.Buffer
	s := startServer(t, func(o *Options) {
		o.Log = logs.New(&logged)
		o.Config["slowlog-log-slower-than"], o.Config["slowlog-max-len"], o.Config["latency-monitor-threshold"] = "0", "1000", "1"
		o.Config["archive-s3-access-key"], o.Config["archive-s3-secret-key"] = "s3cret", "s3cret"
		o.Config["trace-headers"] = "Authorization=s3cret"
	})
	monitor, w := newWire(t, s.Dial()), newWire(t, s.Dial())
	monitor.do("MONITOR")
	lines := []string{
		"CONFIG SET archive-s3-access-key s3cret", "CONFIG SET archive-s3-secret-key s3cret", "CONFIG SET archive-s3-session-token s3cret",
		"AUTH s3cret", "AUTH default s3cret", "AUTH nobody s3cret", "AUTH a b s3cret",
		"HELLO 2 AUTH default s3cret", "HELLO 2 SETNAME x AUTH default s3cret", "HELLO 2 AUTH s3cret", "HELLO 2 nosuch AUTH default s3cret",
		"ACL SETUSER bob on >s3cret", "ACL SETUSER bob <s3cret", "ACL SETUSER bob nosuch >s3cret",
		"CONFIG SET cluster-secret-alternate s3cret",
		"CONFIG SET masterauth s3cret", "CONFIG SET cluster-secret s3cret", "CONFIG SET hz 10 MASTERUSER s3cret", "CONFIG SET nosuch 1 requirepass s3cret",
		"CONFIG SET tls-key-file-pass s3cret", "CONFIG SET tls-client-key-file-pass s3cret", "CONFIG SET trace-headers s3cret",
		"MIGRATE 127.0.0.1 1 k 0 10 AUTH s3cret", "MIGRATE 127.0.0.1 1 k 0 10 COPY AUTH2 s3cret s3cret", "MIGRATE 127.0.0.1 1 '' 0 10 auth s3cret KEYS auth x",
		"MIGRATE 127.0.0.1 1 k 0 10 nosuch AUTH s3cret", "MIGRATE 127.0.0.1 1 k 0 10 AUTH one AUTH s3cret",
	}
	for _, line := range lines {
		w.do(line)
	}
	w.do("MULTI")
	w.do("AUTH s3cret")
	w.do("EXEC")
	shown := map[string]string{"the log": logged.String()}
	for _, line := range []string{"SLOWLOG GET -1", "CLIENT LIST", "ACL LOG 100", "INFO everything", "LATENCY DOCTOR", "LATENCY LATEST", "CONFIG GET trace*"} {
		shown[line] = w.do(line)
	}
	if n := strings.Count(shown["SLOWLOG GET -1"], `"(redacted)"`); n < len(lines) {
		t.Errorf("SLOWLOG has only %d redacted arguments:\n%s", n, shown["SLOWLOG GET -1"])
	}
	w.do("ECHO end")
	for line := ""; !strings.Contains(line, `"end"`); {
		line = monitor.read()
		shown["MONITOR"] += line + "\n"
	}
	if !strings.Contains(shown["MONITOR"], `"MIGRATE" "127.0.0.1" "1" "" "0" "10" "auth" "(redacted)" "KEYS" "auth" "x"`) {
		t.Errorf("MONITOR does not show MIGRATE as Redis does:\n%s", shown["MONITOR"])
	}
	for where, text := range shown {
		if at := strings.Index(text, "s3cret"); at >= 0 {
			t.Errorf("%s shows the password: %s", where, text[max(0, at-100):at+6])
		}
	}
}

func TestConfigGetHidesSecrets(t *testing.T) {
	own := []string{"cluster-secret", "cluster-secret-alternate", "http-password", "trace-headers", "archive-s3-access-key",
		"archive-s3-secret-key", "archive-s3-session-token"}
	ofRedis := []string{"requirepass", "masterauth", "primaryauth", "masteruser", "tls-key-file-pass", "tls-client-key-file-pass"}
	s := startServer(t, func(o *Options) {
		for _, name := range slices.Concat(own, ofRedis) {
			o.Config[name] = "s3cret"
		}
	})
	admin, reader := newWire(t, s.Dial()), newWire(t, s.Dial())
	admin.expect("AUTH s3cret", "OK")
	admin.expect("ACL SETUSER reader on >pw +config|get", "OK")
	reader.expect("AUTH reader pw", "OK")
	for _, name := range slices.Concat(own, ofRedis) {
		reader.expect("CONFIG GET "+name, `["`+name+`" "(redacted)"]`)
	}
	if all := reader.do("CONFIG GET *"); strings.Contains(all, "s3cret") {
		t.Errorf("CONFIG GET * shows a secret: %s", all)
	}
	for _, name := range own {
		admin.expect("CONFIG GET "+name, `["`+name+`" "(redacted)"]`)
	}
	for _, name := range ofRedis {
		admin.expect("CONFIG GET "+name, `["`+name+`" "s3cret"]`)
	}
}
