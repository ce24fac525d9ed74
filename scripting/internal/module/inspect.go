package module

// MODULE INSPECT, which shows a value as it is stored. It runs no Lua, and a reply has a bounded size. See docs/operate/module-values.md.

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/datatype/vectors"
	"github.com/evald/evald/engine/reserved"
	"github.com/evald/evald/engine/table"
)

const (
	errNoTable      command.Error = "ERR the value has no such table"
	errPartNumber   command.Error = "ERR a buffer's number is from 0 to 4294967295, a map's from 1 to 4294967294, and a set's from 1 to 255"
	errInspectRange command.Error = "ERR FROM and OFFSET must not be negative, and COUNT must be positive"
)

// An inspection is one call of MODULE INSPECT.
type inspection struct {
	page
	kind, name string // of the part; "" for the summary
	value      engine.ModuleValue
	layouts    storedLayouts
}

// Inspect is MODULE INSPECT key [TABLE name | MAP n | BUFFER n | VECTORS n | TERMS] [FROM position] [COUNT count] [OFFSET bytes].
func (hs *API) Inspect(c *command.Ctx) error {
	in := inspection{page: page{out: c.Reply, count: defaultPageRows}}
	number, err := in.parse(c)
	if err != nil {
		return err
	}
	key := c.Args[2]
	if in.value, err = c.DB.Module(key, c.DB.TypeName(key, c.DB.Type(key))); err != nil {
		return err
	}
	if !in.value.Exists() {
		c.Reply.Nil()
		return nil
	}
	in.layouts = hs.storedLayouts(in.value.Type())
	switch in.kind {
	case "table":
		return in.tableRows()
	case "map":
		in.mapRows(in.value.Map(engine.MapID(number)))
	case "buffer":
		in.bufferRows(in.value.Buffer(uint32(number)))
	case "vectors":
		in.vectorRows(in.vectorSet(byte(number)))
	case "terms":
		in.termRows()
	default:
		in.summary()
	}
	return nil
}

// parse reads the arguments after the key, and returns the number of the part, if it has one.
func (in *inspection) parse(c *command.Ctx) (number int64, err error) {
	ranges := map[string][2]int64{"buffer": {0, math.MaxUint32}, "map": {1, reserved.Map - 1}, "vectors": {1, math.MaxUint8}}
	options := map[string]*int{"from": &in.from, "count": &in.count, "offset": &in.offset}
	for i := 3; i < len(c.Args); i++ {
		word := strings.ToLower(string(c.Args[i][:min(len(c.Args[i]), 8)]))
		limits, numbered := ranges[word]
		if word == "terms" && in.kind == "" {
			in.kind = word
			continue
		}
		i++
		switch {
		case i == len(c.Args):
			return 0, command.ErrSyntax
		case word == "table" && in.kind == "":
			in.kind, in.name = word, string(c.Args[i])
		case numbered && in.kind == "":
			in.kind = word
			if number, err = c.Int(i); err != nil {
				return 0, err
			} else if number < limits[0] || number > limits[1] {
				return 0, errPartNumber
			}
		case options[word] != nil:
			n, err := c.Int(i)
			if err != nil {
				return 0, err
			} else if n < 0 || n == 0 && word == "count" {
				return 0, errInspectRange
			}
			*options[word] = int(min(n, math.MaxInt64/2))
		default:
			return 0, command.ErrSyntax
		}
	}
	return number, nil
}

func (in *inspection) summary() {
	out, t := in.out, in.value.Type()
	out.Map(6 + pageEntries)
	out.BulkString("type")
	out.BulkString(t.Name)
	out.BulkString("version")
	out.Int(int64(t.Version))
	out.BulkString("declared-version")
	in.optional(int64(in.layouts.declared), in.layouts.declared >= 0)
	_, converting := in.value.Conversion()
	out.BulkString("converting")
	out.Bool(converting)
	out.BulkString("deadline")
	in.optional(in.value.Deadline(), in.value.Deadline() != 0)
	out.BulkString("fields")
	in.fields()
	in.spent = 0 // the fields have a bound of their own
	in.begin()
	position := 0
	in.parts(func(kind, name string, size int, details string) {
		if position >= in.from && in.row(4) {
			in.text("kind", []byte(kind))
			in.column("name")
			in.label(name)
			in.integer("size", int64(size))
			in.column("details")
			in.label(details)
		}
		position++
	})
	in.end(position, in.from+in.rows)
}

// fields writes the declared fields, and the strings of fields that no known layout has.
func (in *inspection) fields() {
	layout, texts := in.layouts.fields(), in.value.Map(stringFields)
	mark, n := in.out.DeferMap(), 0
	for i := range maxFields {
		text, stored := texts.Get(textKey(i))
		if i >= len(layout) && !stored {
			continue
		}
		name, typ, _ := strings.Cut(nameAt(layout, i), ":")
		switch bits := fieldBits(in.value.Buffer(0), i*fieldBytes); {
		case typ == "string" || i >= len(layout):
			in.text(name, text)
		case typ == "int64":
			in.integer(name, int64(bits))
		default:
			in.cell(name, table.Number, table.Cell{Bits: bits})
		}
		n++
	}
	in.out.EndMap(mark, n)
}

// parts calls f for the tables that the value's version declares, and for all other parts that are not empty.
func (in *inspection) parts(f func(kind, name string, size int, details string)) {
	m, declared := &in.value, in.layouts.tables()
	var listed []engine.MapID
	for _, name := range declared {
		listed = append(listed, tableID(name))
		f("table", name, m.Map(tableID(name)).Len(), in.layouts.describe(name))
	}
	for id, x := range m.Maps() {
		switch {
		case slices.Contains(listed, id):
		case id.IsTable():
			f("table", in.layouts.tableName(id), x.Len(), "")
		case id == 0:
			f("terms", "", x.Len(), "")
		case id != reserved.Map:
			f("map", strconv.Itoa(int(id)), x.Len(), "")
		default:
			for n := 1; n <= math.MaxUint8; n++ {
				if set := in.vectorSet(byte(n)); set.Len() > 0 {
					f("vectors", strconv.Itoa(n), set.Len(), describeVectors(set.Options()))
				}
			}
		}
	}
	for id, b := range m.Buffers() {
		if id != 0 {
			f("buffer", strconv.Itoa(int(id)), len(b), "")
		} else if len(b) > len(in.layouts.fields())*fieldBytes {
			f("buffer", "0", len(b), "fields of 8 bytes whose layout is not known, or the data of a built-in type")
		}
	}
}

func (in *inspection) tableRows() error {
	id, known := in.layouts.table(in.name)
	rows := in.value.Map(id)
	if rows.Len() == 0 && !known {
		return errNoTable
	}
	names := map[string][]string{} // by schema: rows differ while a conversion runs
	in.walk(rows, 0, rows.Len(), func(key, row []byte) bool {
		r := table.Read(key, row)
		if !in.row(r.Columns()) {
			return false
		}
		schema := r.Schema[:r.Len()]
		if names[string(schema)] == nil {
			names[string(schema)] = in.layouts.columns(id, schema)
			in.spent += cellBytes // that search bounds how many schemas a page has
		}
		for i, name := range names[string(schema)] {
			in.cell(name, r.Type(i), r.Cell(i))
		}
		in.spent += len(key) // finding the row has hashed all of it
		return true
	})
	return nil
}

// walk writes a page of the size entries of x that begin at the rank first.
func (in *inspection) walk(x engine.ModuleMap, first, size int, row func(key, value []byte) bool) {
	in.out.Map(pageEntries)
	in.begin()
	if in.from < size {
		x.Walk(first+in.from, false, func(key, value []byte) bool { return in.from+in.rows < size && row(key, value) })
	}
	in.end(size, in.from+in.rows)
}

func (in *inspection) mapRows(x engine.ModuleMap) {
	in.walk(x, 0, x.Len(), func(key, value []byte) bool {
		if !in.row(2) {
			return false
		}
		in.text("key", key)
		in.text("value", value)
		return true
	})
}

func (in *inspection) termRows() {
	terms := in.value.Map(0)
	in.walk(terms, 0, terms.Len(), func(term, _ []byte) bool {
		if !in.row(1) {
			return false
		}
		in.text("term", term)
		return true
	})
}

// bufferRow is the bytes of a buffer in one row.
const bufferRow = 32

func (in *inspection) bufferRows(b []byte) {
	in.out.Map(pageEntries)
	in.begin()
	at := in.from
	for ; at < len(b) && in.row(2); at += bufferRow {
		in.integer("offset", int64(at))
		in.text("bytes", b[at:min(at+bufferRow, len(b))])
	}
	in.end(len(b), at)
}

func (in *inspection) vectorSet(n byte) vectors.Set {
	return vectors.Set{Entries: in.value.Map(reserved.Map), Number: n}
}

func describeVectors(o reserved.VectorOptions) string {
	typ := [...]string{reserved.F32: "f32", reserved.I8: "i8", reserved.Bit: "bit"}[o.Type]
	metric := [...]string{reserved.Cosine: "cosine", reserved.L2: "l2", reserved.InnerProduct: "ip"}[o.Metric]
	return fmt.Sprintf("%d dimensions of type %s, metric %s, m %d, effort %d", o.Dimensions, typ, metric, o.M, o.Effort)
}

func (in *inspection) vectorRows(set vectors.Set) {
	first, _ := set.Entries.Rank(reserved.AppendVectorKey(nil, set.Number, nil))
	options := set.Options()
	in.walk(set.Entries, first, set.Len(), func(key, vector []byte) bool {
		if !in.row(2) {
			return false
		}
		in.text("id", key[reserved.VectorPrefix:])
		if options.Type == reserved.Bit || len(vector) != options.Bytes() {
			in.text("vector", vector)
		} else {
			in.column("vector")
			in.components(vector, len(vector)/max(options.Dimensions, 1))
		}
		return true
	})
}

// components writes a vector of f32, whose width is 4, or of i8.
func (in *inspection) components(vector []byte, width int) {
	width = max(width, 1)
	part := in.window(vector, in.offset/width*width)
	in.out.Array(len(part) / width)
	for component := range slices.Chunk(part, width) {
		f := float64(int8(component[0]))
		if width > 1 { // 0.1 and not 0.10000000149011612
			f, _ = strconv.ParseFloat(strconv.FormatFloat(float64(math.Float32frombits(binary.LittleEndian.Uint32(component))), 'g', -1, 32), 64)
		}
		in.number(f)
	}
}
