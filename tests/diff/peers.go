package diff

// Where one peer differs from the others, beyond what normal.go allows for all.

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/internal/testutil/redistest"
	"github.com/evald/evald/internal/wire/reply"
)

var shortTTL = regexp.MustCompile(` [EP]X [1-9]\d{0,4} `)

// fitPeer tells whether a call can be compared with the peer.
func fitPeer(peer redistest.Peer, args []string) bool {
	line := strings.ToUpper(strings.Join(args, " ")) + " "
	has := func(words ...string) bool {
		return slices.ContainsFunc(words, func(w string) bool { return strings.Contains(" "+line, " "+w+" ") })
	}
	switch {
	case peer != redistest.Redis88 && has("KEEPREF", "DELREF", "ACKED", "DIFF", "DIFF1", "ANDOR", "ONE", "AGGREGATE COUNT"):
		return false
	case !peer.Valkey && has("BITCOUNT") && len(args) == 3: // Redis needs an end
		return false
	case peer == redistest.Redis70:
		return true
	case has("ENCODING"): // see samePeer, which cannot look into scripts
		return false
	case has("SORT", "SORT_RO") && !has("ALPHA"): // they do not take "" for 0
		return false
	case has("LSET") && len(args) > 2 && len(args[2]) > 9: // they cut the index of a small list to 32 bits
		return false
	case peer.Valkey && (has("ENTRIESREAD") || has("GETEX") && len(args) > 3 || strings.Contains(line, " LIMIT -")):
		return false // it does not cap the count, checks the time before the key, and takes some negative offsets
	case peer.Valkey && slices.Contains(args, " 1"), has("LREM") && has("-9223372036854775808"): // they refuse these
		return false
	case has("INCREX", "MSETEX") && shortTTL.MatchString(line): // could expire between the two servers
		return false
	case peer.Valkey: // it refuses hexadecimal floats and unknown types
		return !strings.Contains(line, "0X") && !(has("SCAN") && has("TYPE"))
	}
	return true
}

// samePeer compares the peer's reply a with evald's reply b.
func samePeer(peer redistest.Peer, args []string, a, b reply.Value) bool {
	name := strings.ToLower(args[0])
	if peer.Valkey {
		a, b = errorCodes(a), errorCodes(b)
	}
	switch {
	case (name == "debug" || name == "object") && peer != redistest.Redis70:
		return true // their digest prints scores with fewer digits, and their encodings follow their memory layout
	case strings.HasPrefix(name, "geo") && peer == redistest.Redis88:
		a = roundCoordinates(a)
	case (name == "eval" || name == "exec") && peer == redistest.Redis88:
		// They may contain geo commands. Both sides are rounded, because their other numbers may have more decimals too.
		a, b = roundCoordinates(a), roundCoordinates(b)
	case name == "xinfo" && peer == redistest.Redis88:
		a = withoutProducers(a)
	case name == "xinfo": // Redis 7.0 and Valkey count trimmed entries as lag
		a, b = without(a, "lag", "entries-read"), without(b, "lag", "entries-read")
	}
	return same(args, a, b)
}

// roundCoordinates cuts numbers to the 17 decimals of Redis 7. Redis 8.8 prints more for coordinates near zero.
func roundCoordinates(v reply.Value) reply.Value {
	_, decimals, _ := strings.Cut(v.Text, ".")
	if f, err := strconv.ParseFloat(v.Text, 64); err == nil && len(decimals) > 17 {
		v.Text = strconv.FormatFloat(f, 'f', 17, 64)
	}
	for i, e := range v.Elems {
		v.Elems[i] = roundCoordinates(e)
	}
	return v
}

// withoutProducers removes the fields of XINFO STREAM that TestProducersAndClaims compares.
func withoutProducers(v reply.Value) reply.Value {
	return without(v, "idmp-duration", "idmp-maxsize", "pids-tracked", "iids-tracked", "iids-added", "iids-duplicates")
}

// without removes fields from a reply of XINFO.
func without(v reply.Value, names ...string) reply.Value {
	all := v.Elems
	v.Elems = nil
	for i := 0; i < len(all); i++ {
		if slices.Contains(names, all[i].Text) {
			i++
		} else {
			v.Elems = append(v.Elems, without(all[i], names...))
		}
	}
	return v
}

// errorCodes cuts the errors in v to their first word. Valkey has reworded many.
func errorCodes(v reply.Value) reply.Value {
	if v.Kind == '-' {
		v.Text, _, _ = strings.Cut(v.Text, " ")
	}
	for i, e := range v.Elems {
		v.Elems[i] = errorCodes(e)
	}
	return v
}

// sameEvents compares lists of keyspace events that are not identical.
func sameEvents(peer redistest.Peer, a, b string) bool {
	if peer.Valkey { // its name for a deletion by an expiry in the past
		return strings.ReplaceAll(a, "expired", "del") == b
	}
	// The MSETEX of Redis 8.8 sends "expire" before "set".
	return peer == redistest.Redis88 && slices.Equal(slices.Sorted(strings.Lines(a)), slices.Sorted(strings.Lines(b)))
}
