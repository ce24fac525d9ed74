package module

// The pages of MODULE INSPECT. A row is a map, so each names its own columns.

import (
	"math"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/table"
)

const (
	defaultPageRows = 100
	pageBytes       = 256 << 10 // a page ends with the row that reaches them
	cellBytes       = 1024      // that are shown of a longer string, list or vector
	labelBytes      = 4096      // that are shown of a name or description. A library or RESTORE can make them of any length
	replyOverhead   = 24        // about the bytes of a number, or around a string
	pageEntries     = 3         // what begin and end add to a map
)

// A page writes rows until it has count of them, or is full.
type page struct {
	out                 command.Reply
	from, count, offset int // the options of the call
	rows, spent         int
	mark                int
}

func (p *page) begin() {
	p.out.BulkString("rows")
	p.mark = p.out.DeferArray()
}

// row begins a row if the page has room for another.
func (p *page) row(columns int) bool {
	if p.rows == p.count || p.spent >= pageBytes {
		return false
	}
	p.rows++
	p.out.Map(columns)
	return true
}

// end takes the number of positions that there are, and the one after this page.
func (p *page) end(size, next int) {
	p.out.EndArray(p.mark, p.rows)
	p.out.BulkString("size")
	p.out.Int(int64(size))
	p.out.BulkString("next")
	p.optional(int64(next), next < size)
}

func (p *page) optional(n int64, present bool) {
	if present {
		p.out.Int(n)
	} else {
		p.out.Nil()
	}
}

func (p *page) label(s string) {
	s = s[:min(len(s), labelBytes)]
	p.spent += len(s) + replyOverhead
	p.out.BulkString(s)
}

func (p *page) column(name string) { p.label(name[:min(len(name), cellBytes)]) }

func (p *page) number(f float64) {
	p.spent += replyOverhead
	p.out.Double(f)
}

func (p *page) integer(name string, n int64) {
	p.column(name)
	p.spent += replyOverhead
	p.out.Int(n)
}

func (p *page) text(name string, b []byte) {
	p.column(name)
	b = p.window(b, p.offset)
	p.spent += len(b) + replyOverhead
	p.out.Bulk(b)
}

// window returns the bytes of a cell to show. For a long one it begins a map, whose last value the caller writes.
func (p *page) window(b []byte, offset int) []byte {
	if len(b) <= cellBytes {
		return b
	}
	offset = min(offset, len(b))
	p.out.Map(3)
	p.integer("length", int64(len(b)))
	p.integer("offset", int64(offset))
	p.column("part")
	return b[offset:min(offset+cellBytes, len(b))]
}

func (p *page) cell(name string, typ table.Type, c table.Cell) {
	switch typ {
	case table.String:
		p.text(name, c.Bytes)
	case table.Number:
		p.column(name)
		p.number(math.Float64frombits(c.Bits))
	case table.Numbers:
		p.column(name)
		p.list(c.Bytes)
	default:
		p.integer(name, int64(c.Bits))
	}
}

// list writes the beginning of a list. Its elements differ in length, so there is no short way to a later one.
func (p *page) list(list []byte) {
	end := len(list) - len(p.window(list, 0))
	mark, n := p.out.DeferArray(), 0
	for ; len(list) > end; n++ {
		var f float64
		f, list = table.CutNumber(list)
		p.number(f)
	}
	p.out.EndArray(mark, n)
}
