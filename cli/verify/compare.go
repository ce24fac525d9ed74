package verify

// This file compares replies, values and TTLs.

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/evald/evald/bench/monitorlog"
	"github.com/evald/evald/cli/migrate"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/engine/stream"
	"github.com/evald/evald/internal/wire/reply"
)

// location matches the parts of an error that move when a script is edited. A script may also return or store one that it has caught.
var location = regexp.MustCompile(` script: (\S+, )?on @.*$|@?user_(script|function):\d+: ?`)

// redisWords returns an error as Redis words it, if Valkey says the same in other words.
var redisWords = strings.NewReplacer(
	"Unknown command called from", "Unknown Redis command called from",
	"calling command from", "calling Redis command from",
	"This Valkey command", "This Redis command",
	"argument for this call", "argument for this redis lib call",
	"ERR Command arguments must", "ERR Lua redis lib command arguments must",
).Replace

// longDouble matches the numbers that servers print differently: with 17 digits, or with as few as one of several algorithms finds.
var longDouble = regexp.MustCompile(`^-?(\d(\.\d+)?e[-+]\d+|\d+\.\d+)$`)

// quote prints a text, without what differs between equal runs.
func (v *Verifier) quote(text string) string {
	if strings.Contains(text, "user_") {
		text = location.ReplaceAllString(text, "")
	}
	if !v.VirtualTime && strings.HasPrefix(text, "ERR ") {
		text = redisWords(text)
	}
	if len(text) < 32 && !v.VirtualTime && longDouble.MatchString(text) {
		digits := len(strings.TrimLeft(strings.Replace(text, ".", "", 1), "-0"))
		if f, err := strconv.ParseFloat(text, 64); err == nil && (digits == 16 || digits == 17 || strings.Contains(text, "e")) {
			text = strconv.FormatFloat(f, 'f', -1, 64)
		}
	}
	if !v.VirtualTime && (strings.HasPrefix(text, "{") || strings.HasPrefix(text, "[")) { // cjson.encode has the order of a hash table
		sorted, err := jsontext.AppendFormat(nil, []byte(text), jsontext.ReorderRawObjects(true), jsontext.PreserveRawStrings(true),
			jsontext.AllowInvalidUTF8(true))
		if err == nil && len(sorted) == len(text) {
			text = string(sorted)
		}
	}
	return reply.Quote(text)
}

// render prints a reply on one line. Replies are equal if these texts are.
func (v *Verifier) render(r reply.Value) string {
	switch {
	case r.IsNull():
		return "(nil)"
	case r.IsAggregate():
		items := make([]string, len(r.Elems))
		for i, e := range r.Elems {
			items[i] = v.render(e)
		}
		return "[" + strings.Join(items, ", ") + "]"
	case r.Kind == '-':
		return "(error) " + v.quote(r.Text)
	case r.Kind == '+':
		return "(status) " + v.quote(r.Text)
	case r.Kind == ':':
		return r.Text
	}
	return v.quote(r.Text)
}

// differ returns a Difference that shows two texts around the place where they part.
func differ(what, a, b string) *Difference {
	const context, width = 60, 200
	at := 0
	for at < min(len(a), len(b)) && a[at] == b[at] {
		at++
	}
	if at > 2*context {
		a, b = "..."+a[at-context:], "..."+b[at-context:]
	}
	return &Difference{What: what, Results: [2]string{shorten(a, width), shorten(b, width)}}
}

func shorten(text string, width int) string {
	if len(text) > width {
		return text[:width] + "..."
	}
	return text
}

// compareKey compares the i-th key of two snapshots. TTLs may differ by tolerance, in ms.
func (v *Verifier) compareKey(key monitorlog.Key, s [2]snapshot, i int, tolerance int64) *Difference {
	of := func(what string) string {
		return fmt.Sprintf("%s of %s in database %d", what, shorten(reply.Quote(key.Name), 200), key.DB)
	}
	a, b := s[0].expiry(i), s[1].expiry(i)
	differs := (a == absent) != (b == absent) || s[0].value(i).Text != s[1].value(i).Text
	if differs {
		texts, timed := v.compareTimed(key, s, i)
		if texts != nil {
			return differ(of("value"), texts[0], texts[1])
		} else if timed && (a == absent || b == absent) {
			return nil
		}
		differs = !timed
	}
	if differs {
		first, firstTimes := v.describe(s[0], i)
		second, secondTimes := v.describe(s[1], i)
		if first != second {
			return differ(of("value"), first, second)
		}
		if !slices.EqualFunc(firstTimes, secondTimes, func(a, b int64) bool { return max(a-b, b-a) <= v.tolerance() }) {
			return differ(of("expiry of the fields"), fmt.Sprint(firstTimes), fmt.Sprint(secondTimes))
		}
	}
	if gap := s[0].ttl(i) - s[1].ttl(i); a == b || a >= 0 && b >= 0 && max(gap, -gap) <= tolerance {
		return nil
	}
	show := func(s snapshot) string {
		if s.expiry(i) < 0 {
			return "no TTL"
		}
		return fmt.Sprint(s.ttl(i), " ms")
	}
	return differ(of("TTL"), show(s[0]), show(s[1]))
}

// describe prints a value, whatever its encoding. It returns the expiry times of a hash's fields separately.
func (v *Verifier) describe(s snapshot, i int) (text string, expiries []int64) {
	if s.expiry(i) == absent {
		return "no such key", nil
	} else if s.value(i).Kind == ':' {
		return "length " + s.value(i).Text, nil
	}
	payload := []byte(s.value(i).Text)
	value, err := rdb.Decode(payload)
	if err != nil {
		return fmt.Sprintf("unreadable (%v) %q", err, payload), nil
	}
	var items []string
	for _, item := range value.Items {
		items = append(items, v.quote(string(item)))
	}
	switch {
	case value.Kind == rdb.String && !strings.HasPrefix(string(value.String), "HYLL"):
		return "string " + v.quote(string(value.String)), nil
	case value.Kind == rdb.List:
		text = "list "
	case value.Kind == rdb.Set:
		text = "set "
		slices.Sort(items)
	case value.Kind == rdb.ZSet:
		text = "zset "
		for _, m := range value.Members {
			if m.Score == 0 {
				m.Score = 0 // some encodings drop the sign of -0
			}
			items = append(items, fmt.Sprint(v.quote(string(m.Name)), ": ", m.Score))
		}
		slices.Sort(items)
	case value.Kind == rdb.Hash:
		text = "hash "
		slices.SortFunc(value.Fields, func(a, b rdb.Field) int { return slices.Compare(a.Name, b.Name) })
		for _, f := range value.Fields {
			items, expiries = append(items, v.quote(string(f.Name))+": "+v.quote(string(f.Value))), append(expiries, f.ExpireAt)
		}
	case value.Kind == rdb.Stream:
		text, items = "stream ", v.describeStream(value.Stream)
	case value.Kind == rdb.Module && v.codecs[value.Module.Name].Load != nil:
		return v.describeModule(value.Module), nil
	case value.Kind == rdb.Module && v.Commands.Codecs()[value.Module.Name].Load == nil:
		return value.Module.Name + " " + describeFields(value.Module.Fields), nil
	default:
		digest, err := migrate.Digest(v.Commands.Codecs(), payload)
		if err != nil {
			digest = string(payload)
		}
		items = append(items, fmt.Sprintf("digest %x", digest))
	}
	return text + strings.Join(items, ", "), expiries
}

// describeStream leaves out the times of deliveries, and the counts of entries read, which each version of Redis estimates differently.
func (v *Verifier) describeStream(s *stream.Stream) (items []string) {
	for it := s.Range(stream.ID{}, stream.MaxID, false); it.Next(); {
		items = append(items, fmt.Sprint(it.ID()))
		for it.NextPair() {
			items = append(items, v.quote(string(it.Name()))+": "+v.quote(string(it.Value())))
		}
	}
	items = append(items, fmt.Sprintf("%+v", s.Meta()))
	for _, g := range s.Groups() {
		items = append(items, fmt.Sprintf("group %q at %v", g.Name, g.LastID))
		for _, c := range g.Consumers() {
			items = append(items, fmt.Sprintf("consumer %q", c.Name))
		}
		var from stream.ID
		for range g.PendingCount() {
			p, _ := g.NextPending(from)
			items = append(items, fmt.Sprintf("%v delivered %d times, to %q", p.ID, p.Count, p.Owner()))
			from, _ = p.ID.Next()
		}
	}
	return items
}
