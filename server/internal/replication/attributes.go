package replication

// Which attributes a replica gets, and the check of layouts before a full sync replaces any data.

import (
	"slices"
	"sync"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/attribute"
	"github.com/evald/evald/engine/rdb"
)

// medium returns what the snapshot of a replica may have. A client that only fetches one may give it to any server.
func (p *Replica) medium() attribute.Medium {
	switch {
	case p.rdbOnly:
		return attribute.File
	case p.records:
		return attribute.Link
	}
	return attribute.Redis
}

// codecs returns those with which its snapshot is written.
func (d *downstream) codecs(p *Replica) engine.ModuleCodecs {
	switch {
	case p.rdbOnly && p.attributes:
		return d.KS.Codecs.Bundled()
	case !p.rdbOnly && d.encoder.Patches:
		return d.KS.Codecs.Native()
	}
	return d.KS.Codecs
}

// followers records who has begun to follow the stream. A replica that was upgraded since then has ignored all attributes so far.
type followers struct {
	ignoring bool     // an evald without attributes
	taking   []string // the addresses of those with them
}

func (f *followers) add(p *Replica) {
	const most = 64
	f.ignoring = f.ignoring || p.records && !p.attributes
	f.taking = slices.DeleteFunc(f.taking, func(addr string) bool { return addr == p.addr() })
	if p.attributes {
		f.taking = append(f.taking[max(0, len(f.taking)-most):], p.addr())
	}
}

// mayResume reports whether a replica has all the attributes that it wants.
func (f *followers) mayResume(p *Replica) bool {
	return !p.attributes || !f.ignoring || slices.Contains(f.taking, p.addr())
}

// layoutCheck returns the check of a primary's values against this server's loadmodule files, which a full sync does not replace.
// Any one goroutine may call it.
func (u *upstream) layoutCheck() func(*rdb.Value) error {
	files, load := u.ModuleFiles(), u.LayoutsWith
	layouts := sync.OnceValues(func() (engine.ModuleLayouts, error) { return load(files) })
	return func(v *rdb.Value) error {
		if files == nil || v.Loaded == nil {
			return nil
		}
		known, err := layouts()
		if err != nil { // they need a library of the primary, so RESTORE makes the check
			return nil
		}
		return engine.CheckLayout(known, v)
	}
}
