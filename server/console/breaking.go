package console

// This file compares an edited library with the one that is being served. It runs on HTTP goroutines, and loads the code in a runtime
// of its own.

import (
	"encoding/json"
	"errors"
	"net/http"
	"slices"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/scripting/project/breaking"
	"github.com/evald/evald/server"
)

// breaking answers with the changes between two sources of a library that would break running callers. It runs their top level, so it
// is only for a user who may load libraries.
func (c *Console) breaking(w http.ResponseWriter, r *http.Request, s *session) {
	var ask struct{ Served, Source string }
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBody)).Decode(&ask); err != nil {
		fail(w, http.StatusBadRequest, err)
		return
	}
	if c.o.ReadOnly || !c.permits(s, "FUNCTION", "LOAD", ask.Source) {
		fail(w, http.StatusForbidden, errors.New("you may not load libraries"))
		return
	}
	changes := []string{}
	if ask.Served != "" {
		others, err := c.loadedSources(r, s)
		if err != nil {
			fail(w, status(err), err)
			return
		}
		with := func(source string) map[string]scripting.Registered {
			return scripting.ReadRegistered(append(slices.Clip(others), source), server.Bundle)
		}
		changes = append(changes, breaking.Between(with(ask.Served), with(ask.Source))...)
	}
	answer(w, changes)
}

// loadedSources returns the code of the server's libraries, or none if the user may not list them.
func (c *Console) loadedSources(r *http.Request, s *session) (sources []string, _ error) {
	var list reply.Value
	err := c.use(r, s, 0, func(x *conn) (err error) {
		if _, err = x.Write(respclient.AppendCommand(nil, "FUNCTION", "LIST", "WITHCODE", "LOADED")); err == nil {
			list, err = reply.Read(x.in)
		}
		return err
	})
	for _, lib := range list.Elems {
		for field := range slices.Chunk(lib.Elems, 2) {
			if field[0].Text == "library_code" {
				sources = append(sources, field[1].Text)
			}
		}
	}
	return sources, err
}
