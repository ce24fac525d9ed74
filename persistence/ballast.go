package persistence

// The ballast is a file that only holds space. The store removes it when another program has filled the disk, and then has room to
// start, to commit deletions and to compact.

import (
	"crypto/aes"
	"crypto/cipher"
	"errors"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func (t *Tables) ballastName() string { return t.fs.PathJoin(t.dir, "ballast") }

func (t *Tables) missingBallast() int64 {
	if t.disk.ballast.Load() {
		return 0
	}
	return max(0, t.opts.BallastBytes)
}

// removeBallast reports whether there was one to remove.
func (t *Tables) removeBallast() bool {
	if !t.disk.ballast.CompareAndSwap(true, false) {
		return false
	}
	if err := t.fs.Remove(t.ballastName()); err != nil && !errors.Is(err, os.ErrNotExist) {
		t.opts.Log.Warn("cannot remove the ballast", "error", err)
		return false
	}
	return true
}

// hasBlankBallast reports whether the ballast holds less than it should: releases up to 0.3.0 wrote zeros, and a crash can cut it short.
func (t *Tables) hasBlankBallast() bool {
	if !t.disk.ballast.Load() || t.opts.BallastBytes <= 0 {
		return false
	}
	f, err := t.fs.Open(t.ballastName())
	if err != nil {
		return false
	}
	defer f.Close()
	var last [8]byte
	_, _ = f.ReadAt(last[:], t.opts.BallastBytes-int64(len(last))) // stays zero after an error
	return last == [8]byte{}
}

// makeBallast makes the ballast if it is missing. Its bytes are random, so that neither compression nor deduplication can shrink it.
func (t *Tables) makeBallast() {
	if t.missingBallast() == 0 {
		return
	}
	f, err := t.fs.Create(t.ballastName(), vfs.WriteCategoryUnspecified)
	if err == nil {
		key, _ := aes.NewCipher(append(newSalt(), newSalt()...)) // the fastest source of random bytes; the size is valid
		random, chunk := cipher.NewCTR(key, make([]byte, aes.BlockSize)), make([]byte, min(t.opts.BallastBytes, 1<<20))
		for n := int64(0); n < t.opts.BallastBytes && err == nil; n += int64(len(chunk)) {
			random.XORKeyStream(chunk, chunk)
			_, err = f.Write(chunk)
		}
		err = errors.Join(err, f.Sync(), f.Close())
	}
	t.disk.ballast.Store(true)
	if err != nil {
		t.opts.Log.Warn("cannot create the ballast", "error", err)
		t.removeBallast()
	}
	t.measureDisk()
}
