// Package config holds the parameters of redis.conf: what each one takes, its present value, and the file
// that they come from and are written to. The package changes values and nothing else. The server puts a
// change into effect.
package config

import (
	"cmp"
	"slices"
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/glob"
)

// Parameter declares one parameter of redis.conf. To add one, copy a neighbour and change the words.
type Parameter struct {
	Name    string
	Alias   string // an older name, which works too
	Default string // as redis.conf writes it
	Value   Value
	Mode    Mode
	PerNode bool   // each node of a cluster has its own value. They share all others
	Hidden  bool   // CONFIG GET shows the parameter by its full name only
	Secret  bool   // CONFIG GET does not show the value
	Summary string // one sentence
	// Credential marks a secret that Redis shows. CONFIG GET shows it only to users who may also run CONFIG SET, and so replace it.
	Credential bool
	// NoEffect says why this server has nothing to do for the parameter. The parameter is accepted, checked,
	// kept and shown all the same: configuration files, clients and test suites that name it go on. It is
	// empty for a parameter that is in force.
	NoEffect string

	// Apply puts a new value into effect. It does nothing unless the server sets it: most values are read
	// when they are needed.
	Apply func() error
	// Given reports that the configuration file or an option sets the parameter.
	Given bool
	where string // the line of the file, "" for an option
	// Stored reports that the store has a value of the parameter: CONFIG REWRITE puts it there if there is no
	// configuration file.
	Stored bool
	// Start is the value at start, before the store's.
	Start string
	// Rewritten, if set, is what Rewrite writes instead of the value.
	Rewritten *string

	initial string // Default as Value writes it
}

// Mode says who may change a parameter.
type Mode uint8

// The modes.
const (
	Mutable   Mode = iota
	Immutable      // only the configuration file and options
	Protected      // these, and CONFIG SET if enable-protected-configs allows it
)

// Table is every parameter with its present value.
type Table struct {
	Values
	// Refused has the reason for each stored value that is not in force, by the parameter's name.
	Refused map[string]error

	list   []*Parameter // by name
	byName map[string]*Parameter
}

// New returns the table with every parameter at its default. The values that the engine reads itself lie in ks.
func New(ks *engine.Keyspace) *Table {
	t := &Table{Refused: map[string]error{}, byName: map[string]*Parameter{}}
	v := &t.Values
	declared := slices.Concat(network(v), users(v), memory(v, ks), encodings(&ks.Limits), scripts(v), liveQueries(v),
		operation(v, ks), service(v), logging(v), web(v), rest(&v.REST), tracing(v), cluster(v), tls(&v.TLS),
		redisReplication(&v.Replication), probabilistic(), timeSeries(), archiving(&v.Archive),
		searchParameters(), refused(), accepted())
	for _, p := range declared {
		t.add(&p)
	}
	slices.SortFunc(t.list, func(a, b *Parameter) int { return cmp.Compare(a.Name, b.Name) })
	return t
}

func (t *Table) add(p *Parameter) {
	if err := p.Value.Set(p.Default); err != nil {
		panic("config: default of " + p.Name + ": " + err.Error())
	}
	p.initial = p.Value.String()
	p.Apply = func() error { return nil }
	t.list = append(t.list, p)
	for _, name := range []string{p.Name, p.Alias} {
		if t.byName[name] != nil {
			panic("config: two parameters are called " + name)
		}
		if name != "" {
			t.byName[name] = p
		}
	}
}

// Default gives a parameter another default.
func (t *Table) Default(name string, words ...string) error {
	p := t.Find(name)
	if err := p.Value.Set(strings.Join(words, " ")); err != nil {
		return err
	}
	p.initial = p.Value.String()
	return nil
}

// All returns the parameters by name.
func (t *Table) All() []*Parameter { return t.list }

// Find returns the parameter of that name or alias, in any case, or nil.
func (t *Table) Find(name string) *Parameter {
	if p := t.byName[name]; p != nil { // a module may read its parameters in every call
		return p
	}
	return t.byName[strings.ToLower(name)]
}

// WithoutEffect returns the names of the parameters that were set at start and have no meaning here.
func (t *Table) WithoutEffect() (names []string) {
	for _, p := range t.list {
		if p.Given && p.NoEffect != "" && !p.Hidden {
			names = append(names, p.Name)
		}
	}
	return names
}

// Match returns the parameters that CONFIG GET shows for a name or a pattern, each under the name that matches.
func (t *Table) Match(pattern string) map[string]*Parameter {
	if p := t.Find(pattern); p != nil {
		return map[string]*Parameter{pattern: p}
	}
	found := map[string]*Parameter{}
	for name, p := range t.byName {
		if !p.Hidden && glob.Match([]byte(strings.ToLower(pattern)), []byte(name)) {
			found[name] = p
		}
	}
	return found
}
