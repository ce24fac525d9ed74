package lua

// Long operations in pieces. A library call, a concatenation or the growth of a table may take long, so that
// the host must be called between the pieces.

import (
	"bytes"
	"runtime"
	"sync/atomic"
	"unsafe"

	"github.com/evald/evald/internal/bigcopy"
)

const (
	// pieceSize is how many bytes of a long string are processed at a time. Steps are drawn after each piece.
	pieceSize = 64 << 10
	// pieceValues is the same for the values of a table.
	pieceValues = 4096
	// pieceNodes is the same for the hash part of a table that grows: each of its elements may touch a new page.
	pieceNodes = 512
	// bigBlock is the number of bytes from which another goroutine allocates a block. Clearing the block, and
	// helping the garbage collector before, can take tens of milliseconds.
	bigBlock = 256 << 10
	// spins is how often the host is called before the run rests between two calls. Most blocks are there until then.
	spins = 192
)

// interruptible reports whether the host may be called now: a run is under way, and not inside Hold.
func (s *State) interruptible() bool { return s.running && s.held == 0 }

// draw draws n steps. The error is that of OnSlice. The caller must undo what is half done, and stop the run
// with the error.
func (s *State) draw(n int) error {
	s.steps -= int64(n)
	if s.steps > 0 || !s.interruptible() {
		return nil
	}
	return s.askHost()
}

// work is draw for callers that have nothing to undo. It stops the run itself.
func (s *State) work(n int) {
	if err := s.draw(n); err != nil {
		s.stop(err)
	}
}

// allot allocates n zero values. Another goroutine allocates a big block, while the host is called again and
// again.
func allot[T any](s *State, n int) []T {
	var zero T
	if n*int(unsafe.Sizeof(zero)) < bigBlock {
		return make([]T, n)
	}
	return aside(s, func() []T { return make([]T, n) })
}

// allotBytes allocates n bytes for the caller to fill. Those of a big block are not cleared. So the OS
// provides its memory only while it is filled, which happens in pieces.
func allotBytes(s *State, n int) []byte {
	if n < bigBlock {
		return make([]byte, n)
	}
	return aside(s, func() []byte { return bigcopy.Uncleared(n) })
}

// aside calls do on another goroutine, and calls the host again and again until do returns.
func aside[T any](s *State, do func() []T) []T {
	if !s.interruptible() || s.budget.OnSlice == nil {
		return do()
	}
	begun, done := make(chan struct{}), make(chan []T, 1)
	var placed atomic.Bool
	go func() {
		close(begun)
		// Go begins a goroutine on the processor of the one that starts it, and the host would have to wait there. Gosched puts it
		// on the list of all processors, while the run goes on here.
		runtime.Gosched()
		placed.Store(true)
		done <- do()
	}()
	<-begun
	single := runtime.GOMAXPROCS(0) == 1
	for i := 1; ; i++ {
		select {
		case b := <-done:
			return b
		default:
		}
		s.waits = !placed.Load()
		s.pause()
		s.waits = false
		switch {
		case single:
			runtime.Gosched()
		case i > spins && s.budget.Rest != nil:
			s.budget.Rest()
		}
	}
}

// Waits reports whether the host is called while a goroutine that is to work for the run waits for a processor. The host must not call
// runtime.Gosched then: that goroutine might take its place, for milliseconds.
func (s *State) Waits() bool { return s.waits }

// pause calls the host before the slice is used up, because an operation takes long by the clock.
func (s *State) pause() {
	if f := s.budget.OnSlice; f != nil && s.interruptible() {
		s.closeViews()
		if err := f(); err != nil {
			s.stop(err)
		}
	}
}

// copyBytes is copy in pieces. dst has room for all of src.
func (s *State) copyBytes(dst, src []byte) {
	for len(src) > pieceSize {
		copy(dst, src[:pieceSize])
		s.work(pieceSize >> 6)
		dst, src = dst[pieceSize:], src[pieceSize:]
	}
	copy(dst, src)
}

// copyValues is copyBytes for the elements of tables. The error is that of draw.
func (s *State) copyValues(dst, src []Value) error {
	for len(src) > pieceValues {
		copy(dst, src[:pieceValues])
		if err := s.draw(pieceValues >> 4); err != nil {
			return err
		}
		dst, src = dst[pieceValues:], src[pieceValues:]
	}
	copy(dst, src)
	return nil
}

// moveValues is copyValues for callers that have nothing to undo.
func (s *State) moveValues(dst, src []Value) {
	if err := s.copyValues(dst, src); err != nil {
		s.stop(err)
	}
}

// compareBytes is bytes.Compare in pieces.
func (s *State) compareBytes(a, b []byte) int {
	for len(a) > pieceSize && len(b) > pieceSize {
		if r := bytes.Compare(a[:pieceSize], b[:pieceSize]); r != 0 {
			return r
		}
		s.work(pieceSize >> 6)
		a, b = a[pieceSize:], b[pieceSize:]
	}
	return bytes.Compare(a, b)
}

// indexByte is bytes.IndexByte in pieces.
func (s *State) indexByte(b []byte, c byte) int {
	done := 0
	for len(b)-done > pieceSize {
		if i := bytes.IndexByte(b[done:done+pieceSize], c); i >= 0 {
			s.work(i >> 3)
			return done + i
		}
		s.work(pieceSize >> 6)
		done += pieceSize
	}
	if i := bytes.IndexByte(b[done:], c); i >= 0 {
		s.work(i >> 3)
		return done + i
	}
	s.work((len(b) - done) >> 3)
	return -1
}

// index is bytes.Index in pieces.
func (s *State) index(b, pat []byte) int {
	if len(pat) > pieceSize {
		return s.indexLong(b, pat)
	}
	for done := 0; ; done += pieceSize {
		piece := b[done:min(done+pieceSize+len(pat)-1, len(b))]
		if len(pat) == 0 {
			piece = nil
		}
		if i := bytes.Index(piece, pat); i >= 0 {
			s.work(i >> 3)
			return done + i
		}
		s.work(len(piece) >> 3)
		if done+len(piece) == len(b) {
			return -1
		}
	}
}

// indexLong is index for a pattern longer than a piece. It uses the rolling sums of Rabin and Karp.
func (s *State) indexLong(b, pat []byte) int {
	const prime = 16777619
	n := len(pat)
	if len(b) < n {
		return -1
	}
	wanted, sum, power := uint32(0), uint32(0), uint32(1)
	for i, c := range pat {
		wanted, sum, power = wanted*prime+uint32(c), sum*prime+uint32(b[i]), power*prime
		s.every(i)
	}
	for i := n; ; i++ {
		if sum == wanted && s.compareBytes(b[i-n:i], pat) == 0 {
			return i - n
		}
		if i == len(b) {
			return -1
		}
		sum = sum*prime + uint32(b[i]) - power*uint32(b[i-n])
		if i&4095 == 4095 {
			s.work(512)
		}
	}
}

// every is called in a loop over bytes. It draws the steps for them at every 4096th.
func (s *State) every(i int) {
	if i&4095 == 4095 {
		s.work(256)
	}
}
