package server

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/internal/help"
)

// administration declares the commands about the server as a whole, except CONFIG.
func (s *Server) administration() []command.Spec {
	const admin = command.Admin | command.NoScript
	const read = command.Loading | command.Stale
	return command.Family(command.GroupServer, []command.Spec{
		s.acl.Spec(),
		s.debugging.spec(),
		{Name: "backup", Arity: -2, Since: "extension", Do: s.backup,
			Flags:  admin | command.NoAsyncLoading | command.NoMulti | command.Internal | command.NodeLocal,
			Syntax: "directory [PARTIAL | STALE]",
			Summary: "Writes a checkpoint with every acknowledged write to a new data directory. " +
				"PARTIAL leaves out the shards that are down. STALE copies what a Raft node has, even without a majority. " +
				"Unlike BACKUP in Redis 8.10, it has no subcommands.",
			Complexity: "O(N) where N is the number of files of the store"},
		{Name: "bgrewriteaof", Arity: 1, Since: "1.0.0", Do: bgrewriteaof,
			Flags:      admin | command.NoAsyncLoading | command.NodeLocal,
			Summary:    "Asynchronously rewrites the append-only file to disk.",
			Complexity: "O(1)"},
		{Name: "bgsave", Arity: -1, Since: "1.0.0", Do: s.saving.bgsave,
			Flags:      admin | command.NoAsyncLoading | command.NodeLocal,
			Syntax:     "[SCHEDULE]",
			Summary:    "Asynchronously saves the database(s) to disk.",
			Complexity: "O(1)"},
		{Name: "info", Arity: -1, Since: "1.0.0", Do: s.info,
			Flags: read | command.NodeLocal, Categories: "dangerous",
			Syntax:     "[section [section ...]]",
			Summary:    "Returns information and statistics about the server.",
			Complexity: "O(1)",
			Tips:       []string{"nondeterministic_output", "request_policy:all_shards", "response_policy:special"}},
		{Name: "lastsave", Arity: 1, Since: "1.0.0", Do: s.saving.lastsave,
			Flags: read | command.Fast | command.NodeLocal, Categories: "admin dangerous",
			Summary:    "Returns the Unix timestamp of the last successful save to disk.",
			Complexity: "O(1)",
			Tips:       []string{"nondeterministic_output"}},
		s.keyScan.spec(),
		s.hot.Spec(),
		s.latency.Spec(),
		{Name: "lolwut", Arity: -1, Since: "5.0.0", Do: s.lolwut,
			Flags:      command.ReadOnly | command.Fast,
			Syntax:     "[VERSION version]",
			Summary:    "Displays computer art and the server's version.",
			Complexity: "O(1)"},
		{Name: "module", Arity: -2, Since: "4.0.0",
			Summary:    "A container for module commands.",
			Complexity: "Depends on subcommand.",
			Sub: []command.Spec{
				{Name: "list", Arity: 2, Since: "4.0.0", Do: moduleList,
					Flags:      admin,
					Summary:    "Returns all loaded modules.",
					Complexity: "O(N) where N is the number of loaded modules.",
					Tips:       []string{"nondeterministic_output_order"}},
				s.scripts.InspectSpec(),
				help.Spec("module", "5.0.0", "LIST", "    Return a list of loaded modules.",
					"INSPECT <key> [TABLE <name>|MAP <n>|BUFFER <n>|VECTORS <n>|TERMS] [FROM <position>] [COUNT <count>] [OFFSET <offset>]",
					"    Return what a module's value holds, or a page of one of its parts."),
			}},
		{Name: "monitor", Arity: 1, Since: "1.0.0", Do: s.monitors.start,
			Flags:      admin | read | command.NodeLocal,
			Summary:    "Listens for all requests received by the server in real-time.",
			Complexity: "O(1)"},
		{Name: "role", Arity: 1, Since: "2.8.12", Do: s.repl.Role,
			Flags: command.NoScript | read | command.Fast | command.NodeLocal, Categories: "admin dangerous",
			Summary:    "Returns the replication role.",
			Complexity: "O(1)"},
		{Name: "save", Arity: 1, Since: "1.0.0", Do: s.saving.save,
			Flags:      admin | command.NoAsyncLoading | command.NoMulti | command.NodeLocal,
			Summary:    "Synchronously saves the database(s) to disk.",
			Complexity: "O(1)"},
		{Name: "shutdown", Arity: -1, Since: "1.0.0", Do: s.shutdownCmd,
			Flags:      admin | read | command.NoMulti | command.AllowBusy | command.NodeLocal,
			Syntax:     "[NOSAVE | SAVE] [NOW] [FORCE] [ABORT]",
			Summary:    "Synchronously saves the database(s) to disk and shuts down the Redis server.",
			Complexity: "O(1)"},
		s.slow.Spec(),
		s.slow.CommandLogSpec(),
		{Name: "time", Arity: 1, Since: "2.6.0", Do: timeCmd,
			Flags:      read | command.Fast,
			Summary:    "Returns the server time.",
			Complexity: "O(1)",
			Tips:       []string{"nondeterministic_output"}},
		{Name: "wait", Arity: 3, Since: "3.0.0", Do: s.acks.waitCmd,
			Flags: command.LeaderOnly, Group: command.GroupGeneric, Categories: "-group connection",
			Syntax: "numreplicas timeout",
			Summary: "Blocks until the asynchronous replication of all preceding write commands sent by the " +
				"connection is completed.",
			Complexity: "O(1)",
			Tips:       []string{"request_policy:all_shards", "response_policy:agg_min"}},
		{Name: "waitaof", Arity: 4, Since: "7.2.0", Do: s.acks.waitaof,
			Flags: command.LeaderOnly, Group: command.GroupGeneric, Categories: "-group connection",
			Syntax: "numlocal numreplicas timeout",
			Summary: "Blocks until all of the preceding write commands sent by the connection are written to " +
				"the append-only file of the master and/or replicas.",
			Complexity: "O(1)",
			Tips:       []string{"request_policy:all_shards", "response_policy:agg_min"}},
	})
}

func timeCmd(x *command.Ctx) error {
	us := x.KS.ShowTime()
	x.Reply.Array(2)
	x.ReplyDecimal(us / 1e6)
	x.ReplyDecimal(us % 1e6)
	return nil
}

// A staleStore is a ClusterStore that can make a checkpoint without asking the other nodes whether it is current.
type staleStore interface {
	CheckpointStale(dir string) error
}

const errStaleShards command.Error = "ERR a stale backup is not possible with shards: " +
	"use evald backup --partial, or stop this machine and pass its directory to evald restore"

// backup copies the store into a new directory on the server's machine. A relative path lies in the data
// directory. Clients on other machines must give a relative path.
// BACKUP directory [PARTIAL | STALE]
func (s *Server) backup(x *command.Ctx) error {
	dir := string(x.Args[1])
	c, ok := x.Client.(*conn)
	partial, stale := len(x.Args) == 3 && x.Is(2, "partial"), len(x.Args) == 3 && x.Is(2, "stale")
	switch {
	case len(x.Args) > 2 && !partial && !stale:
		return command.Error("ERR wrong number of arguments for 'backup' command")
	case slices.Contains([]string{"start", "seal", "status", "list", "abort", "cleanup", "help"}, strings.ToLower(dir)):
		return command.Error("ERR BACKUP has no subcommands: for a directory of that name, write ./" + dir)
	case s.store == nil:
		return command.Error("ERR persistence is disabled: appendonly is no")
	case dir == "" || strings.Contains(dir, "\x00"):
		return command.ErrSyntax
	case filepath.IsAbs(dir) && (!ok || c.remote != nil && !c.remote.IsLoopback()):
		return command.Error("ERR only local clients may use an absolute path: " +
			"connect from the server's machine, by 127.0.0.1 or the Unix socket")
	case !filepath.IsAbs(dir) && !filepath.IsLocal(dir):
		return command.Error("ERR the path is outside the data directory")
	case !filepath.IsAbs(dir):
		dir = filepath.Join(s.config.Dir, dir)
	}
	s.slowDisk.beforeFreeze()
	if s.shards.Enabled() && s.shards.BacksUpAll() {
		if stale {
			return errStaleShards
		}
		return s.shards.BackUp(x, dir, partial)
	}
	checkpoint, reply := s.store.Checkpoint, []byte("+OK\r\n")
	if node, inCluster := s.store.(staleStore); stale && inCluster {
		checkpoint, reply = node.CheckpointStale, []byte("+STALE backup, which may lack acknowledged writes\r\n")
	}
	if ok && c.Replies.Silent() {
		reply = nil
	}
	return s.waits.later(x, func(done func([]byte, error)) {
		s.ks.End()
		s.freezer.checkpoint(checkpoint, dir, func(err error) {
			if reply == nil {
				err = nil
			} else if errors.Is(err, cluster.ErrMayBeStale) {
				err = fmt.Errorf("%w. Try again or on another node. To rescue this node's data, "+
					"use evald backup --allow-stale (BACKUP directory STALE)", err)
			}
			done(reply, err)
		})
		s.ks.Begin(true)
	})
}

func bgrewriteaof(x *command.Ctx) error {
	x.Reply.Status("Background append only file rewriting started")
	return nil
}

func (s *Server) lolwut(x *command.Ctx) error {
	for i := 2; i < len(x.Args); i++ {
		if _, err := x.Int(i); err != nil {
			return err
		}
	}
	const width, height = 40, 10
	var b strings.Builder
	for range height {
		for range width {
			b.WriteByte(" .:-=+*#"[s.ks.Random()&7])
		}
		b.WriteByte('\n')
	}
	b.WriteString("\nRedis ver. " + reportedVersion(s.config) + "\n")
	x.Reply.Verbatim("txt", b.String())
	return nil
}
