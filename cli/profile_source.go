package cli

// The part of `evald profile` that finds the code on the server, and leads from its lines to the original files.

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"path/filepath"
	"strings"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting/luasource"
	"github.com/evald/evald/scripting/project"
	"github.com/evald/evald/scripting/statements"
)

// profiled is the code that a profile is about.
type profiled struct {
	id       string // what the server calls it
	file     string // the path of the script if the user has given that, or else its name
	original string // the flattened file that the server's script is a copy of; "" if there is none
	rows     string // the server's listing of a one-line script; "" for other code
}

// cachedScript is an entry of SCRIPT LIST.
type cachedScript struct {
	sha, name         string
	lastUse, deployed int
	server            endpoint
}

// findProfiled resolves a name once, so that all shards and all steps mean the same version of a script.
func (a *App) findProfiled(ctx context.Context, servers []endpoint, name string) (profiled, error) {
	code := profiled{id: name, file: name}
	var cached []cachedScript
	meant := map[string]bool{}
	for _, e := range servers {
		list, _ := e.do(ctx, "SCRIPT", "LIST") // start reports a server that cannot profile
		for _, entry := range list.Array() {
			f := respclient.Fields(entry)
			cached = append(cached, cachedScript{f["sha1"].String(), f["name"].String(), f["last_use"].Integer(), f["deployed"].Integer(), e})
		}
		if strings.EqualFold(name, "reset") { // that would clear the statistics
			continue
		}
		stats, _ := e.do(ctx, "SCRIPT", "STATS", name)
		for sha := range respclient.Fields(stats) {
			meant[sha] = true
		}
	}
	if project.IsLua(name) && len(meant) == 0 {
		return a.findCopy(ctx, cached, name)
	}
	used := lastUsed(cached, func(s cachedScript) bool { return meant[s.sha] })
	if used == nil {
		return code, nil
	}
	code.id, code.file = used.sha, cmp.Or(used.name, name)
	if used.deployed > 0 {
		return code, nil
	}
	source := used.source(ctx)
	for _, s := range cached {
		if s.deployed > 0 && s.name == used.name && luasource.FingerprintOf(s.source(ctx)) == luasource.FingerprintOf(source) {
			code.original = s.source(ctx)
		}
	}
	return code, nil
}

// findCopy finds the script with the code of a file. It may differ in comments and whitespace.
func (a *App) findCopy(ctx context.Context, cached []cachedScript, file string) (code profiled, err error) {
	code.file = filepath.ToSlash(file)
	if code.original, err = a.readSource(file); err != nil {
		return code, err
	}
	if project.LibraryName(code.original) != "" {
		return code, fmt.Errorf("%s is a function library: name one of its functions", file)
	}
	wanted := luasource.FingerprintOf(code.original)
	used := lastUsed(cached, func(s cachedScript) bool { return luasource.FingerprintOf(s.source(ctx)) == wanted })
	if used == nil {
		return code, fmt.Errorf("the server has no script with the code of %s: call or deploy it first", file)
	}
	code.id = used.sha
	return code, nil
}

// lastUsed returns the matching script that was called last, or of equal ones deployed last. It is nil if none matches.
func lastUsed(cached []cachedScript, matches func(cachedScript) bool) (found *cachedScript) {
	for i, s := range cached {
		if (found == nil || cmp.Or(s.lastUse-found.lastUse, s.deployed-found.deployed) > 0) && matches(s) {
			found = &cached[i]
		}
	}
	return found
}

// source returns the text of the script, or "" if the user may not see it.
func (s cachedScript) source(ctx context.Context) string {
	v, err := s.server.do(ctx, "SCRIPT", "SHOW", s.sha)
	if err != nil {
		return ""
	}
	return v.String()
}

// listing is the server's source of profiled code.
type listing struct {
	lines   []string
	origins luasource.Map
	starts  []statements.Position // of the lines, if they are the statements of a one-line script
	name    string                // of the code's own file
	own     string                // the file that needs no heading at the start: name, unless there are others
}

func (p profiled) listing(source string) listing {
	if p.rows != "" {
		l := profiled{file: p.file}.listing(p.rows)
		l.starts = statements.Positions(source, p.rows)
		return l
	}
	l := listing{lines: strings.Split(strings.TrimRight(source, "\n"), "\n"), name: p.file, own: p.file,
		origins: luasource.MapThrough(source, cmp.Or(p.original, source))}
	if luasource.MapOf(cmp.Or(p.original, source)) != nil {
		l.own = ""
	}
	return l
}

// file returns the path of the file of a place.
func (l listing) file(at luasource.Place) string {
	switch {
	case at.File == "":
		return l.name
	case project.IsLua(l.name):
		return path.Join(path.Dir(l.name), at.File)
	}
	return at.File
}

// number returns "12" for a line of the server's source, or "1:40" for a statement.
func (l listing) number(n int) string {
	if l.starts != nil {
		return l.starts[n-1].String()
	}
	return fmt.Sprint(l.origins.At(n).Line)
}

// place returns "12" or "includes/keys.lua:12" for a line of the server's source.
func (l listing) place(n int) string {
	at := l.origins.At(n)
	if at.File == "" {
		return l.number(n)
	}
	return l.file(at) + ":" + l.number(n)
}
