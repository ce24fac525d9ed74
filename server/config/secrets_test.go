package config

import (
	"slices"
	"strings"
	"testing"
)

// public lists the parameters that take any text and hold no secret. The URLs among them refuse credentials.
const public = `
	aclfile aof_rewrite_cpulist appenddirname appendfilename archive-s3-credentials-file archive-s3-endpoint archive-s3-profile
	archive-s3-region archive-s3-role-arn archive-s3-sse archive-s3-sse-kms-key-id archive-s3-sts-endpoint
	archive-s3-web-identity-token-file archive-url availability-zone bgsave_cpulist bind bio_cpulist cluster-announce-client-ipv4
	cluster-announce-client-ipv6 cluster-announce-hostname cluster-announce-human-nodename cluster-announce-ip cluster-config-file
	cluster-slot-stats-enabled dbfilename debug-context dir http-bind http-hosts ignore-warnings logfile maxmemory-protect pidfile
	proc-title-template rdma-bind replica-announce-ip rest-bind sentinel-master-names syslog-ident tls-ca-cert-dir tls-ca-cert-file
	tls-cert-file tls-client-cert-file tls-client-key-file tls-dh-params-file tls-key-file trace-endpoint unixsocket unixsocketgroup
	unixsocketperm`

// A new parameter that could hold a secret fails this test until it is declared as one, or listed above.
func TestEveryTextParameterIsSecretOrPublic(t *testing.T) {
	for _, p := range newTable().All() {
		if p.Value.Set("correct-horse-7") != nil {
			continue
		}
		if secret := p.Secret || p.Credential; secret == slices.Contains(strings.Fields(public), p.Name) {
			t.Errorf("%s takes any text: either declare it Secret, or list it as public", p.Name)
		}
	}
}
