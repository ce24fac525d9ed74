package persistence

// The ballast is a file that only holds space. The store removes it when another program has filled the disk, and then has room to
// start, to commit deletions and to compact.

import (
	"crypto/aes"
	"crypto/cipher"
	"errors"
	"os"
	"syscall"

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

// preallocated asks the file system to reserve size bytes for f, and reports whether it has. Some accept that and reserve nothing.
func preallocated(f vfs.File, size int64) bool {
	if f.Preallocate(0, size) != nil {
		return false
	}
	info, err := f.Stat()
	if err != nil {
		return false
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && stat.Blocks*512 >= size
}

// makeBallast makes the ballast if it is missing. Unless the space can be reserved, it is filled with random bytes, which neither
// compression nor deduplication can shrink. The end is always random, for hasBlankBallast.
func (t *Tables) makeBallast() {
	if t.missingBallast() == 0 {
		return
	}
	f, err := t.fs.Create(t.ballastName(), vfs.WriteCategoryUnspecified)
	if err == nil {
		key, _ := aes.NewCipher(append(newSalt(), newSalt()...)) // the fastest source of random bytes; the size is valid
		size, at := t.opts.BallastBytes, int64(0)
		random, chunk := cipher.NewCTR(key, make([]byte, aes.BlockSize)), make([]byte, min(size, 256<<10))
		if preallocated(f, size) {
			at = size - int64(len(chunk))
		}
		for ; at < size && err == nil; at += int64(len(chunk)) {
			random.XORKeyStream(chunk, chunk)
			_, err = f.WriteAt(chunk, at)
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
