package bench

// This file removes what a run has left on the servers.

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/scripts"
)

// libraries returns the sources of the libraries that the server has, of those that the workloads replace. An absent one has
// the source "".
func libraries(ctx context.Context, o Options, loads []workload, addr string) (map[string]string, error) {
	sources := map[string]string{}
	for _, load := range loads {
		if f, _, ok := scripts.LookupFunction(load.function); ok && !load.evalsha {
			sources[f.Library] = ""
		}
	}
	for _, lib := range o.Libraries {
		sources[lib.Name] = ""
	}
	if len(sources) == 0 {
		return nil, nil
	}
	conn, err := o.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	c := respclient.New(conn)
	defer c.Close()
	list, err := c.Do("FUNCTION", "LIST", "WITHCODE")
	if err != nil {
		return nil, err
	}
	for _, e := range list.Array() {
		library := respclient.Fields(e)
		name := library["library_name"].String()
		if _, replaced := sources[name]; replaced {
			sources[name] = library["library_code"].String()
		}
	}
	return sources, nil
}

// cleanUp removes the keys of the workloads from a server, and gives it back the libraries that it had. It also runs after a
// failure, and after ctx has ended.
func cleanUp(ctx context.Context, o Options, loads []workload, addr string, libraries map[string]string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), o.Timeout)
	defer cancel()
	conn, err := o.Dial(ctx, addr)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	c := respclient.New(conn)
	defer c.Close()
	s := setup{ctx: ctx, c: c, shards: o.clusters[addr], o: o, progress: o.reporter("clean " + addr)}
	for _, load := range loads {
		if err := load.remove(s); err != nil {
			return err
		}
	}
	failed := s.hook("teardown", o.Teardown) // libraries are restored even if it fails
	for name, source := range libraries {
		command := []string{"FUNCTION", "LOAD", "REPLACE", source}
		if source == "" {
			command = []string{"FUNCTION", "DELETE", name}
		}
		_, err := c.Do(command...)
		if err != nil && (source != "" || !errors.As(err, new(respclient.Error))) { // it may never have been loaded
			failed = errors.Join(failed, fmt.Errorf("restore library %s: %w", name, err))
		}
	}
	return failed
}

// remove unlinks the keys that the workload's requests name, which are also those of its fill.
func (w workload) remove(s setup) error {
	if w.clean != nil {
		return w.clean(s)
	}
	for _, a := range w.command(s.o) {
		n := a.span
		switch {
		case !strings.HasPrefix(a.text, "bench:"):
			continue
		case a.pick == fixed:
			n = 1
		case n == 0:
			n = s.o.Requests
		}
		err := s.each(n, func(i int) []string {
			if a.pick == fixed {
				return []string{"UNLINK", a.text}
			}
			return []string{"UNLINK", a.text + number(i) + a.tail}
		})
		if err != nil {
			return fmt.Errorf("%s: %w", w.name, err)
		}
	}
	return nil
}
