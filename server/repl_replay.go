package server

import (
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/evald/evald/command"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/feature/redisrepl"
	"github.com/evald/evald/server/internal/sharding"
)

// replayer runs a primary's commands. The primary has accepted them, so this server's users, pauses, size limits and
// renamed commands do not apply. In return it may only change data and libraries, and publish.
type replayer struct {
	*replEnv
	running    *running
	pushes     *outbox
	acl        *accounts
	newConn    func(fd int) *conn
	usedMemory func() int64
	diskError  *error
	shards     *sharding.Shard

	conn  *conn
	ctx   command.Ctx
	specs map[string]*command.Spec // by the name in the stream
}

// units applies units within the running one, and advances link. It rolls back the first that fails, and stops there.
func (r *replayer) units(units []redisrepl.Unit, link *engine.Link) error {
	if len(units) == 0 {
		return nil
	}
	if link.DB >= r.ks.Databases() {
		return fmt.Errorf("the primary uses database %d, but the parameter databases is %d", link.DB, r.ks.Databases())
	}
	if *r.diskError != nil {
		return *r.diskError
	}
	full := r.config.MaxMemory > 0 && r.usedMemory() > int64(r.config.MaxMemory)
	if r.conn == nil {
		r.conn, r.specs = r.newConn(-1), map[string]*command.Spec{}
		r.conn.setUser(r.acl.newDefaultUser(), true) // with all permissions, which SORT BY needs
	}
	c, env := r.conn, r.env
	defer func(maxUnit, maxBulk int) {
		env.MaxUnit, env.MaxBulk, r.ks.Replaying, r.running.client = maxUnit, maxBulk, false, nil
		c.out.Release()
	}(env.MaxUnit, env.MaxBulk)
	env.MaxUnit, env.MaxBulk, r.ks.Replaying, r.running.client = 0, max(env.MaxBulk, math.MaxInt32), true, c
	c.db, c.addr, env.Mark, r.running.replyAt, r.ks.NoTouch = r.ks.DB(link.DB), link.Primary, 0, 0, false
	for _, unit := range units {
		save, mark := r.ks.Savepoint(), r.pushes.list.len()
		for _, args := range unit.Commands {
			if err := r.call(args, full); err != nil {
				r.ks.RollbackTo(save)
				r.pushes.drop(mark)
				return fmt.Errorf("%.40q failed: %w", args[:min(2, len(args))], err)
			}
		}
		r.ks.Release(save)
		link.Offset, link.DB = link.Offset+unit.Bytes, c.db.Index()
	}
	return nil
}

// patchSpec names the key of a patch. It is in no command table.
var patchSpec = command.Spec{Keys: command.FirstArg(command.RW | command.Update)}

func (r *replayer) call(args [][]byte, full bool) error {
	if name, body, ok := redisrepl.Record(args); ok {
		if full && len(body) > 0 {
			return command.ErrOOM
		}
		return r.ks.SetRecord(name, body)
	}
	if key, patch, ok := redisrepl.Patch(args); ok {
		if full {
			return command.ErrOOM
		}
		if err := r.shards.Replayable(&patchSpec, args); err != nil {
			return err
		}
		return r.conn.db.ApplyPatch(key, patch)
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
	if err := r.shards.Replayable(spec, args); err != nil {
		return err
	}
	c, x := r.conn, &r.ctx
	c.out.Buf = c.out.Buf[:0]
	x.KS, x.Env, x.DB, x.Client, x.Reply = r.ks, r.env, c.db, c, &c.out
	x.Spec, x.Args, x.Mode = spec, args, command.InMulti
	err := command.Call(x)
	if spec.Group == command.GroupScripting { // libraries can add and remove commands
		clear(r.specs)
	}
	// RedisBloom also sends a BF.ADD that found its filter full. The module returns that error, and raises real failures.
	if out := c.out.Buf; err == nil && spec.Module != "bf" && len(out) > 0 && out[0] == '-' {
		err = errors.New(strings.TrimSpace(string(out[1:])))
	}
	return err
}

func (r *replayer) lookup(args [][]byte) *command.Spec {
	spec := r.specs[string(args[0])]
	if spec == nil {
		if spec = r.env.Table.FindDeclared(args[0]); spec == nil || spec.Parent() != nil {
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
