package server

// CONFIG REWRITE: after it, a restart gives the same parameters, users and data. It runs on the event loop.

import (
	"log/slog"
	"os"
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/textfile"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/listen"
)

// rewrite writes the present values into the configuration file. Without such a file the store keeps
// what CONFIG SET has changed.
func (cc *configCommands) rewrite(x *command.Ctx) error {
	switch {
	case cc.configFile != "":
		if err := cc.rewriteFile(cc.configFile); err != nil {
			return command.Error("ERR Rewriting config file: " + listen.Cause(err).Error())
		}
	case *cc.store != nil:
		cc.params.storeAll()
	default:
		return command.Error("ERR The server is running without a config file")
	}
	x.Reply.Status("OK")
	return nil
}

func (cc *configCommands) rewriteFile(path string) (err error) {
	var old []byte
	cc.slowDisk.useFile(func() { old, err = os.ReadFile(path) })
	if err == nil {
		_, err = textfile.Decode(old) // a file that cannot be read stays as it is
	}
	if err != nil && !os.IsNotExist(err) {
		return err
	}
	if p := cc.config.Find("requirepass"); cc.member.sharesUsers() {
		// The store has the clients' password. Another value would count as a change at this node's next start, and may be the secret.
		p.Rewritten = &p.Start
	}
	named := map[*scripting.ModuleFile]bool{}
	draft := cc.sources.Edit(string(old), func(t *config.Table, v config.Setting) error {
		if v.Name == "loadmodule" {
			named[cc.modules.find(v)] = true
			return cc.modules.give(v, cc.env.Table, t, slog.New(slog.DiscardHandler))
		}
		return t.Give(v)
	})
	var modules []string // those of options. Their arguments become the lines of parameters
	for i, f := range cc.modules.list {
		if !named[&cc.modules.list[i]] {
			modules = append(modules, "loadmodule "+config.Quote(f.Path)+"\n")
		}
	}
	text, err := draft.Text(cc.config, slices.Concat(modules, cc.renames.without(draft.Renames).lines(), cc.acl.UserLines(draft)))
	if err == nil {
		cc.slowDisk.useFile(func() { err = config.WriteFile(path, text) })
	}
	if err == nil {
		cc.acl.Rewritten(cc.sources.After(text))
	}
	return err
}

// without returns the renames of the commands that lines do not rename.
func (r renames) without(lines []config.Setting) renames {
	r = slices.Clone(r)
	for _, line := range lines {
		name := line.Arguments()[0]
		if i := slices.IndexFunc(r, func(v config.Setting) bool { return strings.EqualFold(v.Words[0], name) }); i >= 0 {
			r = slices.Delete(r, i, i+1)
		}
	}
	return r
}
