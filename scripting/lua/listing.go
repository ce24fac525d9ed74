package lua

// Rows: the line numbers that line hooks, coverage and Loops use. They are the lines of the source, unless a tool shows the code in
// another format. Errors always name the lines of the source, and the interpreter reads neither.

import "slices"

// SetListing makes the lines of listing the rows of p, and ends the coverage of p. It does nothing if listing has other code.
// Pass p itself to go back to its own lines.
func (p *Proto) SetListing(listing *Proto) {
	if p == listing && p.rows == nil || !slices.Equal(p.code, listing.code) {
		return
	}
	p.endCoverage()
	p.rows = listing.lines
	for i, q := range p.protos {
		q.SetListing(listing.protos[i])
	}
}

func (p *Proto) row(pc int) int {
	if pc < 0 || pc >= len(p.code) || p.rows == nil {
		return p.line(pc)
	}
	return p.rows.line(pc)
}

// Row is Line in the listing; see SetListing.
func (f Frame) Row() int { return f.t.ci[f.ci].cl.p.row(f.t.currentPC(f.ci)) }

// CurrentRow is CurrentLine in the listing; see SetListing.
func (s *State) CurrentRow() int {
	s.cur.showCalls()
	for t, i := s.cur, s.cur.depth; i > 0; i-- {
		if t.ci[i].cl != nil {
			return Frame{t: t, ci: i}.Row()
		}
	}
	return 0
}
