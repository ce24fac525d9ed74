package replication

import (
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/redisrepl"
)

// replayer runs a primary's commands. The primary has accepted them, so this server's users, pauses, size limits and
// renamed commands do not apply. In return it may only change data and libraries, and publish.
type replayer struct {
	*Host

	conn  Conn // stands for the primary
	ctx   command.Ctx
	specs map[string]*command.Spec // by the name in the stream

	patched int64 // when it last applied a patch of a module's value, Unix ms
}

// units applies units within the running one, and advances link. It rolls back the first that fails, and stops there.
func (r *replayer) units(units []redisrepl.Unit, link *engine.Link, from *redisrepl.Session) error {
	if len(units) == 0 {
		return nil
	}
	if link.DB >= r.KS.Databases() {
		return fmt.Errorf("the primary uses database %d, but the parameter databases is %d", link.DB, r.KS.Databases())
	}
	if err := r.WriteError(); err != nil {
		return err
	}
	full := r.Config.MaxMemory > 0 && r.UsedMemory() > int64(r.Config.MaxMemory)
	if r.specs == nil {
		r.specs = map[string]*command.Spec{}
	}
	clear(r.specs) // a module may have been deployed since the last batch: on shard 0, or while this server was no replica
	r.conn = r.BeginReplay(link.Primary, link.DB)
	defer r.EndReplay()
	env := r.Env
	defer func(maxUnit, maxBulk int) {
		env.MaxUnit, env.MaxBulk, r.KS.Replaying, r.KS.ReplayedFrom = maxUnit, maxBulk, false, nil
	}(env.MaxUnit, env.MaxBulk)
	env.MaxUnit, env.MaxBulk, env.Mark = 0, max(env.MaxBulk, math.MaxInt32), 0
	r.KS.Replaying, r.KS.ReplayedFrom, r.KS.NoTouch = true, from.Foreign(), false
	for _, unit := range units {
		save, mark, touches := r.KS.Savepoint(), r.Mark(), r.KS.UnitTouches()
		for _, args := range unit.Commands {
			if err := r.call(args, full); err != nil {
				r.KS.RollbackTo(save)
				r.Unwind(mark)
				return fmt.Errorf("%.40q failed: %w", args[:min(2, len(args))], err)
			}
		}
		if !from.Attributes() {
			r.KS.Touched(touches, r.recognize)
		}
		r.KS.Release(save)
		link.Offset, link.DB = link.Offset+unit.Bytes, r.conn.DB().Index()
	}
	return nil
}

// recognize protects a key of a bundled function. A stream without attributes does not say which keys those are.
func (r *replayer) recognize(db int, key []byte) { r.KS.DB(db).Recognize(key) }

// patchSpec names the key of a patch. It is in no command table.
var patchSpec = command.Spec{Keys: command.FirstArg(command.RW | command.Update)}

func (r *replayer) call(args [][]byte, full bool) error {
	if name, body, ok := redisrepl.Record(args); ok {
		if full && len(body) > 0 {
			return command.ErrOOM
		}
		return r.KS.SetRecord(name, body)
	}
	if key, protected, ok := redisrepl.Protection(args); ok {
		r.conn.DB().SetProtection(key, protected)
		return nil
	}
	if key, patch, ok := redisrepl.Patch(args); ok {
		r.patched = r.KS.Now()
		if full {
			return command.ErrOOM
		}
		if err := r.Replayable(&patchSpec, args); err != nil {
			return err
		}
		return r.conn.DB().ApplyPatch(key, patch)
	}
	spec := r.lookup(args)
	switch {
	case spec == nil:
		return errors.New("evald does not have this command")
	case !replicable(spec):
		return errors.New("a primary may not send this command")
	case full && spec.Flags&command.DenyOOM != 0 && spec.Group != command.GroupScripting: // a full sync frees memory next
		return command.ErrOOM
	}
	if err := command.CheckArity(spec, args); err != nil {
		return err
	}
	if err := r.Replayable(spec, args); err != nil {
		return err
	}
	c, out, x := r.conn, r.conn.Output(), &r.ctx
	out.Discard()
	from := out.Mark()
	x.KS, x.Env, x.DB, x.Client, x.Reply = r.KS, r.Env, c.DB(), c.Client(), out.Writer()
	x.Spec, x.Args, x.Mode = spec, args, command.InMulti
	err := command.Call(x)
	if spec.Group == command.GroupScripting { // libraries can add and remove commands
		clear(r.specs)
	}
	// RedisBloom also sends a BF.ADD that found its filter full. The module returns that error, and raises real failures.
	if reply := out.Reply(from); err == nil && spec.Module != "bf" && len(reply) > 0 && reply[0] == '-' {
		err = errors.New(strings.TrimSpace(string(reply[1:])))
	}
	return err
}

func (r *replayer) lookup(args [][]byte) *command.Spec {
	spec := r.specs[string(args[0])]
	if spec == nil {
		if spec = r.Env.Table.FindDeclared(args[0]); spec == nil || spec.Parent() != nil {
			return nil
		}
		r.specs[string(args[0])] = spec
	}
	if spec.Do == nil && len(args) > 1 {
		return spec.Lookup(args[1])
	}
	return spec
}

// replicable excludes administration and running scripts: primaries send the effects of these.
func replicable(spec *command.Spec) bool {
	switch spec.Replication {
	case command.AlwaysAccepted:
		return true
	case command.NeverAccepted:
		return false
	}
	return spec.Do != nil && spec.Flags&(command.Write|command.MayReplicate) != 0 && spec.Flags&command.Admin == 0 &&
		(spec.Group != command.GroupScripting || spec.Parent() != nil)
}
