package disk

// The ledger is what the service must contain, given its replies.

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

// contents is a value of any type: the fields of a hash, the members of a set or sorted set with "" or their scores, a list's
// elements by index, or a string under "". It is empty if the key does not exist, and is never changed once it is in the ledger.
type contents map[string]string

func (c contents) size() (n int) {
	for field, value := range c {
		n += len(field) + len(value)
	}
	return n
}

// A key's name begins with its type, as in "hash:7".
type key struct {
	db   int
	name string
}

func (k key) kind() string {
	kind, _, _ := strings.Cut(k.name, ":")
	return kind
}

// An entry lists what a key may contain. It has several alternatives after a write whose reply was lost, until the key is read.
type entry struct {
	may      []contents
	expiring bool   // it may disappear at any time, and is not written again
	last     string // the last write and its reply
}

type ledger struct {
	*service
	entries map[key]*entry
	keys    []key // in the order of their creation, so that a seed chooses the same ones
}

// A write is a command or a transaction on one key.
type write struct {
	key      key
	commands [][]string
	after    contents
	removes  bool // a full disk is no reason to refuse it
	expires  bool // it gives the key a short TTL
}

func (l *ledger) entry(k key) *entry {
	if l.entries[k] == nil {
		l.entries[k], l.keys = &entry{may: []contents{nil}}, append(l.keys, k)
	}
	return l.entries[k]
}

// in runs commands in a database.
func (l *ledger) in(db int, commands ...[]string) []result {
	l.t.Helper()
	l.must("SELECT", strconv.Itoa(db))
	return l.pipeline(commands...)
}

// record notes the result of a write, and reports whether the write was accepted. disturbed says that a node is being stopped.
func (l *ledger) record(w write, r result, disturbed bool) bool {
	l.t.Helper()
	e := l.entry(w.key)
	e.last = brief(w.commands[len(w.commands)/2]) + ": " + brief([]string{r.String()[:min(len(r.String()), 100)]})
	switch {
	case r.err == nil:
		e.may, e.expiring = []contents{w.after}, e.expiring || w.expires
	case r.unknown() && (disturbed || l.group != nil):
		e.may, e.expiring = append(e.may, w.after), e.expiring || w.expires
	case r.redirected() && l.group != nil:
	case r.is("ERR Script killed") && (disturbed || l.group != nil): // a shutdown or step-down has stopped a preempted script
	case r.refused() && !w.removes:
	default:
		l.t.Fatalf("%s: %v", brief(w.commands[len(w.commands)/2]), r.err)
	}
	return r.err == nil
}

// outcome returns the result of a write from those of its commands.
func outcome(results []result) result {
	last := results[len(results)-1]
	if last.is("EXECABORT") {
		return results[slices.IndexFunc(results, func(r result) bool { return r.err != nil })]
	}
	return last
}

// read returns what the service has under a key.
func (l *ledger) read(k key) contents {
	l.t.Helper()
	command := map[string][]string{"string": {"GET", k.name}, "hash": {"HGETALL", k.name}, "set": {"SMEMBERS", k.name},
		"zset": {"ZRANGE", k.name, "0", "-1", "WITHSCORES"}, "list": {"LRANGE", k.name, "0", "-1"}}[k.kind()]
	r, c := l.ask(k.db, command...), contents{}
	if k.kind() == "string" && !r.IsNull() {
		c[""] = r.String()
	}
	for i, items := 0, r.Array(); i < len(items); i++ {
		switch k.kind() {
		case "list":
			c[strconv.Itoa(i)] = items[i].String()
		case "set":
			c[items[i].String()] = ""
		default:
			c[items[i].String()] = items[i+1].String()
			i++
		}
	}
	return c
}

// ask runs a read, which must be served however full the disks are.
func (l *ledger) ask(db int, command ...string) (r result) {
	l.t.Helper()
	l.within(replyTime, "a leader's reply to "+brief(command), func() bool {
		r = l.in(db, command)[0]
		return l.group == nil || !r.unknown() && !r.redirected()
	})
	if r.err != nil {
		l.t.Fatalf("%s: %v", brief(command), r.err)
	}
	return r
}

// check reads a key, which must have one of its alternatives. From then on it must keep that one.
func (l *ledger) check(k key) {
	l.t.Helper()
	e, got := l.entries[k], l.read(k)
	if e.expiring && len(got) == 0 {
		e.may = []contents{nil}
		return
	}
	i := slices.IndexFunc(e.may, func(c contents) bool { return maps.Equal(c, got) })
	if i < 0 {
		l.t.Fatalf("%s in database %d has %d elements of %d bytes, which differ from the ledger's %d of %d bytes; its last write was %s",
			k.name, k.db, len(got), got.size(), len(e.may[0]), e.may[0].size(), e.last)
	}
	e.may = e.may[i : i+1]
}

// audit checks every key, and that there are no others. It forgets the keys that do not exist.
func (l *ledger) audit() {
	l.t.Helper()
	for _, k := range l.keys {
		if l.check(k); len(l.entries[k].may[0]) == 0 {
			delete(l.entries, k)
		}
	}
	l.keys = slices.DeleteFunc(l.keys, func(k key) bool { return l.entries[k] == nil })
	for db := range databases {
		for _, name := range l.ask(db, "KEYS", "*").Array() {
			if l.entries[key{db, name.String()}] == nil {
				l.t.Fatalf("%s exists in database %d, but it was deleted or its write was refused", name, db)
			}
		}
	}
}
