package cluster

import (
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/evald/evald/tests/testutil/certtest"
	"github.com/evald/evald/tests/testutil/proctest"
)

// mountSecret puts a certificate of a into dir, and swaps the link ..data to it as Kubernetes does.
func mountSecret(t *testing.T, dir string, a *certtest.Authority) {
	cert, _ := a.Issue("server", nil)
	if err := os.Symlink(filepath.Dir(cert), dir+"/..tmp"); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(dir+"/..tmp", dir+"/..data"); err != nil {
		t.Fatal(err)
	}
}

// TestCertificateRenewal replaces certificates and CA without a signal, on the ports for clients, HTTP and peers.
func TestCertificateRenewal(t *testing.T) {
	t.Parallel()
	for name, shards := range map[string]int{"group": 0, "shards": 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, next := t.TempDir(), certtest.New(t)
			mountSecret(t, dir, certtest.New(t))
			s := proctest.NewShards(t, proctest.Build(t), shards, 2, "--set", "tls-cluster=yes", "--set", "http-tls=yes",
				"--set", "tls-cert-file="+dir+"/..data/server.crt", "--set", "tls-key-file="+dir+"/..data/server.key",
				"--set", "tls-ca-cert-file="+dir+"/..data/authority.crt")
			awaitWhole := s.AwaitWhole
			if shards == 0 {
				awaitWhole = s.Cluster.AwaitWhole
			}
			tlsPort, httpPort := proctest.FreePort(t), proctest.FreePort(t)
			s.Start(t, 0, "--set", "tls-port="+tlsPort, "--set", "http-port="+httpPort)
			s.Start(t, 1)
			awaitWhole(t)

			mountSecret(t, dir, next)
			client := next.Client("client")
			for _, port := range []string{tlsPort, httpPort} {
				proctest.Eventually(t, func() error {
					c, err := tls.Dial("tcp", "127.0.0.1:"+port, client)
					if err != nil {
						return fmt.Errorf("port %s: %w", port, err)
					}
					return c.Close()
				})
			}
			// After its restart, this node knows only the new CA. The other one has kept running.
			s.Nodes[1].Signal(syscall.SIGTERM)
			<-s.Nodes[1].Done
			s.Start(t, 1)
			awaitWhole(t)
			proctest.Eventually(t, func() error {
				_, err := proctest.Do(s.LeaderAddr(t, 0), "SET", "k", "v")
				return err
			})
		})
	}
}
