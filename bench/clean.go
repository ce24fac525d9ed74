package bench

// This file removes what a run has left on the servers.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripts"
)

// installed is what a server had before the run.
type installed struct {
	sources       map[string]string // of the libraries that the run replaces; "" for an absent one
	registrations map[string]string // see registrations
}

// libraries returns what the run must restore.
func libraries(ctx context.Context, o Options, loads []workload, addr string) (before installed, err error) {
	sources := map[string]string{}
	for _, load := range loads {
		if _, lib, ok := scripts.LookupFunction(load.function); ok && !load.evalsha {
			for _, name := range lib.Names() {
				sources[name] = ""
			}
		}
	}
	for _, lib := range o.Libraries {
		sources[lib.Name] = ""
	}
	if len(sources) == 0 {
		return before, nil
	}
	conn, err := o.Dial(ctx, addr)
	if err != nil {
		return before, err
	}
	c := respclient.New(conn)
	defer c.Close()
	list, err := c.Do("FUNCTION", "LIST", "WITHCODE")
	if err != nil {
		return before, err
	}
	for _, e := range list.Array() {
		library := respclient.Fields(e)
		name := library["library_name"].String()
		if _, replaced := sources[name]; replaced {
			sources[name] = library["library_code"].String()
		}
	}
	names, err := registrations(c)
	return installed{sources, names}, err
}

// registrations returns the library of each trigger, timer, cron job and consumer. Redis has none.
func registrations(c *respclient.Client) (map[string]string, error) {
	list, err := c.Do("TRIGGER", "LIST")
	if refused(err) {
		return nil, nil
	}
	names := map[string]string{}
	for _, e := range list.Array() {
		f := respclient.Fields(e)
		names[f["name"].String()] = f["library"].String()
	}
	return names, err
}

// removeJobs removes the jobs and dead letters of the registrations that the run has added. Without their library, the jobs would
// become dead letters. Those of earlier registrations may be the application's, and stay.
func (s setup) removeJobs(before installed) error {
	if len(s.o.Libraries) == 0 {
		return nil
	}
	now, err := registrations(s.c)
	if err != nil {
		return err
	}
	for name, library := range now {
		_, known := before.registrations[name]
		if _, loaded := before.sources[library]; known || !loaded {
			continue
		}
		_, err := s.c.Do("TRIGGER", "PAUSE", name)
		if err == nil {
			err = s.everywhere(func(c *respclient.Client) error {
				shard := s
				shard.c = c
				return shard.removeJobsOf(name)
			})
		}
		if err != nil {
			return fmt.Errorf("remove the jobs of %s: %w", name, err)
		}
	}
	return nil
}

func (s setup) removeJobsOf(name string) error {
	for cursor := "0"; ; {
		page, err := s.c.Do("TRIGGER", "JOBS", name, cursor)
		if err != nil || len(page.Array()) != 2 {
			return cmp.Or(err, errors.New("unexpected reply to TRIGGER JOBS"))
		}
		jobs := page.Array()[1].Array()
		cancel := func(i int) []string {
			return []string{"TRIGGER", "CANCEL", name, respclient.Fields(jobs[i])["key"].String()}
		}
		if err := s.each(len(jobs), cancel); err != nil {
			return err
		}
		if cursor = page.Array()[0].String(); cursor == "0" {
			_, err = s.c.Do("TRIGGER", "DEAD", name, "DROP")
			return err
		}
	}
}

// cleanUp removes the keys of the workloads from a server, and gives it back the libraries that it had. It also runs after a
// failure, and after ctx has ended.
func cleanUp(ctx context.Context, o Options, loads []workload, addr string, before installed) error {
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
	failed = errors.Join(failed, s.removeJobs(before))
	for name, source := range before.sources {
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
