package peer

import (
	"bytes"
	"errors"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// A dialer that is refused, or that times out, calls again several times a second.
func TestUnverifiedSaltIsDerivedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, err := newKeyring("s", salt{1})
		if err != nil {
			t.Fatal(err)
		}
		first, err := k.key(t.Context(), salt{2})
		if err != nil {
			t.Fatal(err)
		}
		k.secret = "another derivation would give another key"
		threeCalls := func() time.Duration {
			began := time.Now()
			var calls sync.WaitGroup
			for range 3 {
				calls.Go(func() {
					if key, err := k.key(t.Context(), salt{2}); !bytes.Equal(key, first) {
						t.Errorf("the key is %x, %v; want the first one, %x", key, err, first)
					}
				})
			}
			calls.Wait()
			return time.Since(began)
		}
		if took := threeCalls(); took != 150*time.Millisecond {
			t.Errorf("three concurrent guesses take %v, want 150ms", took)
		}
		k.remember(salt{2}, first)
		if took := threeCalls(); took != 0 {
			t.Errorf("an authenticated dialer waits %v, want no wait", took)
		}
	})
}

func TestPrecomputedKeyIsTheDerivedOne(t *testing.T) {
	k := key(t, "").keys
	if want, err := k.derive([]byte(noSecretSalt)); err != nil || !bytes.Equal(k.own, want) {
		t.Errorf("the key without a secret is %x, want %x (%v)", k.own, want, err)
	}
}

func TestNodesWithoutSecretDeriveNoKey(t *testing.T) {
	dialer, listener := patientHandshaker(t, Options{Salt: salt{1}}), key(t, "")
	x, y := net.Pipe()
	if _, _, errA, errB := meet(x, y, dialer, listener); errA != nil || errB != nil {
		t.Fatal(errA, errB)
	}
	if n := len(listener.keys.unverified); n != 0 {
		t.Errorf("the listener has derived %d keys, want none", n)
	}
}

func TestSecretsKeepARandomSalt(t *testing.T) {
	for _, o := range []Options{{Secret: "s"}, {AlternateSecret: "s"}} {
		for _, k := range patientHandshaker(t, o).accepted() {
			if string(k.salt[:]) == noSecretSalt || k.salt == (salt{}) {
				t.Errorf("secret %q, alternate %q: the salt is %q, want a random one", o.Secret, o.AlternateSecret, k.salt)
			}
		}
	}
}

// The other node has a random salt, as every node with a secret has.
func TestFixedSaltMeetsRandomSalt(t *testing.T) {
	for secret, want := range map[string]error{"": nil, "s": errSecret} {
		keys, err := newKeyring(secret, salt{})
		if err != nil {
			t.Fatal(err)
		}
		fixed, random := key(t, ""), patientHandshaker(t, Options{keys: keys})
		for dialer, listener := range map[*handshaker]*handshaker{fixed: random, random: fixed} {
			x, y := net.Pipe()
			if _, _, errA, errB := meet(x, y, dialer, listener); !errors.Is(errA, want) || !errors.Is(errB, want) {
				t.Errorf("other secret %q, dialer's salt %q: %v and %v, want %v", secret, dialer.keys.salt, errA, errB, want)
			}
		}
	}
}
