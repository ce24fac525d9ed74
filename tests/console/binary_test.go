package console

import "testing"

// testBinaryKeys opens groups and keys whose names are not plain text.
func testBinaryKeys(t *testing.T, p *tab, s *site) {
	const bom, prefix = "\xef\xbb\xbf", "g\xff\n[1]*\\x41:"
	s.do(t, "SELECT 1", "MSET "+prefix+"one HYLLO "+prefix+"two 2 name plain "+bom+"name marked")
	p.open(s.url + "#/keys/1")
	p.sees("4 of 4 keys")
	p.click(`"g\xff\n`)
	p.sees("2 of 4 keys", ":two")
	p.eval("document.querySelector('tbody a').click()")
	p.sees("HYLLO")
	p.open(s.url + `#/keys/1?search=g%5Cxff*two`)
	p.sees("1 of 4 keys")

	// A byte order mark is part of the name: without it, the page would show and change another key.
	p.open(s.url + "#/keys/1/%C3%AF%C2%BB%C2%BFname")
	p.sees("marked")
}
