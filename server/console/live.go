package console

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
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

func (s *snapshot) describe(h *history, now *reading, all []cost, names bool) {
	s.About = map[string]string{"threads": now.threadLoads()}
	for _, name := range about {
		s.About[name] = now.info[name]
	}
	s.Findings = find(h, now, all, names)
	s.Busiest = all[:min(len(all), maxBusiest)]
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
	add := func(name, label string, script bool, was, is *command.Usage, failed uint64) {
		u := since(was, is)
		if u.Calls > 0 {
			list = append(list, cost{name, label, script, float64(u.Calls) / seconds, float64(u.Nanos) / 1e9 / seconds,
				float64(u.Percentile(99)) / 1000, float64(failed) / seconds})
		}
	}
	scripts := map[string]int{}
	for i, s := range a.Scripts {
		scripts[s.Name] = i
	}
	for i := range b.Scripts {
		s, was, before := &b.Scripts[i], &command.Usage{}, uint64(0)
		if j, ok := scripts[s.Name]; ok {
			was, before = &a.Scripts[j].Usage, sum(a.Scripts[j].Errors)
		}
		add(s.Name, s.Label, true, was, &s.Usage, max(sum(s.Errors), before)-before)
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
		add(c.Name, c.Name, false, was, &c.Usage, since(was, &c.Usage).Failed)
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
func (c *Console) maySee(w http.ResponseWriter, r *http.Request, s *session) bool {
	reply, err := c.do(r, s, 0, [][]string{{"INFO", "errorstats"}})
	switch {
	case err != nil:
		fail(w, status(err), err)
	case isError(reply):
		fail(w, http.StatusForbidden, errors.New("this view requires permission to run INFO"))
	default:
		return true
	}
	return false
}

// maySeeScripts reports whether a user may know which functions and scripts there are. INFO does not name them.
func (c *Console) maySeeScripts(r *http.Request, s *session) (bool, error) {
	reply, err := c.do(r, s, 0, [][]string{{"SCRIPT", "STATS", ""}}) // of none: an error in any case
	return !bytes.Contains(reply, []byte("NOPERM")), err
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
	if !c.maySee(w, r, s) {
		return
	}
	names, err := c.maySeeScripts(r, s)
	if err != nil {
		fail(w, status(err), err)
		return
	}
	if c.streams.Add(1) > maxStreams {
		c.streams.Add(-1)
		fail(w, http.StatusServiceUnavailable, errors.New("too many pages are open"))
		return
	}
	defer c.streams.Add(-1)
	out := http.NewResponseController(w)
	out.SetWriteDeadline(time.Now().Add(lookAgain + 10*time.Second))
	w.Header().Set("Content-Type", "text/event-stream")
	fmt.Fprint(w, "retry: 1000\n\n")
	end := time.After(lookAgain)
	for {
		now, next := c.history.latest(names)
		if current, _ := c.verify(s); current != rules {
			return
		}
		if !now.Point.at.IsZero() {
			text, err := json.Marshal(now)
			if err != nil {
				return
			}
			if _, err := fmt.Fprintf(w, "data: %s\n\n", text); err != nil {
				return
			}
		}
		if out.Flush() != nil {
			return
		}
		select {
		case <-next:
		case <-s.life.Done():
			return
		case <-end:
			return
		case <-r.Context().Done():
			return
		}
	}
}
