package server

import (
	"strconv"
	"testing"
)

// BenchmarkFigures measures how long one look of a monitoring system holds up the command loop, with 1,000 clients and
// 10,000 scripts.
func BenchmarkFigures(b *testing.B) {
	s := startServer(b, nil)
	w := newWire(b, s.Dial())
	for i := range 10_000 {
		w.do("SCRIPT LOAD " + strconv.Quote("return "+strconv.Itoa(i)))
	}
	for i := range 200 {
		w.do("EVAL " + strconv.Quote("return 'x' .. "+strconv.Itoa(i)) + " 0")
	}
	for range 1000 {
		s.Dial()
	}
	for b.Loop() {
		s.Figures()
	}
}
