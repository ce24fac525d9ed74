package migrate

// The attributes of keys and libraries, which package attribute declares. Between two current evalds the link carries them, and
// verification compares them. Otherwise the report names what stays behind.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/engine/attribute"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

func (v *inventory) medium() attribute.Medium {
	if remote.KeepsAttributes(reply.Info(v.from.info)) && remote.KeepsAttributes(reply.Info(v.to.info)) {
		return attribute.Link
	}
	return attribute.Redis
}

// attributes names those that no other part of the inventory explains.
func (v *inventory) attributes() {
	if !v.from.isEvald() {
		return
	}
	held := remote.Holdings{}
	held.Ask(v.From.do)
	if v.to.isEvald() { // 0.8.0 sends a replica its own form too
		delete(held, attribute.ModuleParts)
	}
	for _, text := range held.Without(attribute.Jobs, attribute.CallIDs, attribute.Owners, attribute.Versions).Lost(v.medium()) {
		v.add(true, noRisk, "%s", text)
	}
}

// exactDigest is digest for a key whose attributes the link carries. It takes a module's value in evald's own form.
func (v *verifier) exactDigest(payload []byte, at, now int64) (string, error) {
	var attributes []string
	for id, value := range rdb.AttributesOf(payload).All() {
		switch id {
		case attribute.ModuleParts:
			payload = value
			continue
		case attribute.Layout: // either server may know of more fields at the end, and the target refuses any other difference
			value = nil
		}
		attributes = append(attributes, string(id)+string(value))
	}
	sum, err := digest(v.codecs, payload, at, now)
	if sum == "" {
		return "", err
	}
	return fmt.Sprintf("%q %s", attributes, sum), err
}

// owners returns those of the libraries that need one, by library. "" is one that is unknown.
func (s *Server) owners(registrations map[string]registration) map[string]string {
	owners := map[string]string{}
	list, _ := s.do("FUNCTION", "LIST", "LOADED") // Redis refuses it
	for _, item := range list.Array() {
		if f := respclient.Fields(item); len(f["run_as_owner"].Array()) > 0 {
			owners[f["library_name"].String()] = f["owner"].String()
		}
	}
	for _, r := range registrations {
		if r.library != "" {
			owners[r.library] = r.owner
		}
	}
	return owners
}

// An amendment is a command that makes the target's callbacks as restricted as the source's.
type amendment struct {
	command []string
	what    string
}

// amendments keeps what an operator has restricted on To: a pause, or an owner where From has the default user.
func (m *Migration) amendments() (list []amendment, _ error) {
	from, err := m.From.registrations()
	to, failed := m.To.registrations()
	if err := cmp.Or(err, failed); err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(from)) {
		if a, b := from[name], to[name]; a.library != "" && b.library == a.library && a.state == "paused" && b.state != "paused" {
			list = append(list, amendment{[]string{"TRIGGER", "PAUSE", name}, fmt.Sprintf("the pause of %q", name)})
		}
	}
	owners, present := m.From.owners(from), m.To.owners(to)
	for _, library := range slices.Sorted(maps.Keys(owners)) {
		a := owners[library]
		if b, needed := present[library]; needed && a != "" && a != b && (a != "default" || b == "") {
			list = append(list, amendment{[]string{"TRIGGER", "OWNER", library, a}, fmt.Sprintf("the owner %q of library %q", a, library)})
		}
	}
	return list, nil
}

// copyCallbacks gives To the owners and pauses of From, where the link has not: one side is 0.8.0, or they were changed on To.
func (m *Migration) copyCallbacks() error {
	list, err := m.amendments()
	for _, a := range list {
		if err := m.To.run(a.command...); err != nil {
			return fmt.Errorf("copy %s: %w", a.what, err)
		}
		m.say("copied %s", a.what)
	}
	return err
}

// callbacks compares the owners and pauses.
func (v *verifier) callbacks() error {
	list, err := v.amendments()
	if len(list) > 0 {
		return fmt.Errorf("the target lacks %s: run the command again", list[0].what)
	}
	return err
}
