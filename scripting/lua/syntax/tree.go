// Package syntax reads Lua source into a tree, for tools that judge code without running it. It resolves names: every
// use of a local variable leads to its declaration.
package syntax

// Node is an expression or a statement. Pos is its offset in the source.
type Node interface{ Pos() int }

// Expr is an expression.
type Expr interface {
	Node
	expr()
}

// at is the place of a node.
type at int

func (a at) Pos() int { return int(a) }

type expression struct{ at }

func (expression) expr() {}

// Variable is a local variable or parameter.
type Variable struct {
	Name string
	at
	Kind   VariableKind
	Owner  *Function // the function that declares it
	Value  Expr      // the value of its declaration, if that gives one to it alone
	Reads  []*Name
	Writes []*Name // assignments after the declaration
}

// VariableKind says how a variable is declared.
type VariableKind uint8

// The kinds.
const (
	Local VariableKind = iota
	Parameter
	LoopVariable
)

// Constant reports whether the variable keeps the value of its declaration.
func (v *Variable) Constant() bool { return v != nil && len(v.Writes) == 0 }

// The expressions.
type (
	// Name is the use of a variable, in the function In. Var is nil for a global.
	Name struct {
		expression
		Name string
		Var  *Variable
		In   *Function
	}
	// Literal is nil, true, false or "...", by its Text.
	Literal struct {
		expression
		Text string
	}
	// Number is a number.
	Number struct {
		expression
		Value float64
	}
	// String is a string.
	String struct {
		expression
		Value string
	}
	// Function is a function with its body. The whole source is a function, too.
	Function struct {
		expression
		Params []*Variable
		Vararg bool
		Body   []Stat
		Outer  *Function
	}
	// Binary is X Op Y. Its position is that of X.
	Binary struct {
		expression
		Op   string
		X, Y Expr
	}
	// Unary is Op X.
	Unary struct {
		expression
		Op string
		X  Expr
	}
	// Index is X.name or X[Key]. Its position is that of X.
	Index struct {
		expression
		X, Key Expr
	}
	// Call is Func(Args...), or Func:Method(Args...). Its position is that of Func.
	Call struct {
		expression
		Func   Expr
		Method string
		Args   []Expr
	}
	// Table is a constructor. A field without a key has a nil Key.
	Table struct {
		expression
		Fields []Field
	}
	// Paren is (X), which has one value.
	Paren struct {
		expression
		X Expr
	}
)

// Field is one entry of a constructor.
type Field struct{ Key, Value Expr }

// Stat is a statement.
type Stat interface {
	Node
	stat()
}

type statement struct{ at }

func (statement) stat() {}

// The statements.
type (
	// Declaration is local Vars = Values. With Function set it is "local function", whose body sees its own name.
	Declaration struct {
		statement
		Vars     []*Variable
		Values   []Expr
		Function bool
	}
	// Assignment is Targets = Values. "function a.b()" is one, too.
	Assignment struct {
		statement
		Targets, Values []Expr
	}
	// CallStat is a call whose results are dropped.
	CallStat struct {
		statement
		Call *Call
	}
	// Do is do Body end.
	Do struct {
		statement
		Body []Stat
	}
	// Loop is while, repeat or for. While and repeat have a Cond. For has Vars and, as Values, what stands behind "=" or "in".
	Loop struct {
		statement
		Word   string // while, repeat or for
		Cond   Expr
		Vars   []*Variable
		Values []Expr
		Body   []Stat
	}
	// If has a Cond and a Body for each branch. The Cond of else is nil.
	If struct {
		statement
		Branches []Branch
	}
	// Return is return Values.
	Return struct {
		statement
		Values []Expr
	}
	// Break is break.
	Break struct{ statement }
)

// Branch is one branch of an If.
type Branch struct {
	Cond Expr
	Body []Stat
}

// Tree is a whole source.
type Tree struct {
	Main      *Function
	Variables []*Variable // in the order of their declaration
	Globals   []*Name     // every use of a global
	Comments  []Comment
}

// Comment is a comment of one line, without its dashes.
type Comment struct {
	Start int // of the dashes
	Text  string
}
