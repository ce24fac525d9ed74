package trigger

// Dead letters: events whose callback has failed for good. A record's time is its id, its key the id in decimal, and its
// value a letter in JSON.

import (
	"cmp"
	"encoding/json"
	"math"
	"slices"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/command/disclose"
	"github.com/evald/evald/engine/stream"
)

// letterStride is the distance between the ids of one shard, a power of two.
const letterStride = 256

type letter struct {
	Kind     Kind        `json:"kind"`
	Key      []byte      `json:"key"`
	Error    string      `json:"error"`
	Time     int64       `json:"time"`
	Version  int         `json:"version"`
	Attempts int         `json:"attempts"`
	Change   Change      `json:"change,omitempty"`
	Old      *savedValue `json:"old,omitempty"`
	New      *savedValue `json:"new,omitempty"`
	Args     [][]byte    `json:"args,omitempty"`
	Entry    []byte      `json:"entry,omitempty"`
	Due      int64       `json:"due,omitempty"`
	Missed   int64       `json:"missed,omitempty"`
}

// HoldsLetters reports whether a queue is one of dead letters.
func HoldsLetters(q *engine.Queue) bool { return q.Class == letterClass }

// bury stores a dead letter as part of the running unit. TrimLetters then makes room for it.
func (d *Dispatcher) bury(b *binding, e *Event, err error) {
	d.report(b, e, err, true)
	value, _ := json.Marshal(letter{Kind: b.Kind, Key: e.Key, Error: err.Error(), Time: d.ks.Now(),
		Version: d.code.Version(b.library), Attempts: e.Attempt, Change: e.Change, Old: e.Old.save(), New: e.New.save(),
		Args: e.Args, Entry: e.ID, Due: e.Due, Missed: e.Missed})
	if int64(len(value)) > d.host.MaxLetterMemory() { // it would push out all others, and then itself
		if d.mode&DryRun == 0 {
			d.dropped[b.Name]++
		}
		return
	}
	at := letterRef{d.ks.Queue(letterClass, b.Database(e), b.Name), max(d.lastLetter, d.ks.NowMicros())}
	for taken := true; taken; {
		at.id++
		if o := d.ks.Ownership(); o != nil { // letters move, so shards draw different ids
			at.id += (int64(o.Shard) - at.id) & (letterStride - 1)
		}
		_, taken = at.q.Get(at.key())
	}
	d.lastLetter = at.id
	at.q.Put(engine.Record{Key: at.key(), Value: value, Time: at.id, Place: engine.With(e.Key)})
	d.CheckLetters()
}

type letterRef struct {
	q  *engine.Queue
	id int64
}

func (r letterRef) key() []byte { return []byte(itoa(r.id)) }

// read returns the letter. One that is gone or corrupt has only an error.
func (r letterRef) read() (l letter) {
	record, _ := r.q.Get(r.key())
	if json.Unmarshal(record.Value, &l) != nil || l.Change >= Changes {
		return letter{Error: "ERR the dead letter is unreadable"}
	}
	return l
}

// letters returns the oldest count dead letters of a name whose ids are above after, oldest first.
func (d *Dispatcher) letters(name string, after, count int64) (list []letterRef) {
	keepOldest := func() {
		slices.SortFunc(list, func(a, b letterRef) int { return cmp.Compare(a.id, b.id) })
		list = list[:min(count, int64(len(list)))]
	}
	d.ks.ReadAll()
	newest := int64(math.MaxInt64) // that can be among them
	for _, q := range d.ks.Queues() {
		if q.Class != letterClass || q.Name != name {
			continue
		}
		for i := range q.Len() {
			if id := q.At(i).Time; id > after && id <= newest && !q.Foreign(i) {
				list = append(list, letterRef{q, id})
			}
			if int64(len(list))/2 > count { // a page of millions of letters must not sort them all
				keepOldest()
				newest = list[len(list)-1].id
			}
		}
	}
	keepOldest()
	return list
}

// chosenLetters returns the letters that a TRIGGER DEAD call selects: one by its id, or those within AFTER and COUNT.
func (d *Dispatcher) chosenLetters(c *command.Ctx) ([]letterRef, error) {
	name := string(c.Args[2])
	if len(c.Args) == 5 {
		id, err := c.Int(4)
		if err != nil {
			return nil, err
		}
		list := d.letters(name, id-1, 1)
		if len(list) == 0 || list[0].id != id {
			return nil, command.Error("ERR no such dead letter")
		}
		return list, nil
	}
	after, count := int64(0), int64(math.MaxInt64)
	for i := 4; i < len(c.Args); i += 2 {
		if i+1 == len(c.Args) || !c.Is(i, "after") && !c.Is(i, "count") {
			return nil, command.ErrSyntax
		}
		switch n, err := c.Int(i + 1); {
		case err != nil:
			return nil, err
		case c.Is(i, "after"):
			after = max(after, n)
		case n < 1:
			return nil, command.Error("ERR COUNT must be at least 1")
		default:
			count = n
		}
	}
	return d.letters(name, after, count), nil
}

// dead is TRIGGER DEAD name LIST | RETRY | DROP [id | [AFTER id] [COUNT count]].
func (d *Dispatcher) dead(c *command.Ctx) error {
	if !c.Is(3, "list") && !c.Is(3, "retry") && !c.Is(3, "drop") {
		return command.ErrSyntax
	}
	if err := d.known(c); err != nil {
		return err
	}
	list, err := d.chosenLetters(c)
	if err != nil {
		return err
	}
	if c.Is(3, "list") {
		c.Reply.Array(len(list))
		for i := 0; i < len(list) && !c.Reply.Full(0); i++ {
			list[i].reply(c)
		}
		return nil
	}
	if err := d.writable(); err != nil {
		return err
	}
	d.open(0, 0)
	for i, r := range list {
		if c.Is(3, "drop") {
			r.q.Delete(r.key())
		} else if err := d.retry(r); err != nil {
			return command.Error(shownError(c, err.Error()) + ", in dead letter " + itoa(r.id) + " after " + itoa(int64(i)) + " succeeded")
		}
	}
	c.Reply.Int(int64(len(list)))
	return nil
}

// retry runs the present callback for a dead letter, and removes the letter if that succeeds.
func (d *Dispatcher) retry(r letterRef) error {
	l, b := r.read(), d.byName[r.q.Name]
	if l.Kind == "" {
		return command.Error(l.Error)
	}
	if b == nil || b.Kind != l.Kind || !d.runsIn(b, r.q.DB) {
		return command.Error("ERR no " + string(l.Kind) + " " + r.q.Name + " is registered for database " + itoa(int64(r.q.DB)))
	}
	d.expire(r.q.DB, l.Key)
	return d.try(0, func() error {
		r.q.Delete(r.key())
		if l.Kind == Consumer && l.Entry == nil { // see orphan
			d.follow(b, l.Key, stream.Meta{})
			return nil
		}
		return d.deliver(b, &Event{Key: l.Key, DB: r.q.DB, Change: l.Change, Old: Value{saved: l.Old}, New: Value{saved: l.New},
			Args: l.Args, ID: l.Entry, Due: l.Due, Missed: l.Missed, Attempt: l.Attempts + 1})
	})
}

func (r letterRef) reply(c *command.Ctx) {
	l := r.read()
	key, readable := shownKey(c, l.Key)
	if !readable {
		l.Old = &savedValue{Text: []byte(disclose.Redacted)}
	}
	if !readable || l.Kind == Timer {
		l.Args = shownArgs(c, l.Args)
	}
	l.Key, l.Error = key, shownError(c, l.Error)
	fields := []any{"id", itoa(r.id), "kind", string(l.Kind), "key", l.Key, "error", l.Error, "time", l.Time,
		"version", int64(l.Version), "attempts", int64(l.Attempts)}
	switch l.Kind {
	case Trigger:
		old := cmp.Or(l.Old, &savedValue{})
		fields = append(fields, "event", l.Change.String(), "old_type", old.TypeName, "old", old.shown(),
			"truncated", old.Truncated)
	case Timer:
		fields = append(fields, "due", l.Due, "args", l.Args)
		fields = withDatabase(fields, r.q)
	case Cron:
		fields = append(fields, "due", l.Due, "missed", l.Missed)
	case Consumer:
		fields = append(fields, "entry", l.Entry, "fields", l.Args)
	}
	replyMap(c.Reply, fields...)
}

// shown returns the value in the shape of GET, LRANGE, SMEMBERS, XRANGE or HGETALL.
func (s *savedValue) shown() any {
	if s.Items == nil {
		return s.Text
	}
	var list []any
	for _, item := range s.Items {
		switch s.Type {
		case engine.TypeList:
			list = append(list, item[1])
		case engine.TypeSet:
			list = append(list, item[0])
		case engine.TypeStream:
			pairs, _ := stream.DecodePairs(nil, item[1])
			list = append(list, []any{item[0], pairs})
		default:
			list = append(list, item[0], item[1])
		}
	}
	return list
}
