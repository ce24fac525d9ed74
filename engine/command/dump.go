package command

import (
	"math"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/rdb"
)

func genericDump() []Spec {
	return []Spec{
		{Name: "dump", Arity: 2, Since: "2.6.0", Do: dump,
			Flags: ReadOnly, Keys: FirstArg(RO | Access),
			Syntax:  "key",
			Summary: "Returns a serialized representation of the value stored at a key.",
			Complexity: "O(1) to access the key and additional O(N*M) to serialize it, where N is the number " +
				"of Redis objects composing the value and M their average size. For small string values the " +
				"time complexity is thus O(1)+O(1*M) where M is small, so simply O(1).",
			Tips: []string{"nondeterministic_output"}},
		{Name: "restore", Arity: -4, Since: "2.6.0", Do: restore,
			Flags: Write | DenyOOM | Derives, Keys: FirstArg(OW | Update), Categories: "dangerous",
			Syntax:  "key ttl serialized-value [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency] [NOATTRIBUTES]",
			Summary: "Creates a key from the serialized representation of a value.",
			Complexity: "O(1) to create the new key and additional O(N*M) to reconstruct the serialized " +
				"value, where N is the number of Redis objects composing the value and M their average size. " +
				"For small string values the time complexity is thus O(1)+O(1*M) where M is small, so simply " +
				"O(1). However for sorted set values the complexity is O(N*M*log(N)) because inserting " +
				"values into sorted sets is O(log(N))."},
		{Name: "restore-asking", Arity: -4, Since: "3.0.0", Do: restore,
			Flags: Write | DenyOOM | Asking | Derives, Keys: FirstArg(OW | Update), Group: GroupServer,
			Categories: "keyspace dangerous",
			Syntax:     "key ttl serialized-value [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency] [NOATTRIBUTES]",
			Summary:    "An internal command for migrating keys in a cluster.",
			Complexity: "O(1) to create the new key and additional O(N*M) to reconstruct the serialized " +
				"value, where N is the number of Redis objects composing the value and M their average size. " +
				"For small string values the time complexity is thus O(1)+O(1*M) where M is small, so simply " +
				"O(1). However for sorted set values the complexity is O(N*M*log(N)) because inserting " +
				"values into sorted sets is O(log(N))."},
	}
}

const (
	errBusyKey     Error = "BUSYKEY Target key name already exists."
	errDumpFooter  Error = "ERR DUMP payload version or checksum are wrong"
	errDumpFormat  Error = "ERR Bad data format"
	errDumpSize    Error = "OOM the restored value would exceed maxmemory"
	errInvalidTTL  Error = "ERR Invalid TTL value, must be >= 0"
	errInvalidIdle Error = "ERR Invalid IDLETIME value, must be >= 0"
	errInvalidFreq Error = "ERR Invalid FREQ value, must be >= 0 and <= 255"
)

const smallValue = 8 << 10 // bytes

func dump(c *Ctx) error {
	payload, ok, err := c.DB.Export(c.Args[1])
	if err != nil {
		return Error("ERR " + err.Error())
	}
	bulkOrNil(c, payload, ok)
	return nil
}

// restoring holds the options of RESTORE.
type restoring struct {
	replace, absolute bool
	plain             bool  // NOATTRIBUTES: the payload counts as one from Redis
	idle, freq        int64 // -1: not given
}

func parseRestore(c *Ctx) (o restoring, err error) {
	o.idle, o.freq = -1, -1
	for i := 4; i < len(c.Args); i++ {
		more := i+1 < len(c.Args)
		switch {
		case c.Is(i, "replace"):
			o.replace = true
		case c.Is(i, "absttl"):
			o.absolute = true
		case c.Is(i, "noattributes"):
			o.plain = true
		case c.Is(i, "idletime") && more && o.freq < 0:
			i++
			if o.idle, err = c.Int(i); err != nil {
				return o, err
			}
			if o.idle < 0 {
				return o, errInvalidIdle
			}
		case c.Is(i, "freq") && more && o.idle < 0:
			i++
			if o.freq, err = c.Int(i); err != nil {
				return o, err
			}
			if o.freq < 0 || o.freq > 255 {
				return o, errInvalidFreq
			}
		default:
			return o, ErrSyntax
		}
	}
	return o, nil
}

// restore makes a key from DUMP's payload.
// RESTORE key ttl payload [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency] [NOATTRIBUTES]
func restore(c *Ctx) error {
	o, err := parseRestore(c)
	if err != nil {
		return err
	}
	key := c.Args[1]
	if !o.replace && c.DB.Has(key) {
		return errBusyKey
	}
	ttl, err := c.Int(2)
	if err != nil {
		return err
	}
	if ttl < 0 {
		return errInvalidTTL
	}
	codecs, payload := c.KS.Codecs, c.Args[3]
	if o.plain && rdb.Intact(payload) && !engine.OnlyEvaldReads(payload) { // evald's own form must not lose its layout
		payload = new(rdb.Writer).WithAttributes(payload, nil)
	}
	if c.KS.Replaying {
		codecs = codecs.ForPrimary(payload)
	}
	// As for any command, what is not much larger than the request is covered by the check before the call.
	v, err := codecs.DecodeInSteps(payload, func(bytes int64) bool {
		return bytes <= int64(2*len(c.Args[3])+smallValue) || c.KS.Replaying || c.Env.Fits == nil || c.Env.Fits(bytes, bytes)
	}, c.KS.YieldPoint)
	switch {
	case err == rdb.ErrTooLarge:
		return errDumpSize
	case err == rdb.ErrFooter:
		return errDumpFooter
	case err == rdb.ErrFormat:
		return errDumpFormat
	case err != nil: // too new, or unsupported
		return Error("ERR " + err.Error())
	case v.Kind == rdb.Module:
		if err := c.KS.CheckLayout(&v); err != nil {
			return err
		}
		if err := codecs.AdjustRestored(&v, key); err != nil {
			return err
		}
		if err := c.KS.RequireFormat(v.Loaded.(*engine.ModuleValue).Format()); err != nil {
			return err
		}
	}
	before := c.KS.Stats().Dirty
	old := c.DB.Replaced(key)
	deleted := o.replace && c.DB.Delete(key)
	if ttl != 0 && !o.absolute {
		ttl = min(ttl, math.MaxInt64-c.KS.Now()) + c.KS.Now()
	}
	if ttl != 0 && c.KS.Passed(ttl) {
		if deleted {
			c.Notify(engine.EventGeneric, "del", key)
		}
		c.Reply.Status("OK")
		return nil
	}
	c.DB.Restore(key, v)
	if ttl != 0 && c.DB.Has(key) {
		c.DB.SetExpire(key, ttl)
	}
	c.DB.SetAccess(key, o.idle, int(o.freq))
	c.DB.TakeAttributes(key, &v)
	c.KS.Stats().Dirty = before + 1 // RESTORE counts as one change
	c.Notify(engine.EventGeneric, "restore", key)
	c.DB.NotifyReplaced(key, old)
	c.Reply.Status("OK")
	return nil
}
