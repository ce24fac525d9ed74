package mesh

import (
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// derivingEndpoint derives a key until a given time.
type derivingEndpoint struct {
	Transport
	until time.Time
}

func (derivingEndpoint) AcceptShards(func(net.Conn)) {}
func (e derivingEndpoint) DerivingKey() bool         { return !time.Now().After(e.until) }

func TestProbationOutlastsAHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cases := map[time.Duration]time.Duration{0: 3 * time.Second, 4 * time.Second: 7 * time.Second, time.Hour: maxProbation}
		for deriving, want := range cases {
			began := time.Now()
			m := &Mesh{opts: Options{Transport: derivingEndpoint{until: began.Add(deriving)}}}
			if err := m.listenForStrangers(t.Context()); err != nil || time.Since(began) != want {
				t.Errorf("with a derivation of %v it listens for %v, want %v: %v", deriving, time.Since(began), want, err)
			}
		}
	})
}
