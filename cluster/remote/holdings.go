package remote

// What an evald holds besides keys and code, so that a tool can name what it will leave behind.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tidwall/resp"

	"github.com/evald/evald/engine/attribute"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

// KeepsAttributes reports whether a server sends and takes more than attribute.Redis holds, by its INFO server.
func KeepsAttributes(info reply.Info) bool { return info["key_attributes"] == "1" }

// A Holding says how much a server has of one attribute.
type Holding struct {
	Count int64    // of keys or records
	Names []string // of what is too varied to count
}

// Holdings has those that are not empty.
type Holdings map[attribute.ID]Holding

// Add notes more of an attribute.
func (h Holdings) Add(id attribute.ID, count int64, names ...string) {
	if count > 0 || len(names) > 0 {
		h[id] = Holding{h[id].Count + count, slices.Compact(slices.Sorted(slices.Values(append(h[id].Names, names...))))}
	}
}

// Ask adds what one evald has, as far as it tells this user. Every server has users, parameters and cached scripts, so it leaves these out.
func (h Holdings) Ask(do func(args ...string) (resp.Value, error)) {
	text, _ := do("INFO", "server", "memory", "stats", "modules") // a lost connection fails the next command too
	info := reply.ParseInfo(text.String())
	h.Add(attribute.Protection, info.Int("protected_keys"))
	h.Add(attribute.CallIDs, info.Int("call_ids"))
	for field := range info {
		if name, ok := strings.CutPrefix(field, "type_"); ok && info.Parts(field).Int("rdb_version") >= 0 {
			h.Add(attribute.ModuleParts, 0, name)
		}
	}
	if info["tzdata_source"] == "loaded" {
		h.Add(attribute.TimeZones, 0, info["tzdata_version"])
	}
	each := func(visit func(fields map[string]resp.Value), args ...string) {
		list, _ := do(args...)
		for _, item := range list.Array() {
			visit(respclient.Fields(item))
		}
	}
	each(func(r map[string]resp.Value) {
		n := int64(r["dead_letters"].Integer())
		if r["kind"].String() != "cron" { // every server schedules those itself
			n += int64(r["jobs"].Integer())
		}
		if n > 0 {
			h.Add(attribute.Jobs, n, r["name"].String())
		}
		if library := r["library"].String(); library != "" {
			h.Add(attribute.Owners, 0, library)
		}
	}, "TRIGGER", "LIST")
	each(func(lib map[string]resp.Value) {
		name := lib["library_name"].String()
		if lib["owner"].String() != "" {
			h.Add(attribute.Owners, 0, name)
		}
		if info.Int("number_of_library_versions") <= info.Int("number_of_libraries") {
			return
		}
		if versions, _ := do("FUNCTION", "VERSIONS", name); len(versions.Array()) > 1 {
			h.Add(attribute.Versions, 0, name)
		}
	}, "FUNCTION", "LIST", "LOADED")
	each(func(script map[string]resp.Value) {
		if script["deployed"].Integer() > 0 {
			h.Add(attribute.ScriptNames, 0, script["name"].String())
		}
	}, "SCRIPT", "LIST")
}

// Lost words each holding that a medium lacks, in the order of attribute.All.
func (h Holdings) Lost(medium attribute.Medium) (list []string) {
	const mostNames = 10
	for _, a := range attribute.All() {
		held, ok := h[a.ID]
		if !ok || medium.Holds(a.ID) {
			continue
		}
		text := a.Name + ":"
		if held.Count > 0 {
			text += fmt.Sprint(" ", held.Count)
		}
		if n := len(held.Names); n > mostNames {
			text += fmt.Sprintf(" %q and %d more", held.Names[:mostNames], n-mostNames)
		} else if n > 0 {
			text += fmt.Sprintf(" %q", held.Names)
		}
		list = append(list, text)
	}
	return list
}

// Without returns a copy that lacks some attributes.
func (h Holdings) Without(ids ...attribute.ID) Holdings {
	rest := maps.Clone(h)
	maps.DeleteFunc(rest, func(id attribute.ID, _ Holding) bool { return slices.Contains(ids, id) })
	return rest
}
