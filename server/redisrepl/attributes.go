package redisrepl

// Between two evalds the link carries every attribute that attribute.Link holds. A snapshot has them as any file does, and RESTORE in its
// payload. All replicas share one stream, so the remainder has forms that Redis, Valkey and evald 0.8.0 accept and ignore:
//
//	REPLCONF capa evald-protect capa KEY capa 1|0
//	REPLCONF capa evald-rows capa PAYLOAD

import (
	"bytes"
	"slices"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/attribute"
	"github.com/evald/evald/engine/rdb"
)

// AttributesOption is an option of REPLCONF. A primary that accepts it sends all attributes, or refuses a partial sync. A client that
// only wants a snapshot says with it that evald will load that, so the values of Lua modules need no rdb callbacks.
const AttributesOption = "evald-attributes"

const (
	protectMark = "evald-protect"
	rowsMark    = "evald-rows"
)

// AddAttributes adds those that f has read to the unit, after its keys and libraries. rows is engine.Keyspace.Rows.
func (e *Encoder) AddAttributes(f *engine.Feed, rows func(prefix byte) engine.RowSource) {
	f.EachProtection(func(db int, key []byte, protected bool) {
		flag := "0"
		if protected {
			flag = "1"
		}
		e.use(db)
		e.begin("REPLCONF", 6).word("capa").word(protectMark).word("capa").bytes(key).word("capa").word(flag)
	})
	var l rdb.Libraries
	for _, name := range slices.CompactFunc(slices.SortedFunc(slices.Values(f.Rows), bytes.Compare), bytes.Equal) {
		if !attribute.Link.Adds(attribute.ID(name[0])) {
			continue
		}
		row := rdb.Row{Name: name}
		if value, ok := rows(name[0]).Row(name); ok {
			row.Value = value
		}
		l.Rows = append(l.Rows, row)
	}
	if l.Rows != nil {
		e.begin("REPLCONF", 4).word("capa").word(rowsMark).word("capa").bytes(e.converter.Libraries(l))
	}
}

// Protection returns the arguments for engine.DB.SetProtection, if a command of a Unit is that attribute.
func Protection(args [][]byte) (key []byte, protected, ok bool) {
	if len(args) != 7 || string(args[2]) != protectMark || !is(args[0], "replconf") {
		return nil, false, false
	}
	return args[4], string(args[6]) == "1", true
}

// Attributes reports whether the primary sends attributes. It is valid once the session has delivered a batch.
func (s *Session) Attributes() bool { return s.attributes }

// addFromEvald appends a command of an evald primary to the unit that begins at first.
func (b *Batch) addFromEvald(first int, args [][]byte) {
	_, _, record := Record(args)
	_, _, protection := Protection(args)
	switch last := len(b.commands) - 1; {
	case len(args) == 5 && string(args[2]) == rowsMark && is(args[0], "replconf"):
		b.commands = append(b.commands, [][]byte{[]byte("FUNCTION"), []byte("RESTORE"), args[4]})
	case last >= first && replacesLibraries(args) && replacesLibraries(b.commands[last]):
		b.commands[last] = args // the smaller set is for Redis. Here it would delete libraries, and their owners with them
	case record, protection, !isControl(args):
		b.commands = append(b.commands, args)
	}
}

func replacesLibraries(args [][]byte) bool {
	return len(args) == 4 && is(args[0], "function") && is(args[1], "restore") && is(args[3], "flush")
}
