package acl

import (
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
)

// Parser reads rules. Each rule is one word and changes a user, or one of the user's selectors.
type Parser struct {
	Table        *command.Table
	AllChannels  bool // a new user or selector may use every channel: the parameter acl-pubsub-default
	AllowMissing bool // a rule may name a command of a function library that is not there yet
	InFile       bool // the rules come from a file, which may have comments. Only the wording of errors depends on it

	stored    bool      // see ForStore
	positions positions // while a series of rules is applied
}

// ruleError is why a rule is refused.
type ruleError string

func (e ruleError) Error() string { return string(e) }

const (
	errSyntax  ruleError = "Syntax error"
	errCommand ruleError = "Unknown command or category name in ACL"
	errHash    ruleError = "The password hash must be exactly 64 characters and contain only lowercase " +
		"hexadecimal characters"
	errNoPass   ruleError = "The password you are trying to remove from the user does not exist"
	errFirstArg ruleError = "Allowing first-arg of a subcommand is not supported"
	errAllKeys  ruleError = "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does " +
		"not have any effect. Try 'resetkeys' to start with an empty list of patterns"
	errAllChans ruleError = "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and " +
		"does not have any effect. Try 'resetchannels' to start with an empty list of channels"
	errDatabases ruleError = "Permissions per database are not supported. Restrict the user by key patterns instead"
)

// Space has the characters that no name, pattern or argument may have. In files and in the store, a space
// separates the rules.
const Space = " \t\n\v\f\r\x00"

func isSpace(r rune) bool { return strings.ContainsRune(Space, r) }

// NewUser makes a user that may do nothing.
func (p Parser) NewUser(name string) *User {
	u := &User{Name: name}
	p.reset(u)
	return u
}

// NewDefaultUser makes the default user as it is without rules: it may do everything.
func (p Parser) NewDefaultUser(password string) *User {
	u := p.NewUser("default")
	u.flags = enabled
	u.SetPassword(password)
	root := u.selectors[0]
	root.setAll(true)
	root.allKeys, root.allChannels = true, true
	return u
}

func (p Parser) reset(u *User) {
	u.flags, u.passwords, u.selectors = 0, nil, []*Selector{p.newSelector()}
}

func (p Parser) newSelector() *Selector {
	return &Selector{allowed: make([]uint64, words(p.Table)), allChannels: p.AllChannels}
}

// Apply applies rules in order. On an error some may have been applied: callers work on a clone.
func (p Parser) Apply(u *User, rules []string) error {
	rules, err := joinSelectors(rules)
	if err != nil {
		return err
	}
	p.positions = positions{}
	defer u.dropOverridden()
	for _, rule := range rules {
		if err := p.userRule(u, rule); err != nil {
			rule, _, _ = strings.Cut(rule, "\x00") // as C prints it
			return fmt.Errorf("Error in ACL SETUSER modifier '%s': %w%s", rule, err, p.commentHint(rule))
		}
	}
	return nil
}

// joinSelectors joins the words of each selector in parentheses to one word.
func joinSelectors(rules []string) ([]string, error) {
	var out []string
	for i := 0; i < len(rules); i++ {
		r := rules[i]
		if strings.HasPrefix(r, "(") && !strings.HasSuffix(r, ")") {
			n := slices.IndexFunc(rules[i:], func(word string) bool { return strings.HasSuffix(word, ")") })
			if n < 0 {
				return nil, ruleError("Unmatched parenthesis in acl selector starting at '" + r + "'.")
			}
			r, i = strings.Join(rules[i:i+n+1], " "), i+n
		}
		out = append(out, r)
	}
	return out, nil
}

// userRule applies one rule to the user. Rules about commands, keys and channels change the root selector.
func (p Parser) userRule(u *User, rule string) error {
	switch low := strings.ToLower(rule); {
	case rule == "":
	case low == "on":
		u.flags |= enabled
	case low == "off":
		u.flags &^= enabled
	case low == "nopass":
		u.flags |= noPass
		u.passwords = nil
	case low == "resetpass":
		u.flags &^= noPass
		u.passwords = nil
	case low == "skip-sanitize-payload":
		u.flags = u.flags&^sanitize | skipSanitize
	case low == "sanitize-payload":
		u.flags = u.flags&^skipSanitize | sanitize
	case low == "reset":
		p.reset(u)
		u.flags |= sanitize
	case low == "clearselectors":
		u.selectors = u.selectors[:1]
	case rule[0] == '>' || rule[0] == '#':
		hash, err := passwordHash(rule)
		if err != nil {
			return err
		}
		u.addPassword(hash, p.positions)
	case rule[0] == '<' || rule[0] == '!':
		hash, err := passwordHash(rule)
		if err != nil {
			return err
		}
		i := slices.Index(u.passwords, hash)
		if i < 0 {
			return errNoPass
		}
		u.passwords = slices.Delete(u.passwords, i, i+1)
		delete(p.positions, &u.passwords)
	case rule[0] == '(' && strings.HasSuffix(rule, ")"):
		sel := p.newSelector()
		for _, r := range strings.FieldsFunc(rule[1:len(rule)-1], isSpace) {
			if err := p.selectorRule(sel, r); err != nil {
				return err
			}
			if strings.HasSuffix(r, ")") { // once written, it would end the selector
				return errSyntax
			}
		}
		u.selectors = append(u.selectors, sel)
	default:
		return p.selectorRule(u.selectors[0], rule)
	}
	return nil
}

// passwordHash returns the SHA-256 of a clear password (after > or <), or the given hash (after # or !).
func passwordHash(rule string) (string, error) {
	text := rule[1:]
	if rule[0] == '>' || rule[0] == '<' {
		return hashOf(text), nil
	}
	if len(text) != 64 || strings.Trim(text, "0123456789abcdef") != "" {
		return "", errHash
	}
	return text, nil
}

// selectorRule applies one rule to the selector.
func (p Parser) selectorRule(sel *Selector, rule string) error {
	switch low := strings.ToLower(rule); {
	case low == "allkeys" || rule == "~*":
		sel.allKeys, sel.keys = true, nil
	case low == "resetkeys":
		sel.allKeys, sel.keys = false, nil
	case low == "allchannels" || rule == "&*":
		sel.allChannels, sel.channels = true, nil
	case low == "resetchannels":
		sel.allChannels, sel.channels = false, nil
	case low == "alldbs": // Valkey's name for what every user has here
	case low == "resetdbs" || strings.HasPrefix(low, "db="):
		return errDatabases
	case low == "allcommands" || low == "+@all":
		sel.setAll(true)
	case low == "nocommands" || low == "-@all":
		sel.setAll(false)
	case rule[0] == '~' || rule[0] == '%':
		return sel.keyRule(rule, p.positions)
	case rule[0] == '&':
		if sel.allChannels {
			return errAllChans
		}
		if strings.ContainsAny(rule, Space) {
			return errSyntax
		}
		p.positions.add(&sel.channels, rule[1:])
	case low == denyAdmin:
		p.denyAdminRule(sel)
	case (rule[0] == '+' || rule[0] == '-') && strings.HasPrefix(rule[1:], "@"):
		name := strings.TrimPrefix(low[2:], libraryMark)
		if !p.Table.HasCategory(name) && !Absent(rule[1:]) && !(p.AllowMissing && isMissing(p.Table, low[1:])) {
			return errCommand
		}
		if p.Table.IsLibraryCategory(name) {
			low = low[:2] + libraryMark + name
		}
		p.categoryRule(sel, low, name)
	case rule[0] == '+' || rule[0] == '-':
		return p.commandRule(sel, low)
	default:
		return errSyntax
	}
	return nil
}

// categoryRule applies a valid +@name or -@name.
func (p Parser) categoryRule(sel *Selector, rule, name string) {
	sel.all = sel.all && (rule[0] == '+' || command.Category(name) != 0) // a library may add to the category
	sel.addRule(rule)
	for _, spec := range p.Table.All() {
		switch {
		case matchesCategory(spec, name, rule[0] == '+'):
			sel.set(spec, rule[0] == '+')
		case spec.HidesCategory(name): // the rule replaces any -@name, which has denied this command too
			sel.rules = lastRules(sel.rules)
			sel.decide(spec)
		}
	}
}

// keyRule adds ~pattern or %RW~pattern.
func (sel *Selector) keyRule(rule string, ps positions) error {
	if sel.allKeys {
		return errAllKeys
	}
	p := keyPattern{read | write, rule[1:]}
	if rule[0] == '%' {
		flags, pattern, ok := strings.Cut(rule[1:], "~")
		p = keyPattern{0, pattern}
		for _, f := range flags {
			access := map[rune]access{'R': read, 'r': read, 'W': write, 'w': write}[f]
			if access == 0 || p.access&access != 0 {
				return errSyntax
			}
			p.access |= access
		}
		if !ok || p.access == 0 {
			return errSyntax
		}
	}
	if strings.ContainsAny(p.pattern, Space) {
		return errSyntax
	}
	if i := position(ps, &sel.keys, func(k keyPattern) string { return k.pattern }, p.pattern); i >= 0 {
		sel.keys[i].access |= p.access
		return nil
	}
	sel.keys = append(sel.keys, p)
	return nil
}

// commandRule applies +name, -name, +name|sub, -name|sub or +name|firstarg.
func (p Parser) commandRule(sel *Selector, rule string) error {
	on, name := rule[0] == '+', rule[1:]
	bare := strings.TrimPrefix(name, libraryMark)
	if first, _, _ := strings.Cut(bare, "|"); !strings.Contains(first, ".") {
		if spec := p.Table.Lookup([]byte(first)); spec != nil && spec.OfLibraryModule() {
			name, rule = bare, rule[:1]+libraryMark+bare
		}
	}
	if spec := p.Table.FindDeclared([]byte(name)); spec != nil {
		sel.set(spec, on)
		for i := range spec.Sub {
			sel.set(&spec.Sub[i], on)
		}
		sel.addRule(rule)
		return nil
	}
	if Absent(name) {
		sel.all = sel.all && on
		sel.addRule(rule)
		return nil
	}
	if p.AllowMissing && isMissing(p.Table, name) {
		if _, arg, found := strings.Cut(name, "|"); found && (!on || arg == "" || strings.ContainsAny(arg, "|"+Space)) {
			return errCommand
		}
		sel.all = sel.all && on
		sel.addRule(rule) // decide applies it when the command is added
		return nil
	}
	at := strings.LastIndexByte(name, '|')
	if !on || at < 0 {
		return errCommand
	}
	spec, arg := p.Table.FindDeclared([]byte(name[:at])), name[at+1:]
	switch {
	case spec == nil:
		return errCommand
	case spec.Parent() != nil:
		return errFirstArg
	case arg == "" || strings.ContainsAny(arg, Space):
		return errSyntax
	case len(spec.Sub) > 0 && p.AllowMissing && spec.Module != "":
		sel.addRule(rule) // it may be meant for a library's command that hides this one
		return nil
	case len(spec.Sub) > 0:
		return errCommand
	}
	if list := sel.firstArgs[spec.ID()]; !slices.Contains(list, arg) {
		sel.putFirstArgs(spec.ID(), append(list, arg))
	}
	sel.addRule(rule)
	return nil
}

// addRule keeps the rule for ACL LIST.
func (sel *Selector) addRule(rule string) { sel.rules = append(sel.rules, rule) }

// dropOverridden must follow a series of rules. It takes one pass for any number of them.
func (u *User) dropOverridden() {
	for _, sel := range u.selectors {
		sel.rules = lastRules(sel.rules)
	}
}

// lastRules removes each command rule that a later one overrides: one about the same name, or about the command whose subcommand or
// first argument it names.
func lastRules(rules []string) []string {
	later := map[string]bool{}
	for i, rule := range slices.Backward(rules) {
		body := rule[1:]
		overridden := later[body]
		for at := 0; at < len(body) && !strings.HasPrefix(body, "@"); at++ {
			overridden = overridden || body[at] == '|' && later[body[:at]]
		}
		if later[body] = true; overridden {
			rules[i] = ""
		}
	}
	return slices.DeleteFunc(rules, func(rule string) bool { return rule == "" })
}
