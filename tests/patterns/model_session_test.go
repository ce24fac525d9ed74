package patterns

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

// sessionModel is one session.
type sessionModel struct {
	created, deadline, idle, expires, version int64
	fields                                    map[string]string
	flash                                     map[string]string
	from                                      string // the id before a rotation
	used                                      int64  // ms
	ownIdle                                   bool   // sess_touch chose the idle time
}

func (s *sessionModel) touch(ms int64) { s.used, s.expires = ms, min(ms+s.idle, s.deadline) }

// shorten applies the durations of a reader.
func (s *sessionModel) shorten(idle, abs int64) {
	if !s.ownIdle {
		s.idle = min(s.idle, idle)
	}
	s.deadline = min(s.deadline, s.created+abs)
	s.touch(s.used)
}

// Sessions of one user: the cap holds, no session comes back, the index is the set of live sessions.
func TestModelSessions(t *testing.T) {
	models(t, func(m *modeler) func() {
		live := map[string]*sessionModel{}
		used := 0 // ids are never used twice, so a key left over is of no account
		return func() {
			m.sometimes(8, 10)
			expire := func(now int64) int64 {
				maps.DeleteFunc(live, func(_ string, s *sessionModel) bool { return s.expires <= now/1000 || s.deadline <= now/1000 })
				return now / 1000
			}
			sid := fmt.Sprint("s", used-m.rng.IntN(6))
			first := session(sid)
			switch m.rng.IntN(12) {
			case 0, 1, 2:
				used++
				old, replace := sid, m.rng.IntN(3) == 0
				sid = fmt.Sprint("s", used)
				idle, abs, cap, policy := m.rng.Int64N(30)+1, m.rng.Int64N(60)+1, m.rng.IntN(5), pick(m, "oldest", "lru", "reject")
				function, k, args := "sess_create", session(sid), []any{sid, idle, abs, cap, policy}
				if replace {
					function, k, args = "sess_replace", append(k, first[0]), append(args, m.rng.Int64N(10))
				}
				got, now := m.timed(function, k, append(args, "n", "0")...)
				ms := expire(now)
				replaced := live[old]
				if replace {
					delete(live, old)
				}
				v := got.([]any)
				if cap > 0 && len(live) >= cap && policy == "reject" {
					m.check(got, "[0 0 0]", "create")
					if replaced != nil {
						live[old] = replaced
					}
					return
				}
				over := 0
				if cap > 0 {
					over = max(0, len(live)+1-cap)
				}
				ended := v[3:]
				if len(ended) != over {
					m.t.Fatalf("create with cap %d of %d ended %v", cap, len(live), ended)
				}
				for _, e := range ended {
					s := live[e.(string)]
					if s == nil {
						m.t.Fatalf("ended %v, which is not live", e)
					}
					delete(live, e.(string))
					for other, o := range live {
						if slices.Contains(ended, any(other)) {
							continue
						}
						if policy == "oldest" && o.created < s.created || policy == "lru" && o.expires < s.expires {
							m.t.Fatalf("%s ended %v before %v", policy, *s, *o)
						}
					}
				}
				s := &sessionModel{created: ms, deadline: ms + abs, idle: idle, version: 1,
					fields: map[string]string{"n": "0"}, flash: map[string]string{}}
				s.touch(ms)
				live[sid] = s
				m.check(v[:3], fmt.Sprintf("[1 1 %d]", s.expires), "create")
			case 3, 4, 5:
				touch := m.rng.IntN(2)
				function, args, idle, abs := "sess_get", []any{touch}, m.rng.Int64N(40)+1, m.rng.Int64N(80)+1
				if m.rng.IntN(3) > 0 {
					function, args = "sess_read", append(args, idle, abs)
				}
				got, now := m.timed(function, first, args...)
				if s := live[sid]; s != nil && function == "sess_read" {
					s.shorten(idle, abs)
				}
				ms, want := expire(now), "nil"
				if s := live[sid]; s != nil {
					if touch == 1 {
						s.touch(ms)
					}
					want = fmt.Sprintf("[%d %d %d %d%s]", s.version, s.expires-ms, s.idle, s.deadline-ms, pairs(s.fields))
				} else if v, ok := got.([]any); ok && v[0] == int64(0) {
					if s := live[v[5].(string)]; s != nil && s.from != sid {
						m.t.Fatalf("alias of %s to %v", sid, v[5])
					}
					return
				}
				m.check(sorted(got), want, "get", sid)
			case 6:
				idle := m.rng.Int64N(20)
				got, now := m.timed("sess_touch", first, idle)
				ms, want := expire(now), "[0 0]"
				if s := live[sid]; s != nil {
					if idle > 0 && idle != s.idle {
						s.idle, s.ownIdle = idle, true
					}
					s.touch(ms)
					want = fmt.Sprintf("[1 %d]", s.expires-ms)
				}
				m.check(got, want, "touch", sid)
			case 7:
				expected, name, idle := m.rng.Int64N(5)-1, pick(m, "a", "b"), pick(m, 0, m.rng.Int64N(30))
				got, now := m.timed("sess_update", first, expected, idle, 1, name, "x", 1, "n")
				ms, want := expire(now), "[-1 0]"
				if s := live[sid]; s != nil {
					if want = fmt.Sprintf("[0 %d]", s.version); expected == -1 || expected == s.version {
						s.version++
						s.idle = cmp.Or(idle, s.idle)
						s.fields[name] = "x"
						delete(s.fields, "n")
						s.touch(ms)
						want = fmt.Sprintf("[1 %d]", s.version)
					}
				}
				m.check(got, want, "update", sid, expected)
			case 8:
				function, args := "sess_destroy", []any{}
				if m.rng.IntN(2) == 0 {
					function, args = "sess_retire", append(args, m.rng.Int64N(10))
				}
				got, now := m.timed(function, first, args...)
				expire(now)
				want := 0
				if live[sid] != nil {
					want = 1
					delete(live, sid)
				}
				m.check(got, fmt.Sprint(want), "destroy", sid)
			case 9:
				used++
				to := fmt.Sprint("s", used)
				got, now := m.timed("sess_rotate", keys("s:{u}:"+sid, "s:{u}:"+to, "s:{u}:idx"), sid, to, m.rng.Int64N(10))
				expire(now)
				want := "[0 0]"
				if s := live[sid]; s != nil {
					delete(live, sid)
					s.from, live[to] = sid, s
					want = fmt.Sprintf("[1 %d]", s.version)
				}
				m.check(got, want, "rotate", sid, to)
			case 10:
				if m.rng.IntN(2) == 0 {
					got, now := m.timed("sess_flash_put", first, "f", "v")
					expire(now)
					want := 0
					if s := live[sid]; s != nil {
						want, s.flash["f"] = 1, "v"
					}
					m.check(got, fmt.Sprint(want), "flash_put", sid)
					return
				}
				got, now := m.timed("sess_flash_pop", first, "f")
				expire(now)
				want := "nil"
				if s := live[sid]; s != nil && s.flash["f"] != "" {
					want = "v"
					delete(s.flash, "f")
				}
				m.check(got, want, "flash_pop", sid)
			case 11:
				if m.rng.IntN(10) == 0 {
					got, now := m.timed("sess_destroy_all", keys("s:{u}:idx"), sid)
					expire(now)
					n := len(live)
					if live[sid] != nil {
						n--
					}
					maps.DeleteFunc(live, func(id string, _ *sessionModel) bool { return id != sid })
					m.check(got.([]any)[0], fmt.Sprint(n), "destroy_all")
					return
				}
				got, now := m.timed("sess_list", keys("s:{u}:idx"), 1000)
				expire(now)
				rows := got.([]any)
				for i := 0; i < len(rows); i += 3 {
					s := live[rows[i].(string)]
					if s == nil || rows[i+1] != s.expires || rows[i+2] != s.created {
						m.t.Fatalf("listed %v, live %v", rows[i:i+3], s)
					}
				}
				if len(rows) != 3*len(live) {
					m.t.Fatalf("%d listed, %d live", len(rows)/3, len(live))
				}
			}
		}
	})
}

func pairs(fields map[string]string) string {
	var s strings.Builder
	for _, k := range slices.Sorted(maps.Keys(fields)) {
		fmt.Fprintf(&s, " %s %s", k, fields[k])
	}
	return s.String()
}

// sorted puts the fields of sess_get in order of their names.
func sorted(reply any) any {
	v, ok := reply.([]any)
	if !ok || len(v) < 4 {
		return reply
	}
	fields := map[string]string{}
	for i := 4; i+1 < len(v); i += 2 {
		fields[v[i].(string)] = v[i+1].(string)
	}
	out := slices.Clone(v[:4])
	for _, k := range slices.Sorted(maps.Keys(fields)) {
		out = append(out, k, fields[k])
	}
	return out
}
