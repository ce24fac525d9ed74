package console

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server"
)

// snapshot is what the first page shows of the present.
type snapshot struct {
	Point    point             `json:"point"`
	Busiest  []cost            `json:"busiest"`
	Findings []finding         `json:"findings"`
	About    map[string]string `json:"about"`
}

// A sight is what a user may know beyond INFO.
type sight int

const (
	seesScripts sight = 1 << iota // the names of functions, scripts and registrations
	seesClients
	seesAll = seesScripts | seesClients
)

// cost is what a function, a script or a command has cost in the last minute.
type cost struct {
	Name   string  `json:"name"`
	Label  string  `json:"label"`  // what people call it
	Script bool    `json:"script"` // or function
	Calls  float64 `json:"calls"`  // a second
	Share  float64 `json:"share"`  // of the loop's time, 0 to 1
	P99    float64 `json:"p99"`    // us
	Failed float64 `json:"failed"` // a second
}

// about are the fields of INFO that the page's head and cards show.
var about = [...]string{"evald_version", "redis_version", "role", "uptime_in_seconds", "maxmemory", "maxmemory_policy", "maxclients",
	"tcp_port", "cluster_enabled", "connected_slaves", "master_link_status", "durable", "store_disk_free_bytes"}

func (s *snapshot) describe(h *history, now *reading, all []cost, sees sight) {
	if sees&seesScripts == 0 {
		all = slices.DeleteFunc(slices.Clone(all), func(c cost) bool { return c.Script })
	}
	s.About = map[string]string{"threads": now.threadLoads(), "databases": now.databases()}
	for _, name := range about {
		s.About[name] = now.info[name]
	}
	s.Findings = find(h, now, all, sees)
	s.Busiest = all[:min(len(all), maxBusiest)]
}

// databases lists the numbers of those that have keys, separated by commas.
func (r *reading) databases() string {
	var numbers []string
	for field := range r.info {
		if n, ok := strings.CutPrefix(field, "db"); ok && r.info.Parts(field)["keys"] != "" {
			numbers = append(numbers, n)
		}
	}
	slices.SortFunc(numbers, func(a, b string) int { return cmp.Or(len(a)-len(b), strings.Compare(a, b)) })
	return strings.Join(numbers, ",")
}

// maxBusiest is how many functions and commands a snapshot names.
const maxBusiest = 12

// costs returns what has taken time between two readings, the most first. Commands count also where a script calls them.
func costs(a, b *reading) []cost {
	seconds := b.at.Sub(a.at).Seconds()
	if seconds == 0 {
		return []cost{}
	}
	list := []cost{} // the page needs an array, not null
	add := func(name, label string, script bool, was, is *command.Usage, failed uint64, moreNanos int64) {
		u := since(was, is)
		if u.Calls > 0 || moreNanos > 0 {
			list = append(list, cost{name, label, script, float64(u.Calls) / seconds, float64(max(0,
				int64(u.Nanos)+moreNanos)) / 1e9 / seconds,
				float64(u.Percentile(99)) / 1000, float64(failed) / seconds})
		}
	}
	scripts, more := map[string]int{}, unfinished(a, b)
	for i, s := range a.Scripts {
		scripts[s.Name] = i
	}
	for i := range b.Scripts {
		s, was, before := &b.Scripts[i], &command.Usage{}, uint64(0)
		if j, ok := scripts[s.Name]; ok {
			was, before = &a.Scripts[j].Usage, sum(a.Scripts[j].Errors)
		}
		add(s.Name, s.Label, true, was, &s.Usage, max(sum(s.Errors), before)-before, more[s.Name])
		delete(more, s.Name)
	}
	for _, r := range b.Running { // in their first call
		add(r.Name, r.Label, true, &command.Usage{}, &command.Usage{}, 0, more[r.Name])
		delete(more, r.Name)
	}
	commands := map[string]*command.Usage{}
	for i := range a.Commands {
		commands[a.Commands[i].Name] = &a.Commands[i].Usage
	}
	for i := range b.Commands {
		c := &b.Commands[i]
		switch c.Name {
		case "eval", "evalsha", "fcall", "eval_ro", "evalsha_ro", "fcall_ro", "exec":
			continue // the scripts are in the list
		}
		was := commands[c.Name]
		if was == nil {
			was = &command.Usage{}
		}
		add(c.Name, c.Name, false, was, &c.Usage, since(was, &c.Usage).Failed, 0)
	}
	slices.SortFunc(list, func(a, b cost) int { return cmp.Compare(b.Share, a.Share) })
	return list
}

// sum counts the errors that say that something is wrong.
func sum(counts map[string]uint64) (n uint64) {
	for code, c := range counts {
		if isFault(code) {
			n += c
		}
	}
	return n
}

// watch reads the server's figures until ctx ends.
func (c *Console) watch(ctx context.Context) {
	tick := time.NewTicker(shortPoint)
	defer tick.Stop()
	for {
		if s := c.server.Load(); s != nil {
			if f, ok := s.Figures(); ok {
				c.history.add(newReading(time.Now(), f))
			}
		}
		c.sessions.tidy(c.sessions.now())
		for _, s := range c.sessions.all() {
			_, _ = c.verify(s) // so that an idle session does not return when its user is turned on again
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// maySee reports whether a user may see the server's figures: whoever may call INFO may.
func (c *Console) maySee(w http.ResponseWriter, s *session) bool {
	allowed := c.permits(s, "INFO")
	if !allowed {
		fail(w, http.StatusForbidden, errors.New("this view requires permission to run INFO"))
	}
	return allowed
}

// permits asks the user's rules instead of running the command, which a busy script would get refused.
func (c *Console) permits(s *session, call ...string) bool {
	return c.server.Load().Permits(userName(s.user), [][]string{call})[0]
}

func (c *Console) sightOf(s *session) (sees sight) {
	if c.permits(s, "SCRIPT", "STATS") {
		sees |= seesScripts
	}
	if c.permits(s, "CLIENT", "LIST") {
		sees |= seesClients
	}
	return sees
}

// lookAgain is how long a stream lasts before the browser must reconnect.
const lookAgain = time.Minute

// maxStreams leaves most connections of the HTTP port to health checks and monitoring.
const maxStreams = server.HTTPFiles / 2

// live sends a snapshot now, and whenever there is a new one, as server-sent events. Any change to the user ends the stream.
func (c *Console) live(w http.ResponseWriter, r *http.Request, s *session) {
	rules, err := c.verify(s)
	if err != nil {
		fail(w, status(err), err)
		return
	}
	if !c.maySee(w, s) {
		return
	}
	if c.streams.Add(1) > maxStreams {
		c.streams.Add(-1)
		fail(w, http.StatusServiceUnavailable, errors.New("too many pages are open"))
		return
	}
	defer c.streams.Add(-1)
	c.stream(w, r, s, rules, c.sightOf(s))
}

// stream writes the events of live. While there is no snapshot it sends the event "stuck", so that the page can tell a blocked event loop
// from a lost connection.
func (c *Console) stream(w http.ResponseWriter, r *http.Request, s *session, rules string, sees sight) {
	out := http.NewResponseController(w)
	w.Header().Set("Content-Type", "text/event-stream")
	send := func(format string, args ...any) bool {
		out.SetWriteDeadline(time.Now().Add(lookAgain))
		_, err := fmt.Fprintf(w, format, args...)
		return err == nil && out.Flush() == nil
	}
	for began, ok := time.Now(), send("retry: 1000\n\n"); ok && time.Since(began) < lookAgain; {
		now, next := c.history.latest(sees)
		if current, _ := c.verify(s); current != rules {
			return
		}
		if time.Since(now.Point.at) < 2*shortPoint { // the page takes it for the present
			text, err := json.Marshal(now)
			ok = err == nil && send("data: %s\n\n", text)
		}
		for waiting := true; waiting && ok; {
			select {
			case <-next:
				waiting = false
			case <-time.After(shortPoint + shortPoint/2):
				ok = send("event: stuck\ndata:\n\n")
			case <-s.life.Done():
				return
			case <-r.Context().Done():
				return
			}
		}
	}
}

// showLeader says whether another node runs the clients' scripts. Every user may know, since MOVED tells it too.
func (c *Console) showLeader(w http.ResponseWriter, _ *http.Request, _ *session) {
	leader, follows := c.server.Load().Follows()
	answer(w, map[string]any{"leader": leader, "follows": follows})
}
