package app

// This file opens the HTTP port of the supervisor, and those of the shard processes behind it.

import (
	"crypto/rand"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync"

	"github.com/evald/evald/cluster/shard/supervise"
	"github.com/evald/evald/server/certs"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/metrics"
)

// shardSite is the supervisor's HTTP port. It also owns the children's listeners, so that no other program can take the
// port of a child that is restarting.
type shardSite struct {
	site         *metrics.Site
	token        string
	certificates certs.InForce
	listeners    []*os.File
	addrs        []string

	mu     sync.Mutex
	shards []metrics.Shard
}

func (s *shardSite) open(start *config.Table, count int, log *slog.Logger) error {
	s.token, s.shards = rand.Text(), []metrics.Shard{{Number: -1}}
	for range count {
		l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
		if err != nil {
			return err
		}
		f, err := l.File()
		l.Close()
		if err != nil {
			return err
		}
		s.listeners, s.addrs = append(s.listeners, f), append(s.addrs, l.Addr().String())
	}
	o, err := siteOptions(start, &s.certificates, log)
	if err != nil {
		return err
	}
	o.Token, o.Shards = s.token, func() []metrics.Shard {
		s.mu.Lock()
		defer s.mu.Unlock()
		return slices.Clone(s.shards)
	}
	s.site, err = metrics.Listen(o)
	return err
}

// show leaves out the children that are not part of the cluster.
func (s *shardSite) show(all []supervise.Status) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.shards = nil
	for i, addr := range s.addrs {
		switch all[i].Phase {
		case supervise.Listening, supervise.Ready:
			s.shards = append(s.shards, metrics.Shard{Number: all[i].Shard, Addr: addr})
		case supervise.Down:
			s.shards = append(s.shards, metrics.Shard{Number: all[i].Shard})
		}
	}
}

func (s *shardSite) reloadCertificates(start *config.Table, log *slog.Logger) {
	if _, err := siteOptions(start, &s.certificates, log); err != nil {
		log.Error("TLS reload failed, keeping the current certificates", "error", err)
	}
}
