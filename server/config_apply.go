package server

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/server/acl"
	"github.com/evald/evald/server/bundled"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/account"
	"github.com/evald/evald/server/logs"
)

// This file sets the parameters at start, and puts their changes into effect.

// Parameters reads the configuration, and returns every parameter with its value at start. So a program can act on the
// values before there is a server. New does not read the configuration again. The line of a user or of a renamed command
// is no parameter.
func (o *Options) Parameters() (*config.Table, error) {
	sources, bad := o.startSettings()
	given := sources.Settings()
	t, err := o.table(engine.New(engine.Options{Random: func() uint64 { return 0 }}))
	if err != nil {
		return nil, err
	}
	for _, v := range given {
		if v.Name == "user" || v.Name == "rename-command" {
			continue
		}
		if v.Name == "loadmodule" {
			bad = errors.Join(bad, o.modules.give(v, Commands(), t, slog.New(slog.DiscardHandler)))
			continue
		}
		bad = errors.Join(bad, t.Give(v))
	}
	if bad != nil {
		return nil, errors.Join(bad, checkDirectives(given, t))
	}
	o.read = sources
	return t, o.settleDir(t)
}

// checkDirectives returns the errors of the "user" and "rename-command" lines, for a start that fails before New reads them.
func checkDirectives(given []config.Setting, t *config.Table) (bad error) {
	s := &Server{table: Commands()}
	s.env.Table = s.table
	s.acl.Registry = account.Registry{Config: t, Env: &s.env, Users: acl.Users{}}
	for _, v := range given {
		switch v.Name {
		case "user":
			bad = errors.Join(bad, s.acl.Define(v))
		case "rename-command":
			bad = errors.Join(bad, s.renames.add(v))
		}
	}
	if bad = errors.Join(bad, s.renames.apply(s.table)); slices.ContainsFunc(given, namesLua) {
		return bad // the table lacks the commands that the rules may name
	}
	return errors.Join(bad, s.acl.LoadUserLines())
}

// table returns every parameter at its default.
func (o *Options) table(ks *engine.Keyspace) (*config.Table, error) {
	t := config.New(ks)
	for _, words := range o.Defaults {
		if err := t.Default(words[0], words[1:]...); err != nil {
			return nil, fmt.Errorf("default of %s: %w", words[0], err)
		}
	}
	return t, nil
}

// IsParameter reports whether there is a parameter of that name.
func IsParameter(name string) bool {
	return config.New(engine.New(engine.Options{Random: func() uint64 { return 0 }})).Find(name) != nil
}

// settleDir makes dir the absolute path of the data directory.
func (o *Options) settleDir(t *config.Table) (err error) {
	given := cmp.Or(o.Dir, t.Dir)
	if t.Dir, err = filepath.Abs(given); err != nil {
		return fmt.Errorf("data directory %s: %w", given, err)
	}
	return nil
}

// configure makes the keyspace, and gives the parameters their values at start.
func (s *Server) configure() (err error) {
	if s.opts.read, err = s.opts.startSettings(); err != nil {
		return err
	}
	given := s.opts.read.Settings()
	s.ks = engine.New(engine.Options{Databases: databases(given), Random: s.opts.Random})
	s.ks.Recognizer = bundled.New().Protect
	if s.config, err = s.opts.table(s.ks); err != nil {
		return err
	}
	s.wire()
	for name, apply := range s.effects() {
		s.config.Find(name).Apply = apply
	}
	for _, v := range given {
		set := s.config.Give
		switch v.Name {
		case "user":
			set = s.acl.Define
		case "rename-command":
			set = s.renames.add
		case "loadmodule":
			set = func(v config.Setting) error { return s.opts.modules.give(v, Commands(), s.config, s.opts.Log) }
		}
		err = errors.Join(err, set(v))
	}
	if err != nil {
		return err
	}
	if err := s.listeners.UseAddr(s.opts.Addr); err != nil {
		return err
	}
	if err := s.opts.settleDir(s.config); err != nil {
		return err
	}
	s.opts.Dir = s.config.Dir // CONFIG SET does not move the data
	switch dir := s.config.Find("dir"); {
	case dir.Rewritten != nil: // shards share the file
	case s.opts.OpenStore != nil:
		dir.Rewritten = &s.opts.Dir
	case s.opts.NoSave != "" && !dir.Given: // the directory may belong to another server
		dir.Rewritten = &dir.Default
	}
	s.noteWithoutEffect()
	s.config.AppendOnly = s.opts.OpenStore != nil
	return nil
}

// noteWithoutEffect says which settings have no meaning here.
func (s *Server) noteWithoutEffect() {
	if names := s.config.WithoutEffect(); len(names) > 0 {
		s.opts.Log.Info("Ignoring parameters that have no effect in evald, see docs/reference/parameters.md", "names", strings.Join(names, ", "))
	}
	if s.opts.OpenStore != nil && !s.config.AppendOnly {
		s.opts.Log.Info(`appendonly no: writes are still persisted. Also set save "" to disable the store`)
	}
}

// startSettings reads the configuration. An error comes with the good lines.
func (o *Options) startSettings() (_ *config.Sources, bad error) {
	if o.read != nil {
		return o.read, nil
	}
	sources := new(config.Sources)
	if o.ConfigFile != "" {
		path, err := filepath.Abs(o.ConfigFile)
		if err != nil {
			return sources, fmt.Errorf("configuration file: %w", err)
		}
		bad = sources.AddFile(o.ConfigFile)
		o.ConfigFile = path
	}
	bad = errors.Join(bad, sources.AddText(o.ConfigText, "standard input"))
	option := func(name string, words ...string) {
		bad = errors.Join(bad, sources.AddOption(config.Setting{Name: strings.ToLower(name), Words: words, Where: config.Option}))
	}
	for _, file := range o.Includes {
		option("include", file)
	}
	for _, name := range sortedNames(o.Config) {
		option(name, o.Config[name])
	}
	for _, words := range o.Arguments {
		option(words[0], words[1:]...)
	}
	var unread error
	o.modules, unread = readModuleFiles(sources.Settings())
	return sources, errors.Join(bad, unread)
}

// databases returns how many databases the settings ask for. The keyspace must know it before there is a
// table of parameters. The table refuses a bad number later.
func databases(given []config.Setting) int {
	n := 0
	for _, v := range given {
		if v.Name == "databases" && len(v.Words) == 1 {
			n, _ = strconv.Atoi(v.Words[0])
		}
	}
	if n < 1 || n > 255 {
		return 16
	}
	return n
}

// effects returns what the server does when a parameter gets a new value, by the parameter's name. Others are
// read when they are needed.
func (s *Server) effects() map[string]func() error {
	effects := map[string]func() error{
		"cluster-redirect":         s.applyClientMode,
		"cluster-client-mode":      s.applyClientMode,
		"cluster-election-timeout": s.flow.applyClusterTuning,
		"cluster-snapshot-rate":    s.flow.applyClusterTuning,
		"port":                     s.listeners.Rebind,
		"bind":                     s.listeners.Rebind,
		"maxclients":               s.applyMaxClients,
		"proto-max-bulk-len":       s.applyMaxBulk,
		"tracking-table-max-keys":  func() error { s.tracked.trim(); return nil },
		"min-replicas-to-write":    s.disk.applyWriteRefusal,
		"min-replicas-max-lag":     s.disk.applyWriteRefusal,
		"requirepass":              s.acl.ApplyRequirePass,
		"maxmemory":                s.memory.applyLimit,
		"maxmemory-policy":         s.memory.applyLimit,
		"maxmemory-protect":        s.memory.applyLimit,
		"maxmemory-clients":        func() error { s.housekeeping.next = 0; return nil }, // it evicts clients
		"busy-reply-threshold":     s.applyScriptLimits,
		"script-max-runtime":       s.applyScriptLimits,
		"script-max-memory":        s.applyScriptLimits,
		"lua-max-script-size":      s.applyScriptLimits,
		"lua-compile":              s.applyLuaCompile,
		"script-debug-timeout":     s.applyScriptLimits,
		"script-errors-max-len":    s.applyScriptLimits,
		"script-errors-redact":     s.applyScriptLimits,
		"script-rollback":          s.applyScriptLimits,
		"script-concurrency":       s.applyScriptLimits,
		"function-versions":        s.applyScriptLimits,
		"trace-slower-than":        s.applyScriptLimits,
		"query-max-memory":         func() error { s.env.QueryMemory = s.config.QueryMaxMemory; return nil },
		"max-unit-bytes":           func() error { s.env.MaxUnit = s.config.MaxUnitBytes; return nil },
		"dir":                      s.applyDir,
		"archive-url":              s.archive.applyURL,
		"appendfsync":              s.applyFsync,
		"loglevel":                 func() error { s.opts.LogLevel.Set(logs.Level(s.config.LogLevel)); return nil },
		"appendonly":               s.applyAppendOnly,
		"save":                     s.applySave,
		"hz":                       func() error { s.config.Hz = min(max(s.config.Hz, 1), 500); return nil },
		"slowlog-max-len":          s.slow.TrimAll,

		"commandlog-large-request-max-len": s.slow.TrimAll,
		"commandlog-large-reply-max-len":   s.slow.TrimAll,
		"trigger-dead-letter-max-memory":   s.callbacks.applyLetterMemory,
	}
	for _, name := range []string{"port", "cert-file", "key-file", "key-file-pass", "client-cert-file", "client-key-file",
		"client-key-file-pass", "ca-cert-file", "ca-cert-dir", "auth-clients", "protocols", "ciphers", "session-caching",
		"session-cache-timeout"} {
		effects["tls-"+name] = s.tls.apply
	}
	return effects
}

// appliesAtStart reports whether a value given at start is put into effect like one of CONFIG SET. loadUsers
// has done so with requirepass.
func appliesAtStart(p *config.Parameter) bool {
	return p.Name != "dir" && p.Name != "requirepass"
}

// applyAll puts the parameters' start values into effect.
func (s *Server) applyAll() error {
	for _, p := range s.config.All() {
		if !appliesAtStart(p) {
			continue
		}
		if err := p.Apply(); err != nil {
			return fmt.Errorf("%s: %w", p.Name, err)
		}
	}
	for _, p := range s.config.All() {
		p.Start = p.Value.String()
	}
	return nil
}

func (s *Server) applyMaxBulk() error {
	s.env.MaxBulk = s.config.ProtoMaxBulkLen
	for _, c := range s.clients.all {
		c.in.MaxBulk = s.config.ProtoMaxBulkLen
	}
	return nil
}

func (s *Server) applyDir() error {
	if s.opts.Guest {
		return config.Error("an embedded server cannot change the working directory")
	}
	if err := os.Chdir(s.config.Dir); err != nil {
		return config.Error(fmt.Sprintf("Can't chdir to directory: %v", err))
	}
	if abs, err := filepath.Abs("."); err == nil {
		s.config.Dir = abs
	}
	return nil
}

func (s *Server) applyFsync() error {
	if s.store == nil {
		return nil
	}
	return s.store.SetFsync(s.config.AppendFsync)
}

// applyAppendOnly refuses to change what the start has decided.
func (s *Server) applyAppendOnly() error {
	switch durable := s.opts.OpenStore != nil; {
	case durable == s.config.AppendOnly:
		return nil
	case durable:
		return config.Error(`persistence cannot be disabled at run time. Restart with appendonly no and save ""`)
	default:
		return errNothingKept
	}
}

const errNothingKept config.Error = "this server keeps nothing on disk. Start it with appendonly yes"

// applySave refuses save points if there is nothing to copy.
func (s *Server) applySave() error {
	if s.config.Save != "" && s.opts.OpenStore == nil {
		return errNothingKept
	}
	return nil
}
