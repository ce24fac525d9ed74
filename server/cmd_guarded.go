package server

// The compare-and-set of the console's key pages. The loop runs this file.
//
// A script needs permission for EVAL, and a transaction for MULTI. WATCH also fails as long as anything in the key changes. This command
// needs no permission, because the user's rules decide on each of its steps. It is not in the table, so no rule or listing names it.

import (
	"bytes"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/resp"
)

// GuardedChange is the name of a command that only the console sends:
//
//	GuardedChange key [expected count argument...]...
//
// It runs data commands on one key as one execution unit. A step fails if its reply is an error, is too large, or is not the
// expected one: "nil", or "=" followed by a string, status or integer. An empty argument expects any reply.
//
// The reply is -1 and the replies of the steps, with nil for the expected ones. If a step fails, all are rolled back, and the reply is that
// step's index and reply.
const GuardedChange = "console|change"

// ErrStepTooLarge stands for the reply of a step of GuardedChange that is too large.
const ErrStepTooLarge command.Error = "ERR the value is too large"

const errNotAStep command.Error = "ERR a change consists of data commands on its key"

// MaxStepReplies is how many bytes the replies of a GuardedChange may have together.
const MaxStepReplies = 17 << 20

// unexpectedBytes is by how much a reply may be longer than the expected one, and still be shown.
const unexpectedBytes = 128 << 10

func (t *transactions) guardedSpec() *command.Spec {
	return command.NewTable([]command.Spec{{Name: GuardedChange, Arity: -2, Since: "extension", Do: t.guarded,
		Flags:   command.Grows | command.NoMulti | command.SkipMonitor | command.SkipSlowlog,
		FlagsOf: func(*command.Spec, [][]byte) command.Flags { return command.Write }, // a lack of memory refuses only steps that add data
		Keys:    command.FirstArg(command.RW | command.Update), Group: command.GroupTransactions,
		Summary: "Changes a key if it is as expected."}}).All()[0]
}

type guardedStep struct {
	expected []byte
	spec     *command.Spec
	args     [][]byte
}

func parseSteps(x *command.Ctx) (steps []guardedStep, err error) {
	for at := 2; at < len(x.Args); {
		if at+2 >= len(x.Args) {
			return nil, command.ErrSyntax
		}
		count, ok := command.ParseInt(x.Args[at+1])
		if !ok || count < 1 || count > int64(len(x.Args)-at-2) {
			return nil, command.ErrSyntax
		}
		step := guardedStep{expected: x.Args[at], args: x.Args[at+2:][:count]}
		if step.spec, err = x.Env.Table.Resolve(step.args); err != nil {
			return nil, err
		}
		if err := command.CheckArity(step.spec, step.args); err != nil {
			return nil, err
		}
		keys, _ := step.spec.KeyRefs(nil, step.args)
		usesData := step.spec.Flags&(command.Write|command.ReadOnly) != 0 && step.spec.Flags&(command.NoScript|command.Admin) == 0
		if !usesData || len(keys) != 1 || !bytes.Equal(step.args[keys[0].Arg], x.Args[1]) {
			return nil, errNotAStep
		}
		steps = append(steps, step)
		at += 2 + int(count)
	}
	return steps, nil
}

func (t *transactions) guarded(x *command.Ctx) error {
	steps, err := parseSteps(x)
	if err != nil {
		return err
	}
	save, mark := t.ks.Savepoint(), t.pushes.list.len()
	failed, replies, room := -1, [][]byte{}, MaxStepReplies
	for i, step := range steps {
		reply, ok := step.run(x, max(room, 1))
		if !ok {
			failed, replies = i, [][]byte{reply}
			break
		}
		replies, room = append(replies, reply), room-len(reply)
	}
	if failed >= 0 {
		t.ks.RollbackTo(save)
		t.pushes.drop(mark)
	} else {
		t.ks.Release(save)
	}
	x.Reply.Array(1 + len(replies))
	x.Reply.Int(int64(failed))
	for _, reply := range replies {
		x.Client.(*conn).out.Append(reply)
	}
	return nil
}

// run returns the step's reply in RESP2, and whether it has succeeded. It can raise engine.Conflict.
func (step guardedStep) run(x *command.Ctx, limit int) (reply []byte, ok bool) {
	spec, args, out, mode := x.Spec, x.Args, x.Reply, x.Mode
	defer func() { x.Spec, x.Args, x.Reply, x.Mode = spec, args, out, mode }()
	isGuard := len(step.expected) > 0
	if isGuard {
		limit = len(step.expected) + unexpectedBytes
	}
	w := &resp.Writer{Limit: limit}
	x.Spec, x.Args, x.Reply, x.Mode = step.spec, step.args, w, command.InMulti
	err := command.Check(x)
	if err == nil {
		err = command.Call(x)
	}
	if w.Refused || len(w.Buf) > limit {
		err = ErrStepTooLarge
	}
	switch {
	case err != nil:
		w = &resp.Writer{}
		w.Error(err.Error())
		return w.Buf, false
	case !isGuard:
		return w.Buf, w.Buf[0] != '-'
	case expectation(w.Buf) != string(step.expected):
		return w.Buf, false
	}
	return []byte("$-1\r\n"), true
}

// expectation returns the argument that expects a reply, or "" if none does.
func expectation(reply []byte) string {
	line, body, _ := strings.Cut(string(reply), "\r\n")
	switch {
	case line == "$-1" || line == "*-1":
		return "nil"
	case line[0] == '$':
		return "=" + strings.TrimSuffix(body, "\r\n")
	case line[0] == '+' || line[0] == ':':
		return "=" + line[1:]
	}
	return ""
}
