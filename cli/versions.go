package cli

// This file has what `evald deploy` does with the versions that a server keeps of each library.

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting/project"
)

// libraryVersion is code that a server has or had. Numbers begin at 1.
type libraryVersion struct {
	number, before int
	current        bool
	loaded         int // when it was loaded first, unix ms
	source         string
	functions      []functionFigures
}

type functionFigures struct{ name, calls, errors, p50, p99 string }

// errNoVersions says that the server is a Redis.
var errNoVersions = errors.New("the server does not retain library versions: deploy the earlier code")

// versions returns those of a library, the newest first, or none if it has never had it.
func (s *deployTarget) versions(library string) (list []libraryVersion, err error) {
	reply, err := s.do("FUNCTION", "VERSIONS", library, "WITHCODE")
	switch {
	case err != nil && strings.Contains(err.Error(), "Library not found"):
		return nil, nil
	case err != nil && strings.Contains(err.Error(), "unknown subcommand"):
		return nil, errNoVersions
	case err != nil:
		return nil, err
	}
	for _, e := range reply.Array() {
		f := respclient.Fields(e)
		v := libraryVersion{number: f["version"].Integer(), before: f["before"].Integer(), current: f["current"].Integer() == 1,
			loaded: f["loaded"].Integer(), source: f["library_code"].String()}
		functions := f["functions"].Array()
		for i := 0; i+1 < len(functions); i += 2 {
			f := respclient.Fields(functions[i+1])
			v.functions = append(v.functions, functionFigures{functions[i].String(), f["calls"].String(), f["errors"].String(),
				f["p50_usec"].String(), f["p99_usec"].String()})
		}
		list = append(list, v)
	}
	return list, nil
}

// listVersions prints the versions of libraries with their figures, so that old and new can be compared.
func (s *deployTarget) listVersions(libs []project.File, w io.Writer) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "library\tversion\tloaded first\tfunction\tcalls\terrors\tp50 us\tp99 us")
	for _, lib := range libs {
		versions, err := s.versions(lib.Name)
		if err != nil {
			return err
		}
		for _, v := range versions {
			number := strconv.Itoa(v.number)
			if v.current {
				number += " serves"
			}
			start := fmt.Sprintf("%s\t%s\t%s", lib.Name, number, time.UnixMilli(int64(v.loaded)).Format(time.DateTime))
			for _, f := range v.functions {
				fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\n", start, f.name, f.calls, f.errors, f.p50, f.p99)
				start = "\t\t"
			}
			if len(v.functions) == 0 {
				fmt.Fprintln(t, start+"\t\t\t\t\t")
			}
		}
	}
	return t.Flush()
}

// before returns the code that the libraries had before the last deployment. Libraries that were deployed in one step were
// loaded at the same time.
func (s *deployTarget) before(libs []project.File, w io.Writer) ([]project.File, error) {
	var last []project.File // with the code from before
	loaded := 0
	for _, lib := range libs {
		versions, err := s.versions(lib.Name)
		if err != nil {
			return nil, err
		}
		sources := map[int]string{}
		var now libraryVersion
		for _, v := range versions {
			sources[v.number] = v.source
			if v.current {
				now = v
			}
		}
		if !now.current || now.loaded < loaded {
			continue
		}
		if now.loaded > loaded {
			last, loaded = nil, now.loaded
		}
		lib.Source, lib.Path = sources[now.before], "version "+strconv.Itoa(now.before)
		last = append(last, lib)
	}
	var back []project.File
	for _, lib := range last {
		switch {
		case lib.Path == "version 0":
			fmt.Fprintf(w, "%s was new in the last deployment and stays: FUNCTION DELETE %s removes it\n", lib.Name, lib.Name)
		case lib.Source == "":
			return nil, fmt.Errorf("%s of %s is no longer retained", lib.Path, lib.Name)
		default:
			back = append(back, lib)
		}
	}
	if len(back) == 0 {
		return nil, errors.New("there is no deployment to roll back")
	}
	return back, nil
}
