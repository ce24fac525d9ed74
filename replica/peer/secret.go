package peer

import (
	"context"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"sync"
)

// This file derives keys from the cluster's secret. Any goroutine may use a keyring.

type salt [16]byte

// maxKeys bounds the cache. Every start of another node adds one key.
const maxKeys = 1024

// keyring holds the keys of the secret. The dialer proves itself first, so it chooses the salt, once per process:
// a false listener then gains nothing from a precomputed dictionary.
type keyring struct {
	secret string
	salt   salt
	own    []byte
	legacy func() ([]byte, error)

	deriving chan struct{} // a semaphore: key derivation for unauthenticated dialers uses one core at most

	mu       sync.Mutex
	verified map[salt][]byte
}

func newKeyring(secret string, s salt) (k *keyring, err error) {
	k = &keyring{secret: secret, salt: s, deriving: make(chan struct{}, 1)}
	if s == (salt{}) {
		rand.Read(k.salt[:])
	}
	k.own, err = k.derive(k.salt[:])
	k.verified = map[salt][]byte{}
	k.legacy = sync.OnceValues(func() ([]byte, error) { return k.derive([]byte(legacySalt)) })
	return k, err
}

// derive is slow on purpose, so that secrets cannot be guessed quickly.
func (k *keyring) derive(salt []byte) ([]byte, error) {
	return pbkdf2.Key(sha256.New, k.secret, salt, 200_000, 32)
}

// key returns the key for a dialer's salt.
func (k *keyring) key(ctx context.Context, s salt) ([]byte, error) {
	if s == k.salt {
		return k.own, nil
	}
	if key := k.cached(s); key != nil {
		return key, nil
	}
	select {
	case k.deriving <- struct{}{}:
		defer func() { <-k.deriving }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if key := k.cached(s); key != nil {
		return key, nil
	}
	return k.derive(s[:])
}

func (k *keyring) cached(s salt) []byte {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.verified[s]
}

// remember caches the key of a dialer that has authenticated.
func (k *keyring) remember(s salt, key []byte) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.verified) >= maxKeys {
		clear(k.verified)
	}
	k.verified[s] = key
}
