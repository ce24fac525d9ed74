package account

import (
	"crypto/rand"
	"encoding/hex"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/acl"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/help"
)

// Spec declares ACL.
func (ac *Registry) Spec() command.Spec {
	const admin = command.Admin | command.NoScript | command.Loading | command.Stale
	const open = command.NoScript | command.Loading | command.Stale
	return command.Spec{Name: "acl", Arity: -2, Since: "6.0.0",
		Summary:    "A container for Access List Control commands.",
		Complexity: "Depends on subcommand.",
		Sub: []command.Spec{
			{Name: "cat", Arity: -2, Since: "6.0.0", Do: ac.aclCat,
				Flags:      open,
				Syntax:     "[category]",
				Summary:    "Lists the ACL categories, or the commands inside a category.",
				Complexity: "O(1) since the categories and commands are a fixed set."},
			{Name: "deluser", Arity: -3, Since: "6.0.0", Do: ac.aclDelUser, Placement: command.OnCatalog,
				Flags:      admin | command.ClusterWide,
				Syntax:     "username [username ...]",
				Summary:    "Deletes ACL users, and terminates their connections.",
				Complexity: "O(1) amortized time considering the typical user."},
			{Name: "dryrun", Arity: -4, Since: "6.0.0", Do: ac.aclDryRun,
				Flags:      admin | command.NodeLocal,
				Syntax:     "username command [arg [arg ...]]",
				Summary:    "Simulates the execution of a command by a user, without executing the command.",
				Complexity: "O(1)."},
			{Name: "genpass", Arity: -2, Since: "6.0.0", Do: aclGenPass,
				Flags:      open,
				Syntax:     "[bits]",
				Summary:    "Generates a pseudorandom, secure password that can be used to identify ACL users.",
				Complexity: "O(1)"},
			{Name: "getuser", Arity: 3, Since: "6.0.0", Do: ac.aclGetUser,
				Flags:   admin | command.NodeLocal,
				Syntax:  "username",
				Summary: "Lists the ACL rules of a user.",
				Complexity: "O(N). Where N is the number of password, command and pattern rules that the " +
					"user has."},
			{Name: "list", Arity: 2, Since: "6.0.0", Do: ac.aclList,
				Flags:      admin | command.NodeLocal,
				Summary:    "Dumps the effective rules in ACL file format.",
				Complexity: "O(N). Where N is the number of configured users."},
			{Name: "load", Arity: 2, Since: "6.0.0", Do: ac.aclLoad,
				Flags:      admin | command.NodeLocal,
				Summary:    "Reloads the rules from the configured ACL file.",
				Complexity: "O(N). Where N is the number of configured users."},
			{Name: "log", Arity: -2, Since: "6.0.0", Do: ac.aclLogCmd,
				Flags:      admin | command.NodeLocal,
				Syntax:     "[count | RESET]",
				Summary:    "Lists recent security events generated due to ACL rules.",
				Complexity: "O(N) with N being the number of entries shown."},
			{Name: "save", Arity: 2, Since: "6.0.0", Do: ac.aclSave,
				Flags:      admin | command.NodeLocal,
				Summary:    "Saves the effective ACL rules in the configured ACL file.",
				Complexity: "O(N). Where N is the number of configured users."},
			{Name: "setuser", Arity: -3, Since: "6.0.0", Do: ac.aclSetUser, Placement: command.OnCatalog,
				Flags:      admin | command.ClusterWide,
				Syntax:     "username [rule [rule ...]]",
				Summary:    "Creates and modifies an ACL user and its rules.",
				Complexity: "O(N). Where N is the number of rules provided."},
			{Name: "users", Arity: 2, Since: "6.0.0", Do: ac.aclUsers,
				Flags:      admin | command.NodeLocal,
				Summary:    "Lists all ACL users.",
				Complexity: "O(N). Where N is the number of configured users."},
			{Name: "whoami", Arity: 2, Since: "6.0.0", Do: aclWhoAmI,
				Flags:      open | command.Diagnostic,
				Summary:    "Returns the authenticated username of the current connection.",
				Complexity: "O(1)"},
			help.Spec("acl", "6.0.0", strings.Split(aclHelp, "\n")...),
		}}
}

const aclHelp = `CAT [<category>]
    List all commands that belong to <category>, or all command categories
    when no category is specified.
DELUSER <username> [<username> ...]
    Delete a list of users.
DRYRUN <username> <command> [<arg> ...]
    Returns whether the user can execute the given command without executing the command.
GETUSER <username>
    Get the user's details.
GENPASS [<bits>]
    Generate a secure 256-bit user password. The optional ` + "`bits`" + ` argument can
    be used to specify a different size.
LIST
    Show users details in config file format.
LOAD
    Reload users from the ACL file.
LOG [<count> | RESET]
    Show the ACL log entries.
SAVE
    Save the current config to the ACL file.
SETUSER <username> <attribute> [<attribute> ...]
    Create or modify a user with the specified attributes.
USERS
    List all the registered usernames.
WHOAMI
    Return the current connection username.`

func (ac *Registry) aclCat(x *command.Ctx) error {
	if len(x.Args) > 3 {
		return command.SubcommandSyntax(x)
	}
	if len(x.Args) == 2 {
		names := ac.Env.Table.Categories()
		x.Reply.Array(len(names))
		for _, name := range names {
			x.Reply.BulkString(name)
		}
		return nil
	}
	category := string(x.Args[2])
	if !ac.Env.Table.HasCategory(category) {
		return command.Error("ERR Unknown category '" + string(x.Args[2]) + "'")
	}
	mark, n := x.Reply.DeferArray(), 0
	for _, spec := range ac.Env.Table.All() {
		if spec.InCategory(category) {
			x.Reply.BulkString(spec.FullName())
			n++
		}
	}
	x.Reply.EndArray(mark, n)
	return nil
}

func aclWhoAmI(x *command.Ctx) error {
	x.Reply.BulkString(x.Client.(interface{ UserName() string }).UserName())
	return nil
}

func (ac *Registry) aclUsers(x *command.Ctx) error {
	ac.KS.DependOn(ac.KS.KindTurn(Rows))
	names := ac.Users.Names()
	x.Reply.Array(len(names))
	for _, name := range names {
		x.Reply.BulkString(name)
	}
	return nil
}

func (ac *Registry) aclList(x *command.Ctx) error {
	ac.KS.DependOn(max(ac.KS.KindTurn(Rows), ac.UserTurn(ac.DefaultUser.Name)))
	lines := ac.Users.Lines()
	x.Reply.Array(len(lines))
	for _, line := range lines {
		x.Reply.BulkString(line)
	}
	return nil
}

// aclSetUser changes a user or creates one. It applies all rules or none.
func (ac *Registry) aclSetUser(x *command.Ctx) error {
	name := string(x.Args[2])
	if strings.ContainsAny(name, acl.Space) {
		return command.Error("ERR Usernames can't contain spaces or null characters")
	}
	if err := ac.checkReplicated(name); err != nil {
		return err
	}
	var words []string
	for _, a := range x.Args[3:] {
		words = append(words, string(a))
	}
	if sum, ok := ac.fingerprint(name, words); ok && sum == ac.lastSet[name] {
		x.Reply.Status("OK")
		return nil
	}
	parser := ac.parser()
	u := parser.NewUser(name)
	if old := ac.Users[name]; old != nil {
		u = old.Clone()
	}
	if err := parser.Apply(u, words); err != nil {
		return command.Error("ERR " + err.Error())
	}
	ac.TouchUser(name)
	if old := ac.DefaultUser; name == old.Name && !slices.Equal(old.Passwords(), u.Passwords()) {
		ac.PasswordSet()
	}
	ac.Users.Put(u)
	if sum, ok := ac.fingerprint(name, words); ok {
		ac.lastSet[name] = sum
	}
	ac.Host.RevokeChannels(ac.Users[name])
	x.Reply.Status("OK")
	return nil
}

func (ac *Registry) aclDelUser(x *command.Ctx) error {
	n := 0
	for _, a := range x.Args[2:] {
		if string(a) == "default" {
			return command.Error("ERR The 'default' user cannot be removed")
		}
		if library := ac.OwnedBy(string(a)); library != "" {
			return command.Error("ERR the user owns the triggers, jobs or functions of library '" + library + "': see TRIGGER OWNER")
		}
		if err := ac.checkReplicated(string(a)); err != nil {
			return err
		}
	}
	for _, a := range x.Args[2:] {
		if u := ac.Users[string(a)]; u != nil {
			ac.TouchUser(u.Name)
			delete(ac.Users, u.Name)
			if !ac.InFile(u.Name) {
				delete(ac.stored, u.Name)
			}
			ac.Host.DropUser(u)
			n++
		}
	}
	x.Reply.Int(int64(n))
	return nil
}

func (ac *Registry) aclGetUser(x *command.Ctx) error {
	ac.KS.DependOn(ac.UserTurn(string(x.Args[2])))
	u := ac.Users[string(x.Args[2])]
	r := x.Reply
	if u == nil {
		r.Nil()
		return nil
	}
	r.Map(6)
	r.BulkString("flags")
	flags := u.Flags()
	r.Set(len(flags))
	for _, f := range flags {
		r.BulkString(f)
	}
	r.BulkString("passwords")
	r.Array(len(u.Passwords()))
	for _, p := range u.Passwords() {
		r.BulkString(p)
	}
	writeSelector(r, u.Root())
	r.BulkString("selectors")
	r.Array(len(u.Selectors()))
	for _, sel := range u.Selectors() {
		r.Map(3)
		writeSelector(r, sel)
	}
	return nil
}

func writeSelector(r command.Reply, sel *acl.Selector) {
	r.BulkString("commands")
	r.BulkString(sel.Commands())
	r.BulkString("keys")
	r.BulkString(sel.Keys())
	r.BulkString("channels")
	r.BulkString(sel.Channels())
}

func (ac *Registry) aclDryRun(x *command.Ctx) error {
	ac.KS.DependOn(ac.KS.SettingsTurn())
	u := ac.Users[string(x.Args[2])]
	if u == nil {
		return command.Error("ERR User '" + string(x.Args[2]) + "' not found")
	}
	args := x.Args[3:]
	spec, _, err := ac.Env.Table.ResolveWithID(args)
	switch {
	case err != nil && len(args) == 1 && ac.Env.Table.Lookup(args[0]) != nil:
		return err // a container without its subcommand
	case err != nil:
		return command.Error("ERR Command '" + string(args[0]) + "' not found")
	}
	if err := command.CheckArity(spec, args); err != nil {
		return err
	}
	if refusal := u.Check(spec, args); refusal != nil {
		x.Reply.BulkString(refusal.DryRun())
	} else {
		x.Reply.Status("OK")
	}
	return nil
}

func aclGenPass(x *command.Ctx) error {
	bits := int64(256)
	if len(x.Args) > 3 {
		return command.SubcommandSyntax(x)
	}
	if len(x.Args) == 3 {
		n, err := x.Int(2)
		if err != nil {
			return err
		}
		if n <= 0 || n > 4096 {
			return command.Error("ERR ACL GENPASS argument must be the number of bits for the output password, " +
				"a positive number up to 4096")
		}
		bits = n
	}
	digits := int(bits+3) / 4
	raw := make([]byte, (digits+1)/2)
	rand.Read(raw) // never fails
	x.Reply.BulkString(hex.EncodeToString(raw)[:digits])
	return nil
}

func (ac *Registry) aclLogCmd(x *command.Ctx) error {
	count := int64(10)
	if len(x.Args) > 3 {
		return command.SubcommandSyntax(x)
	}
	if len(x.Args) == 3 {
		if x.Is(2, "reset") {
			ac.Denials.Reset()
			x.Reply.Status("OK")
			return nil
		}
		n, err := x.Int(2)
		if err != nil {
			return err
		}
		count = max(n, 0)
	}
	list := ac.Denials.Latest(count)
	r := x.Reply
	r.Array(len(list))
	for _, e := range list {
		r.Map(10)
		r.BulkString("count")
		r.Int(e.Count)
		r.BulkString("reason")
		r.BulkString(e.Reason.String())
		r.BulkString("context")
		r.BulkString(e.Context)
		r.BulkString("object")
		r.BulkString(e.Object)
		r.BulkString("username")
		r.BulkString(e.Username)
		r.BulkString("age-seconds")
		r.Double(float64(ac.Clock.Millis-e.Created) / 1000)
		r.BulkString("client-info")
		r.BulkString(e.Client)
		r.BulkString("entry-id")
		r.Int(e.ID)
		r.BulkString("timestamp-created")
		r.Int(e.Created)
		r.BulkString("timestamp-last-updated")
		r.Int(e.Updated)
	}
	return nil
}

const errNoACLFile command.Error = "ERR This Redis instance is not configured to use an ACL file. You may want to " +
	"specify users via the ACL SETUSER command and then issue a CONFIG REWRITE (assuming you have a Redis " +
	"configuration file set) in order to store users in the Redis configuration."

func (ac *Registry) aclLoad(x *command.Ctx) error {
	if ac.Config.ACLFile == "" {
		return errNoACLFile
	}
	if onShards, err := ac.Host.LoadOnShards(x); onShards {
		return err
	}
	if err := ac.LoadFile(); err != nil {
		return err
	}
	x.Reply.Status("OK")
	return nil
}

// LoadFile replaces the users by those of the aclfile, unless it has an error.
func (ac *Registry) LoadFile() error {
	var text []byte
	var err error
	path := ac.Config.ACLFile
	ac.UseFile(func() { text, err = os.ReadFile(path) })
	users, err := ac.parseACLFile(text, err)
	if err != nil {
		return command.Error("ERR " + err.Error())
	}
	ac.replaceUsers(users)
	return nil
}

func (ac *Registry) aclSave(x *command.Ctx) error {
	if ac.Config.ACLFile == "" {
		return errNoACLFile
	}
	users := maps.Clone(ac.Users)
	if ac.isReplicated("default") {
		delete(users, "default")
	}
	text := strings.Join(users.Lines(), "\n") + "\n"
	var err error
	path := ac.Config.ACLFile
	ac.UseFile(func() { err = config.WriteFile(path, []byte(text)) })
	if err != nil {
		ac.Log.Warn("ACL SAVE failed", "file", ac.Config.ACLFile, "error", err)
		return command.Error("ERR There was an error trying to save the ACLs. " +
			"Please check the server logs for more information")
	}
	if users, err := ac.parseACLFile([]byte(text), nil); err == nil {
		ac.saved(definitions(users), ac.password)
	}
	x.Reply.Status("OK")
	return nil
}
