package signature

// Matching a call against a signature. It does not allocate unless it fails.

import "github.com/evald/evald/command"

// MaxInteger is the magnitude up to which a Lua number holds every integer.
const MaxInteger = 1 << 53

// Place says which arguments a parameter has: N of them, Step apart, from At on. N is 0 if it was left out.
type Place struct{ At, N, Step int }

// Match returns the Place of each parameter in args, whose first is the command's name. It reuses dst. The error is a reply.
func (s *Signature) Match(dst []Place, args [][]byte) ([]Place, error) {
	dst = append(dst[:0], make([]Place, len(s.Params))...)
	at := 1
	for i := 0; i < len(s.clauses); {
		c, end := s.choose(i, args, at)
		if c == nil || !c.option() {
			i = end
		}
		if c == nil {
			continue
		}
		if c.token != "" {
			if at < len(args) && !command.EqualFold(args[at], c.token) {
				return dst, s.fail("syntax", command.ErrSyntax)
			}
			at++
		}
		n := 1
		if c.counted {
			count, ok := command.ParseInt(args[at-1])
			if name := s.Params[c.first-1].Name; !ok || count < 1 {
				return dst, s.fail(name, command.Error("ERR "+name+" must be a positive integer"))
			}
			n = int(min(count, int64(len(args))))
		} else if c.list {
			n = (len(args) - at - s.least(end) + c.width - 1) / c.width
		}
		if n < 1 || at+n*c.width > len(args) {
			return dst, s.fail("arity", command.WrongArity(s.Name))
		}
		for j := range c.width {
			dst[c.first+j] = Place{at + j, n, c.width}
		}
		if c.optional && c.width == 0 {
			dst[c.first].N = 1
		}
		at += n * c.width
	}
	if at < len(args) {
		return dst, s.fail("syntax", command.ErrSyntax)
	}
	return dst, nil
}

// choose returns the clause that args[at] begins, or nil. The candidates are those from i up to end: one clause, or
// adjacent options.
func (s *Signature) choose(i int, args [][]byte, at int) (found *clause, end int) {
	c := &s.clauses[i]
	if !c.optional {
		return c, i + 1
	}
	if c.token == "" {
		if len(args)-at <= s.least(i+1) {
			return nil, i + 1
		}
		if i+1 < len(s.clauses) && s.clauses[i+1].option() {
			if option, _ := s.choose(i+1, args, at); option != nil {
				return nil, i + 1
			}
		}
		return c, i + 1
	}
	for end = i; end < len(s.clauses) && s.clauses[end].option(); end++ {
		if at < len(args) && command.EqualFold(args[at], s.clauses[end].token) {
			found = &s.clauses[end]
		}
	}
	return found, end
}

// Number converts the argument of an Integer or Number parameter. The error is a reply.
func (s *Signature) Number(p *Param, arg []byte) (float64, error) {
	if p.Type == Integer {
		if n, ok := command.ParseInt(arg); ok && n >= -MaxInteger && n <= MaxInteger {
			return float64(n), nil
		}
		return 0, s.fail(p.Name, command.Error("ERR "+p.Name+" is not an integer or out of range"))
	}
	if f, ok := command.ParseFloat(arg); ok {
		return f, nil
	}
	return 0, s.fail(p.Name, command.Error("ERR "+p.Name+" is not a valid number"))
}

func (s *Signature) fail(what string, standard error) error {
	if text, ok := s.Errors[what]; ok {
		return command.Error(text)
	}
	return standard
}
