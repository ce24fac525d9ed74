package search

// The index option FILTER: an expression that decides which keys are documents. Its result depends on the key and its
// value alone, so all nodes agree. Definitions store its text, so expr.go and functions.go may only add to the language.

import (
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
)

const (
	// A filter cannot yield, so its work on one key is limited instead.
	maxFilterWork = 64 << 20 // bytes read or built
)

type indexFilter struct {
	text      string
	schema    *schema
	condition expression
	operands  []filterOperand // by column
	row       row
	work      int
	unused    command.Budget // work bounds the memory too
}

type filterOperand struct {
	source
	name    string
	numeric bool
}

func (f *indexFilter) compile(s *schema) {
	f.schema = s
	f.condition = compile(f, f.text, nil)
}

// property implements host. A name outside the schema is a hash field, or a member of the JSON root.
func (f *indexFilter) property(name string, _ bool) int {
	i := slices.IndexFunc(f.operands, func(o filterOperand) bool { return o.name == name })
	if i < 0 {
		o := filterOperand{name: name}
		if declared := f.schema.fieldOrSource(name); declared != nil {
			o.source, o.numeric = declared.source, declared.kind == numericField
		} else {
			o.source = f.schema.source(name)
		}
		i, f.operands = len(f.operands), append(f.operands, o)
	}
	return i
}

func (f *indexFilter) tick(bytes int) {
	if f.work += bytes + 1; f.work > maxFilterWork {
		fail("ERR it needs more than %d MB of text for one key", maxFilterWork>>20)
	}
}

func (f *indexFilter) hold(bytes int) { f.tick(bytes) }

func (f *indexFilter) keep(value) {}

func (f *indexFilter) pace(int) {}

func (f *indexFilter) memory() *command.Budget { return &f.unused }

func (o *filterOperand) load(r *record) value {
	if o.name == "__key" {
		return string(r.key)
	}
	if o.path != nil {
		if found := r.find(o.path); len(found) > 0 {
			return jsonValue(found[0], true)
		}
		return nil
	}
	s, ok := r.hashField(o.identifier)
	if !ok {
		return nil
	}
	if o.numeric {
		if x, ok := parseNumber(s); ok {
			return x
		}
	}
	return s
}

func (f *indexFilter) passes(r *record) bool {
	f.work, f.row.values = 0, f.row.values[:0]
	defer func() { clear(f.row.values) }()
	for i := range f.operands {
		v := f.operands[i].load(r)
		f.tick(sizeOf(v))
		f.row.values = append(f.row.values, v)
	}
	return isTrue(f.condition(&f.row))
}

// admits reports whether a key passes the index's filter. An expression that fails counts as a failure to index the key.
func (ix *index) admits(r *record) (ok bool) {
	if ix.filter == nil {
		return true
	}
	if err := try(func() { ok = ix.filter.passes(r) }); err != nil {
		ix.failures = failures{ix.failures.count + 1, "FILTER: " + strings.TrimPrefix(err.Error(), "ERR "), string(r.key)}
	}
	return ok
}
