package aof

// This file runs the commands of an append-only file. Nothing expires meanwhile: the file has a DEL for each key that
// did, and a deadline that is past today may have been extended by a later command.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/evald/evald/cli/transfer"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/command/nosocket"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/engine/stream"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/server"
	"github.com/evald/evald/server/acl"
	"github.com/evald/evald/server/resp"
)

// maxDatabases is the most that a server can have.
const maxDatabases = 255

// placeholder starts the name of a consumer group that marks a stream as standing in for an unsupported value. So DEL,
// RENAME, FLUSHDB and the like move and remove such a key as they did at the source.
const placeholder = "\x00unsupported\x00"

type replayer struct {
	ctx        context.Context
	call       command.Ctx
	replies    resp.Writer
	scripts    *scripting.Runtime
	parameters map[string]string // of modules
	inMulti    bool
	skipped    rdb.Skipped
}

func newReplayer(ctx context.Context) *replayer {
	start := time.Now()
	ks := engine.New(engine.Options{Databases: maxDatabases, Random: rand.Uint64})
	ks.SetClock(start.UnixMicro())
	dialect := rdb.Valkey // it can hold all that Redis can
	ks.Replaying, ks.ReplayedFrom = true, &dialect
	env := &command.Env{MaxBulk: math.MaxInt32, Nanotime: func() int64 { return int64(time.Since(start)) }}
	r := &replayer{ctx: ctx, parameters: map[string]string{}}
	r.scripts = scripting.New(scripting.Options{KS: ks, Env: env, Log: func(int, string) {}, Version: "7.4.0",
		Mark: func() int { return 0 }, Unwind: func(int) {}, CommandsAdded: func([]*command.Spec) {},
		FixedParameters: r.parameters})
	r.scripts.SetBundle(server.Bundle)
	env.Table = command.NewTable(append(command.Families(), r.scripts.Commands())...)
	for _, m := range server.Modules(r.scripts) {
		env.Table.AddModule(m)
	}
	ks.Codecs = env.Table.Codecs()
	r.call = command.Ctx{KS: ks, Env: env, Client: nosocket.Client{}, Reply: &r.replies, Mode: command.InMulti}
	return r
}

// deploy loads modules, with the parameters that they have on the target.
func (r *replayer) deploy(m transfer.Modules) error {
	maps.Copy(r.parameters, m.Parameters)
	return r.unit(func() error { return r.scripts.LoadLibraries(m.Sources) })
}

// unit runs f as an execution unit.
func (r *replayer) unit(f func() error) error {
	ks := r.call.KS
	ks.Begin(true)
	err := f()
	ks.End()
	ks.Committed(ks.EncodeTurn(nil))
	if err != nil {
		return err
	}
	return r.ctx.Err()
}

func (r *replayer) selectDB(n int64) error {
	if n < 0 || n >= maxDatabases {
		return fmt.Errorf("database %d is out of range", n)
	}
	r.call.DB = r.call.KS.DB(int(n))
	return nil
}

// load reads the base of the data.
func (r *replayer) load(f *rdb.FileReader) error {
	for {
		e, err := f.Next()
		if err == io.EOF {
			r.skipped = r.skipped.Add(f.Skipped()...)
			return nil
		}
		if err := errors.Join(err, r.selectDB(int64(e.DB))); err != nil {
			return err
		}
		args := [][]byte{[]byte("RESTORE"), e.Key, fmt.Append(nil, e.ExpireAt), e.Payload, []byte("ABSTTL")}
		if e.Function {
			args = [][]byte{[]byte("FUNCTION"), []byte("RESTORE"), e.Payload}
		}
		if err := r.replay(args); err != nil {
			return fmt.Errorf("%.64q: %w", args[:2], err)
		}
	}
}

func (r *replayer) replay(args [][]byte) error {
	name := strings.ToLower(string(args[0]))
	switch name {
	case "multi", "exec":
		r.inMulti = name == "multi"
		return nil
	case "select":
		n, ok := command.ParseInt(args[len(args)-1])
		if !ok {
			return command.ErrNotInt
		}
		return r.selectDB(n)
	}
	if strings.HasPrefix(name, "ft.") && !strings.HasPrefix(name, "ft.sug") { // suggestions are keys
		return r.skipIndex(name, args)
	}
	return r.unit(func() (err error) {
		c := &r.call
		c.Args, r.replies.Buf = args, r.replies.Buf[:0]
		c.Spec, err = c.Env.Table.Resolve(args)
		if err != nil {
			return r.unknown(name, err)
		}
		if err := command.CheckArity(c.Spec, args); err != nil {
			return err
		}
		if c.Spec.Flags&command.Write == 0 && name != "pfcount" { // which updates its cache
			return errors.New("it cannot be replayed: run BGREWRITEAOF at the source, or import an RDB file")
		}
		if err := command.Call(c); err != nil {
			return r.failed(name, err)
		}
		// A module can return an error instead of raising it. RedisBloom also logs a BF.ADD that found its filter full.
		if text, failed := bytes.CutPrefix(r.replies.Buf, []byte("-")); failed && c.Spec.Module != "bf" {
			return r.failed(name, errors.New(string(bytes.TrimSpace(text))))
		}
		return nil
	})
}

// skipIndex leaves out a command on search indexes, unless it may have changed keys.
func (r *replayer) skipIndex(name string, args [][]byte) error {
	r.skipped = r.skipped.Add(rdb.IndexType)
	last := strings.ToUpper(string(args[len(args)-1]))
	deletes := strings.Contains(name, "dropindex") && len(args) > 2 && last == "DD" ||
		(name == "ft.drop" || name == "ft._dropifx") && !strings.HasSuffix(last, "KEEPDOCS")
	if deletes || name == "ft.add" || name == "ft.del" {
		return errors.New("it changes keys through a search index: run BGREWRITEAOF at the source, or import an RDB file")
	}
	return nil
}

// unknown takes the first argument of a module's command, or of one that evald lacks, as an unsupported key.
func (r *replayer) unknown(name string, err error) error {
	args := r.call.Args
	switch {
	case name == "trimslots":
		return err
	case len(args) < 2 || !acl.Absent(name) && !strings.Contains(name, "."):
		return fmt.Errorf("%w. If it belongs to a module, deploy its port on the target, or name that with --module", err)
	}
	return r.mark(args[1], "the command "+strings.ToUpper(name))
}

// failed returns a command's error, unless an unsupported value explains it.
func (r *replayer) failed(name string, err error) error {
	c := &r.call
	if strings.HasPrefix(name, "restore") {
		var refusal rdb.UnsupportedError
		if _, err := c.KS.Codecs.Load(c.Args[3]); errors.As(err, &refusal) {
			return r.mark(c.Args[1], refusal.What)
		}
	}
	keys, _ := c.Spec.KeyRefs(nil, c.Args)
	supported := func(k command.KeyRef) bool { return marked(c.DB, c.Args[k.Arg]) == "" }
	if len(keys) == 0 || slices.ContainsFunc(keys, supported) {
		return err
	}
	return nil
}

// mark replaces a key's value by a placeholder.
func (r *replayer) mark(key []byte, what string) error {
	if db := r.call.DB; marked(db, key) == "" {
		s := stream.New()
		s.CreateGroup([]byte(placeholder+what), stream.ID{}, 0)
		db.Delete(key)
		db.Restore(key, rdb.Value{Kind: rdb.Stream, Stream: s})
	}
	return nil
}

// marked returns what a placeholder stands for, or "" for any other key.
func marked(db *engine.DB, key []byte) string {
	if s, err := db.Stream(key); err == nil && s.Exists() {
		for _, g := range s.Data().Groups() {
			if what, ok := strings.CutPrefix(g.Name, placeholder); ok {
				return what
			}
		}
	}
	return ""
}

func (r *replayer) dropPlaceholders(report func(db int, key []byte, why error) error) error {
	return r.unit(func() error {
		for n := range maxDatabases {
			db := r.call.KS.DB(n)
			var keys [][]byte
			db.Keys(func(key []byte) bool {
				if marked(db, key) != "" {
					keys = append(keys, bytes.Clone(key))
				}
				return true
			})
			for _, key := range keys {
				if err := report(n, key, rdb.UnsupportedError{What: marked(db, key)}); err != nil {
					return err
				}
				db.Delete(key)
			}
		}
		return nil
	})
}
