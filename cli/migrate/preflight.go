package migrate

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/wire/respclient"
)

// The preflight changes nothing. It asks the target what it supports, so it works with any release on either side.

// survey is what a server says about itself.
type survey struct {
	info, config fields
	modules      []string
	fromFiles    []string      // those among them that loadmodule has loaded
	clock        time.Duration // ahead of this machine's
}

func (s *Server) survey() (v survey, err error) {
	if v.info, err = s.info("all"); err != nil {
		return v, err
	}
	if v.config, err = s.config(); err != nil {
		return v, fmt.Errorf("%w. Without administrative commands, use evald import --from", err)
	}
	modules, _ := s.do("MODULE", "LIST") // refused while it loads
	for _, module := range modules.Array() {
		switch name := respclient.Fields(module)["name"].String(); name {
		case "lua": // Valkey's scripting engine
		case "json":
			v.modules = append(v.modules, "ReJSON")
		default:
			v.modules = append(v.modules, name)
			if respclient.Fields(module)["path"].String() != "" {
				v.fromFiles = append(v.fromFiles, name)
			}
		}
	}
	now, err := s.do("TIME")
	v.clock = time.Until(time.UnixMilli(millis(now)))
	return v, err
}

func (v survey) isEvald() bool     { return v.info["evald_version"] != "" }
func (v survey) carriesJobs() bool { return v.info["link_carries_jobs"] != "" }

// major returns the first number of the Redis version.
func (v survey) major() int {
	text, _, _ := strings.Cut(v.info["redis_version"], ".")
	n, _ := strconv.Atoi(text)
	return n
}

func (v survey) String() string {
	name := "Redis " + v.info["redis_version"]
	if version := v.info["evald_version"]; version != "" {
		name = "evald " + version
	} else if version := v.info["valkey_version"]; version != "" {
		name = "Valkey " + version
	}
	return fmt.Sprintf("%s, %d keys, %s of memory", name, v.info.keys(), v.info["used_memory_human"])
}

type report struct {
	*Migration
	from, to survey
	problems int
}

func (r *report) problem(found bool, format string, args ...any) {
	if found {
		r.problems++
		r.say("problem: "+format, args...)
	}
}

func (r *report) warning(found bool, format string, args ...any) {
	if found {
		r.say("warning: "+format, args...)
	}
}

// preflight prints the report. linked says that To is a replica of From already.
func (m *Migration) preflight(linked bool) (err error) {
	r := &report{Migration: m}
	if r.from, err = m.From.survey(); err != nil {
		return err
	}
	if r.to, err = m.To.survey(); err != nil {
		return err
	}
	m.say("source %s: %v\ntarget %s: %v", m.From.Addr, r.from, m.To.Addr, r.to)
	r.checkSettings()
	if err := cmp.Or(r.checkCommands(), r.checkAccess(), r.checkUsers()); err != nil {
		return err
	}
	if r.from.major() >= 7 && r.to.major() >= 7 { // an older Redis answers a bad PSYNC with a full sync
		up := r.to.info["link_state"] == "up" || r.to.info["link_state"] == "" && r.to.info["master_link_status"] == "up"
		if err := cmp.Or(r.checkPermissions(linked && up), r.checkOmissions(linked)); err != nil {
			return err
		}
	}
	if !linked || r.to.info["link_state"] == "stopped" {
		r.checkMemory()
		if err := cmp.Or(r.checkCapacity(linked), r.checkTypes()); err != nil {
			return err
		}
	}
	if r.problems > 0 {
		return fmt.Errorf("the preflight found %d problem(s); nothing was changed", r.problems)
	}
	m.say("preflight passed")
	return nil
}

func (r *report) checkOmissions(linked bool) error {
	list, err := r.omissions(linked, true)
	for _, o := range list {
		r.risk(o.risk, true, "not moved: %s", o.text)
	}
	if r.CheckOnly {
		r.say(neverMoved)
	}
	return err
}

const advisedBacklog = 64 << 20

func (r *report) checkSettings() {
	from, to := r.from, r.to
	r.problem(from.info["run_id"] == to.info["run_id"], "source and target are the same server")
	for _, v := range []survey{from, to} {
		r.problem(v.major() < 7, "Redis %s is older than 7.0: use evald import --from", v.info["redis_version"])
		r.problem(v.isEvald() && v.info["link_state"] == "", "this release of evald cannot replicate: upgrade it")
	}
	const tlsMismatch = "tls-replication is %s on %s, which does not match the URL of %s"
	tls := func(v survey) string { return cmp.Or(v.config["tls-replication"], "no") }
	r.risk(riskTLS, (tls(to) == "yes") != r.From.TLS && r.LinkAddr == r.From.Addr, tlsMismatch, tls(to), r.To.Addr, r.From.Addr)
	r.risk(riskTLS, r.Cutover && tls(from) != tls(to), "tls-replication must be equal on both servers for the cutover")
	r.problem(r.Cutover && from.config["replica-read-only"] == "no" && from.info["evald_version"] == "",
		"replica-read-only is no on the source, so it would accept writes after the cutover")
	r.warning(from.config.number("repl-backlog-size") < advisedBacklog,
		"repl-backlog-size is %s on the source: after more writes than that, an interrupted link needs a full sync",
		from.config["repl-backlog-size"])
	skew := (from.clock - to.clock).Abs().Round(time.Millisecond)
	r.risk(riskClockSkew, skew > time.Second, "the clocks differ by %v, so keys would expire that much earlier or later", skew)
}

func (r *report) checkCapacity(linked bool) error {
	from, to := r.from, r.to
	dropsLibraries, err := r.checkLibraries()
	var dropped []string
	if to.info.keys() > 0 || to.loading() {
		dropped = append(dropped, "keys")
	}
	if dropsLibraries {
		dropped = append(dropped, "libraries")
	}
	if to.info["role"] == "slave" || to.info["link_primary"] != "" {
		dropped = append(dropped, "another primary")
	}
	r.problem(!r.Replace && !linked && len(dropped) > 0,
		"%s has %s, which the full sync would drop (--replace allows it)", r.To.Addr, strings.Join(dropped, " and "))
	for _, db := range from.info.databases() {
		r.problem(int64(db) >= to.config.number("databases"), "the source uses database %d: raise databases on the target", db)
	}
	return err
}

func (r *report) checkMemory() {
	from, to := r.from, r.to
	limit := cmp.Or(to.config.number("maxmemory"), to.info.number("total_system_memory"))
	size := from.info.number("used_memory_dataset")
	r.risk(riskMemory, limit > 0 && size > limit, "the source has %d bytes of data, and the target has memory for %d", size, limit)
}

// checkCommands looks up on the target what the source's clients have called.
func (r *report) checkCommands() error {
	request, replicated := []string{"COMMAND", "INFO", "ping"}, r.replicatedCommands()
	ours := []string{"ft._list", "trigger|list", "script|list", "function|versions", "client|no-touch"} // this tool calls these
	for _, field := range slices.Sorted(maps.Keys(r.from.info)) {
		name, ok := strings.CutPrefix(field, "cmdstat_")
		if ok && !slices.Contains(ours, name) && !replicated[name] && !strings.HasPrefix(r.from.info[field], "calls=0,") {
			request = append(request, name)
		}
	}
	here, err := r.From.do(request...)
	there, failed := r.To.do(request...)
	for i := range min(len(here.Array()), len(there.Array()), len(request)-2) {
		if spec := here.Array()[i].Array(); len(spec) > 2 && there.Array()[i].IsNull() {
			const format = "clients have called %q, which the target lacks; if they no longer do, run CONFIG RESETSTAT on the source"
			writes := slices.Contains(texts(spec[2]), "write")
			r.risk(riskMissingCommand, writes, format, request[i+2])
			r.warning(!writes, format, request[i+2])
		}
	}
	return cmp.Or(err, failed)
}

func (r *report) checkAccess() error {
	from, err := r.From.users()
	to, failed := r.To.users()
	open := func(rules []string) bool { return slices.Contains(rules, "on") && slices.Contains(rules, "nopass") }
	r.risk(riskNoLogin, err == nil && !open(from["default"]) && open(to["default"]), "the source needs a login, and the target does not")
	for _, name := range slices.Sorted(maps.Keys(to)) {
		r.warning(err == nil && from[name] == nil, "user %q exists only on the target: delete it there if it was revoked", name)
	}
	sentinels, _ := r.From.do("PUBSUB", "CHANNELS", "__sentinel__:hello")
	r.risk(riskSentinel, r.Cutover && len(sentinels.Array()) > 0,
		"a Sentinel watches the source and would undo the cutover: run SENTINEL REMOVE")
	return cmp.Or(err, failed)
}

// checkTypes counts the keys by type, and offers one of each type beyond Redis 7.0's to the target.
func (r *report) checkTypes() error {
	counts := map[string]int{}
	page := func(keys []string) error {
		types, err := r.From.pipeline(perKey(keys, "TYPE"))
		for i := 0; i < len(keys) && err == nil; i++ {
			name := types[i].String()
			counts[name]++
			if counts[name] == 1 && !strings.Contains(" none string list set zset hash stream ", " "+name+" ") {
				err = r.offer(keys[i], name)
			}
		}
		return err
	}
	for _, db := range r.from.info.databases() {
		if err := cmp.Or(r.From.run("SELECT", strconv.Itoa(db)), r.From.scan(page)); err != nil {
			return err
		}
	}
	delete(counts, "none")
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		r.say("keys of type %s: %d", name, counts[name])
	}
	return nil
}

// offer restores a value with an expiry in the past, so the target decodes it and stores nothing.
func (r *report) offer(key, typeName string) error {
	if r.replacesType(typeName) {
		return nil
	}
	payload, err := r.From.do("DUMP", key)
	if err != nil || payload.IsNull() || r.checkPort(key, payload.Bytes()) {
		return err
	}
	if err = cmp.Or(r.anyShard, r.To).run("RESTORE", rand.Text(), "1", payload.String(), "ABSTTL"); !remote.Refused(err) {
		return err
	}
	// A replica cannot be asked. Its link reports a refusal.
	replica := strings.Contains(err.Error(), "READONLY") || strings.Contains(err.Error(), "LOADING")
	advice := ""
	if _, _, isModule := rdb.ModuleType(payload.Bytes()); isModule && r.to.isEvald() && r.to.declaredType(typeName) == nil {
		advice = ". Deploy a module that declares this type"
	}
	r.risk(riskMissingType, !replica, "the target refuses key %.80q of type %s: %v%s", key, typeName, err, advice)
	return nil
}

// users returns the rules of each ACL user.
func (s *Server) users() (map[string][]string, error) {
	list, err := s.do("ACL", "LIST")
	users := map[string][]string{}
	for _, line := range texts(list) {
		if words := strings.Split(line, " "); len(words) > 2 {
			users[words[1]] = words[2:]
		}
	}
	return users, err
}

// copyUsers creates the users that To lacks: replication does not carry them. It changes no existing user.
func (m *Migration) copyUsers() error {
	from, err := m.From.users()
	to, failed := m.To.users()
	if err := cmp.Or(err, failed); err != nil {
		return err
	}
	copied := false
	for _, name := range slices.Sorted(maps.Keys(from)) {
		if to[name] != nil {
			continue
		}
		if err := m.To.run(append([]string{"ACL", "SETUSER", name}, from[name]...)...); err != nil {
			return fmt.Errorf("copy user %q: %w. Create it there, and run the command again", name, err)
		}
		copied = true
		m.say("copied user %q", name)
	}
	config, err := m.To.config()
	if copied && config["aclfile"] != "" {
		return m.To.run("ACL", "SAVE")
	}
	return err
}

// significant returns sorted rules without those that only some releases print.
func significant(rules []string) []string {
	return slices.DeleteFunc(slices.Sorted(slices.Values(rules)), func(rule string) bool {
		return rule == "sanitize-payload" || rule == "resetchannels" || rule == "alldbs"
	})
}
