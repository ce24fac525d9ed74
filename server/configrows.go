package server

import "github.com/evald/evald/server/config"

// paramRows is the prefix of the rows of parameters. A row is 'P' and the name, with the value as text.
// CONFIG REWRITE writes one for each parameter that has another value than at start, if there is no
// configuration file. In a cluster, CONFIG SET writes one for each replicated parameter that it sets.
const paramRows = 'P'

// paramSource is the server as the source of these rows.
type paramSource Server

func (s *paramSource) Row(name []byte) ([]byte, bool) {
	p := s.config.Find(string(name[1:]))
	if p == nil || !p.Stored {
		return nil, false
	}
	return []byte(p.Value.String()), true
}

// replicates reports whether all nodes of the cluster share the parameter's stored value.
func (m *member) replicates(p *config.Parameter) bool { return m.store != nil && !p.PerNode }

// logOverride warns if the cluster's value differs from this node's configuration. Values may be secret.
func (s *paramSource) logOverride(p *config.Parameter) {
	if p.Given && p.Value.String() != p.Start {
		s.opts.Log.Warn("The cluster's value overrides this node's configuration; change it with CONFIG SET", "name", p.Name)
	}
}

// LoadRow sets a parameter. Flags, variables and the configuration file take precedence, unless the parameter is
// replicated. A value that is refused has no effect.
func (s *paramSource) LoadRow(name, value []byte) error {
	p := s.config.Find(string(name[1:]))
	switch {
	case p == nil || p.Mode == config.Immutable:
		s.config.Refused[string(name[1:])] = config.Error("this version has no such parameter")
		return nil
	case p.Given && !s.member.replicates(p):
		p.Stored = true // until the next CONFIG REWRITE
		return nil
	}
	p.Stored = true
	if err := p.Value.Set(string(value)); err != nil {
		s.config.Refused[p.Name] = err
		return nil
	}
	s.logOverride(p)
	// The password is set at once, because the default user's own row comes later and wins.
	if p.Name == "requirepass" && !s.acl.inFile["default"] {
		return (*Server)(s).applyRequirePass()
	}
	return nil
}

// SetRow takes a value that CONFIG SET has given the cluster. The password comes with the row of the default user,
// except with an aclfile: users have no rows then.
func (s *paramSource) SetRow(name, value []byte) {
	p := s.config.Find(string(name[1:]))
	switch {
	case p == nil || p.Mode == config.Immutable:
		s.config.Refused[string(name[1:])] = config.Error("this version has no such parameter")
	case !p.PerNode:
		p.Stored = true
		(*Server)(s).changeParam(p, string(value))
		s.logOverride(p)
		if p.Name == "requirepass" && s.config.ACLFile != "" && !s.acl.inFile["default"] {
			(*userSource)(s).update("default", func() { s.acl.defaultUser.SetPassword(s.config.RequirePass) })
		}
	}
}

// DropRow gives the parameter its value at start again.
func (s *paramSource) DropRow(name []byte) {
	p := s.config.Find(string(name[1:]))
	if p == nil || !p.Stored {
		return
	}
	p.Stored = false
	(*Server)(s).changeParam(p, p.Start)
}

// changeParam puts a value into effect, or sets it aside and keeps the old one.
func (s *Server) changeParam(p *config.Parameter, value string) {
	old := p.Value.String()
	s.setParam(p, value)
	s.applyParam(p, old)
}

// setParam gives the parameter a value that is not in effect yet. One that is refused is set aside.
func (s *Server) setParam(p *config.Parameter, value string) {
	delete(s.config.Refused, p.Name)
	if err := p.Value.Set(value); err != nil {
		s.config.Refused[p.Name] = err
	}
}

// applyParam puts the parameter's value into effect. If that fails, it sets the value aside and goes back to the old one.
func (s *Server) applyParam(p *config.Parameter, old string) {
	if !appliesAtStart(p) {
		return
	}
	err := p.Apply()
	if err == nil {
		return
	}
	s.config.Refused[p.Name] = err
	if err = p.Value.Set(old); err == nil {
		err = p.Apply()
	}
	if err != nil {
		s.opts.Log.Warn("a stored parameter cannot be set", "name", p.Name, "error", err)
	}
}

// paramsLoaded puts the stored parameters into effect once the store has been read. If that fails, the
// parameter keeps its start value.
func (s *Server) paramsLoaded() {
	for _, p := range s.config.All() {
		if p.Stored && (!p.Given || s.member.replicates(p)) {
			s.applyParam(p, p.Start)
		}
	}
}

// storeParams writes or removes the rows. Those of replicated parameters are up to date.
func (s *Server) storeParams() {
	for _, p := range s.config.All() {
		if !s.member.replicates(p) {
			s.storeParam(p)
		}
	}
}

// storeParam writes or removes the row of a parameter. In a cluster that gives every node the value. The row
// is needed even if this node started with that value: other nodes may have different flags.
func (s *Server) storeParam(p *config.Parameter) {
	changed := s.member.replicates(p) || s.member.store == nil && p.Value.String() != p.Start && p.Name != "dir"
	if changed || p.Stored {
		p.Stored = changed
		delete(s.config.Refused, p.Name)
		s.ks.TouchRow(append([]byte{paramRows}, p.Name...), nil)
	}
}

// leaveSettings saves the parameters changed by CONFIG SET. The next server in this process takes them over.
func (s *Server) leaveSettings() {
	if s.opts.Settings == nil || s.loading() { // it has not taken them yet
		return
	}
	clear(s.opts.Settings)
	for _, p := range s.config.All() {
		if value := p.Value.String(); value != p.Start && !p.Stored {
			s.opts.Settings[p.Name] = value
		}
	}
}

// takeSettings puts into effect what leaveSettings has saved. It sets every value before it applies the first, because
// some are right only together, such as a certificate and its key.
func (s *Server) takeSettings() {
	names, old := sortedNames(s.opts.Settings), map[string]string{}
	for _, name := range names {
		p := s.config.Find(name)
		old[name] = p.Value.String()
		s.setParam(p, s.opts.Settings[name])
	}
	for _, name := range names {
		s.applyParam(s.config.Find(name), old[name])
	}
}
