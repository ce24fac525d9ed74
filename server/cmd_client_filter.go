package server

// The filters of CLIENT LIST and CLIENT KILL. The loop runs this.

import (
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
)

func clientFilterSyntax() string {
	syntax := "[SKIPME <YES | NO>] [MAXAGE seconds] [IDLE seconds]"
	for _, filter := range []string{"ID client-id [client-id ...]", "TYPE <NORMAL | MASTER | PRIMARY | SLAVE | REPLICA | PUBSUB>",
		"USER username", "ADDR ip:port", "LADDR ip:port", "IP ip", "NAME name", "FLAGS flags", "LIB-NAME name", "LIB-VER libver",
		"DB db", "CAPA capabilities"} {
		syntax += " [" + filter + "] [NOT-" + filter + "]"
	}
	return syntax
}

// clientFilter selects the clients that meet all of its conditions.
type clientFilter struct {
	me         *conn
	ids        []int64                     // nil: any
	conditions map[string]func(*conn) bool // by filter name: of a repeated one, the last counts
}

func (cc *connectionCommands) parseClientFilter(x *command.Ctx, kill bool) (clientFilter, error) {
	me, skipMe := x.Client.(*conn), kill
	notSkipped := func(c *conn) bool { return !skipMe || c != me && c.id != me.peer.actsFor }
	f := clientFilter{me: me, conditions: map[string]func(*conn) bool{"skipme": notSkipped}}
	for i := 2; i < len(x.Args); i += 2 {
		if i+1 == len(x.Args) {
			return f, command.ErrSyntax
		}
		switch name := strings.ToLower(string(x.Args[i])); name {
		case "skipme":
			if skipMe = x.Is(i+1, "yes"); !skipMe && !x.Is(i+1, "no") {
				return f, command.ErrSyntax
			}
		case "id", "not-id":
			ids := leadingIntegers(x.Args[i+1:])
			i += len(ids) - 1
			if name == "id" && !kill { // as in Redis: any integers, in the order given
				if f.ids = ids; ids == nil {
					return f, command.Error("ERR Invalid client ID")
				}
				continue
			}
			slices.Sort(ids)
			if ids == nil || ids[0] < 1 {
				return f, command.Error("ERR client-id should be greater than 0")
			}
			f.conditions[name] = func(c *conn) bool {
				_, found := slices.BinarySearch(ids, int64(c.id))
				return found == (name == "id")
			}
		case "not-maxage", "not-idle":
			return f, command.ErrSyntax
		default:
			positive, negated := strings.CutPrefix(name, "not-")
			holds, err := cc.clientCondition(positive, x.Args[i+1])
			if err != nil {
				return f, err
			}
			f.conditions[name] = func(c *conn) bool { return holds(c) != negated }
		}
	}
	return f, nil
}

func leadingIntegers(args [][]byte) (list []int64) {
	for _, a := range args {
		n, ok := command.ParseInt(a)
		if !ok {
			break
		}
		list = append(list, n)
	}
	return list
}

// clientCondition parses a filter that has one value.
func (cc *connectionCommands) clientCondition(name string, value []byte) (func(*conn) bool, error) {
	text := string(value)
	n, isInt := command.ParseInt(value)
	is := func(attribute string) bool { return attribute != "" && attribute == text }
	switch name {
	case "addr":
		return func(c *conn) bool { return is(c.Addr) }, nil
	case "laddr":
		return func(c *conn) bool { return is(c.laddr) }, nil
	case "name":
		return func(c *conn) bool { return is(c.Name) }, nil
	case "lib-name":
		return func(c *conn) bool { return is(c.LibName) }, nil
	case "lib-ver":
		return func(c *conn) bool { return is(c.LibVer) }, nil
	case "ip":
		return func(c *conn) bool {
			host, _, err := net.SplitHostPort(c.Addr)
			return err == nil && is(host)
		}, nil
	case "type":
		class, err := parseClass(value)
		return func(c *conn) bool { return c.class() == class }, err
	case "user":
		user := cc.acl.Users[text]
		if user == nil {
			return nil, command.Error("ERR No such user '" + text + "'")
		}
		return func(c *conn) bool { return c.User == user }, nil
	case "db":
		if !isInt {
			return nil, command.Error("ERR DB is not an integer or out of range")
		}
		if n < 0 || n >= int64(cc.ks.Databases()) {
			return nil, command.Error(fmt.Sprint("ERR DB number should be between 0 and ", cc.ks.Databases()-1))
		}
		return func(c *conn) bool { return c.DB.Index() == int(n) }, nil
	case "flags":
		if strings.Trim(text, "ABEIMNOPRSTUbcdeirtux") != "" {
			return nil, command.Error("ERR Unknown flags found in the provided filter: " + text)
		}
		return func(c *conn) bool {
			letters := c.flagLetters()
			if c.ReadOnly {
				letters += "r"
			}
			return strings.Trim(text, letters) == ""
		}, nil
	case "capa":
		if strings.Trim(text, "r") != "" {
			return nil, command.Error("ERR Unknown capa found in the provided filter: " + text)
		}
		return func(c *conn) bool { return text == "" || c.Redirects }, nil
	case "maxage", "idle":
		switch {
		case !isInt:
			return nil, command.Error("ERR " + name + " is not an integer or out of range")
		case n <= 0:
			return nil, command.Error("ERR " + name + " should be greater than 0")
		case name == "idle":
			return func(c *conn) bool { return c.idleSeconds() >= n }, nil
		}
		return func(c *conn) bool { return (cc.clock.Uptime-c.created)/1000 >= n }, nil
	}
	return nil, command.ErrSyntax
}

// apply returns the selected ones of a list of clients, which it overwrites.
func (f clientFilter) apply(list []*conn) []*conn {
	if f.ids != nil {
		byID := make(map[uint64]*conn, len(list))
		for _, c := range list {
			byID[c.id] = c
		}
		list = nil
		for _, id := range f.ids {
			list = append(list, byID[uint64(id)])
		}
	}
	list = slices.DeleteFunc(list, func(c *conn) bool { return !f.me.sees(c) })
	for _, holds := range f.conditions {
		list = slices.DeleteFunc(list, func(c *conn) bool { return !holds(c) })
	}
	return list
}
