package peer

import (
	"errors"
	"net"
	"testing"
	"time"
)

func tcpPair(t *testing.T) (net.Conn, *net.TCPConn) {
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	near, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	far, err := ln.AcceptTCP()
	if err != nil {
		t.Fatal(err)
	}
	return near, far
}

// The listener's deadline passes while it derives the dialer's key.
func TestSlowListener(t *testing.T) {
	near, far := tcpPair(t)
	listener := patientHandshaker(t, Options{Secret: "s"})
	semaphore := make(chan struct{})
	listener.keys.deriving = semaphore
	go func() {
		<-semaphore
		far.SetDeadline(time.Unix(1, 0))
		semaphore <- struct{}{}
	}()
	dialer := key(t, "s")
	if _, _, err, _ := meet(near, own(t.Context(), far), dialer, listener); err == nil || errors.Is(err, errSecret) {
		t.Errorf("the dialer's error is %v, want a failed connection", err)
	}
	if listener.keys.cached(dialer.keys.salt) == nil {
		t.Error("the listener has dropped the derived key, want it kept for the next attempt")
	}
}

// The listener's connection is closed while it derives the dialer's key: the node stops, or too many handshakes are pending.
func TestListenerClosesDuringHandshake(t *testing.T) {
	near, far := tcpPair(t)
	listener, err := newHandshaker(Options{Secret: "s"})
	if err != nil {
		t.Fatal(err)
	}
	semaphore := make(chan struct{})
	listener.keys.deriving = semaphore
	go func() {
		<-semaphore
		far.Close()
		semaphore <- struct{}{}
	}()
	if _, _, err, _ := meet(near, own(t.Context(), far), key(t, "s"), listener); err == nil || errors.Is(err, errSecret) {
		t.Errorf("the dialer's error is %v, want a failed connection", err)
	}
}

func TestWrongSecretOverTCP(t *testing.T) {
	near, far := tcpPair(t)
	if _, _, err, _ := meet(near, own(t.Context(), far), key(t, "wrong"), key(t, "s")); !errors.Is(err, errSecret) {
		t.Errorf("the dialer's error is %v, want %v", err, errSecret)
	}
}
