package output

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/tests/testutil/testseed"
)

// A piece is one write, with the turn that it waits for, which is at least that of the piece before it.
type piece struct {
	text      []byte
	mark      Mark
	turn      uint64
	confirmed bool
}

// A model has the unsent output of a Buffer as a list.
type model struct {
	Buffer
	t      *testing.T
	rng    *rand.Rand
	pieces []piece

	durable, newest, lastMuted uint64
}

func (m *model) text() []byte {
	return bytes.Repeat([]byte{byte(m.rng.Int())}, 1+m.rng.IntN([]int{3, 40, command.SmallOutput}[m.rng.IntN(3)]))
}

func (m *model) add(p piece) {
	if n := len(m.pieces); n > 0 {
		p.turn = max(p.turn, m.pieces[n-1].turn)
	}
	m.pieces = append(m.pieces, p)
}

func (m *model) write() {
	p := piece{text: m.text(), mark: m.Mark()}
	m.add(p)
	if m.rng.IntN(2) == 0 {
		m.Append(p.text)
	} else {
		copy(m.Extend(len(p.text)), p.text)
	}
}

// recent returns one of the last pieces, or the end.
func (m *model) recent() (int, Mark) {
	if i := max(0, len(m.pieces)-m.rng.IntN(4)); i < len(m.pieces) {
		return i, m.pieces[i].mark
	}
	return len(m.pieces), m.Mark()
}

func (m *model) hold() {
	from, mark := m.recent()
	turn := m.durable + 1 + m.rng.Uint64N(4)
	m.Hold(mark, turn)
	m.newest = max(m.newest, turn)
	for i := from; i < len(m.pieces); i++ {
		m.pieces[i].turn = max(m.pieces[i].turn, turn)
	}
}

func (m *model) release() {
	m.durable += m.rng.Uint64N(3)
	m.Release(m.durable)
}

func (m *model) confirm() {
	m.Confirm()
	for i := range m.pieces {
		m.pieces[i].confirmed = true
	}
}

func (m *model) takeBack() {
	from, mark := m.recent()
	m.pieces = m.pieces[:from]
	if m.rng.IntN(2) == 0 {
		m.TakeBack(mark)
	} else {
		m.Mute(mark)
		m.lastMuted = m.newest
	}
}

func (m *model) prefix() {
	from, mark := m.recent()
	if len(m.Reply(mark)) == 0 {
		return
	}
	text := m.text()
	m.Prefix(mark, text)
	m.pieces[from].text = slices.Concat(text, m.pieces[from].text)
	for i := from + 1; i < len(m.pieces); i++ {
		m.pieces[i].mark.at += int64(len(text))
	}
}

func (m *model) send() {
	n := min(len(m.Sendable()), m.rng.IntN(2*command.SmallOutput))
	m.Sent(n)
	for n > 0 {
		p := &m.pieces[0]
		part := min(n, len(p.text))
		if p.text, n = p.text[part:], n-part; len(p.text) == 0 {
			m.pieces = m.pieces[1:]
		}
	}
}

// preempt writes a reply in parts, between which messages arrive.
func (m *model) preempt() {
	var other []piece
	var saved Saved
	for range 1 + m.rng.IntN(3) {
		m.Suspend(&saved)
		m.pieces, other = other, m.pieces
		m.release()
		m.run(m.rng.IntN(5), m.write, m.hold, m.release, m.Compact)
		m.Resume(&saved)
		m.pieces, other = other, m.pieces
		m.release()
		m.write()
	}
	at := m.Mark().at
	for _, p := range other {
		m.add(piece{text: p.text, mark: Mark{at + p.mark.at}, turn: p.turn})
	}
	if m.HasLate() {
		m.AppendLate(m.durable)
	}
}

func (m *model) run(n int, steps ...func()) {
	for range n {
		steps[m.rng.IntN(len(steps))]()
		m.check()
	}
}

func (m *model) check() {
	var sendable []byte
	unsent, awaited := 0, uint64(0)
	for _, p := range m.pieces {
		if unsent += len(p.text); p.turn <= m.durable {
			sendable = append(sendable, p.text...)
		} else {
			awaited = p.turn
		}
		if !p.confirmed && m.Since(m.Unconfirmed()) < m.Since(p.mark) {
			m.t.Fatalf("the output at %v passes for confirmed", p.mark)
		}
	}
	if !bytes.Equal(m.Sendable(), sendable) || m.Unsent() != unsent {
		m.t.Fatalf("%d of %d bytes are sendable, want %d of %d, or they differ", len(m.Sendable()), m.Unsent(), len(sendable), unsent)
	}
	if got, want := [...]uint64{m.Awaited(), m.Saw(), m.Muted()}, [...]uint64{awaited, m.newest, m.lastMuted}; got != want {
		m.t.Fatalf("the awaited, seen and muted turns are %v, want %v", got, want)
	}
}

func TestBufferFollowsItsModel(t *testing.T) {
	for seed := range testseed.Range(uint64(50)) {
		m := &model{t: t, rng: rand.New(rand.NewPCG(seed, 0))}
		t.Log("seed", seed)
		m.run(300, m.write, m.write, m.hold, m.hold, m.release, m.confirm, m.takeBack, m.prefix, m.send, m.send, m.Compact, m.preempt)
	}
}

func TestMisusePanics(t *testing.T) {
	for name, misuse := range map[string]func(*Buffer){
		"sending a held byte":  func(b *Buffer) { b.Sent(1) },
		"changing a sent byte": func(b *Buffer) { b.Prefix(Mark{}, []byte("x")) },
	} {
		t.Run(name, func(t *testing.T) {
			var b Buffer
			b.Append([]byte("ab"))
			b.Sent(1)
			b.Hold(Mark{}, 1)
			defer func() {
				if recover() == nil {
					t.Error("no panic")
				}
			}()
			misuse(&b)
		})
	}
}
