package syntax

import "slices"

// Walk calls visit for the nodes below and including n, parents first. It leaves out what is below a node for which visit
// returns false.
func Walk(n Node, visit func(Node) bool) {
	// Lua limits the nesting of all but chains such as a+b+c and a.b().c. Those grow to the left, and would overflow Go's stack.
	var short [8]Node
	chain := short[:0]
	for ; n != nil && visit(n); n = LeftOperand(n) {
		chain = append(chain, n)
	}
	for _, n := range slices.Backward(chain) {
		walkRest(n, visit)
	}
}

// LeftOperand returns the next link of such a chain: the X of a Binary or Index, or the Func of a Call. Otherwise it returns nil.
func LeftOperand(n Node) Expr {
	switch n := n.(type) {
	case *Binary:
		return n.X
	case *Index:
		return n.X
	case *Call:
		return n.Func
	}
	return nil
}

// walkRest walks what is below n, except for its LeftOperand.
func walkRest(n Node, visit func(Node) bool) {
	switch n := n.(type) {
	case *Function:
		WalkAll(n.Body, visit)
	case *Binary:
		Walk(n.Y, visit)
	case *Unary:
		Walk(n.X, visit)
	case *Index:
		Walk(n.Key, visit)
	case *Call:
		WalkAll(n.Args, visit)
	case *Table:
		for _, f := range n.Fields {
			if f.Key != nil {
				Walk(f.Key, visit)
			}
			Walk(f.Value, visit)
		}
	case *Paren:
		Walk(n.X, visit)
	case *Declaration:
		WalkAll(n.Values, visit)
	case *Assignment:
		WalkAll(n.Targets, visit)
		WalkAll(n.Values, visit)
	case *CallStat:
		Walk(n.Call, visit)
	case *Do:
		WalkAll(n.Body, visit)
	case *Loop:
		if n.Cond != nil {
			Walk(n.Cond, visit)
		}
		WalkAll(n.Values, visit)
		WalkAll(n.Body, visit)
	case *If:
		for _, b := range n.Branches {
			if b.Cond != nil {
				Walk(b.Cond, visit)
			}
			WalkAll(b.Body, visit)
		}
	case *Return:
		WalkAll(n.Values, visit)
	}
}

// WalkAll walks every node of a list.
func WalkAll[N Node](list []N, visit func(Node) bool) {
	for _, n := range list {
		Walk(n, visit)
	}
}
