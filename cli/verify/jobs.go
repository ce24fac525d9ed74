package verify

// This file compares what libraries have outside the keys: registrations, waiting timers and failures. On real clocks it also runs the timers.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/internal/wire/reply"
)

const (
	// Listing takes time for each job and registration. Up to alwaysListed of them, it follows every unit. Beyond that, a unit pays for
	// listedPerUnit.
	alwaysListed  = 32
	listedPerUnit = 8
	// runWaiting runs the timers of this many keys for each registration, each up to earlyRounds times.
	maxEarly    = 1000
	earlyRounds = 10
)

// declared are the fields of TRIGGER LIST that a library's source decides. Older servers lack the last ones.
const declared = "kind db prefix schedule on retries max_lag key any_db"

// A registration is an entry of TRIGGER LIST.
type registration map[string]reply.Value

func (r registration) is(kind string) bool { return r["kind"].Text == kind }

type jobID struct {
	name, key string
	db        int64
}

// job is a waiting timer.
type job struct {
	due    int64  // Unix ms
	text   string // its arguments and attempt
	logDue int64  // on real clocks: by the log's clock, in Unix microseconds
}

// jobState is what a Server has shown of its registrations.
type jobState struct {
	listsJobs     bool
	refusal       string // of TRIGGER LIST
	registrations map[string]registration
	listedAt      int64 // the server's time, in Unix microseconds

	// From before the first call.
	initial map[string]registration
	foreign map[jobID]job
	beganAt int64
	paused  []string // by HoldJobs
}

// schedule decides when the jobs are listed, and on real clocks when they run.
type schedule struct {
	credit, cost int
	timers       map[jobID]job // of the first side
	logTime      int64         // of the last unit or job
}

func (v *Verifier) bothList() bool { return v.Servers[0].listsJobs && v.Servers[1].listsJobs }

// list updates s.registrations, unless the server has refused that before.
func (s *Server) list() error {
	if s.refusal != "" {
		return nil
	}
	s.send("TRIGGER", "LIST")
	s.send("TIME")
	replies, err := s.exchange()
	if err != nil {
		return err
	}
	if s.listsJobs = replies[0].Kind != '-'; !s.listsJobs {
		s.refusal = replies[0].Text
	}
	s.registrations = map[string]registration{}
	for _, entry := range replies[0].Elems {
		r := registration(fields(entry))
		s.registrations[r["name"].Text] = r
	}
	if now := replies[1].Elems; len(now) == 2 {
		s.listedAt = integer(now[0])*1_000_000 + integer(now[1])
	}
	if s.initial == nil {
		s.initial, s.beganAt = s.registrations, s.listedAt
		s.foreign, err = s.timers()
	}
	return err
}

// timers returns the waiting ones, without those that the server had before. It must follow list.
func (s *Server) timers() (map[jobID]job, error) {
	jobs := map[jobID]job{}
	for name, r := range s.registrations {
		for cursor := "0"; r.is("timer") && integer(r["jobs"]) > 0; {
			page, err := s.Do("TRIGGER", "JOBS", name, cursor)
			if page.Kind == '-' {
				s.listsJobs, s.refusal = false, page.Text
				return nil, nil
			} else if err != nil || len(page.Elems) != 2 {
				return nil, cmp.Or(err, fmt.Errorf("TRIGGER JOBS on %s: unexpected reply", s.Name))
			}
			for _, entry := range page.Elems[1].Elems {
				f := fields(entry)
				id, j := jobID{name, f["key"].Text, integer(f["db"])}, job{due: integer(f["due"])}
				var args []string
				for _, arg := range f["args"].Elems {
					args = append(args, reply.Quote(arg.Text))
				}
				if j.text = fmt.Sprintf("arguments [%s], attempt %s", strings.Join(args, ", "), f["attempt"].Text); s.foreign[id] != j {
					jobs[id] = j
				}
			}
			if cursor = page.Elems[0].Text; cursor == "0" {
				break
			}
		}
	}
	return jobs, nil
}

// consuming reports whether a consumer has an entry that is due.
func (s *Server) consuming() (bool, error) {
	if !s.has(func(r registration) bool { return r.is("consumer") }) {
		return false, nil
	}
	err := s.list()
	return s.has(func(r registration) bool {
		due := integer(r["next_due"])
		return r.is("consumer") && r["state"].Text == "active" && due != 0 && due <= s.listedAt/1000
	}), err
}

func (s *Server) has(test func(registration) bool) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(s.registrations)), test)
}

// HoldJobs pauses the timers and cron jobs of one side, if both are evald servers on real clocks. Call it before that side loads a
// library, and as soon as it has.
func (o *Options) HoldJobs(side int) error {
	s, other := o.Servers[side], o.Servers[1-side]
	if o.VirtualTime {
		return nil
	}
	err := s.list()
	if err == nil && other.initial == nil {
		err = other.list()
	}
	for name, r := range s.registrations {
		if err != nil || !other.listsJobs || !r.is("timer") && !r.is("cron") || r["state"].Text != "active" {
			continue
		}
		if _, err = s.doWithTwin("TRIGGER", "PAUSE", name); err == nil {
			s.paused = append(s.paused, name)
		}
	}
	return err
}

// releaseJobs ends the pauses of HoldJobs. A registration may be gone. With clean, the cron jobs that the replay has brought stay paused,
// so that the server stays empty.
func (s *Server) releaseJobs(clean bool) (stillPaused []string, _ error) {
	for _, name := range s.paused {
		if clean && s.registrations[name].is("cron") && s.initial[name] == nil {
			stillPaused = append(stillPaused, name)
		} else {
			s.send("TRIGGER", "RESUME", name)
		}
	}
	_, err := s.exchange()
	return stillPaused, err
}

// removeJobs cancels the replay's timers, and drops its dead letters.
func (s *Server) removeJobs() error {
	if !s.listsJobs {
		return nil
	} else if err := s.list(); err != nil {
		return err
	}
	jobs, err := s.timers()
	if err != nil {
		return err
	}
	for id := range jobs {
		s.send("SELECT", strconv.FormatInt(id.db, 10))
		s.send("TRIGGER", "CANCEL", id.name, id.key)
	}
	for name := range s.registrations {
		if s.added(name, "dead_letters") > 0 {
			s.send("TRIGGER", "DEAD", name, "DROP", "AFTER", strconv.FormatInt(s.beganAt, 10))
		}
	}
	return s.run("SELECT", "0")
}

// added returns by how much a counter of a registration has grown in the replay.
func (s *Server) added(name, counter string) int64 {
	return max(0, integer(s.registrations[name][counter])-integer(s.initial[name][counter]))
}

func (v *Verifier) readRegistrations() error {
	v.redeployed, v.registered = false, false
	for side, s := range v.Servers {
		if err := cmp.Or(v.HoldJobs(side), s.list()); err != nil {
			return err
		}
		v.registered = v.registered || len(s.registrations) > 0
		if s.Twin != nil {
			if err := s.Twin.list(); err != nil {
				return err
			}
		}
	}
	return nil
}

// lookAtJobs compares the jobs if it is time for that. On real clocks it then runs those that are due by a time of the log.
func (v *Verifier) lookAtJobs(micros int64) error {
	defer func() { v.logTime = max(v.logTime, micros) }()
	if v.credit += listedPerUnit; v.cost > max(v.credit, alwaysListed) || !v.registered || !v.bothList() {
		return nil
	}
	v.credit = 0
	for earliest := v.logTime; ; earliest = v.logTime + 1000 { // a timer that sets itself must let the log's time pass
		before := v.timers
		if err := v.compareJobs(); err != nil || v.VirtualTime {
			return err
		}
		var due []jobID
		for id, j := range v.timers {
			if j.logDue = before[id].logDue; before[id].due != j.due {
				j.logDue = max(earliest, v.logTime+j.due*1000-v.Servers[0].listedAt)
			}
			if v.timers[id] = j; j.logDue <= micros {
				due = append(due, id)
			}
		}
		if len(due) == 0 {
			return nil
		}
		for _, id := range v.inOrder(due)[:min(len(due), 1+v.cost/alwaysListed)] {
			v.logTime = max(v.logTime, v.timers[id].logDue)
			if err := v.runJob(id); err != nil {
				return err
			}
			delete(v.timers, id)
		}
	}
}

// inOrder sorts the ids of timers by their due time.
func (v *Verifier) inOrder(ids []jobID) []jobID {
	slices.SortFunc(ids, func(a, b jobID) int {
		x, y := v.timers[a], v.timers[b]
		return cmp.Or(cmp.Compare(x.logDue, y.logDue), cmp.Compare(x.due, y.due), strings.Compare(a.name, b.name),
			strings.Compare(a.key, b.key), cmp.Compare(a.db, b.db))
	})
	return ids
}

// runJob runs a job on both sides. One that fails is cancelled, because TRIGGER RUN uses none of its attempts.
func (v *Verifier) runJob(id jobID) error {
	return v.step(func(s *Server) error {
		if _, err := s.doWithTwin("SELECT", strconv.FormatInt(id.db, 10)); err != nil {
			return err
		}
		result, err := s.doWithTwin("TRIGGER", "RUN", id.name, id.key)
		if result.Kind == '-' && !strings.HasPrefix(result.Text, "NOPERM ") { // compareJobs finds the error
			if result, err = s.doWithTwin("TRIGGER", "CANCEL", id.name, id.key); result.Kind == '-' && s.registrations[id.name] == nil {
				return nil
			}
		}
		return err
	})
}

// runWaiting runs the cron jobs and the timers that are not due yet, and then the timers that those set. It must follow compareJobs.
func (v *Verifier) runWaiting() (ran int, _ error) {
	var crons []jobID
	for _, name := range slices.Sorted(maps.Keys(v.Servers[0].registrations)) {
		if r := v.Servers[0].registrations[name]; r.is("cron") {
			crons = append(crons, jobID{name: name, key: r["key"].Text})
		}
	}
	chosen, counts := map[jobID]bool{}, map[string]int{}
	for range earlyRounds {
		ids := slices.DeleteFunc(v.inOrder(slices.Collect(maps.Keys(v.timers))), func(id jobID) bool {
			if !chosen[id] && counts[id.name] < maxEarly {
				chosen[id] = true
				counts[id.name]++
			}
			return !chosen[id]
		})
		if ids, crons = append(ids, crons...), nil; len(ids) == 0 {
			break
		}
		for _, id := range ids {
			if err := v.runJob(id); err != nil {
				return ran, err
			}
		}
		if err := v.compareJobs(); err != nil {
			return ran, err
		}
		ran += len(ids)
	}
	return ran, nil
}

// compareJobs compares the registrations, their failures and their timers. It sets v.timers.
func (v *Verifier) compareJobs() error {
	if !v.registered || !v.bothList() {
		return nil
	}
	var timers [2]map[jobID]job
	for side, s := range v.Servers {
		err := s.list()
		if err == nil {
			timers[side], err = s.timers()
		}
		if err != nil || !s.listsJobs {
			return err
		}
	}
	a, b := v.Servers[0], v.Servers[1]
	names := slices.AppendSeq(slices.Collect(maps.Keys(a.registrations)), maps.Keys(b.registrations))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		v.compareRegistration(name)
	}
	v.timers, v.cost = timers[0], len(names)/2+max(len(timers[0])+len(a.foreign), len(timers[1])+len(b.foreign))
	var differing []jobID
	for _, side := range timers {
		for id := range side {
			if x, y := timers[0][id], timers[1][id]; x.text != y.text || max(x.due-y.due, y.due-x.due) > v.tolerance() {
				differing = append(differing, id)
			}
		}
	}
	for _, id := range v.inOrder(differing) {
		show := func(j job) string {
			if j.text == "" {
				return "not set"
			}
			return fmt.Sprintf("due in %d ms, %s", j.due-a.listedAt/1000, j.text)
		}
		what := fmt.Sprintf("timer %s of %s in database %d", id.name, shorten(reply.Quote(id.key), 200), id.db)
		v.differsOnce("timer "+id.name, what, show(timers[0][id]), show(timers[1][id]))
	}
	return nil
}

func (v *Verifier) compareRegistration(name string) {
	sides := [2]registration{v.Servers[0].registrations[name], v.Servers[1].registrations[name]}
	if sides[0] == nil || sides[1] == nil {
		if kinds := [2]string{sides[0]["kind"].Text, sides[1]["kind"].Text}; v.libraries[sides[0]["library"].Text+sides[1]["library"].Text] {
			v.differsOnce("", "registration of "+name, cmp.Or(kinds[0], "none"), cmp.Or(kinds[1], "none"))
		}
		return
	}
	var options, failures [2]string
	for side, s := range v.Servers {
		for field := range strings.FieldsSeq(declared) {
			if x, y := sides[0][field], sides[1][field]; x.Kind != 0 && y.Kind != 0 && v.render(x) != v.render(y) {
				options[side] = strings.TrimPrefix(options[side]+", "+field+" "+v.render(sides[side][field]), ", ")
			}
		}
		errors := s.added(name, "errors")
		if failures[side] = "none"; errors > 0 {
			failures[side] = fmt.Sprintf("%s, %d dead letters", v.quote(sides[side]["last_error"].Text), s.added(name, "dead_letters"))
		}
		if errors > 0 && v.VirtualTime { // real clocks retry at different moments
			failures[side] += fmt.Sprintf(", %d failures", errors)
		}
	}
	v.differsOnce("", "registration of "+name, options[0], options[1])
	v.differsOnce("", "last failure of "+name, failures[0], failures[1])
}

// differsOnce reports a difference if the texts have one, and it is the first of its group. The default group is what.
func (v *Verifier) differsOnce(group, what, first, second string) {
	if group = cmp.Or(group, what); first != second && !v.reported[group] {
		v.reported[group] = true
		v.report.LibraryDifferences = append(v.report.LibraryDifferences, v.afterLastCall(differ(what, first, second)))
	}
}

// reportCallbacks completes the rows of callbacks, and returns why some prove nothing.
func (v *Verifier) reportCallbacks() (gaps []string) {
	for _, s := range v.Servers {
		if strings.HasPrefix(s.refusal, "NOPERM ") && v.registered {
			gaps = append(gaps, "triggers, timers and consumers were not compared: "+s.Name+" replies "+s.refusal)
		}
	}
	s := v.Servers[1]
	for _, name := range slices.Sorted(maps.Keys(s.registrations)) {
		r := s.registrations[name]
		if row := v.rows[r["kind"].Text+" "+name]; row != nil {
			row.Errors = min(row.Passed, int(s.added(name, "errors")))
		}
		if text := r["last_error"].Text; s.added(name, "errors") > 0 && didNotRun.MatchString(text) {
			gaps = append(gaps, r["kind"].Text+" "+name+" fails with "+shorten(v.quote(text), 200))
		}
	}
	return gaps
}
