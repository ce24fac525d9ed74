package verify

// This file compares replies, values and TTLs.

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/engine/stream"
	"github.com/evald/evald/internal/tool/migrate"
	"github.com/evald/evald/internal/tool/monitorlog"
	"github.com/evald/evald/internal/wire/reply"
)

// location matches the parts of an error that move when a script is edited.
var location = regexp.MustCompile(` script: \S+, on @\S+$|@?user_(script|function):\d+: ?`)

// render prints a reply on one line. Replies are equal if these texts are.
func render(v reply.Value) string {
	switch {
	case v.IsNull():
		return "(nil)"
	case v.IsAggregate():
		items := make([]string, len(v.Elems))
		for i, e := range v.Elems {
			items[i] = render(e)
		}
		return "[" + strings.Join(items, ", ") + "]"
	case v.Kind == '-':
		return "(error) " + reply.Quote(location.ReplaceAllString(v.Text, ""))
	case v.Kind == '+':
		return "(status) " + reply.Quote(v.Text)
	case v.Kind == ':':
		return v.Text
	}
	return reply.Quote(v.Text)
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

// expiring reports whether a key is gone on one side, and about to expire on the other.
func (v *Verifier) expiring(s [2]snapshot, i int) bool {
	soon := func(s snapshot) bool { return s.expiry(i) >= 0 && s.ttl(i) <= v.tolerance() }
	return !v.VirtualTime && (s[0].expiry(i) == absent && soon(s[1]) || s[1].expiry(i) == absent && soon(s[0]))
}

// compareKey compares the i-th key of two snapshots. TTLs may differ by tolerance, in ms.
func (v *Verifier) compareKey(key monitorlog.Key, s [2]snapshot, i int, tolerance int64) *Difference {
	of := func(what string) string {
		return fmt.Sprintf("%s of %s in database %d", what, shorten(reply.Quote(key.Name), 200), key.DB)
	}
	a, b := s[0].expiry(i), s[1].expiry(i)
	if (a == absent) != (b == absent) || s[0].value(i).Text != s[1].value(i).Text {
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
		items = append(items, reply.Quote(string(item)))
	}
	switch {
	case value.Kind == rdb.String && !strings.HasPrefix(string(value.String), "HYLL"):
		return "string " + reply.Quote(string(value.String)), nil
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
			items = append(items, fmt.Sprintf("%q: %v", m.Name, m.Score))
		}
		slices.Sort(items)
	case value.Kind == rdb.Hash:
		text = "hash "
		slices.SortFunc(value.Fields, func(a, b rdb.Field) int { return slices.Compare(a.Name, b.Name) })
		for _, f := range value.Fields {
			items, expiries = append(items, fmt.Sprintf("%q: %q", f.Name, f.Value)), append(expiries, f.ExpireAt)
		}
	case value.Kind == rdb.Stream:
		text = "stream "
		for it := value.Stream.Range(stream.ID{}, stream.MaxID, false); it.Next(); {
			items = append(items, fmt.Sprint(it.ID()))
			for it.NextPair() {
				items = append(items, fmt.Sprintf("%q: %q", it.Name(), it.Value()))
			}
		}
		fallthrough // for its groups
	default:
		digest, err := migrate.Digest(v.Commands.Codecs(), payload)
		if err != nil {
			digest = string(payload)
		}
		items = append(items, fmt.Sprintf("digest %x", digest))
	}
	return text + strings.Join(items, ", "), expiries
}
