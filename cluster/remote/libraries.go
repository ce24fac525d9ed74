package remote

// What evald knows about its libraries beyond their code. Deploy, import and export ask for it.

import (
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/tidwall/resp"

	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/wire/respclient"
)

// Registrations returns the rows of TRIGGER LIST; none if the server lacks or refuses the command.
func Registrations(c *respclient.Client) (list []map[string]resp.Value) {
	v, _ := c.Do("TRIGGER", "LIST")
	for _, row := range v.Array() {
		list = append(list, respclient.Fields(row))
	}
	return list
}

// An Ownership says which functions and commands of a library run as its owner.
type Ownership struct {
	Functions []string
	Owner     string // "": none yet
}

// Ownerships returns those of a server by library; none if the server lacks or refuses the command.
func Ownerships(c *respclient.Client) map[string]Ownership {
	all := map[string]Ownership{}
	v, _ := c.Do("FUNCTION", "LIST", "ALL")
	for _, e := range v.Array() {
		lib := respclient.Fields(e)
		o := Ownership{Owner: lib["owner"].String()}
		for _, name := range lib["run_as_owner"].Array() {
			o.Functions = append(o.Functions, name.String())
		}
		if o.Functions != nil {
			all[lib["library_name"].String()] = o
		}
	}
	return all
}

// WarnOfUnowned names the libraries whose code waits for an owner.
func WarnOfUnowned(w io.Writer, c *respclient.Client) {
	all := Ownerships(c)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if all[name].Owner == "" {
			fmt.Fprintf(w, "warning: %s has no owner, so its functions with the flag run-as-owner fail until TRIGGER OWNER %[1]s <user>\n", name)
		}
	}
	waiting := map[string]string{}
	for _, r := range Registrations(c) {
		if library := r["library"].String(); library != "" && (r["owner"].String() == "" || r["state"].String() == "unowned") {
			waiting[library] = r["owner"].String()
		}
	}
	for _, name := range slices.Sorted(maps.Keys(waiting)) {
		lack, remedy := "has no owner", ""
		if waiting[name] != "" {
			lack, remedy = fmt.Sprintf("belongs to the unknown user %q", waiting[name]), "you create that user, or run "
		}
		fmt.Fprintf(w, "warning: %s %s, so its jobs wait and its triggers refuse writes until %sTRIGGER OWNER %[1]s <user>\n",
			name, lack, remedy)
	}
}

// Deployment returns a payload with which FUNCTION RESTORE loads libraries as FUNCTION LOAD would, so that those without an owner get this
// user. It tries an empty one first. A server that refuses it gets the plain payload.
func Deployment(run func(args ...string) error, sources []string) string {
	l := rdb.Libraries{Deploys: true}
	l.Deploys = run("FUNCTION", "RESTORE", string(new(rdb.Writer).Libraries(l))) == nil
	for _, source := range sources {
		l.Code = append(l.Code, []byte(source))
	}
	return string(new(rdb.Writer).Libraries(l))
}

// LoadedSources returns the code of the libraries that an evald runs, without the bundled ones. Unlike FUNCTION DUMP it has the modules of
// loadmodule lines, so tools get their commands and types from it. It returns none if the server lacks or refuses FUNCTION LIST LOADED.
func LoadedSources(do func(args ...string) (resp.Value, error)) (sources []string) {
	v, _ := do("FUNCTION", "LIST", "WITHCODE", "LOADED")
	for _, e := range v.Array() {
		if lib := respclient.Fields(e); lib["engine"].String() == "LUA" { // else it is set aside
			sources = append(sources, lib["library_code"].String())
		}
	}
	return sources
}

// DumpLoaded is FUNCTION DUMP, but with the modules of loadmodule lines if the server lists them.
func DumpLoaded(do func(args ...string) (resp.Value, error)) (payload []byte, err error) {
	var sources [][]byte
	for _, source := range LoadedSources(do) {
		sources = append(sources, []byte(source))
	}
	if len(sources) > 0 {
		return new(rdb.Writer).Functions(slices.Values(sources)), nil
	}
	v, err := do("FUNCTION", "DUMP")
	return v.Bytes(), err
}
