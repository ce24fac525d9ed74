package peer

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testwait"
)

// recorder is a connection that keeps what is written to it, and may change it.
type recorder struct {
	net.Conn
	written bytes.Buffer
	change  func(p []byte) []byte
}

func (r *recorder) Write(p []byte) (int, error) {
	r.written.Write(p)
	if r.change != nil {
		p = r.change(bytes.Clone(p))
	}
	if _, err := r.Conn.Write(p); err != nil {
		return 0, err
	}
	return len(p), nil
}

// key returns the handshaker of a node with a secret.
func key(t testing.TB, secret string) *handshaker {
	t.Helper()
	return patientHandshaker(t, Options{Secret: secret})
}

// patientHandshaker returns a handshaker whose timeout allows for key derivation on a slow machine.
func patientHandshaker(t testing.TB, o Options) *handshaker {
	t.Helper()
	h, err := newHandshaker(o)
	if err != nil {
		t.Fatal(err)
	}
	h.timeout = testwait.Timeout
	return h
}

// meet lets two nodes authenticate each other, and returns both ends and both errors.
func meet(dialer, listener net.Conn, secretOfDialer, secretOfListener *handshaker) (a, b *secured, errA, errB error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		if b, errB = secretOfListener.authenticate(context.Background(), listener, "", false); errB != nil {
			listener.Close()
		}
	}()
	if a, errA = secretOfDialer.authenticate(context.Background(), dialer, "", true); errA != nil {
		dialer.Close()
	}
	<-done
	return a, b, errA, errB
}

func TestSecret(t *testing.T) {
	right := key(t, "s")
	wrong := key(t, "wrong")
	x, y := net.Pipe()
	a, b, errA, errB := meet(x, y, key(t, "s"), right)
	if errA != nil || errB != nil {
		t.Fatal(errA, errB)
	}
	sent := bytes.Repeat([]byte("0123456789"), 30_000)
	go func() {
		a.Write(sent)
		a.Close()
	}()
	if got, err := io.ReadAll(b); !bytes.Equal(got, sent) || err != nil {
		t.Errorf("got %d of %d bytes, %v", len(got), len(sent), err)
	}

	x, y = net.Pipe()
	if _, _, errA, errB = meet(x, y, wrong, right); !errors.Is(errA, errSecret) || !errors.Is(errB, errSecret) {
		t.Errorf("with different secrets: %v and %v", errA, errB)
	}
}

// TestStrangers makes sure that who does not know the secret learns nothing, and that both ends name what is wrong.
func TestStrangers(t *testing.T) {
	secret := key(t, "s")
	other := func(first, last byte) []byte {
		return append([]byte{'e', 'v', 'a', 'l', 'd', first, last}, bytes.Repeat([]byte{9}, 32)...)
	}
	for _, tt := range []struct {
		says, want string
		answered   int
	}{
		{"GET / HTTP/1.1\r\nHost: of a web browser\r\n\r\n", "not an evald node", 0},
		{"*1\r\n$4\r\nPING\r\n*1\r\n$4\r\nPING\r\n*1\r\n$4\r\nPING\r\n", "not an evald node", 0},
		{string(other(0, 0)), "older evald", greetingSize},
		{string(other(protocol+1, protocol+3)), "newer evald", greetingSize},
		{string(other(1, 1)) + strings.Repeat("?", proofSize), "older evald", greetingSize},
	} {
		x, y := net.Pipe()
		answer := make(chan []byte)
		go func() {
			go x.Write([]byte(tt.says))
			got, _ := io.ReadAll(x)
			answer <- got
		}()
		_, err := secret.authenticate(context.Background(), y, "", false)
		y.Close()
		if err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%.20q: %v, want %s", tt.says, err, tt.want)
		}
		if got := <-answer; len(got) != tt.answered {
			t.Errorf("%.20q was answered %q", tt.says, got)
		}
		x.Close()
	}
}

// TestReplay plays back, to each end, what the other one has said on an earlier connection.
func TestReplay(t *testing.T) {
	secret := key(t, "s")
	x, y := net.Pipe()
	dialer, listener := &recorder{Conn: x}, &recorder{Conn: y}
	a, b, errA, errB := meet(dialer, listener, secret, secret)
	if errA != nil || errB != nil {
		t.Fatal(errA, errB)
	}
	go a.Write([]byte("SET k v"))
	if _, err := io.ReadFull(b, make([]byte, 7)); err != nil {
		t.Fatal(err)
	}
	for _, isDialer := range []bool{false, true} {
		said := dialer.written.Bytes()
		if isDialer {
			said = listener.written.Bytes()
		}
		x, y := net.Pipe()
		go func() {
			go io.Copy(io.Discard, x)
			x.Write(said)
			x.Close()
		}()
		if _, err := secret.authenticate(context.Background(), y, "", isDialer); err == nil {
			t.Errorf("dialer %v: %v", isDialer, err)
		}
		y.Close()
	}
}

// TestTampering changes single records of a connection.
func TestTampering(t *testing.T) {
	secret := key(t, "s")
	for name, change := range map[string]func(p []byte) []byte{
		"a byte changed":   func(p []byte) []byte { p[len(p)/2]++; return p },
		"a length changed": func(p []byte) []byte { p[1]--; return p },
		"repeated":         func(p []byte) []byte { return append(p, p...) },
		"an early end":     func(p []byte) []byte { return p[:len(p)-1] },
	} {
		x, y := net.Pipe()
		r := &recorder{Conn: x}
		a, b, errA, errB := meet(r, y, secret, secret)
		if errA != nil || errB != nil {
			t.Fatal(errA, errB)
		}
		r.change = change
		go func() {
			a.Write([]byte("SET k v"))
			a.Close()
		}()
		got, err := io.ReadAll(b)
		if err == nil || len(got) != 0 && name != "repeated" || len(got) > 7 {
			t.Errorf("%s: read %q, %v", name, got, err)
		}
	}
}

// A host that takes a node's address and greets as evald 0.1 must get nothing that depends on the secret.
func TestDialerSendsOnlyItsGreetingToProtocol1(t *testing.T) {
	x, y := net.Pipe()
	received := make(chan []byte)
	go func() {
		go y.Write(append([]byte("evald\x01\x01"), bytes.Repeat([]byte{9}, 32+proofSize)...))
		all, _ := io.ReadAll(y)
		received <- all
	}()
	_, err := key(t, "s").authenticate(t.Context(), x, "", true)
	x.Close()
	if err == nil || !strings.Contains(err.Error(), "older evald") {
		t.Errorf("the handshake ended with %v, want a refusal of an older evald", err)
	}
	if got := <-received; len(got) != greetingSize {
		t.Errorf("the dialer sent %d bytes, want only the %d of its greeting", len(got), greetingSize)
	}
}

func TestProcessesDeriveDifferentKeys(t *testing.T) {
	if bytes.Equal(key(t, "s").keys.own, key(t, "s").keys.own) {
		t.Error("two processes derive the same key")
	}
}

// Altered greetings must not make two current nodes connect by an older protocol.
func TestNoDowngrade(t *testing.T) {
	alter := func(p []byte) []byte {
		if len(p) == greetingSize {
			p[len(magic)+1] = refusedProtocol
		}
		return p
	}
	x, y := net.Pipe()
	h := key(t, "s")
	_, _, errA, errB := meet(&recorder{Conn: x, change: alter}, &recorder{Conn: y, change: alter}, h, h)
	if !errors.Is(errA, errSecret) || !errors.Is(errB, errSecret) {
		t.Errorf("%v and %v", errA, errB)
	}
}

// A proxy that terminates TLS forwards both proofs unchanged, but they belong to different sessions.
func TestProofIsBoundToSession(t *testing.T) {
	x, left := net.Pipe()
	right, y := net.Pipe()
	h := key(t, "s")
	go func() {
		defer left.Close()
		io.CopyN(right, left, int64(greetingSize))
		io.CopyN(left, right, int64(greetingSize))
		a, b := tls.Server(left, h.anonymous), tls.Client(right, h.anonymous)
		go io.Copy(b, a)
		io.Copy(a, b)
	}()
	if _, _, errA, errB := meet(x, y, h, h); errA == nil || !errors.Is(errB, errSecret) {
		t.Errorf("%v and %v", errA, errB)
	}
}

// more sees a record that has arrived whole, does not wait for a partial one, and loses nothing.
func TestMoreWithPartialRecord(t *testing.T) {
	h := key(t, "s")
	x, y := net.Pipe()
	a, b, errA, errB := meet(x, y, h, h)
	if errA != nil || errB != nil {
		t.Fatal(errA, errB)
	}
	var sealed []byte
	for i := range byte(3) {
		a.seal([]byte{i})
		sealed = append(sealed, a.rest...)
	}
	go func() {
		x.Write(sealed[:len(sealed)-1])
		x.Write(sealed[len(sealed)-1:])
	}()
	for i := range byte(3) {
		var got [1]byte
		if _, err := b.Read(got[:]); err != nil || got[0] != i || b.more() != (i == 0) {
			t.Fatalf("record %d: %v, %v, more %v", i, got, err, b.more())
		}
	}
}
