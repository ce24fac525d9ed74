package migrate

// What a migration does not move. The preflight names it, and so do the last lines of every successful run.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/evald/evald/engine/attribute"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting"
)

const neverMoved = "never moved: the configuration, statistics and the connections of clients"

// An omission is something that the source has and the target does not get.
type omission struct {
	text string
	risk Risk // if the application loses work or code
}

// An inventory collects the omissions of one pair of servers.
type inventory struct {
	*Migration
	from, to survey
	linked   bool // no full sync will replace what To has
	list     []omission
}

func (v *inventory) add(found bool, risk Risk, format string, args ...any) {
	if found {
		v.list = append(v.list, omission{fmt.Sprintf(format, args...), risk})
	}
}

// omissions asks both servers. Without jobs it leaves out what can no longer be told once the roles are exchanged.
func (m *Migration) omissions(linked, jobs bool) (_ []omission, err error) {
	v := &inventory{Migration: m, linked: linked}
	if v.from, err = m.From.survey(); err != nil {
		return nil, err
	}
	if v.to, err = m.To.survey(); err != nil {
		return nil, err
	}
	v.settings()
	v.indexes()
	v.moduleData()
	v.attributes()
	err = cmp.Or(v.modules(), v.users(), v.code())
	if err == nil && jobs {
		err = v.callbacks()
	}
	return v.list, err
}

// conclude prints the omissions of a finished run, each once.
func (m *Migration) conclude(list []omission) {
	for i, o := range list {
		if slices.Index(list, o) == i {
			m.say("not moved: %s", o.text)
		}
	}
	m.say(neverMoved)
}

// settings names the parameters that change what an application sees.
func (v *inventory) settings() {
	for _, name := range []string{"maxmemory-policy", "notify-keyspace-events", "maxmemory", "timeout", "proto-max-bulk-len",
		"script-rollback", "multi-rollback", "call-id-ttl", "call-id-max-memory", "trigger-max-runtime"} {
		from, onSource := v.from.config[name]
		to, onTarget := v.to.config[name]
		v.add(onSource && from != to && (onTarget || from == "yes"), noRisk,
			"the parameter %s is %q on the source and %q on the target", name, from, to)
	}
}

func (v *inventory) indexes() {
	from, _ := v.From.do("FT._LIST") // unknown without a search module
	to, _ := v.To.do("FT._LIST")
	missing := slices.DeleteFunc(texts(from), func(name string) bool { return v.linked && slices.Contains(texts(to), name) })
	slices.Sort(missing)
	v.add(len(missing) > 0, noRisk,
		"search indexes are not copied, nor are aliases and dictionaries: create them again with FT.CREATE after the cutover: %q", missing)
}

// moduleData names what C modules keep outside keys. Only a full sync reveals it.
func (v *inventory) moduleData() {
	types := rdb.Skipped(strings.Split(v.to.info["link_skipped_types"], ","))
	for _, text := range slices.DeleteFunc(types, func(name string) bool { return name == "" || name == rdb.IndexType }).Warnings() {
		v.add(v.linked, noRisk, "%s", text)
	}
}

func (v *inventory) users() error {
	from, err := v.From.users()
	to, failed := v.To.users()
	for _, name := range slices.Sorted(maps.Keys(from)) {
		v.add(to[name] != nil && !slices.Equal(significant(from[name]), significant(to[name])), noRisk,
			"user %q has other rules or passwords on the target, and keeps them", name)
	}
	return cmp.Or(err, failed)
}

// code covers scripts and libraries.
func (v *inventory) code() error {
	v.add(v.from.info.number("number_of_cached_scripts") > 0, noRisk, "cached scripts: clients must load them again on NOSCRIPT")
	if !v.from.isEvald() {
		return nil
	}
	called := v.from.info["cmdstat_fcall"] != "" || v.from.info["cmdstat_fcall_ro"] != ""
	v.add(called && !v.to.isEvald(), noRisk,
		"evald's bundled functions are not replicated: if clients call them, run evald scripts load against %s first", v.From.Addr)
	libraries, err := v.From.do("FUNCTION", "LIST")
	if err != nil || len(libraries.Array()) == 0 {
		return err
	}
	var ports map[string]bool
	if !v.to.isEvald() {
		if ports, err = v.ports(); err != nil {
			return err
		}
	}
	var older []string
	for _, item := range libraries.Array() {
		name := respclient.Fields(item)["library_name"].String()
		from, _ := v.From.do("FUNCTION", "VERSIONS", name)
		to, _ := v.To.do("FUNCTION", "VERSIONS", name) // refused if it lacks the library or the command
		if len(from.Array()) > max(1, len(to.Array())) && !ports[name] {
			older = append(older, name)
		}
	}
	slices.Sort(older)
	v.add(len(older) > 0 && (v.linked || !v.medium().Holds(attribute.Versions)), noRisk,
		"earlier versions of the libraries %q, which FUNCTION ROLLBACK needs", older)
	if v.to.isEvald() {
		return nil
	}
	payload, err := v.From.do("FUNCTION", "DUMP")
	if err != nil {
		return err
	}
	_, leftOut, err := scripting.PortableLibraries(payload.Bytes(), v.to.dialect())
	leftOut = slices.DeleteFunc(leftOut, func(text string) bool {
		name, _, _ := strings.Cut(text, ":")
		return ports[name]
	})
	v.add(len(leftOut) > 0, riskLibraries, "libraries that use evald's extensions: %q", leftOut)
	return err
}

// callbacks covers jobs, dead letters, call ids, owners and pauses.
func (v *inventory) callbacks() error {
	from, err := v.From.registrations()
	to, failed := v.To.registrations()
	if err := cmp.Or(err, failed); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(to)) {
		a, b := from[name], to[name]
		v.add(a.state != "" && a.state != "paused" && b.state == "paused", noRisk,
			"%q is paused only on the target: see TRIGGER RESUME", name)
		v.add(a.owner == "default" && b.owner != "" && b.owner != a.owner, noRisk,
			"%q runs as user default on the source and as %q on the target: see TRIGGER OWNER", name, b.owner)
	}
	if v.from.carriesJobs() && v.to.carriesJobs() {
		return nil
	}
	const why = "only a link between two evalds of 0.3 or later carries them"
	var letters int64
	for _, name := range slices.Sorted(maps.Keys(from)) {
		r := from[name]
		letters += r.letters
		v.add(r.jobs > 0 && r.kind != "cron", riskJobs, "%d waiting job(s) of the %s %q would never run: %s", r.jobs, r.kind, name, why)
	}
	v.add(letters > 0, noRisk, "%d dead letter(s): %s", letters, why)
	n := v.from.info.number("call_ids")
	v.add(n > 0, noRisk, "%d call id(s), so a call that is retried across the cutover may run twice: %s", n, why)
	for _, name := range slices.Sorted(maps.Keys(to)) { // evald 0.2 keeps its jobs when it becomes a replica
		r := to[name]
		v.add(v.linked && !v.to.carriesJobs() && r.jobs > 0 && r.kind == "timer", riskJobs,
			"the removal of timers: the target still has %d of %q from before it became a replica, and would run them. "+
				"Upgrade it, or send it REPLICAOF NO ONE and start over with --replace", r.jobs, name)
	}
	return nil
}
