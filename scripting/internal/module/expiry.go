package module

// The TTL of a value's key.

import (
	"math"

	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua"
)

const textNoKey = "the value has no key"

// expireAt is value:expire_at(ms).
func (hs *API) expireAt(c *lua.Call) int {
	h, at := checkValue(c), int64(0)
	if c.Has(2) {
		at = max(checkTime(c, 2), 1)
	}
	if hs.live(c, h); !h.writable {
		hs.requireWritable(c, h)
	}
	if h.key == nil {
		c.Errorf(textNoKey)
	}
	if at != 0 || h.m.Expire() != 0 {
		hs.mutable(c, h).SetExpire(at)
		hs.wrote(c, fieldBytes)
	}
	return 0
}

// checkTime returns argument i as unix ms, rounded up.
func checkTime(c *lua.Call, i int) int64 {
	if v := c.Arg(i); v.IsInt64() {
		return v.Int64()
	}
	at := math.Ceil(c.CheckNumber(i))
	if !(at <= signature.MaxInteger) {
		c.ArgError(i, "an expiry must be a Unix time in milliseconds: a number up to 2^53, or an int64")
	}
	return int64(max(at, 0))
}

// expiry is value:expiry().
func (hs *API) expiry(c *lua.Call) int {
	h := checkValue(c)
	if hs.live(c, h); h.opened == nil {
		c.Errorf(textNoKey)
	}
	at, _ := h.opened.db.Expire(h.opened.name) // the handle may have a converted copy
	v := lua.Nil
	if at > signature.MaxInteger {
		v = hs.state.NewInt64(at)
	} else if at != 0 {
		v = lua.Int(int(at))
	}
	return hs.returnInput(c, "value:expiry", v)
}
