package cli

// This file loads a project's EVAL scripts into a server under their names, for `evald deploy` and `evald dev`.

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting/luasource"
	"github.com/evald/evald/scripting/project"
)

// unloadedScripts returns the scripts that a primary lacks, or has under another name. Of files with the same text, only the first
// counts, because a SHA1 has one name.
func unloadedScripts(p *project.Project, primaries []*deployTarget) (list []project.File) {
	var scripts []project.File
	seen := map[string]bool{}
	for _, f := range p.Scripts {
		if !seen[f.Source] {
			scripts, seen[f.Source] = append(scripts, f), true
		}
	}
	stale := map[string]bool{}
	for _, s := range primaries {
		loaded := s.loadedScripts(scripts)
		for _, f := range scripts {
			stale[f.Path] = stale[f.Path] || !loaded[f.Path]
		}
	}
	return slices.DeleteFunc(scripts, func(f project.File) bool { return !stale[f.Path] })
}

// loadedScripts returns the paths of the scripts that need no deployment. A server that does not tell gets all of them again.
func (s *deployTarget) loadedScripts(scripts []project.File) map[string]bool {
	loaded := map[string]bool{}
	if len(scripts) == 0 {
		return loaded
	}
	if s.redis {
		for _, f := range scripts {
			v, err := s.conn.Do("SCRIPT", "EXISTS", f.SHA1())
			loaded[f.Path] = err == nil && len(v.Array()) == 1 && v.Array()[0].Integer() == 1
		}
		return loaded
	}
	list, _ := s.conn.Do("SCRIPT", "LIST")
	names := map[string]string{}
	for _, e := range list.Array() {
		if f := respclient.Fields(e); f["deployed"].Integer() > 0 {
			names[f["sha1"].String()] = f["name"].String()
		}
	}
	for _, f := range scripts {
		loaded[f.Path] = names[f.SHA1()] == f.ScriptName()
	}
	return loaded
}

// warnOfNames points out the scripts that statistics cannot tell apart, or that do not get their @name.
func warnOfNames(w io.Writer, scripts []project.File) {
	byName, bySource := map[string]project.File{}, map[string]project.File{}
	for _, f := range scripts {
		name, wanted := f.ScriptName(), luasource.HeadingOf(f.Source).Name
		if other, ok := bySource[f.Source]; ok {
			fmt.Fprintf(w, "warning: %s has the same text as %s, so both are called %s\n", f.Path, other.Path, other.ScriptName())
			continue
		}
		if other, ok := byName[name]; ok {
			fmt.Fprintf(w, "warning: %s and %s are both called %s: give one an @name\n", other.Path, f.Path, name)
		} else if wanted != "" && wanted != name {
			fmt.Fprintf(w, "warning: %s is called %s, because another script wants the name %s too\n", f.Path, name, wanted)
		}
		byName[name], bySource[f.Source] = f, f
	}
}

func showScripts(w io.Writer, scripts []project.File) {
	for _, f := range scripts {
		fmt.Fprintf(w, "script %s is new or changed (%s, %.8s)\n", f.ScriptName(), f.Path, f.SHA1())
	}
}

// loadScripts loads scripts atomically and names them. Redis gets them one by one, without names.
func (s *deployTarget) loadScripts(dir string, scripts []project.File) error {
	if !s.redis {
		command := []string{"SCRIPT", "DEPLOY"}
		for _, f := range scripts {
			command = append(command, f.ScriptName(), f.Source)
		}
		_, err := s.do(command...)
		return explainScript(dir, scripts, err)
	}
	for _, f := range scripts {
		if _, err := s.do("SCRIPT", "LOAD", f.Source); err != nil {
			return explainScript(dir, []project.File{f}, err)
		}
	}
	return nil
}

// explainScript names the file and line of a script that does not compile.
func explainScript(dir string, scripts []project.File, err error) error {
	for _, f := range scripts {
		text, named := strings.CutSuffix(fmt.Sprint(err), " (script "+f.ScriptName()+")")
		if at, _, ok := project.Locate(f.Path, f.Source, text); ok && (named || len(scripts) == 1) {
			at = f.Relocate(at)
			at.File = filepath.Join(dir, at.File)
			return errors.New(at.String())
		}
	}
	return err
}

// deployScripts loads scripts into every primary, and reports it. withLibraries says whether the project has libraries too. Such a
// deployment needs no permission for scripts, because applications send theirs with EVAL anyway.
func (a *App) deployScripts(dir string, scripts []project.File, primaries []*deployTarget, withLibraries bool) error {
	for _, s := range primaries {
		err := s.loadScripts(dir, scripts)
		if remote.Refused(err) && strings.HasPrefix(err.Error(), "NOPERM") && withLibraries {
			fmt.Fprintf(a.Out, "warning: %s not deployed: %s\n", number(len(scripts), "script"), reply.OneLine(err))
			return nil
		} else if err != nil {
			return fmt.Errorf("the scripts are not deployed: %w", s.named(err))
		}
		if !s.redis { // evald's shards share them
			break
		}
	}
	fmt.Fprintf(a.Out, "deployed to %s: %s\n", primaries[0].where(len(primaries)), number(len(scripts), "script"))
	if primaries[0].redis {
		fmt.Fprintln(a.Out, "note: Redis stores no names, and forgets scripts at a restart")
	}
	return nil
}
