package server

import (
	"log/slog"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/glob"
	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/help"
	"github.com/evald/evald/server/resp"
)

// DEBUG has the subcommands that tests of clients and of Redis use. enable-debug-command allows it.

const debugHelp = `CHANGE-REPL-ID
    Change the replication IDs of the instance: does nothing here.
CHECK
    Verify all data and its accounting: an extension, for tests.
CLOCK [<unix-microseconds> | EXPIRE | NEXT | REAL | STEP <microseconds>]
    Show the server's time, or stop it at an instant, for tests; REAL gives the
    system's clocks back. STEP acts as if the system's wall clock had been set
    forward, or back by a negative number. EXPIRE advances by a millisecond if a
    time to live ends in the present one, in which the key still exists. NEXT
    shows when the next job or watched expiry is due, or 0.
DIGEST
    Output a hex signature representing the current DB content.
DIGEST-VALUE <key> [<key> ...]
    Output a hex signature of the values of all the specified keys.
ERROR <string>
    Return a Redis protocol error with <string> as message. Useful for clients
    unit tests to simulate Redis errors.
FLUSHALL
    Remove every key, as FLUSHALL.
HTSTATS <dbid>
    Return how many keys a database has, and how many of them expire.
HTSTATS-KEY <key>
    Return how many elements the hash table stored at <key> has.
JMAP
    Does nothing.
LISTPACK <key>
    Check that the value of <key> is a listpack.
LOG <message>
    Write <message> to the server log.
MAINTENANCE
    Start a flush, a compaction and a garbage collection in the background: an
    extension, to measure their effect on latency.
OBJECT <key>
    Show low level info about ` + "`key`" + ` and associated value.
PANIC
    Crash the server simulating a panic.
PAUSE-CRON <0|1>
    Stop periodic cron job processing: does nothing here.
POPULATE <count> [<prefix>] [<size>]
    Create <count> string keys named key:<num>. If <prefix> is specified then
    it is used instead of the 'key' prefix.
PROTOCOL <type>
    Reply with a test value of the specified type. <type> can be: string,
    integer, double, bignum, null, array, set, map, attrib, push, verbatim,
    true, false.
QUICKLIST-PACKED-THRESHOLD <size>
    Does nothing here.
QUICKLIST <key> [<0|1>]
    Check that the value of <key> is a quicklist.
RELOAD [option ...]
    Encode all data as the store keeps it, load it again and compare.
REPLYBUFFER PEAK-RESET-TIME|RESIZING <value>
    Does nothing here.
SDSLEN <key>
    Show the lengths of <key> and of its string value.
SET-ACTIVE-EXPIRE <0|1>
    Setting it to 0 disables expiring keys in background when they are not
    accessed (otherwise the Redis behavior). Setting it to 1 reenables back the
    default.
SET-ASIDE-AFTER <microseconds>
    Preempt a script or command after it has run for this long: an
    extension, for tests. With 0, preempt at every opportunity.
SET-BULK-THRESHOLD <elements>
    Treat a change of this many elements as a bulk change: an extension, for
    tests.
SET-DISABLE-DENY-SCRIPTS <0|1>
    Let scripts call the commands that are denied to them, or not.
SET-LOAD-TIMEOUT <milliseconds>
    Limit the CPU time of a new library's top level: an extension, for tests.
SLEEP <seconds>
    Stop the server for <seconds>. Decimals allowed.
STRINGMATCH-LEN <pattern> <string>
    Match a string with a pattern.`

// debugCommand has DEBUG.
type debugCommand struct {
	config         *config.Table
	clock          *clock.Clock
	log            *slog.Logger
	ks             *engine.Keyspace
	scripts        *scripting.Runtime
	store          *Store
	nextTimedEvent func() int64
	testClock      func() int64
}

func (d *debugCommand) spec() command.Spec {
	return command.Spec{Name: "debug", Arity: -2, Since: "1.0.0", Do: d.run,
		Flags:      command.Admin | command.NoScript | command.Loading | command.Stale | command.Protected | command.NodeLocal,
		Syntax:     "subcommand [arg [arg ...]]",
		Summary:    "A container for debugging commands.",
		Complexity: "Depends on subcommand."}
}

const errDebugOff command.Error = "ERR DEBUG command not allowed. If the enable-debug-command option is set to " +
	"\"local\", you can run it from a local connection, otherwise you need to set this option in the " +
	"configuration file, and then restart the server."

func (d *debugCommand) run(x *command.Ctx) error {
	if !allowsProtected(x.Client, d.config.EnableDebug) {
		return errDebugOff
	}
	n, name := len(x.Args), strings.ToLower(string(x.Args[1]))
	r := x.Reply
	switch {
	case name == "help":
		return help.Spec("debug", "1.0.0", strings.Split(debugHelp, "\n")...).Do(x)
	case name == "change-repl-id" && n == 2,
		name == "jmap" && n == 2,
		name == "pause-cron" && n == 3,
		name == "replybuffer" && n == 4 && (x.Is(2, "peak-reset-time") || x.Is(2, "resizing")),
		name == "loadaof" && n == 2,
		name == "set-skip-checksum-validation" && n == 3,
		name == "config-rewrite-force-all" && n == 2:
		r.Status("OK")
	case name == "clock":
		return d.setClock(x)
	case name == "error" && n == 3:
		r.Error(string(x.Args[2]))
	case name == "flushall" && n == 2:
		x.KS.FlushAll()
		r.Status("OK")
	case name == "log" && n == 3:
		d.log.Warn("DEBUG LOG: " + string(x.Args[2]))
		r.Status("OK")
	case name == "maintenance" && n == 2:
		if store, ok := (*d.store).(interface{ CompactSoon() }); ok {
			store.CompactSoon()
		}
		go runtime.GC()
		r.Status("OK")
	case name == "panic" && n == 2:
		panic(crash("DEBUG PANIC was called"))
	case name == "populate" && n >= 3 && n <= 5:
		return debugPopulate(x)
	case name == "protocol" && n == 3:
		return debugProtocol(x)
	case name == "reload" && d.reloadsOver(x):
		return command.Error("ERR Error trying to load the RDB dump")
	case name == "quicklist-packed-threshold" && n == 3:
		if size, err := config.ParseBytes(string(x.Args[2])); err != nil || size > 1<<32-1<<20 {
			return command.Error("ERR argument must be a memory value bigger than 1 and smaller than 4gb")
		}
		r.Status("OK")
	case name == "set-disable-deny-scripts" && n == 3:
		d.scripts.AnyCommand = string(x.Args[2]) != "0"
		r.Status("OK")
	case name == "set-load-timeout" && n == 3:
		return d.setLoadTimeout(x)
	case name == "set-aside-after" && n == 3:
		us, err := x.Int(2)
		if err != nil || us < 0 || us > scripting.DefaultPreemptAfter/1000 {
			return command.ErrOutOfRange
		}
		d.scripts.Limits.AsideAfter = us * 1000
		r.Status("OK")
	case name == "set-bulk-threshold" && n == 3:
		elements, err := x.Int(2)
		if err != nil || elements < 1 || elements > 1<<24 {
			return command.ErrOutOfRange
		}
		d.ks.MinBulk = int(elements)
		r.Status("OK")
	case name == "sleep" && n == 3:
		seconds, err := x.Float(2)
		if err != nil {
			return err
		}
		time.Sleep(time.Duration(seconds * float64(time.Second)))
		r.Status("OK")
	case name == "stringmatch-len" && n == 4:
		r.Bool(glob.Match(x.Args[2], x.Args[3]))
	default:
		return command.Debug(x)
	}
	return nil
}

// setClock shows or sets the server's clock. A change takes effect in the next turn.
// DEBUG CLOCK [us | EXPIRE | NEXT | REAL | STEP us]
func (d *debugCommand) setClock(x *command.Ctx) error {
	switch {
	case len(x.Args) == 2:
		x.Reply.Int(x.KS.NowMicros())
		return nil
	case len(x.Args) == 4 && x.Is(2, "step"):
		us, err := x.Int(3)
		if err != nil {
			return err
		}
		d.clock.Step += us * 1000
	case len(x.Args) > 3:
		return command.ErrSyntax
	case x.Is(2, "expire"):
		if x.KS.NextExpire() == x.KS.Now() {
			d.clock.Set((x.KS.NowMicros() + 1000) * 1000)
		}
	case x.Is(2, "next"):
		x.Reply.Int(d.nextTimedEvent() * 1000)
		return nil
	case x.Is(2, "real"):
		d.clock.Use(d.testClock)
	default:
		us, err := x.Int(2)
		if err != nil {
			return err
		}
		if us < x.KS.NowMicros() {
			return command.Error("ERR time cannot run backwards")
		}
		d.clock.Set(us * 1000)
	}
	x.Reply.Status("OK")
	return nil
}

// reloadsOver reports whether DEBUG RELOAD would load data over existing data, as it does with NOFLUSH and
// without MERGE. Redis then fails at a library that exists, and exits at a key that exists.
func (d *debugCommand) reloadsOver(x *command.Ctx) bool {
	noflush := false
	for i := 2; i < len(x.Args); i++ {
		if x.Is(i, "merge") {
			return false
		}
		noflush = noflush || x.Is(i, "noflush")
	}
	if !noflush {
		return false
	}
	keys := d.scripts.Info().Libraries
	for i := range x.KS.Databases() {
		keys += x.KS.DB(i).Len()
	}
	return keys > 0
}

func debugPopulate(x *command.Ctx) error {
	count, err := x.Int(2)
	if err != nil {
		return err
	}
	prefix, size := "key", int64(0)
	if len(x.Args) > 3 {
		prefix = string(x.Args[3])
	}
	if len(x.Args) > 4 {
		if size, err = x.Int(4); err != nil {
			return err
		}
	}
	if count < 0 || size < 0 || size > int64(x.Env.MaxBulk) {
		return command.ErrOutOfRange
	}
	var key, val []byte
	for i := range count {
		key = strconv.AppendInt(append(append(key[:0], prefix...), ':'), i, 10)
		if x.DB.Has(key) {
			continue
		}
		val = strconv.AppendInt(append(val[:0], "value:"...), i, 10)
		if size > 0 {
			for int64(len(val)) < size {
				val = append(val, 0)
			}
			val = val[:size]
		}
		x.DB.SetString(key, val, engine.NoTTL)
	}
	x.Reply.Status("OK")
	return nil
}

// debugProtocol replies a sample of each reply type.
func debugProtocol(x *command.Ctx) error {
	r := x.Reply
	switch strings.ToLower(string(x.Args[2])) {
	case "string":
		r.BulkString("Hello World")
	case "integer":
		r.Int(12345)
	case "double":
		r.Double(3.141)
	case "null":
		r.Nil()
	case "array":
		r.Array(3)
		for i := range 3 {
			r.Int(int64(i))
		}
	case "set":
		r.Set(3)
		for i := range 3 {
			r.Int(int64(i))
		}
	case "map":
		r.Map(3)
		for i := range 3 {
			r.Int(int64(i))
			r.Bool(i == 1)
		}
	case "attrib":
		if w, ok := r.(*resp.Writer); ok && w.RESP3 {
			w.Buf = append(w.Buf, "|1\r\n$14\r\nkey-popularity\r\n*2\r\n$7\r\nkey:123\r\n:90\r\n"...)
		}
		r.BulkString("Some real reply following the attribute")
	case "push":
		if r.Proto() < 3 {
			return command.Error("ERR RESP2 is not supported by this command")
		}
		r.Push(2)
		r.BulkString("server-cpu-usage")
		r.Int(42)
		r.BulkString("Some real reply following the push reply")
	case "verbatim":
		r.Verbatim("txt", "This is a verbatim\nstring")
	case "true":
		r.Bool(true)
	case "false":
		r.Bool(false)
	case "bignum":
		r.BigNumber("1234567999999999999999999999999999999")
	default:
		return command.Error("ERR Wrong protocol type name. Please use one of the following: " +
			"string|integer|double|bignum|null|array|set|map|attrib|push|verbatim|true|false")
	}
	return nil
}

func (d *debugCommand) setLoadTimeout(x *command.Ctx) error {
	ms, err := x.Int(2)
	if err != nil || ms < 1 || ms > time.Minute.Milliseconds() {
		return command.ErrOutOfRange
	}
	d.scripts.Limits.MaxLoad = ms * int64(time.Millisecond)
	x.Reply.Status("OK")
	return nil
}
