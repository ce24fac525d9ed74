package diff

import (
	"math/rand/v2"
	"strings"

	"github.com/evald/evald/engine/command"
)

// users makes random ACL rules, right and wrong ones, about the commands, keys and channels that the generator calls with.
type users struct {
	*values
	specs []*command.Spec
}

func newUsers(seed uint64, specs []*command.Spec) *users {
	return &users{newValues(rand.New(rand.NewPCG(seed, 13))), specs}
}

// passwords are what users have and what clients try.
func passwords() []string { return []string{"", "one", "two"} }

// rules returns the rules of one ACL SETUSER or of one line of a file. They begin with something to take rights from or add to.
func (u *users) rules() []string {
	list := strings.Fields(u.pick("on +@all ~*", "on +@all", "+@read +@write", "-@all ~* &*", "on allcommands allkeys", "reset on", "reset", "on +@all -@dangerous", "on"))
	for range u.rng.IntN(8) {
		list = append(list, u.rule()...)
	}
	return list
}

// rule returns one rule: several words where it is a selector.
func (u *users) rule() []string {
	switch u.rng.IntN(30) {
	case 0, 1, 2, 3, 4:
		return u.selector()
	case 5:
		return []string{u.pick("on", "off", "nopass", "resetpass", "ON", "NoPass", "sanitize-payload", "skip-sanitize-payload")}
	case 6:
		return []string{u.pick("", ">", ">", "<") + u.pick(passwords()...)}
	case 7:
		return []string{u.pick("reset", "clearselectors", "clearselectors")}
	}
	return []string{u.selectorRule()}
}

// selector returns the rules of a selector as one word, or as several.
func (u *users) selector() []string {
	list := []string{u.pick("+@all", "~*", "+@read", "+@all ~*")}
	for range u.rng.IntN(5) {
		list = append(list, u.selectorRule())
	}
	text := "(" + strings.Join(list, " ") + ")"
	if u.one(2) {
		return []string{text}
	}
	return strings.Split(text, " ")
}

// selectorRule returns a rule about commands, keys or channels.
func (u *users) selectorRule() string {
	switch u.rng.IntN(12) {
	case 0, 1, 2, 3, 4:
		return u.commandRule()
	case 5, 6, 7:
		return u.pick("~", "~", "~", "%R~", "%W~", "%RW~", "%WR~", "%r~") + u.keyPattern()
	case 8:
		return u.pick("allkeys", "resetkeys", "resetkeys", "ALLKEYS", "~*")
	case 9:
		return u.pick("allchannels", "resetchannels", "resetchannels", "&*")
	case 10:
		return "&" + u.pick(u.pattern(), u.word(), u.keyPattern())
	}
	return u.commandRule()
}

func (u *users) keyPattern() string {
	key := u.pick(u.all...)
	return u.pick(key, key[:1]+"*", "?"+key[1:], "[a-m]*", "[^a-m]*", "*", u.pattern(), u.word())
}

// commandRule returns a rule about a category, a command, a subcommand or a first argument.
func (u *users) commandRule() string {
	sign := u.pick("+", "+", "-")
	if u.one(3) {
		return sign + "@" + u.pick(command.CategoryNames[:]...)
	}
	if u.one(12) {
		return u.pick("+@all", "-@all", "allcommands", "nocommands", "+@ALL")
	}
	s := u.specs[u.rng.IntN(len(u.specs))]
	name := s.FullName()
	switch {
	case s.Parent() != nil && u.one(4):
		name = s.Parent().Name
	case s.Parent() == nil && u.one(6):
		name += "|" + u.pick(u.pick(u.all...), "0", "1", "a", "A")
	case u.one(10):
		name = strings.ToUpper(name)
	}
	return sign + name
}

// wrong returns a rule that is refused, or nearly so.
func (u *users) wrong() string {
	return u.pick("foo", "~", "&", "%~a", "%X~a", "%RR~a", "%Ra", "%", "+", "-", "+@", "+@nothing", "-@nothing", "+nothing", "-nothing|x", "-get|a", "+get|", "+get|a|b",
		"+config|nothing", "+config|get|x", "+config|", "-config|get|x", "+|", "+get|a b", "+get ", " +get", "#12", "#"+strings.Repeat("0a", 32), "!"+strings.Repeat("0a", 32),
		"#"+strings.Repeat("0A", 32), "<nothing", "!nothing", "~a b", "&a b", "%R~a b", "~a\x00b", "~a\tb", ">a b", "(", ")", "()", "( )", "(+get", "(+get))", "((+get)", "(on)", "(reset)",
		"(~a (~b))", "(nothing)", "(+@all) x", "on ", "all", "allkeys ", "\x00", "\n", "~\xff", "clearselector")
}
