package command

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"

	"github.com/zeebo/xxh3"
)

// conditionals declares the commands that delete a key only if it has a certain value, as the owner of a
// lock must, and DIGEST, which goes with them.
func conditionals() []Spec {
	return []Spec{
		{Name: "delex", Arity: -2, Since: "8.4.0", Do: delex,
			Flags: Write | Fast, Keys: FirstArg(RW | Delete | VariableFlags),
			Syntax:     "key [IFEQ value | IFNE value | IFDEQ digest | IFDNE digest]",
			Summary:    "Conditionally removes the specified key based on value or hash digest comparison.",
			Complexity: "O(1), or O(N) for a value of N bytes if its digest is compared."},
		{Name: "delifeq", Arity: 3, Since: "9.0.0", Do: delifeq,
			Flags: Write | Fast, Keys: FirstArg(RM | Delete),
			Syntax:     "key value",
			Summary:    "Deletes the key if its value matches the given string.",
			Complexity: "O(1)"},
		{Name: "digest", Arity: 2, Since: "8.4.0", Do: digest,
			Flags: ReadOnly | Fast, Keys: FirstArg(RO | Access),
			Syntax:     "key",
			Summary:    "Computes the digest of a string, by XXH3.",
			Complexity: "O(N) for a value of N bytes."},
	}
}

// valueCondition is one of IFEQ, IFNE, IFDEQ and IFDNE. It compares a string, or the digest of a string,
// with the operand.
type valueCondition struct {
	given, digest, equal bool
	operand              []byte
}

// is reads the name of a condition at argument i. A condition may repeat, but not change.
func (w *valueCondition) is(c *Ctx, i int) bool {
	var digest, equal bool
	switch {
	case c.Is(i, "ifeq"):
		equal = true
	case c.Is(i, "ifne"):
	case c.Is(i, "ifdeq"):
		digest, equal = true, true
	case c.Is(i, "ifdne"):
		digest = true
	default:
		return false
	}
	if w.given && (w.digest != digest || w.equal != equal) {
		return false
	}
	w.given, w.digest, w.equal = true, digest, equal
	return true
}

// take stores the operand. If that is a digest, it must have the form of one. Redis checks only a digest that it compares, so a primary
// may send any text.
func (w *valueCondition) take(c *Ctx, operand []byte) error {
	if w.digest && !c.KS.Replaying {
		var sum [digestSize / 2]byte
		if n, err := hex.Decode(sum[:], operand[:min(len(operand), digestSize)]); err != nil || n != len(sum) ||
			len(operand) != digestSize {
			return errDigest
		}
	}
	w.operand = operand
	return nil
}

// holds reports whether the condition is true of v. Of an absent key (ok is false) only the negative
// conditions are true.
func (w *valueCondition) holds(v []byte, ok bool) bool {
	switch {
	case !ok:
		return !w.equal
	case w.digest:
		var text [digestSize]byte
		return bytes.EqualFold(appendDigest(text[:0], v), w.operand) == w.equal
	}
	return bytes.Equal(v, w.operand) == w.equal
}

const errDigest Error = "ERR must be exactly 16 hexadecimal characters"

// delex removes a key. With a condition, the key must hold a string that fulfils it.
func delex(c *Ctx) error {
	if len(c.Args) == 2 {
		replyFlag(c, deleteKey(c, c.Args[1]))
		return nil
	}
	if len(c.Args) != 4 {
		return WrongArity(c.Spec.Name)
	}
	var when valueCondition
	if !when.is(c, 2) {
		return ErrSyntax
	}
	if err := when.take(c, c.Args[3]); err != nil {
		return err
	}
	return deleteIf(c, when)
}

// delifeq is DELIFEQ key value, as in Valkey.
func delifeq(c *Ctx) error {
	return deleteIf(c, valueCondition{given: true, equal: true, operand: c.Args[2]})
}

// deleteIf removes the string at argument 1 if the condition holds.
func deleteIf(c *Ctx, when valueCondition) error {
	v, ok, err := c.DB.StringForUpdate(c.Args[1], c.scratch[:])
	if err != nil {
		return err
	}
	replyFlag(c, ok && when.holds(v, ok) && deleteKey(c, c.Args[1]))
	return nil
}

// digest replies the hash of a string, with which IFDEQ and IFDNE compare. DIGEST key
func digest(c *Ctx) error {
	v, ok, err := c.DB.String(c.Args[1], c.scratch[:])
	if err != nil {
		return err
	}
	if !ok {
		c.Reply.Nil()
		return nil
	}
	var text [digestSize]byte
	c.Reply.Bulk(appendDigest(text[:0], v))
	return nil
}

// digestSize is the length of DIGEST's text.
const digestSize = 16

// appendDigest appends the XXH3 hash of b in 16 lower-case hexadecimal digits.
func appendDigest(dst, b []byte) []byte {
	var sum [digestSize / 2]byte
	binary.BigEndian.PutUint64(sum[:], xxh3.Hash(b))
	return hex.AppendEncode(dst, sum[:])
}
