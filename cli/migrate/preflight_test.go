package migrate

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A verdict is what the preflight makes of a finding.
type verdict int

const (
	silent  verdict = iota
	warning         // never stops the migration
	risk            // stops it unless it is accepted
	problem         // always stops it
)

// calledCommand lets the source report calls of a command that the target lacks.
func calledCommand(calls, flag string) func(*lab) {
	return func(l *lab) {
		spec := "*3\r\n" + bulk("x.y") + ":1\r\n" + array(flag)
		l.from.info["cmdstat_x.y"] = "calls=" + calls + ",usec=1"
		l.from.replies["COMMAND INFO"], l.to.replies["COMMAND INFO"] = "*2\r\n"+array()+spec, "*2\r\n"+array()+"$-1\r\n"
	}
}

// evaldModule makes the source an evald with a module that the target lacks.
func evaldModule(path string) func(*lab) {
	return func(l *lab) {
		l.from.becomeEvald()
		l.from.replies["MODULE LIST"] = "*1\r\n" + array("name", "ring", "path", path)
	}
}

// moduleKey gives the source a key of a module's type. restored is the target's reply to RESTORE.
func moduleKey(restored string) func(*lab) {
	return func(l *lab) {
		l.from.info["db0"] = "keys=1"
		l.from.replies["SCAN"], l.from.replies["TYPE"], l.from.replies["DUMP"] = "*2\r\n"+bulk("0")+array("k"), bulk("graphdata"), bulk("x")
		l.to.replies["RESTORE"] = restored + "\r\n"
	}
}

// newUser gives the source a user. refusal is the target's reply to its rules.
func newUser(refusal string) func(*lab) {
	return func(l *lab) {
		l.from.replies["ACL LIST"], l.to.refusals["ACL"] = array("user default on nopass ~* +@all", "user app on db=1"), refusal
	}
}

var twoTimers = "*1\r\n" + array("name", "remind", "kind", "timer", "jobs", "2")

// timers gives the source waiting jobs, and says which sides can carry them.
func timers(from, to bool) func(*lab) {
	return func(l *lab) {
		l.from.replies["TRIGGER LIST"] = twoTimers
		for f, carries := range map[*fake]bool{l.from: from, l.to: to} {
			if carries {
				f.info["link_carries_jobs"] = "0"
			}
		}
	}
}

var preflightCases = []struct {
	name    string
	prepare func(l *lab)
	verdict verdict
	text    string
}{
	{"nothing to report", func(*lab) {}, silent, ""},
	{"same server", func(l *lab) { l.to.info["run_id"] = sourceAddr }, problem, "the same server"},
	{"Redis 6", func(l *lab) { l.from.info["redis_version"] = "6.2.14" }, problem, "older than 7.0"},
	{"Redis 10", func(l *lab) { l.from.info["redis_version"] = "10.0.0" }, silent, ""},
	{"evald without replication", func(l *lab) { l.to.info["evald_version"] = "0.1.0" }, problem, "cannot replicate"},
	{"target has keys", func(l *lab) { l.to.info["db3"] = "keys=1" }, problem, "has keys, which the full sync would drop (--replace"},
	{"target has libraries", func(l *lab) { l.to.replies["FUNCTION LIST"] = array("lib") }, problem, "--replace"},
	{"target is loading", func(l *lab) { l.to.info["loading"] = "1" }, problem, "--replace"},
	{"target has keys, --replace", func(l *lab) { l.to.info["db0"], l.Replace = "keys=1", true }, silent, ""},
	{"target has keys of this source", func(l *lab) { l.to.info["db0"] = "keys=1"; l.to.follow(sourceAddr, "up") }, silent, ""},
	{"last database", func(l *lab) { l.from.info["db15"] = "keys=1" }, silent, ""},
	{"too few databases", func(l *lab) { l.from.info["db16"] = "keys=1" }, problem, "database 16"},
	{"writable replica", func(l *lab) { l.from.config["replica-read-only"] = "no" }, silent, ""},
	{"writable replica, cutover", func(l *lab) { l.from.config["replica-read-only"], l.Cutover = "no", true }, problem, "accept writes"},
	{"data fits", func(l *lab) { l.from.info["used_memory_dataset"], l.to.config["maxmemory"] = "10", "10" }, silent, ""},
	{"over maxmemory", func(l *lab) { l.from.info["used_memory_dataset"], l.to.config["maxmemory"] = "11", "10" }, risk, "memory for 10"},
	{"over RAM", func(l *lab) { l.from.info["used_memory_dataset"], l.to.info["total_system_memory"] = "11", "9" }, risk, "memory for 9"},
	{"small clock skew", func(l *lab) { l.to.replies["TIME"] = timeReply(time.Second) }, silent, ""},
	{"source clock ahead", func(l *lab) { l.from.replies["TIME"] = timeReply(2 * time.Second) }, risk, "differ by 2s"},
	{"target clock ahead", func(l *lab) { l.to.replies["TIME"] = timeReply(2 * time.Second) }, risk, "differ by 2s"},
	{"TLS source, plain link", func(l *lab) { l.From.TLS = true }, risk, "tls-replication is no"},
	{"TLS source, --link-addr", func(l *lab) { l.From.TLS, l.LinkAddr = true, "127.0.0.1:7003" }, silent, ""},
	{"open target", func(l *lab) { l.from.replies["ACL LIST"] = array("user default on #abc") }, risk, "needs a login"},
	{"Sentinel", func(l *lab) { l.from.replies["PUBSUB"] = array("hello") }, silent, ""},
	{"Sentinel, cutover", func(l *lab) { l.from.replies["PUBSUB"], l.Cutover = array("hello"), true }, risk, "SENTINEL REMOVE"},
	{"missing write command", calledCommand("3", "write"), risk, `"x.y"`},
	{"missing read command", calledCommand("3", "readonly"), warning, `"x.y"`},
	{"missing unused command", calledCommand("0", "write"), silent, ""},
	{"the preflight's own command", func(l *lab) {
		calledCommand("0", "readonly")(l)
		l.from.info["cmdstat_ft._list"] = "calls=1,usec=1"
	}, silent, ""},
	{"evald's bundled module", evaldModule(""), silent, ""},
	{"evald's module file", evaldModule("ring.lua"), warning, `lacks the module "ring"`},
	{"known type", moduleKey("+OK"), silent, ""},
	{"unknown type", moduleKey("-ERR Bad data format"), risk, "of type graphdata"},
	{"type, target is read-only", moduleKey("-READONLY replica"), silent, ""},
	{"small backlog", func(l *lab) { l.from.config["repl-backlog-size"] = "1048576" }, warning, "repl-backlog-size"},
	{"other eviction policy", func(l *lab) { l.from.config["maxmemory-policy"] = "allkeys-lru" }, warning, "maxmemory-policy"},
	{"search index", func(l *lab) { l.from.replies["FT._LIST"] = array("idx") }, warning, "FT.CREATE"},
	{"module data outside keys", func(l *lab) { l.linked(); l.to.info["link_skipped_types"] = "ft_index0,rankboard" }, warning, "rankboard"},
	{"PSYNC is forbidden", func(l *lab) { l.from.refusals["PSYNC"] = "-NOPERM no" }, problem, "forbids PSYNC"},
	{"PSYNC is forbidden, link is up", func(l *lab) { l.from.refusals["PSYNC"] = "-NOPERM no"; l.linked() }, silent, ""},
	{"no FAILOVER", func(l *lab) { l.from.refusals["FAILOVER"] = "-ERR unknown command" }, risk, "forbids FAILOVER"},
	{"no FAILOVER, cutover", func(l *lab) { l.from.refusals["FAILOVER"], l.Cutover = "-NOPERM", true }, problem, "forbids FAILOVER"},
	{"target forbids PSYNC", func(l *lab) { l.to.refusals["PSYNC"] = "-NOPERM no" }, risk, "7002 forbids PSYNC"},
	{"new user", newUser(""), silent, ""},
	{"unsupported user", newUser("-ERR Error in ACL SETUSER modifier 'db=1'"), problem, `user "app" cannot be copied`},
	{"other rules", func(l *lab) { l.from.replies["ACL LIST"] = array("user default on nopass db=0") }, warning, "other rules"},
	{"cached scripts", func(l *lab) { l.from.info["number_of_cached_scripts"] = "1" }, warning, "NOSCRIPT"},
	{"timers between new evalds", timers(true, true), silent, ""},
	{"timers to an old evald", timers(true, false), risk, "2 waiting job(s)"},
	{"timers from an old evald", timers(false, true), risk, "2 waiting job(s)"},
	{"stale timers", func(l *lab) { l.linked(); l.to.replies["TRIGGER LIST"] = twoTimers }, risk, "would run them"},
	{"call ids", func(l *lab) { l.from.info["call_ids"] = "3" }, warning, "3 call id(s)"},
	{"missing module", func(l *lab) { l.from.replies["MODULE"] = "*1\r\n" + array("name", "json") }, warning, `"ReJSON"`},
	{"module without a port", moduleCommands("$-1\r\n$-1\r\n"), warning, `"original", with the commands getx setx`},
	{"port lacks a command", moduleCommands(array("getx") + "$-1\r\n"), warning, `module "original": setx`},
	{"port of another name", moduleCommands(array("getx") + array("setx")), silent, ""},
	{"bundled command in a port's gap", namesakes("setx", "bf"), risk, `"original" lacks these commands, and bundled ones`},
	{"bundled commands without a port", namesakes("other", "bf"), warning, "bundled commands of the same name: getx setx"},
	{"bundled replacement", namesakes("setx", "original"), silent, ""},
	{"port", ported("rdb_version=2,rdb_newest=2"), silent, ""},
	{"port without callbacks", ported("rdb_version=-1,rdb_newest=-1"), risk, "has no rdb callbacks"},
	{"port is older", ported("rdb_version=1,rdb_newest=1"), risk, "loads version 1 at most"},
	{"port is newer", ported("rdb_version=3,rdb_newest=3"), warning, "the way back needs"},
	{"port's name is taken", func(l *lab) {
		ported("rdb_version=2,rdb_newest=2")(l)
		l.from.hasLibrary("port", "other")
	}, problem, "rename one of them"},
}

func TestPreflightVerdicts(t *testing.T) {
	for _, c := range preflightCases {
		t.Run(c.name, func(t *testing.T) {
			for _, force := range []bool{false, true} {
				synctest.Test(t, func(t *testing.T) {
					stops := c.verdict == problem || c.verdict == risk && !force
					l, label, failure := newLab(), "warning: ", ""
					if stops {
						label, failure = "problem: ", "found 1 problem(s)"
					}
					l.Force, l.CheckOnly = force, !stops // a problem must stop a real run too
					c.prepare(l)
					l.expect(t, l.Run(t.Context()), failure, nil)
					findings := slices.DeleteFunc(strings.Split(l.output.String(), "\n"), func(line string) bool {
						return !strings.HasPrefix(line, "warning: ") && !strings.HasPrefix(line, "problem: ") ||
							c.name == "open target" && strings.Contains(line, "other rules")
					})
					if len(findings) != min(int(c.verdict), 1) ||
						c.verdict != silent && !(strings.HasPrefix(findings[0], label) && strings.Contains(findings[0], c.text)) {
						t.Errorf("force %v: findings are %q, want %q", force, findings, c.text)
					}
				})
			}
		})
	}
}
