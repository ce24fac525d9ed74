package monkey

import (
	"fmt"
	"strings"
)

// The users. default belongs to the test and has a password that nobody else is told; the bankers alone may read and write what is under
// vault, where the secrets are. Operators may do everything else; spies have random rights, without the commands that show what other
// clients send. The extra users are there to be changed and deleted; nobody logs in as one.
const (
	password  = "P4ssw0rd-of-the-test"
	loginMark = "L0gin-of-" // begins the other users' passwords: no reply shows one to anybody
	secret    = "S3cret-of-the-banker"
	vault     = "vault:"
)

func (d dice) extra() string { return fmt.Sprintf("extra%d", d.IntN(4)) }

// keyRule allows keys, never those of the vault.
func (d dice) keyRule() string {
	return d.pick("~k:*", "~k:*", "%R~k:*", "%W~k:s*", "%RW~k:l*", "~k:[shz]*", "~a b", "~ k:*", "~k:s1 ~x", "~k:\"*", "~k:\n*", "~k:\\*", "resetkeys")
}

// rule is one word of ACL SETUSER for an extra user.
func (d *generator) rule() string {
	switch d.IntN(8) {
	case 0:
		return d.pick("on", "off", "resetchannels", "&ch:*", "allchannels", "nocommands", "allcommands", "reset", "clearselectors", "sanitize-payload")
	case 1, 2:
		return d.pick("+", "-") + "@" + d.pick(d.categories...)
	case 3, 4:
		return d.pick("+", "-") + d.pick(d.names...)
	case 5:
		return "+" + d.customCommand()
	case 6:
		return "(" + d.keyRule() + " +" + d.pick(d.names...) + ")"
	}
	return d.keyRule()
}

func (d *generator) rules() []string {
	rules := []string{">" + password}
	for range 1 + d.IntN(5) {
		rules = append(rules, d.rule())
	}
	return rules
}

// spyRules are the rights of a spy: what it may not do comes last.
func (d *generator) spyRules(login string) []string {
	rules := []string{"reset", "on", ">" + login, "&ch:*", d.pick("+@all", "+@all", "+@all -@dangerous", "+@read +@scripting +@connection", "+@scripting +function +script")}
	rules = strings.Fields(strings.Join(rules, " "))
	if d.one(2) {
		rules = append(rules, d.pick("+", "-")+"@"+d.pick(d.categories...))
	}
	rules = append(rules, d.pick("~k:*", d.keyRule()))
	return append(rules, "-monitor", "-slowlog", "-commandlog", "-debug", "-function|stats", "-acl|log")
}
