package scripting

// SCRIPT STATS and SCRIPT LIST, both extensions.

import (
	"cmp"
	"maps"
	"slices"
	"sort"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/command/disclose"
	"github.com/evald/evald/scripting/delay"
)

// stats are the counters of one script or function, since it was loaded or SCRIPT STATS RESET.
type stats struct {
	usage    command.Usage       // calls and run times
	waits    delay.Stats         // what the calls waited for
	errors   map[string]*failure // by code
	commands uint64              // commands called
	touches  uint64              // keys and elements changed
	steps    int64
	maxBytes int64  // most memory that a run had in use at its end
	max      int64  // longest run, ns
	lastUse  int64  // unix ms
	rolled   uint64 // runs undone
	killed   uint64
	listed   bool // it is among the busiest, or can never be
	slow     int8 // rises with slow runs, and falls with others
}

// A run that took long counts twice. So a script is slow if a third of its runs are. One run may have been held up by chance.
const (
	slowFrom = 4
	slowest  = 8
)

// account adds the run that has just ended to its script's counters.
func (r *Runtime) account(c *command.Ctx, nanos int64) {
	u := &r.run
	st := u.stats
	if st == nil || u.active { // a command that a script has called is part of that run
		return
	}
	u.stats = nil
	if u.slow {
		st.slow = min(st.slow+2, slowest)
	} else if st.slow > 0 {
		st.slow--
	}
	if r.opt.Ran != nil {
		waits := &st.waits
		if u.callback != nil {
			waits = nil
		}
		r.opt.Ran(waits, u.began, nanos)
	}
	st.usage.Add(nanos)
	st.max = max(st.max, nanos)
	st.commands += u.calls
	st.touches += uint64(u.touches)
	st.steps += r.state.Steps()
	st.maxBytes = max(st.maxBytes, u.bytes)
	st.lastUse = c.KS.Now()
	if u.killed {
		st.killed++
	}
	if !st.listed {
		r.offer(u.name, st)
	}
	if after := r.Limits.SlowAfter; after > 0 && nanos >= after {
		r.opt.Slow(c, cmp.Or(r.ScriptName(c), u.name), u.failure, nanos)
	}
	u.failure = ""
}

// failed notes the error with which the run ends.
func (r *Runtime) failed(msg string) {
	r.run.failure = msg
	if r.errors.redact {
		msg = disclose.Error(msg)
	}
	if f := r.run.stats.failed(msg, r.opt.KS.Now()); f != nil {
		f.sender, f.period = r.sender(&r.run), r.errors.period
	}
}

// failure counts the errors of one code that runs ended with.
type failure struct {
	count uint64
	text  string // of the newest
	at    int64  // when that was, unix ms

	sender string // see Runtime.sender
	period int    // of the error log; the text of an earlier one is redacted
}

// keptErrorText is how much of an error's text is kept.
const keptErrorText = 300

// failed counts an error under its code. It returns nil if there are too many codes.
func (s *stats) failed(msg string, now int64) *failure {
	msg = msg[:min(len(msg), keptErrorText)]
	code, _, _ := strings.Cut(msg, " ")
	f := s.errors[code]
	if f == nil {
		if len(s.errors) >= maxErrorCodes {
			return nil
		}
		if s.errors == nil {
			s.errors = map[string]*failure{}
		}
		f = &failure{}
		s.errors[strings.Clone(code)] = f // a copy does not keep the whole text
	}
	f.count++
	f.at = now
	if f.text != msg {
		f.text = strings.Clone(msg)
	}
	return f
}

// shownErrors returns the errors by code, without the texts that a client may not see. A first word that is not a code is
// part of the text.
func (r *Runtime) shownErrors(s *stats, sees func(sender string) bool) map[string]failure {
	if len(s.errors) == 0 {
		return nil
	}
	shown := map[string]failure{}
	for _, code := range slices.Sorted(maps.Keys(s.errors)) {
		f := *s.errors[code]
		if f.period != r.errors.period || !sees(f.sender) {
			code, f.text = disclose.Code(code), disclose.Error(f.text)
		}
		other := shown[code]
		if other.at > f.at {
			f, other = other, f
		}
		f.count += other.count
		shown[code] = f
	}
	return shown
}

// maxErrorCodes is how many error codes are counted. It is limited because scripts can invent codes.
const maxErrorCodes = 64

// nameAndReset parses [name] [RESET | REPORT]. A single word RESET is the option, so that name needs REPORT after it.
func nameAndReset(c *command.Ctx) (names [][]byte, reset bool, err error) {
	names, last := c.Args[2:], len(c.Args)-1
	if reset = c.Is(last, "reset"); reset || len(names) == 2 && c.Is(last, "report") {
		names = names[:len(names)-1]
	}
	if len(names) > 1 {
		err = command.ErrSyntax
	}
	return names, reset, err
}

// scriptStats replies the counters of one script or function, or of all. Of the bundled ones only those count that have run.
// With a name there are more details. SCRIPT STATS [sha1 | function] [RESET | REPORT]
func (r *Runtime) scriptStats(c *command.Ctx) error {
	args, reset, err := nameAndReset(c)
	if err != nil {
		return err
	}
	type named struct {
		name string
		*stats
		profile *profile
	}
	var all []named
	if len(args) == 1 {
		if versions := r.scriptsCalled(args[0]); versions != nil {
			for _, s := range versions {
				all = append(all, named{s.sha, &s.stats, s.profile})
			}
		} else if f := r.loader.measured(args[0]); f != nil {
			all = append(all, named{f.name, f.stats, f.profile})
		} else if cmd := r.loader.customCommand(args[0]); cmd != nil {
			all = append(all, named{cmd.name, cmd.stats, cmd.profile})
		} else {
			return errNoCode
		}
	} else {
		for _, s := range r.scripts.bySHA {
			all = append(all, named{s.sha, &s.stats, s.profile})
		}
		for _, f := range r.libs.functions {
			all = append(all, named{f.name, f.stats, f.profile})
		}
		for _, f := range r.libs.callbacks {
			all = append(all, named{f.name, f.stats, f.profile})
		}
		for name, cmd := range r.libs.commands {
			if cmd.signature != nil && r.libs.functions[name] == nil {
				all = append(all, named{name, cmd.stats, cmd.profile})
			}
		}
		for sha, s := range r.loader.bundle().scripts {
			if s.stats.usage.Calls > 0 && r.scripts.bySHA[sha] == nil {
				all = append(all, named{sha, &s.stats, s.profile})
			}
		}
		for name, f := range r.loader.bundle().functions {
			if f.stats.usage.Calls > 0 && r.libs.functions[name] == nil && r.libs.callbacks[name] == nil {
				all = append(all, named{f.name, f.stats, f.profile})
			}
		}
		sort.Slice(all, func(i, j int) bool { return all[i].name < all[j].name })
	}
	if reset {
		for _, s := range all {
			*s.stats = stats{listed: s.stats.listed, waits: s.waits.Cleared()}
		}
		c.Reply.Status("OK")
		return nil
	}
	sees, now := r.seesDataOf(c), r.opt.Env.Nanotime()
	c.Reply.Map(len(all))
	for _, s := range all {
		c.KS.YieldPoint(describedEffort)
		c.Reply.BulkString(s.name)
		s.reply(c.Reply, r.shownErrors(s.stats, sees), len(args) == 1)
		c.Reply.BulkString("name")
		if script := r.cachedScript(s.name); script != nil {
			c.Reply.BulkString(r.title(c, script))
		} else {
			c.Reply.BulkString(s.name)
		}
		c.Reply.BulkString("profiled")
		c.Reply.Bool(s.profile.on(now))
	}
	return nil
}

// reply writes all fields but the last two, which are not counters.
func (s *stats) reply(out command.Reply, errors map[string]failure, details bool) {
	fields := 17
	if details {
		fields = 19
	}
	out.Map(fields)
	count := func(name string, n int64) {
		out.BulkString(name)
		out.Int(n)
	}
	count("calls", int64(s.usage.Calls))
	count("usec", int64(s.usage.Nanos/1000))
	out.BulkString("errors")
	codes := slices.Sorted(maps.Keys(errors))
	out.Map(len(codes))
	for _, code := range codes {
		count(code, int64(errors[code].count))
	}
	count("rolled_back", int64(s.rolled))
	count("killed", int64(s.killed))
	for _, p := range []struct {
		name    string
		percent float64
	}{{"p50_usec", 50}, {"p99_usec", 99}, {"p99.9_usec", 99.9}} {
		out.BulkString(p.name)
		out.Double(float64(s.percentile(p.percent)) / 1000)
	}
	out.BulkString("max_usec")
	out.Double(float64(s.max) / 1000)
	count("commands", int64(s.commands))
	count("keys_touched", int64(s.touches))
	count("steps", s.steps)
	count("max_bytes", s.maxBytes)
	count("last_use", s.lastUse/1000)
	if !details {
		s.replyWaits(out)
		return
	}
	out.BulkString("histogram_usec")
	s.usage.ReplyHistogram(out)
	out.BulkString("last_errors")
	out.Map(len(codes))
	for _, code := range codes {
		out.BulkString(errors[code].text)
		out.Int(errors[code].at / 1000)
	}
	s.replyWaits(out)
}

// replyWaits writes the field "waits".
func (s *stats) replyWaits(out command.Reply) {
	out.BulkString("waits")
	out.Map(len(s.waits.By))
	for cause, w := range s.waits.By {
		out.BulkString(delay.Cause(cause).String())
		out.Map(3)
		out.BulkString("usec")
		out.Int(w.Total / 1000)
		out.BulkString("max_usec")
		out.Int(w.Max / 1000)
		out.BulkString("over_1ms")
		out.Int(w.Long)
	}
}

// replyShort replies what tells two versions of a function apart.
func (s *stats) replyShort(out command.Reply) {
	failed := uint64(0)
	for _, f := range s.errors {
		failed += f.count
	}
	out.Map(5)
	out.BulkString("calls")
	out.Int(int64(s.usage.Calls))
	out.BulkString("errors")
	out.Int(int64(failed))
	for _, p := range []struct {
		name  string
		nanos int64
	}{{"p50_usec", s.percentile(50)}, {"p99_usec", s.percentile(99)}, {"max_usec", s.max}} {
		out.BulkString(p.name)
		out.Double(float64(p.nanos) / 1000)
	}
}

// percentile returns the run time, in ns, that this percentage of the runs did not exceed.
func (s *stats) percentile(percent float64) int64 { return min(s.usage.Percentile(percent), s.max) }

// describedEffort is what it costs to describe a script, in the bytes that Keyspace.YieldPoint counts.
const describedEffort = 4 << 10

// scriptList describes the cached scripts. SCRIPT LIST
func (r *Runtime) scriptList(c *command.Ctx) error {
	r.useScripts()
	scripts := slices.SortedFunc(maps.Values(r.scripts.bySHA), func(a, b *script) int { return strings.Compare(a.sha, b.sha) })
	c.Reply.Array(len(scripts))
	for _, s := range scripts {
		c.KS.YieldPoint(describedEffort)
		c.Reply.Map(7)
		c.Reply.BulkString("sha1")
		c.Reply.BulkString(s.sha)
		c.Reply.BulkString("name")
		c.Reply.BulkString(r.title(c, s))
		c.Reply.BulkString("size")
		c.Reply.Int(int64(len(s.source)))
		c.Reply.BulkString("loaded")
		c.Reply.Bool(s.lru == nil)
		c.Reply.BulkString("last_use")
		c.Reply.Int(s.stats.lastUse / 1000)
		c.Reply.BulkString("deployed")
		c.Reply.Int(r.names.bySHA[s.sha].at / 1000)
		c.Reply.BulkString("purpose")
		if r.seesSource(c, s) {
			c.Reply.BulkString(s.heading().Purpose)
		} else {
			c.Reply.BulkString(redacted)
		}
	}
	return nil
}

// seesSource reports whether the client may see a script. Loaded code is shared, but the text of an EVAL often has data in it.
func (r *Runtime) seesSource(c *command.Ctx, s *script) bool {
	return s.lru == nil || c.Client.ReadsAllKeys(c) || s.sender == r.userOf(c)
}

// measured finds a callback or function for statistics and profiles.
func (ld *loader) measured(name []byte) *function {
	if f := ld.libs.callbacks[strings.ToLower(string(name))]; f != nil {
		return f
	}
	return ld.function(name)
}

// userOf returns the name of the user of a call, or "".
func (vm *interpreter) userOf(c *command.Ctx) (user string) {
	if vm.opt.Caller != nil {
		user, _, _ = vm.opt.Caller(c.Client)
	}
	return user
}

// sender returns the user who has called a run, and who may therefore see its data. A callback has none.
func (r *Runtime) sender(u *run) string {
	if u.callback != nil || u.script.Callback {
		return ""
	}
	return r.userOf(&u.ctx)
}

// seesDataOf returns a function that reports whether the client may see the arguments and messages of a sender's runs.
func (r *Runtime) seesDataOf(c *command.Ctx) func(sender string) bool {
	others, user := disclose.Others(c), r.userOf(c)
	return func(sender string) bool { return others || sender != "" && sender == user }
}
