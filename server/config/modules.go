package config

// The parameters of modules, named MODULE.NAME. Files and the store are read before the libraries that declare them, so
// such a name is accepted at once, and its value is checked when the declaration comes.

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/engine/command"
)

// probabilistic declares the parameters of the bundled module bf under RedisBloom's names. The module reads the aliases.
func probabilistic() []Parameter {
	declare := func(name, initial string, v Value, summary string) Parameter {
		return Parameter{Name: name, Alias: "bf." + strings.TrimPrefix(name, "bf-"), Default: initial, Value: v, Summary: summary}
	}
	between := func(least, most int) Value { return Int{To: new(int), Min: least, Max: most} }
	return []Parameter{
		declare("bf-error-rate", "0.01", new(probability), "The default false-positive rate of a Bloom filter."),
		declare("bf-initial-size", "100", between(1, 1<<30), "The default capacity of a Bloom filter."),
		declare("bf-expansion-factor", "2", between(0, 1<<15), "The default growth factor of a Bloom filter; 0: it does not grow."),
		declare("cf-initial-size", "1024", between(4, 1<<30), "The default capacity of a cuckoo filter."),
		declare("cf-bucket-size", "2", between(1, 255), "The default number of items in a cuckoo filter's bucket."),
		declare("cf-max-iterations", "20", between(1, 1<<16-1), "The default number of swaps before a cuckoo filter grows."),
		declare("cf-expansion-factor", "1", between(0, 1<<15), "The default growth factor of a cuckoo filter; 0: it does not grow."),
		declare("cf-max-expansions", "32", between(1, 1<<16), "The number of sub-filters at which a cuckoo filter refuses inserts."),
	}
}

// timeSeries declares the parameters of the bundled module timeseries under RedisTimeSeries's names.
func timeSeries() []Parameter {
	declare := func(name, initial string, v Value, summary string) Parameter {
		return Parameter{Name: "ts-" + name, Alias: "timeseries." + name, Default: initial, Value: v, Summary: summary}
	}
	span := func() Value { return Int{To: new(int), Max: math.MaxInt} }
	oneOf := func(words string) Value { return Enum{To: new(string), Words: strings.Fields(words)} }
	return []Parameter{
		declare("retention-policy", "0", span(), "The default retention of a new time series in milliseconds; 0: forever."),
		declare("duplicate-policy", "block", oneOf("block first last min max sum"), "The duplicate policy of time series that have none."),
		declare("chunk-size-bytes", "4096", &checkedText{check: checkChunkSize}, "The default size of a time series' chunks."),
		declare("encoding", "compressed", oneOf("compressed uncompressed"), "The default encoding of a new time series."),
		declare("ignore-max-time-diff", "0", span(), "The default for the first argument of IGNORE in a new time series."),
		declare("ignore-max-val-diff", "0", &checkedText{check: checkDifference}, "The default for the second argument of IGNORE."),
		declare("compaction-policy", "", &checkedText{check: checkCompactionPolicy},
			"Rules for a time series that its first sample creates, such as avg:1h:30d;max:1d:0."),
	}
}

// checkedText is a text that a function allows.
type checkedText struct {
	text  string
	check func(string) error
}

func (v *checkedText) Set(text string) error {
	err := v.check(text)
	if err == nil {
		v.text = text
	}
	return err
}

func (v *checkedText) String() string { return v.text }

func checkChunkSize(text string) error {
	if n, err := strconv.Atoi(text); err != nil || n < 48 || n > 1<<20 || n%8 != 0 {
		return Error("argument must be a multiple of 8 between 48 and 1048576")
	}
	return nil
}

func checkDifference(text string) error {
	if f, err := strconv.ParseFloat(text, 64); err != nil || !(f >= 0) {
		return Error("argument must be a number that is not negative")
	}
	return nil
}

func checkCompactionPolicy(text string) error {
	const span = `[1-9]\d{0,9}[msMhd]`
	for rule := range strings.FieldsFuncSeq(text, func(c rune) bool { return c == ';' }) {
		valid := `^(?i:min|max|sum|avg|count|first|last|range|twa|(std|var)\.[ps]):` + span + `:(0[msMhd]?|` + span + `)(:` + span + `)?$`
		if !regexp.MustCompile(valid).MatchString(rule) {
			return Error("a rule must be aggregator:bucket:retention[:align], with the units m (ms), s, M (minutes), h and d")
		}
	}
	return nil
}

type probability float64

func (p *probability) Set(text string) error {
	f, err := strconv.ParseFloat(text, 64)
	if err != nil || !(f > 0 && f < 1) {
		return Error("argument must be greater than 0 and less than 1")
	}
	*p = probability(f)
	return nil
}

func (p *probability) String() string { return strconv.FormatFloat(float64(*p), 'g', -1, 64) }

// libraryValue is the value of a parameter that a library declares.
type libraryValue struct {
	declared command.ModuleParameter // zero while none does
	text     string
	set      bool
	refused  error // why the declaration does not allow text
}

func (v *libraryValue) Set(text string) error {
	if check := v.declared.Check; check != nil {
		if err := check(text); err != nil {
			return err
		}
	}
	v.text, v.set, v.refused = text, true, nil
	return nil
}

func (v *libraryValue) String() string {
	if !v.set || v.refused != nil {
		return v.declared.Default
	}
	return v.text
}

// Expect is Find, but adds a parameter of the form MODULE.NAME that a library may declare later.
func (t *Table) Expect(name string) *Parameter {
	p := t.Find(name)
	if p == nil && strings.Contains(name, ".") && Quote(name) == name {
		p = &Parameter{Name: strings.ToLower(name), Value: &libraryValue{}, Apply: func() error { return nil }}
		at, _ := slices.BinarySearchFunc(t.list, p, func(a, b *Parameter) int { return cmp.Compare(a.Name, b.Name) })
		t.list, t.byName[p.Name] = slices.Insert(t.list, at, p), p
	}
	return p
}

// Declare replaces the declarations of all libraries. A value that was set outlives its declaration.
func (t *Table) Declare(list []command.ModuleParameter) {
	byName := map[string]command.ModuleParameter{}
	for _, d := range list {
		t.Expect(d.Name)
		byName[d.Name] = d
	}
	t.list = slices.DeleteFunc(t.list, func(p *Parameter) bool {
		v, ok := p.Value.(*libraryValue)
		if !ok {
			return false
		}
		v.declared, v.refused = byName[p.Name], nil
		p.initial = v.declared.Default
		if !p.Given {
			p.Start = p.initial
		}
		if v.set {
			v.refused = v.Set(v.text)
		} else if v.declared.Check == nil {
			delete(t.byName, p.Name)
			return true
		}
		return false
	})
}

// Inactive returns why the value given to a library's parameter has no effect, or nil.
func (p *Parameter) Inactive() error {
	v, ok := p.Value.(*libraryValue)
	switch {
	case !ok:
		return nil
	case v.declared.Check == nil && v.text != "":
		return Error("no library declares it")
	}
	return v.refused
}
