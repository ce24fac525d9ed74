package migrate

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tidwall/resp"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/tcpconn"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

// A Server is Redis, Valkey, evald or an evald cluster.
type Server struct {
	Addr           string   // host:port
	Conn           net.Conn // logged in
	User, Password string   // the other server logs in with these too
	TLS            bool
	Dial           remote.Dial // to the other nodes of a Redis Cluster, or to other shards

	client *respclient.Client
	lost   error // after it, replies no longer match their commands
}

const replyTimeout = time.Minute

// pipeline returns a reply for each command, and the first error.
func (s *Server) pipeline(commands [][]string) (replies []resp.Value, first error) {
	if s.client == nil {
		s.client = respclient.New(tcpconn.WithProgress(s.Conn, replyTimeout))
	}
	if s.lost == nil {
		for _, args := range commands {
			s.client.Send(args...)
		}
		s.lost = s.client.Flush()
	}
	replies = make([]resp.Value, len(commands))
	for i, args := range commands {
		err := s.lost
		if err == nil {
			replies[i], err = s.client.Receive()
		}
		if !remote.Refused(err) {
			s.lost = err
		}
		if err != nil && first == nil {
			first = fmt.Errorf("%s on %s: %w", args[0], s.Addr, err)
		}
	}
	return replies, first
}

func (s *Server) do(args ...string) (resp.Value, error) {
	replies, err := s.pipeline([][]string{args})
	return replies[0], err
}

func (s *Server) run(args ...string) error {
	_, err := s.do(args...)
	return err
}

// fields are those of INFO, or parameters.
type fields map[string]string

func (f fields) number(name string) int64 { return reply.Info(f).Int(name) }

// numbered returns the lines such as db0 or slave1, by their number.
func (f fields) numbered(prefix string) map[int]fields {
	lines := map[int]fields{}
	for name := range f {
		if n, err := strconv.Atoi(strings.TrimPrefix(name, prefix)); err == nil {
			lines[n] = fields(reply.Info(f).Parts(name))
		}
	}
	return lines
}

func (f fields) databases() []int { return slices.Sorted(maps.Keys(f.numbered("db"))) }

func (f fields) keys() (n int64) {
	for _, db := range f.numbered("db") {
		n += db.number("keys")
	}
	return n
}

func (s *Server) info(section string) (fields, error) {
	v, err := s.do("INFO", section)
	return fields(reply.ParseInfo(v.String())), err
}

func (s *Server) config() (fields, error) {
	v, err := s.do("CONFIG", "GET", "*")
	f := fields{}
	for name, value := range respclient.Fields(v) {
		f[name] = value.String()
	}
	return f, err
}

// millis reads the reply of TIME.
func millis(v resp.Value) int64 {
	if t := v.Array(); len(t) == 2 {
		return int64(t[0].Integer())*1000 + int64(t[1].Integer())/1000
	}
	return 0
}

func texts(v resp.Value) (list []string) {
	for _, e := range v.Array() {
		list = append(list, e.String())
	}
	return list
}

const pageKeys = 256

func (s *Server) ask(args ...string) (string, error) {
	v, err := s.do(args...)
	return v.String(), err
}

// scan calls use with pages of the selected database's keys. It fails if it may have missed any.
func (s *Server) scan(use func(keys []string) error) error {
	err := remote.Ask(s.ask).UnderOneLeader(func() error { return s.pages(use) })
	if err == remote.ErrLeaderChanged {
		return fmt.Errorf("SCAN on %s: %w", s.Addr, err)
	}
	return err
}

func (s *Server) pages(use func(keys []string) error) error {
	for page, err := range remote.Scan(s.do, remote.ScanStart, "COUNT", strconv.Itoa(pageKeys)) {
		if err != nil {
			return err
		}
		if err := use(page.Keys); err != nil {
			return err
		}
	}
	return nil
}

// perKey returns each of the commands for each key.
func perKey(keys []string, names ...string) (commands [][]string) {
	for _, key := range keys {
		for _, name := range names {
			commands = append(commands, []string{name, key})
		}
	}
	return commands
}

// role is a server's place in replication.
type role struct {
	fields
	primary     string // its address; empty on a primary
	up          bool   // the link to it
	id          string
	offset      int64
	failingOver bool
	replicas    map[int]fields
}

func (s *Server) role() (role, error) {
	f, err := s.info("replication")
	r := role{fields: f}
	switch state := f["link_state"]; state {
	case "":
		r.id, r.offset, r.replicas = f["master_replid"], f.number("master_repl_offset"), f.numbered("slave")
		r.failingOver = f["master_failover_state"] != "no-failover"
		if f["role"] == "slave" {
			r.primary, r.up = net.JoinHostPort(f["master_host"], f["master_port"]), f["master_link_status"] == "up"
		}
		return r, err
	case "none":
		r.id, r.offset, r.replicas = f["feed_replid"], f.number("feed_offset"), f.numbered("feed_replica")
	default:
		r.primary, r.up, r.id, r.offset = f["link_primary"], state == "up", f["link_replid"], f.number("link_offset")
	}
	r.failingOver = f["feed_failover_state"] != "no-failover"
	if f["leader"] != "" && f["role"] != "master" {
		err = fmt.Errorf("%s is not the Raft leader: run the command again, with the leader's address (%s)", s.Addr,
			cmp.Or(remote.ParseAddr(s.Addr, f["leader"]), f["leader"]))
	}
	return r, err
}

// follows reports whether r is a replica of the server at addr, whose role is other.
func (r role) follows(addr string, other role) bool {
	return r.primary != "" && (r.primary == addr || r.sharesStream(other))
}

// sharesStream reports whether r has the replication ID that other has, or had before its promotion.
func (r role) sharesStream(other role) bool {
	return r.id == other.id || r.id != "" && r.id == other.fields["master_replid2"]
}

// hasMember reports whether addr is a node of the server's Raft group.
func (s *Server) hasMember(addr string) bool {
	if info, _ := s.do("INFO", "cluster"); reply.ParseInfo(info.String())["cluster_enabled"] == "0" {
		return false // it would count CLUSTER NODES as an error
	}
	v, _ := s.do("CLUSTER", "NODES")
	nodes, _ := remote.ParseNodes(s.Addr, v.String())
	return slices.ContainsFunc(nodes, func(n remote.Node) bool { return n.Addr == addr })
}
