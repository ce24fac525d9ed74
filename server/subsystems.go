package server

import (
	"github.com/evald/evald/server/internal/listen"
	"github.com/evald/evald/server/internal/stats"
)

// wire connects the subsystems. None of them knows the Server: each gets what it uses here, so this function is their
// dependency graph. The configuration and the keyspace must exist.
func (s *Server) wire() {
	cfg, clk, log := s.config, &s.clock, s.opts.Log
	s.slow = stats.SlowLog{Config: cfg, Clock: clk}
	s.latency = stats.Latency{Config: cfg, Clock: clk}
	s.hot = stats.HotKeys{Clock: clk}
	s.listeners = listen.Set{Config: cfg, Clock: clk, Log: log}
}
