package syntax

import (
	"slices"
	"strings"

	"github.com/evald/evald/scripting/lua"
)

// Parse reads a source. The error is that of lua.State.Load, a *lua.SyntaxError as a rule. chunk is the source's name in it.
// A first line that begins with #! is no Lua, and skipped.
func Parse(source, chunk string) (*Tree, error) {
	if strings.HasPrefix(source, "#!") {
		first, _, _ := strings.Cut(source, "\n")
		source = strings.Repeat(" ", len(first)) + source[len(first):] // all places stay the same
	}
	s := lua.New()
	s.SetMaxSource(len(source))
	if _, err := s.Load(source, chunk); err != nil {
		return nil, err
	}
	return ParseValid(source), nil
}

// ParseValid is Parse for a source that Lua has accepted before.
func ParseValid(source string) *Tree {
	p := &parser{source: source, tree: &Tree{}}
	end := 0
	lua.Tokens(source, func(t lua.Token) {
		p.comments(end, t.Start)
		p.tokens = append(p.tokens, t)
		end = t.End
	})
	p.tree.Main = &Function{Vararg: true}
	p.function = p.tree.Main
	p.tree.Main.Body = p.block()
	return p.tree
}

// parser reads tokens. The source is known to be valid, so it never looks whether the expected token is there.
type parser struct {
	source   string
	tree     *Tree
	tokens   []lua.Token
	next     int
	function *Function
	scope    []*Variable // that are visible, innermost last
}

// comments keeps the comments of one line between two tokens.
func (p *parser) comments(from, to int) {
	for from < to {
		i := strings.Index(p.source[from:to], "--")
		if i < 0 {
			return
		}
		start := from + i
		text := p.source[start+2 : to]
		if closing := longComment(text); closing != "" {
			if i = strings.Index(text, closing); i < 0 {
				return
			}
			from = start + 2 + i + len(closing)
			continue
		}
		text, _, _ = strings.Cut(text, "\n")
		p.tree.Comments = append(p.tree.Comments, Comment{start, strings.TrimRight(text, "\r")})
		from = start + 2 + len(text)
	}
}

// longComment returns what ends the comment if text begins a long one.
func longComment(text string) string {
	rest, ok := strings.CutPrefix(text, "[")
	level := len(rest) - len(strings.TrimLeft(rest, "="))
	if !ok || !strings.HasPrefix(rest[level:], "[") {
		return ""
	}
	return "]" + rest[:level] + "]"
}

// is reports whether the current token is that reserved word or operator.
func (p *parser) is(text string) bool {
	t := &p.tokens[p.next]
	return t.Kind == lua.Symbol && t.Text == text
}

// accept passes the token if it is that reserved word or operator.
func (p *parser) accept(text string) bool {
	if !p.is(text) {
		return false
	}
	p.next++
	return true
}

// take passes the current token, whatever it is.
func (p *parser) take() lua.Token {
	t := p.tokens[p.next]
	p.next++
	return t
}

func (p *parser) here() at { return at(p.tokens[p.next].Start) }

func (p *parser) declare(t lua.Token, kind VariableKind) *Variable {
	v := &Variable{Name: t.Text, at: at(t.Start), Kind: kind, Owner: p.function}
	p.tree.Variables = append(p.tree.Variables, v)
	return v
}

// block reads statements up to the word that ends them. Variables that they declare are gone behind it.
func (p *parser) block() []Stat {
	outer := len(p.scope)
	list := p.statements()
	p.scope = p.scope[:outer]
	return list
}

func (p *parser) statements() (list []Stat) {
	for {
		switch t := &p.tokens[p.next]; {
		case t.Kind == lua.EndOfSource, p.is("end"), p.is("else"), p.is("elseif"), p.is("until"):
			return list
		case !p.accept(";"):
			list = append(list, p.statement())
		}
	}
}

func (p *parser) statement() Stat {
	start := statement{p.here()}
	switch {
	case p.accept("if"):
		return p.ifStatement(start)
	case p.accept("while"):
		s := &Loop{statement: start, Word: "while", Cond: p.expr()}
		p.take() // do
		s.Body = p.block()
		p.take()
		return s
	case p.accept("do"):
		s := &Do{start, p.block()}
		p.take()
		return s
	case p.accept("for"):
		return p.forStatement(start)
	case p.accept("repeat"):
		outer := len(p.scope)
		s := &Loop{statement: start, Word: "repeat", Body: p.statements()}
		p.take()
		s.Cond = p.expr() // sees the variables of the body
		p.scope = p.scope[:outer]
		return s
	case p.accept("function"):
		return p.functionStatement(start)
	case p.accept("local"):
		return p.localStatement(start)
	case p.accept("return"):
		s := &Return{statement: start}
		if t := &p.tokens[p.next]; t.Kind != lua.EndOfSource && !p.is(";") && !p.is("end") && !p.is("else") && !p.is("elseif") &&
			!p.is("until") {
			s.Values = p.exprs()
		}
		return s
	case p.accept("break"):
		return &Break{start}
	}
	return p.exprStatement(start)
}

func (p *parser) ifStatement(start statement) Stat {
	s := &If{statement: start}
	for {
		b := Branch{Cond: p.expr()}
		p.take() // then
		b.Body = p.block()
		s.Branches = append(s.Branches, b)
		if p.accept("elseif") {
			continue
		}
		if p.accept("else") {
			s.Branches = append(s.Branches, Branch{Body: p.block()})
		}
		p.take()
		return s
	}
}

func (p *parser) forStatement(start statement) Stat {
	s := &Loop{statement: start, Word: "for"}
	for {
		s.Vars = append(s.Vars, p.declare(p.take(), LoopVariable))
		if !p.accept(",") {
			break
		}
	}
	p.take() // = or in
	s.Values = p.exprs()
	p.take()
	outer := len(p.scope)
	p.scope = append(p.scope, s.Vars...)
	s.Body = p.block()
	p.scope = p.scope[:outer]
	p.take()
	return s
}

func (p *parser) functionStatement(start statement) Stat {
	var target Expr = p.name()
	method := false
	for p.is(".") || p.is(":") {
		method = p.take().Text == ":"
		t := p.take()
		target = &Index{expression{at(target.Pos())}, target, &String{expression{at(t.Start)}, t.Text}}
	}
	p.write(target)
	return &Assignment{start, []Expr{target}, []Expr{p.functionBody(start.at, method)}}
}

func (p *parser) localStatement(start statement) Stat {
	s := &Declaration{statement: start}
	if p.accept("function") {
		v := p.declare(p.take(), Local)
		p.scope = append(p.scope, v)
		v.Value = p.functionBody(start.at, false)
		s.Vars, s.Values, s.Function = []*Variable{v}, []Expr{v.Value}, true
		return s
	}
	for {
		s.Vars = append(s.Vars, p.declare(p.take(), Local))
		if !p.accept(",") {
			break
		}
	}
	if p.accept("=") {
		s.Values = p.exprs()
	}
	for i, v := range s.Vars {
		if i < len(s.Values) && (i < len(s.Values)-1 || len(s.Vars) == len(s.Values) || !Multiple(s.Values[i])) {
			v.Value = s.Values[i]
		}
	}
	p.scope = append(p.scope, s.Vars...)
	return s
}

// Multiple reports whether an expression at the end of a list can have any number of values.
func Multiple(e Expr) bool {
	if l, ok := e.(*Literal); ok {
		return l.Text == "..."
	}
	_, ok := e.(*Call)
	return ok
}

func (p *parser) exprStatement(start statement) Stat {
	first := p.suffixed()
	if call, ok := first.(*Call); ok && !p.is("=") && !p.is(",") {
		return &CallStat{start, call}
	}
	s := &Assignment{statement: start, Targets: []Expr{first}}
	for p.accept(",") {
		s.Targets = append(s.Targets, p.suffixed())
	}
	p.take() // =
	s.Values = p.exprs()
	for _, t := range s.Targets {
		p.write(t)
	}
	return s
}

// write notes that a name is assigned to. It was taken for a read before.
func (p *parser) write(target Expr) {
	n, ok := target.(*Name)
	if !ok || n.Var == nil {
		return
	}
	for i := len(n.Var.Reads) - 1; i >= 0; i-- { // it is one of the last
		if n.Var.Reads[i] == n {
			n.Var.Reads = slices.Delete(n.Var.Reads, i, i+1)
			break
		}
	}
	n.Var.Writes = append(n.Var.Writes, n)
}
