package evaldtest

import (
	"context"
	"fmt"
	"io/fs"

	"github.com/tidwall/resp"

	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/project"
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

// load loads every .lua file of a folder.
func (s *Server) load(folder fs.FS) error {
	return fs.WalkDir(folder, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !project.IsLua(name) {
			return err
		}
		data, err := fs.ReadFile(folder, name)
		if err != nil {
			return err
		}
		source, err := project.Decode(name, data)
		if err != nil {
			return err
		}
		load := []string{"SCRIPT", "LOAD", source}
		if project.LibraryName(source) != "" {
			load = []string{"FUNCTION", "LOAD", "REPLACE", source}
			s.callbacks.loaded(project.File{Path: name, Source: source})
		}
		if _, err := s.Do(load...); err != nil {
			return fmt.Errorf("load %s: %w", name, err)
		}
		return nil
	})
}
