package app

import (
	"testing"

	"github.com/evald/evald/cli"
	"github.com/evald/evald/server"
	"github.com/evald/evald/server/logs"
)

// TestNodeListensForOthers: a node that speaks only TLS, and is told no address, listens where the others reach it.
func TestNodeListensForOthers(t *testing.T) {
	for node, want := range map[string]string{"192.0.2.1:7000": "*", "127.0.0.1:7000": "127.0.0.1"} {
		so := server.Options{Dir: t.TempDir(), Log: logs.New(t.Output()),
			Config: map[string]string{"port": "0", "tls-port": "7000", "cluster-secret": "s"}}
		if _, err := peerOptions(t.Context(), cli.ServeOptions{Cluster: node, Addr: node}, &so); err != nil {
			t.Fatal(err)
		}
		start, err := so.Parameters()
		if err != nil {
			t.Fatal(err)
		}
		if start.Bind != want {
			t.Errorf("%s listens on %s, want %s", node, start.Bind, want)
		}
	}
}
