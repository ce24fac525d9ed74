package app

// This file is `evald serve --shards` in the supervisor: it checks the options and plans the processes.

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/cli"
	"github.com/evald/evald/cluster"
	"github.com/evald/evald/cluster/peer"
	"github.com/evald/evald/cluster/shard/supervise"
	"github.com/evald/evald/internal/version"
	"github.com/evald/evald/server"
	"github.com/evald/evald/server/config"
)

// A shardPlan is what the supervisor tells a child. Its addresses and paths are those of the first one.
type shardPlan struct {
	Options cli.ServeOptions
	Index   int
	Dir     string
	Host    string // by which other shards know this machine
	Port    int
	Members []string // of --cluster
	Listen  string   // without --cluster: the host of the peer port,
	Secret  string   // and its secret
	Private bool     // that secret is random, so no other machine can connect
	Salt    [16]byte
	Token   string // of the supervisor's HTTP requests

	AlternateSecret string // of Secret; never with Private

	PeerPorts   map[string]int // by client address: of this machine, Members and --join. 0 stands for the default
	IgnoresPort bool           // see clusterPort
}

// superviseShards runs the shards of this machine.
func superviseShards(ctx context.Context, o cli.ServeOptions, start *config.Table, process *service) error {
	plan, err := planShards(ctx, o, start)
	if err != nil {
		return err
	}
	home, err := os.Getwd()
	if err != nil {
		return err
	}
	if !plan.Options.InMemory || start.Find("dir").Given {
		if err := workIn(start.Dir, new(string)); err != nil {
			return start.Blame("dir", err)
		}
	}
	if !plan.Options.InMemory {
		if err := plan.checkDirectories(); err != nil {
			return err
		}
	}
	log, err := openLog(o, start)
	if err != nil {
		return start.Blame("logfile", err)
	}
	defer log.Close()
	var web shardSite
	if start.HTTPPort != 0 {
		if err := web.open(start, o.Shards, log.Logger); err != nil {
			return start.Blame("http-port", err)
		}
		defer web.site.Close()
		defer web.certificates.Watch(log.Logger)()
	}
	defer onHangup(func() {
		log.Reopen()
		web.reloadCertificates(start, log.Logger)
	})()
	process.log = log.Logger
	log.Info(fmt.Sprintf("Starting evald %s, PID: %d", version.Number, os.Getpid()), "shards", o.Shards)
	if plan.IgnoresPort {
		log.Warn(textIgnoredPort)
	}
	so := supervise.Options{Count: o.Shards, Listeners: web.listeners, Dir: home, Restart: !plan.Options.InMemory, Log: log.Logger,
		Stopping: func() { process.tell(server.Stopping) }}
	so.Child = func(index int, served bool) any {
		p := plan
		p.Index, p.Token = index, web.token
		if served { // a restart after a crash must not discard data again
			p.Options.Rejoin, p.Options.ResetShard = false, 0
		}
		return p
	}
	next := server.Listening
	so.Changed = func(all []supervise.Status) {
		web.show(all)
		least := slices.MinFunc(all, func(a, b supervise.Status) int { return cmp.Compare(a.Phase, b.Phase) }).Phase
		for ; next == server.Listening && least >= supervise.Listening || next == server.Ready && least >= supervise.Joining; next++ {
			process.tell(next)
		}
	}
	err = supervise.Run(ctx, so)
	if err != nil && log.InFile() {
		log.Error("Server exiting", "error", err)
	}
	return err
}

func planShards(ctx context.Context, o cli.ServeOptions, start *config.Table) (p shardPlan, err error) {
	if _, err := os.Stat(filepath.Join(start.Dir, start.DBFilename)); err == nil && !o.InMemory && keepsNothing(o, start) {
		return p, fmt.Errorf("shards without persistence cannot load %s: set appendonly yes, or move it away", start.DBFilename)
	}
	if info, err := os.Stat(o.ConfigFile); err == nil &&
		(!info.Mode().IsRegular() || o.ConfigFile == "/dev/stdin" || strings.HasPrefix(o.ConfigFile, "/dev/fd/")) {
		return p, errors.New("every shard reads the configuration, so --config must name a regular file")
	}
	o.InMemory = keepsNothing(o, start)
	p = shardPlan{Options: o, Dir: start.Dir, Port: start.AnyPort(), PeerPorts: map[string]int{}}
	peerPort := start.ClusterPort
	if !o.InMemory {
		peerPort, p.IgnoresPort = clusterPort(start, o.Rejoin)
	}
	rand.Read(p.Salt[:])
	switch {
	case start.Find("replicaof").Value.String() != "":
		return p, errors.New("replicaof would give all shards the same primary: send REPLICAOF to each shard instead")
	case o.InMemory && (o.Join != "" || o.Cluster != ""):
		return p, errors.New("--join and --cluster require persistence: a restart would lose slots of the cluster")
	case o.Cluster != "":
		err = p.locateMember(ctx, ownAddress(o, start.Dir), peerPort)
	default:
		err = p.locate(start)
		p.PeerPorts[p.addr(0)] = peerPort
	}
	if err != nil {
		return p, err
	}
	if err := p.checkPorts(start); err != nil || o.Join == "" {
		return p, err
	}
	own := p.node(p.addr(0), 0)
	seed, err := cluster.ParseAddr(o.Join, own.Peer()-own.Port)
	if err != nil {
		return p, fmt.Errorf("--join: %w", err)
	}
	if seed.Addr() == p.addr(0) || slices.Contains(p.Members, seed.Addr()) {
		return p, errors.New("--join must name a node of the existing cluster, not one of the new ones")
	}
	p.Options.Join, p.PeerPorts[seed.Addr()] = seed.Addr(), seed.PeerPort
	return p, nil
}

func (p *shardPlan) locateMember(ctx context.Context, own string, peerPort int) error {
	members, self, err := peer.Locate(ctx, p.Options.Cluster, own, peerPort)
	if err != nil {
		return err
	}
	p.Host, p.Port = self.Host, self.Port
	for _, n := range members {
		p.Members, p.PeerPorts[n.Addr()] = append(p.Members, n.Addr()), n.PeerPort
	}
	for _, member := range p.Members {
		for i := 1; i < p.Options.Shards; i++ {
			if addr := shifted(member, i); slices.Contains(p.Members, addr) {
				return fmt.Errorf("--cluster: %s is also the address of shard %d of %s: space the ports apart", addr, i, member)
			}
		}
	}
	return nil
}

// locate finds the address of unreplicated shards. Without cluster-secret they are closed to every other process.
func (p *shardPlan) locate(start *config.Table) error {
	hosts := strings.Fields(start.Bind)
	if p.Options.Addr != "" {
		hosts = nil
		for addr := range strings.SplitSeq(p.Options.Addr, ",") {
			host, port, _ := net.SplitHostPort(strings.TrimSpace(addr))
			hosts = append(hosts, host)
			p.Port, _ = strconv.Atoi(port) // checkPorts refuses 0
		}
	}
	p.Host, p.Listen, p.Secret = "127.0.0.1", "127.0.0.1", start.ClusterSecret
	if p.Secret == "" && p.Options.Join != "" {
		return errors.New("--join needs a secret: use the same --set cluster-secret=... on every machine")
	}
	if p.Secret == "" || p.Options.InMemory {
		p.Secret, p.Private = rand.Text(), true
		return nil
	}
	p.AlternateSecret = start.ClusterSecretAlternate
	for i, host := range hosts {
		if host = strings.TrimPrefix(host, "-"); i == 0 || peer.IsLoopback(p.Listen) && !peer.IsLoopback(host) {
			p.Listen = host
		}
	}
	if strings.HasSuffix(p.Listen, "*") || net.ParseIP(p.Listen).IsUnspecified() {
		p.Listen = ""
	}
	p.Host = cmp.Or(start.ClusterAnnounceIP, p.Listen)
	if p.Host == "" {
		return errors.New("other machines need this one's address: set cluster-announce-ip, or name a host in --addr")
	}
	return nil
}

func (p *shardPlan) checkPorts(start *config.Table) error {
	n := p.Options.Shards
	if p.Port <= 0 {
		return errors.New("--shards needs a fixed TCP port, to which clients are redirected")
	}
	if p.Port > 65535 {
		return fmt.Errorf("port %d exceeds 65535", p.Port)
	}
	type span struct {
		name         string
		first, count int
	}
	own := p.node(p.addr(0), 0)
	spans := []span{{"port", p.Port, n}, {"the peer port", own.Peer(), n}, {"http-port", start.HTTPPort, 1},
		{"rest-port", start.REST.Port, n}}
	if start.TLS.Port != p.Port {
		spans = append(spans, span{"tls-port", start.TLS.Port, n})
	}
	for i, a := range spans {
		if a.first+a.count > 1<<16 {
			return fmt.Errorf("with %d shards, %s exceeds 65535", n, a.name)
		}
		for _, b := range spans[:i] {
			if a.first != 0 && b.first != 0 && a.first < b.first+b.count && b.first < a.first+a.count {
				return fmt.Errorf("%d shards use consecutive ports, so %s %d overlaps %s %d", n, a.name, a.first, b.name, b.first)
			}
		}
	}
	return nil
}

func (p *shardPlan) addr(index int) string {
	return net.JoinHostPort(p.Host, strconv.Itoa(p.Port+index))
}

// node returns the address of the process with an index, on the machine whose first client address is addr.
func (p *shardPlan) node(addr string, index int) cluster.Node {
	host, port, _, _ := cluster.SplitAddr(addr) // planShards has checked it
	first := cluster.Node{Host: host, Port: port, PeerPort: p.PeerPorts[addr]}
	return cluster.Node{Host: host, Port: port + index}.WithPeer(first.Peer() + index)
}

// shifted adds by to the ports of addresses that are separated by commas.
func shifted(addrs string, by int) string {
	list := strings.Split(addrs, ",")
	for i, addr := range list {
		host, port, _ := net.SplitHostPort(strings.TrimSpace(addr))
		if n, err := strconv.Atoi(port); err == nil {
			list[i] = net.JoinHostPort(host, strconv.Itoa(n+by))
		}
	}
	return strings.Join(list, ",")
}
