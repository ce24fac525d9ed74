package evaldtest

import (
	"context"
	"fmt"
	"io/fs"

	"github.com/tidwall/resp"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting/project"
)

// Do runs a command on a connection of its own, to prepare a test or to look at what it has left. The reply is nil, a
// string, an int64 or a []any of these. An error reply is an error.
func (s *Server) Do(args ...string) (reply any, err error) {
	c, err := respclient.Dial(context.Background(), s.addr)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	if password := s.options.Config["requirepass"]; password != "" {
		if _, err := c.Do("AUTH", password); err != nil {
			return nil, err
		}
	}
	v, err := c.Do(args...)
	if err != nil {
		return nil, err
	}
	return value(v), nil
}

// value makes a Go value of a reply.
func value(v resp.Value) any {
	switch {
	case v.IsNull():
		return nil
	case v.Type() == resp.Integer:
		return int64(v.Integer())
	case v.Type() == resp.Array:
		list := make([]any, 0, len(v.Array()))
		for _, e := range v.Array() {
			list = append(list, value(e))
		}
		return list
	}
	return v.String()
}

// load loads every .lua file of a folder, except tests and included files.
func (s *Server) load(folder fs.FS) error {
	p, err := project.ReadFS(folder)
	if err != nil {
		return err
	}
	for _, warning := range p.Warnings {
		if s.options.Log != nil {
			s.options.Log.Warn(warning)
		}
	}
	for _, f := range p.Libraries {
		s.callbacks.loaded(f)
		if err := s.loadFile(f, "FUNCTION", "LOAD", "REPLACE", f.Source); err != nil {
			return err
		}
	}
	for _, f := range p.Scripts {
		if err := s.loadFile(f, "SCRIPT", "DEPLOY", f.ScriptName(), f.Source); err != nil {
			return err
		}
	}
	return nil
}

func (s *Server) loadFile(f project.File, command ...string) error {
	_, err := s.Do(command...)
	if err == nil {
		return nil
	}
	if at, _, ok := project.Locate(f.Path, f.Source, err.Error()); ok && f.Original() != f.Source {
		return fmt.Errorf("load %s: %s", f.Path, f.Relocate(at))
	}
	return fmt.Errorf("load %s: %w", f.Path, err)
}
