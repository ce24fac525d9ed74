package scripts

// This file has the argument type (caller): a string that must be the name of the calling ACL user.

import (
	"cmp"
	"errors"
	"slices"
)

// NamesCaller reports whether an argument has the type (caller).
func (p Pattern) NamesCaller() bool {
	return slices.ContainsFunc(p.Args, func(arg Param) bool { return arg.Caller })
}

// CalledBy returns a copy in which arguments of the type (caller) default to a user's name, so that [Pattern.BuildCall] needs no value
// for them. "" stands for the default user.
func (p Pattern) CalledBy(user string) Pattern {
	p.Args = slices.Clone(p.Args)
	for i := range p.Args {
		if p.Args[i].Caller {
			p.Args[i].Default = cmp.Or(user, "default")
		}
	}
	return p
}

// addArg adds the argument of one @arg line.
func addArg(args []Param, line string) ([]Param, error) {
	args, err := addInput(args, line, append(argUnits(), "caller"), choiceRE.MatchString)
	if err != nil {
		return nil, err
	}
	if arg := &args[len(args)-1]; arg.Unit == "caller" {
		if arg.Optional || arg.Repeated || arg.Group != "" {
			return nil, errors.New("an argument of the type (caller) cannot be optional or repeated")
		}
		arg.Unit, arg.Caller, arg.Text = "string", true, cmp.Or(arg.Text, "the caller's user name")
	}
	return args, nil
}
