package peer

import (
	"context"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"sync"
	"time"

	"github.com/evald/evald/internal/ctxtime"
)

// This file derives keys from the cluster's secret. Any goroutine may use a keyring.

type salt [16]byte

const (
	// maxKeys bounds each cache. Every start of another node adds one key.
	maxKeys = 1024
	// guessTime is about what a derivation takes on a fast CPU. An unauthenticated dialer waits this long for a cached key, so that
	// repeating a salt does not let it guess faster.
	guessTime = 50 * time.Millisecond
)

// An empty secret needs no protection from guessing. So nodes without any secret share one salt, whose key is precomputed.
const (
	noSecretSalt = "evald: no secret"
	noSecretKey  = "554224cf15c389152dd6a9e3d60748fa59690845871472934d6f3bff7957c6b2"
)

// saltFor returns the salt that a node dials with, or zero for a random one. An alternate secret shares it, and needs it to be random.
func saltFor(o Options) salt {
	if o.Secret == "" && o.AlternateSecret == "" {
		return salt([]byte(noSecretSalt))
	}
	return o.Salt
}

// keyring holds the keys of the secret. The dialer proves itself first, so it chooses the salt, once per process:
// a false listener then gains nothing from a precomputed dictionary.
type keyring struct {
	secret string
	salt   salt
	own    []byte

	deriving chan struct{} // a semaphore: key derivation for unauthenticated dialers uses one core at most
	// unverified has every derived key, and is guarded by deriving. Without it, dialers that are refused or time out would keep that core
	// busy, and the others would time out behind them.
	unverified map[salt][]byte

	mu       sync.Mutex
	verified map[salt][]byte
}

func newKeyring(secret string, s salt) (k *keyring, err error) {
	k = &keyring{secret: secret, salt: s, deriving: make(chan struct{}, 1)}
	if s == (salt{}) {
		rand.Read(k.salt[:])
	}
	if secret == "" && string(s[:]) == noSecretSalt {
		k.own, err = hex.DecodeString(noSecretKey)
	} else {
		k.own, err = k.derive(k.salt[:])
	}
	k.verified, k.unverified = map[salt][]byte{}, map[salt][]byte{}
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
	if key := k.unverified[s]; key != nil {
		if !ctxtime.Sleep(ctx, guessTime) {
			return nil, ctx.Err()
		}
		return key, nil
	}
	key, err := k.derive(s[:])
	if len(k.unverified) >= maxKeys {
		clear(k.unverified)
	}
	k.unverified[s] = key
	return key, err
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
