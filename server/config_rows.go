package server

import (
	"log/slog"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/namedrow"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/account"
)

// paramRows is the prefix of the rows of parameters. A row is 'P' and the name, with the value as text.
// CONFIG REWRITE writes one for each parameter that has another value than at start, if there is no
// configuration file. In a cluster, CONFIG SET writes one for each replicated parameter that it sets.
const paramRows = namedrow.Parameter

// storedParams is the engine.RowSource of these rows.
type storedParams struct {
	config  *config.Table
	log     *slog.Logger
	ks      *engine.Keyspace
	env     *command.Env
	member  *member
	acl     *accounts
	carried map[string]string // Options.Settings

}

func (sp *storedParams) Row(name []byte) ([]byte, bool) {
	if string(name) == account.BasisRow {
		return sp.acl.Basis()
	}
	p := sp.config.Find(string(name[1:]))
	if p == nil || !p.Stored {
		return nil, false
	}
	return []byte(p.Value.String()), true
}

// replicates reports whether all nodes of the cluster share the parameter's stored value.
func (m *member) replicates(p *config.Parameter) bool {
	return m.store != nil && !p.PerNode || m.sharesWithShards(p)
}

// sharesWithShards reports whether other shards share it. Those on one machine need different ports.
func (m *member) sharesWithShards(p *config.Parameter) bool {
	return m.shards != nil && !p.PerNode && p.Name != "tls-port"
}

// sharesUsers reports whether other processes have the same stored users.
func (m *member) sharesUsers() bool { return m.store != nil || m.shards != nil }

// logOverride warns if the cluster's value differs from this node's configuration. Values may be secret.
func (sp *storedParams) logOverride(p *config.Parameter) {
	if p.Given && p.Value.String() != p.Start && p.Name != "requirepass" { // that has WarnOfOverride
		sp.log.Warn("The cluster's value overrides this node's configuration; change it with CONFIG SET", "name", p.Name)
	}
}

// LoadRow sets a parameter. Flags, variables and the configuration file take precedence, unless the parameter is
// replicated. A value that is refused has no effect.
func (sp *storedParams) LoadRow(name, value []byte) error {
	if string(name) == account.BasisRow {
		sp.acl.SetBasis(value)
		return nil
	}
	p := sp.config.Expect(string(name[1:]))
	switch {
	case p == nil || p.Mode == config.Immutable:
		sp.config.Refused[string(name[1:])] = config.Error("this version has no such parameter")
		return nil
	case p.Given && !sp.member.replicates(p):
		p.Stored = true // until the next CONFIG REWRITE
		return nil
	}
	p.Stored = true
	if err := p.Value.Set(string(value)); err != nil {
		sp.config.Refused[p.Name] = err
		return nil
	}
	sp.logOverride(p)
	// The password is set at once, because the default user's own row comes later and wins.
	if p.Name == "requirepass" && !sp.acl.InFile("default") {
		return sp.acl.ApplyRequirePass()
	}
	return nil
}

// SetRow takes a value that CONFIG SET has given the cluster. The password comes with the row of the default user,
// except with an aclfile: users have no rows then.
func (sp *storedParams) SetRow(name, value []byte) {
	if string(name) == account.BasisRow {
		sp.acl.SetBasis(value)
		return
	}
	p := sp.config.Expect(string(name[1:]))
	switch {
	case p == nil || p.Mode == config.Immutable:
		sp.config.Refused[string(name[1:])] = config.Error("this version has no such parameter")
	case !p.PerNode:
		p.Stored = true
		sp.change(p, string(value))
		sp.logOverride(p)
		if p.Name == "requirepass" && sp.config.ACLFile != "" && !sp.acl.InFile("default") {
			sp.acl.Update("default", func() { sp.acl.DefaultUser.SetPassword(sp.config.RequirePass) })
		}
	}
}

// DropRow gives the parameter its value at start again.
func (sp *storedParams) DropRow(name []byte) {
	if string(name) == account.BasisRow {
		sp.acl.SetBasis(nil)
		return
	}
	p := sp.config.Find(string(name[1:]))
	if p == nil || !p.Stored {
		return
	}
	p.Stored = false
	sp.change(p, p.Start)
}

// change puts a value into effect, or sets it aside and keeps the old one.
func (sp *storedParams) change(p *config.Parameter, value string) {
	old := p.Value.String()
	sp.set(p, value)
	sp.apply(p, old)
}

// set gives the parameter a value that is not in effect yet. One that is refused is set aside.
func (sp *storedParams) set(p *config.Parameter, value string) {
	delete(sp.config.Refused, p.Name)
	if err := p.Value.Set(value); err != nil {
		sp.config.Refused[p.Name] = err
	}
}

// apply puts the parameter's value into effect. If that fails, it sets the value aside and goes back to the old one.
func (sp *storedParams) apply(p *config.Parameter, old string) {
	if !appliesAtStart(p) {
		return
	}
	err := p.Apply()
	if err == nil {
		return
	}
	sp.config.Refused[p.Name] = err
	if err = p.Value.Set(old); err == nil {
		err = p.Apply()
	}
	if err != nil {
		sp.log.Warn("a stored parameter cannot be set", "name", p.Name, "error", err)
	}
}

// loaded puts the stored parameters into effect once the store has been read. If that fails, the
// parameter keeps its start value.
func (sp *storedParams) loaded() {
	for _, p := range sp.config.All() {
		if p.Stored && (!p.Given || sp.member.replicates(p)) {
			sp.apply(p, p.Start)
		}
	}
}

// storeAll writes or removes the rows. Those of replicated parameters are up to date.
func (sp *storedParams) storeAll() {
	for _, p := range sp.config.All() {
		if !sp.member.replicates(p) {
			sp.store(p)
		}
	}
}

// store writes or removes the row of a parameter. In a cluster that gives every node the value. The row
// is needed even if this node started with that value: other nodes may have different flags.
func (sp *storedParams) store(p *config.Parameter) {
	changed := sp.member.replicates(p) || sp.member.store == nil && p.Value.String() != p.Start && p.Name != "dir"
	if changed || p.Stored {
		p.Stored = changed
		delete(sp.config.Refused, p.Name)
		sp.ks.TouchRow(append([]byte{paramRows}, p.Name...), nil)
		sp.member.changesSettings()
	}
	sp.ks.DependOn(sp.ks.RowTurn(paramRows, []byte(p.Name))) // an earlier command may have removed the row
}

// leaveSettings saves the parameters changed by CONFIG SET. The next server in this process takes them over.
func (sp *storedParams) leaveSettings() {
	if sp.carried == nil || sp.env.Loading { // it has not taken them yet
		return
	}
	clear(sp.carried)
	for _, p := range sp.config.All() {
		if value := p.Value.String(); value != p.Start && !p.Stored {
			sp.carried[p.Name] = value
		}
	}
}

// takeSettings puts into effect what leaveSettings has saved. It sets every value before it applies the first, because
// some are right only together, such as a certificate and its key.
func (sp *storedParams) takeSettings() {
	names, old := sortedNames(sp.carried), map[string]string{}
	for _, name := range names {
		p := sp.config.Expect(name)
		old[name] = p.Value.String()
		sp.set(p, sp.carried[name])
	}
	for _, name := range names {
		sp.apply(sp.config.Find(name), old[name])
	}
}

// RowNames implements namedrow.Lister.
func (sp *storedParams) RowNames() (names []string) {
	for _, p := range sp.config.All() {
		names = append(names, string(paramRows)+p.Name)
	}
	return names
}

// Shares implements namedrow.Chooser.
func (sp *storedParams) Shares(name string) bool {
	p := sp.config.Find(name[1:])
	return p != nil && sp.member.sharesWithShards(p)
}
