package luaextra

// The tables redis.crypto and redis.base64. Long strings are processed in pieces, between which a run can be preempted or stopped.

import (
	"bytes"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"encoding/base64"
	"encoding/hex"
	"hash"
	"slices"

	"github.com/evald/evald/scripting/lua"
)

const (
	hashedPerStep  = 8
	digestSteps    = 40 // to set up and finish a hash
	maxRandomBytes = 64 << 10
	hashPiece      = 64 << 10
	base64Piece    = 48 << 10 // a multiple of 3 and 4
)

// Crypto returns the functions of redis.crypto besides random_bytes.
func Crypto() []lua.Function {
	return []lua.Function{
		{Name: "sha256", Fn: func(c *lua.Call) int {
			return c.Return1(encoded(c, digest(c, sha256.New(), c.CheckBytes(1)), 2, "hex"))
		}},
		{Name: "hmac", Fn: cryptoHMAC},
		{Name: "equal", Fn: cryptoEqual},
	}
}

// Base64 returns the functions of redis.base64.
func Base64() []lua.Function {
	return []lua.Function{{Name: "encode", Fn: base64Encode}, {Name: "decode", Fn: base64Decode}}
}

func digest(c *lua.Call, h hash.Hash, data []byte) []byte {
	c.Steps(digestSteps)
	for piece := range slices.Chunk(data, hashPiece) {
		h.Write(piece)
		c.Steps(len(piece) / hashedPerStep)
	}
	return h.Sum(nil)
}

// encoded returns b in the encoding that argument i names.
func encoded(c *lua.Call, b []byte, i int, absent string) lua.Value {
	switch c.OptString(i, absent) {
	case "hex":
		v, text := c.AllocString(hex.EncodedLen(len(b)))
		hex.Encode(text, b)
		return v
	case "base64":
		return c.NewString(base64.StdEncoding.AppendEncode(nil, b))
	case "base64url":
		return c.NewString(base64.RawURLEncoding.AppendEncode(nil, b))
	case "raw":
	default:
		c.ArgError(i, "expected 'hex', 'base64', 'base64url' or 'raw'")
	}
	return c.NewString(b)
}

// cryptoHMAC is hmac(algorithm, key, data, encoding).
func cryptoHMAC(c *lua.Call) int {
	var algorithm func() hash.Hash
	switch c.CheckString(1) {
	case "sha1":
		algorithm = sha1.New
	case "sha256":
		algorithm = sha256.New
	case "sha512":
		algorithm = sha512.New
	default:
		c.ArgError(1, "expected 'sha1', 'sha256' or 'sha512'")
	}
	key, data := c.CheckBytes(2), c.CheckBytes(3)
	if len(key) > hashPiece { // hmac.New would hash it in one piece
		key = digest(c, algorithm(), key)
	}
	c.Steps(2*digestSteps + len(key)/hashedPerStep)
	return c.Return1(encoded(c, digest(c, hmac.New(algorithm, key), data), 4, "hex"))
}

// cryptoEqual is equal(a, b). Its time depends only on the lengths.
func cryptoEqual(c *lua.Call) int {
	a, b := c.CheckBytes(1), c.CheckBytes(2)
	if len(a) != len(b) {
		return c.Return1(lua.Bool(false))
	}
	same := 1
	for piece := range slices.Chunk(a, hashPiece) {
		same &= subtle.ConstantTimeCompare(piece, b[:len(piece)])
		b = b[len(piece):]
		c.Steps(len(piece) / hashedPerStep)
	}
	return c.Return1(lua.Bool(same == 1))
}

// RandomBytes is random_bytes(n, encoding).
func RandomBytes(c *lua.Call) lua.Value {
	n := c.CheckNumber(1)
	if !(n >= 1 && n <= maxRandomBytes) || n != float64(int(n)) {
		c.ArgError(1, "not an integer from 1 to 65536")
	}
	c.Steps(digestSteps + int(n)/2)
	b := make([]byte, int(n))
	rand.Read(b) // it never fails
	return encoded(c, b, 2, "raw")
}

// urlSafe reads the second argument of encode and decode.
func urlSafe(c *lua.Call) bool {
	if c.Has(2) && c.CheckString(2) != "url" {
		c.ArgError(2, "expected 'url' or nothing")
	}
	return c.Has(2)
}

func base64Encode(c *lua.Call) int {
	data, encoding := c.CheckBytes(1), base64.StdEncoding
	if urlSafe(c) {
		encoding = base64.RawURLEncoding
	}
	v, text := c.AllocString(encoding.EncodedLen(len(data)))
	c.Push(v)
	for piece := range slices.Chunk(data, base64Piece) {
		encoding.Encode(text, piece)
		text = text[encoding.EncodedLen(len(piece)):]
		c.Steps(len(piece) / hashedPerStep)
	}
	return 1
}

// base64Decode returns nil for an invalid text. Padding is optional, but must be right.
func base64Decode(c *lua.Call) int {
	text, alphabet := c.CheckBytes(1), base64.RawStdEncoding
	if urlSafe(c) {
		alphabet = base64.RawURLEncoding
	}
	if len(text)%4 == 0 {
		text = bytes.TrimSuffix(bytes.TrimSuffix(text, []byte("=")), []byte("="))
	}
	encoding := alphabet.Strict()
	v, data := c.AllocString(encoding.DecodedLen(len(text)))
	c.Push(v)
	for piece := range slices.Chunk(text, base64Piece) {
		n, err := encoding.Decode(data, piece)
		if err != nil || bytes.ContainsAny(piece, "\r\n") { // Decode skips these
			return c.Return1(lua.Nil)
		}
		data = data[n:]
		c.Steps(len(piece) / hashedPerStep)
	}
	return 1
}
