package signature

// Matching a call against a signature. It does not allocate unless it fails.

import (
	"iter"
	"math"
	"strings"

	"github.com/evald/evald/engine/command"
)

// MaxInteger is the magnitude up to which a Lua number holds every integer.
const MaxInteger = 1 << 53

// Place says which arguments a parameter has: N of them, Step apart, from At on. N is 0 if it was left out.
//
// In a repeated option Step is 0. Each argument then has a Place after those of the parameters, with the parameter's index as N.
type Place struct{ At, N, Step int }

// Args iterates over the indexes of the arguments of parameter i.
func (s *Signature) Args(places []Place, i int) iter.Seq[int] {
	return func(yield func(int) bool) {
		p := &places[i]
		from, to := 0, p.N
		if p.Step == 0 {
			from, to = len(s.Params), len(places)
		}
		for j := from; j < to; j++ { // with only one call of yield, the caller's loop is inlined here
			at := p.At + j*p.Step
			if p.Step == 0 {
				if places[j].N != i {
					continue
				}
				at = places[j].At
			}
			if !yield(at) {
				return
			}
		}
	}
}

// Match returns the Place of each parameter in args, which begin with the command's name. It reuses dst. The error is a reply.
func (s *Signature) Match(dst []Place, args [][]byte) ([]Place, error) {
	places, _, err := s.match(dst, args)
	return places, err
}

// Matched has the results of earlier calls of Rematch that did not depend on the text of an argument. The zero value is ready for use.
type Matched struct {
	known   [knownCounts]knownPlaces // by the number of arguments, modulo knownCounts
	scratch []Place
}

// knownPlaces are those of every call with so many arguments.
type knownPlaces struct {
	args   int
	places []Place
}

const knownCounts = 8

// Known returns the places of a call with so many arguments, or nil if Rematch has to find them.
func (m *Matched) Known(args int) []Place {
	if k := &m.known[uint(args)%knownCounts]; k.args == args {
		return k.places
	}
	return nil
}

// Rematch is Match, and notes in m what holds for other calls. The places are valid until the next call of Rematch with m.
func (s *Signature) Rematch(m *Matched, args [][]byte) ([]Place, error) {
	places, read, err := s.match(m.scratch, args)
	if cap(places) > 2*maxParams { // every command would keep its longest call's
		return places, err
	}
	m.scratch = places
	if k := &m.known[len(args)%knownCounts]; err == nil && !read {
		if k.places == nil {
			k.places = make([]Place, 0, len(places)) // not nil, even without parameters
		}
		k.args, k.places = len(args), append(k.places[:0], places...)
	}
	return places, err
}

func (s *Signature) match(dst []Place, args [][]byte) (places []Place, read bool, err error) {
	var m matcher // a literal would be built on the stack and then copied
	m.s, m.args, m.at, m.places = s, args, s.words, append(dst[:0], make([]Place, len(s.Params))...)
	err = m.sequence(s.nodes)
	if err == nil && m.at != len(args) {
		err = m.syntaxError()
	}
	return m.places, m.read, err
}

type matcher struct {
	s      *Signature
	args   [][]byte
	at     int
	places []Place
	read   bool // it has looked at the text of an argument

	inOption int // the depth of the groups that a token has begun
}

func (m *matcher) syntaxError() error { return m.s.fail("syntax", command.ErrSyntax) }

// arityError is for a missing word. As in Redis, one that belongs to an option is a syntax error.
func (m *matcher) arityError() error {
	if m.inOption > 0 {
		return m.s.fail("arity", command.ErrSyntax)
	}
	return m.s.fail("arity", command.WrongArity(m.s.Name))
}

// find returns the index of argument at among words, or -1.
func (m *matcher) find(words []string, at int) int {
	for i := 0; i < len(words) && at < len(m.args); i++ {
		m.read = true
		if command.EqualFold(m.args[at], words[i]) {
			return i
		}
	}
	return -1
}

func (m *matcher) sequence(list []node) (err error) {
	for i := 0; i < len(list) && err == nil; i++ {
		switch n := &list[i]; {
		case n.width > 0:
			err = m.values(n)
		case n.option():
			err, i = m.options(list[i:n.end]), n.end-1
		case n.optional:
			if len(m.args)-m.at > n.after && m.find(n.stops, m.at) < 0 {
				err = m.group(n)
			}
		case m.at >= len(m.args):
			err = m.arityError()
		case m.find(n.starts, m.at) < 0:
			err = m.syntaxError()
		case n.token != "":
			m.at++
		default:
			err = m.group(n)
		}
	}
	return err
}

// options matches adjacent options, in any order.
func (m *matcher) options(list []node) error {
	for i := len(list) - 1; i >= 0 && m.at < len(m.args); i-- {
		if m.find(list[i].starts, m.at) >= 0 {
			if err := m.group(&list[i]); err != nil {
				return err
			}
			i = len(list)
		}
	}
	return nil
}

func (m *matcher) group(n *node) error {
	chosen := 0
	if len(n.alternatives) > 1 {
		chosen = m.find(n.starts, m.at)
		if earlier := m.places[n.first]; earlier.N > 0 && m.find(n.starts, earlier.At) != chosen {
			return m.syntaxError()
		}
		m.places[n.first] = Place{m.at, 1, 1}
	} else if n.first >= 0 {
		m.places[n.first].N = 1
	}
	if n.starts == nil {
		return m.sequence(n.alternatives[chosen])
	}
	m.inOption++
	err := m.sequence(n.alternatives[chosen])
	m.inOption--
	return err
}

func (m *matcher) values(n *node) error {
	if m.s.NoRepeats && !n.repeated && m.places[n.first].N > 0 {
		return m.syntaxError()
	}
	count := 1
	if n.counted {
		m.read = true
		given, ok := command.ParseInt(m.args[m.at-1])
		if name := m.s.Params[n.first-1].Name; !ok || given < 1 {
			return m.s.malformed(name, command.Error("ERR "+name+" must be a positive integer"))
		}
		count = int(min(given, int64(len(m.args))))
	} else if n.list {
		count = (len(m.args) - m.at - n.after + n.width - 1) / n.width
		for i := 0; n.stops != nil && i < count; i++ {
			if m.find(n.stops, m.at+i*n.width) >= 0 {
				count = i
			}
		}
	}
	if count < 1 || m.at+count*n.width > len(m.args) {
		return m.arityError()
	}
	for j := range n.width {
		if n.repeated {
			m.places[n.first+j].N++
			m.places = append(m.places, Place{At: m.at + j, N: n.first + j})
		} else {
			m.places[n.first+j] = Place{m.at + j, count, n.width}
		}
	}
	m.at += count * n.width
	return nil
}

// Word returns the argument of an Enum or Choice parameter as the syntax spells it. The error is a reply.
func (s *Signature) Word(p *Param, arg []byte) (string, error) {
	for _, w := range p.Words {
		if command.EqualFold(arg, w) {
			return w, nil
		}
	}
	return "", s.malformed(p.Name, command.Error("ERR "+p.Name+" must be one of "+strings.Join(p.Words, ", ")))
}

// Int64 converts the argument of an Int64 parameter. The error is a reply.
func (s *Signature) Int64(p *Param, arg []byte) (int64, error) {
	if n, ok := command.ParseInt(arg); ok {
		return n, nil
	}
	return 0, s.malformed(p.Name, command.Error("ERR "+p.Name+" is not an integer or out of range"))
}

// Number converts the argument of an Integer, Number or Double parameter. The error is a reply.
func (s *Signature) Number(p *Param, arg []byte) (float64, error) {
	if p.Type == Integer {
		if n, ok := command.ParseInt(arg); ok && n >= -MaxInteger && n <= MaxInteger {
			return float64(n), nil
		}
		return 0, s.malformed(p.Name, command.Error("ERR "+p.Name+" is not an integer or out of range"))
	}
	if f, ok := command.ParseFloat(arg); ok {
		return f, nil
	}
	if p.Type == Double && len(arg) <= len("-nan") && strings.EqualFold(strings.TrimLeft(string(arg), "+-"), "nan") {
		return math.NaN(), nil
	}
	return 0, s.malformed(p.Name, command.Error("ERR "+p.Name+" is not a valid number"))
}

func (s *Signature) fail(what string, standard error) error {
	if text, ok := s.Errors[what]; ok {
		return command.Error(text)
	}
	return standard
}

func (s *Signature) malformed(param string, standard error) error {
	return s.fail(param, s.fail("*", standard))
}
