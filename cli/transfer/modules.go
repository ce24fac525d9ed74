package transfer

// This file has the modules of an import, which are usually ports of the source's C modules. They are deployed on the target, or come
// with the import. This program runs them too: to check values, and to replay the commands of an append-only file.

import (
	"errors"
	"fmt"
	"slices"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/respclient"
)

// Modules are the libraries that declare modules, with those that they require.
type Modules struct {
	Sources    []string
	Parameters map[string]string // the values on the target
}

// deployedOn returns the modules of a server. It returns none if the server does not show them.
func (o Import) deployedOn(c *respclient.Client) (m Modules) {
	payload, err := remote.DumpLoaded(c.Do) // a lost connection fails the next command too
	if err != nil || o.Format.ModuleCode == nil {
		return m
	}
	if m.Sources, _ = o.Format.ModuleCode(payload); len(m.Sources) == 0 { // after an error, the target is asked for each value
		return m
	}
	m.Parameters = map[string]string{}
	list, _ := c.Do("CONFIG", "GET", "*.*")
	for name, value := range respclient.Fields(list) {
		m.Parameters[name] = value.String()
	}
	return m
}

// useModules takes the modules of the target, and adds those that the user has named to the libraries that are to be written.
func (k *keyCheck) useModules(deployed Modules) error {
	k.libraries.deployed = deployed
	if len(k.Modules) == 0 {
		return nil
	}
	if k.Format.ModuleCode == nil {
		return errors.New("--module is not available")
	}
	k.libraries.addSources(k.Modules)
	modules, err := k.Format.ModuleCode(k.Format.DumpCode(k.libraries.future()))
	if err != nil {
		return fmt.Errorf("--module: %w", err)
	}
	for _, source := range k.Modules {
		if !slices.Contains(modules, source) {
			return fmt.Errorf("--module: library %s declares no module, and no module requires it", libraryNameOf(source))
		}
	}
	return nil
}

// sendLibraries writes the libraries. It then loads those of --module, which gives them this user as their owner.
func (k *keyCheck) sendLibraries(t *target) error {
	named := slices.DeleteFunc(slices.Clone(k.Modules), func(source string) bool { return !slices.Contains(k.libraries.sources, source) })
	if k.oldEvald {
		if err := k.libraries.leaveOutRestricted(t, k.SkipUnsupported, k.Err); err != nil {
			return err
		}
	}
	k.libraries.describe(k.takes, k.ForReplay, k.Replace)
	if err := k.libraries.send(t, k.SkipUnsupported, k.Err); err != nil {
		return err
	}
	for _, source := range named {
		_, err := t.c.Do("FUNCTION", "LOAD", "REPLACE", source)
		if err != nil && !(k.libraries.skipped > 0 && refusesCode(err)) {
			return t.refusedFunctions(err)
		}
	}
	return muteTriggers(t.c) // it may have had none so far
}

// future returns the imported libraries, and the modules of the target that they do not replace.
func (l *importedLibraries) future() []string {
	replaced := map[string]bool{}
	for _, source := range l.sources {
		replaced[libraryNameOf(source)] = true
	}
	kept := slices.DeleteFunc(slices.Clone(l.deployed.Sources), func(old string) bool { return replaced[libraryNameOf(old)] })
	return append(kept, l.sources...)
}

// checkLayout compares the layout of a module's value with that of the library which will read it.
func (k *keyCheck) checkLayout(e RDBEntry) error {
	l := &k.libraries
	if l.layout == nil {
		l.layout = func([]byte) error { return nil }
		if sources := l.future(); len(sources) > 0 && k.Format.NewLayoutCheck != nil {
			if check, err := k.Format.NewLayoutCheck(k.Format.DumpCode(sources)); err == nil {
				l.layout = check // after an error only RESTORE makes the check: they may need one of the target's libraries
			}
		}
	}
	return l.layout(e.Payload)
}

// checkDeclared checks a module's value with the library that declares its type. For other types it returns errors.ErrUnsupported.
func (k *keyCheck) checkDeclared(e RDBEntry) error {
	l := &k.libraries
	if l.check == nil {
		l.check = func(RDBEntry) error { return errors.ErrUnsupported }
		if sources := l.future(); len(sources) > 0 && k.Format.NewModuleCheck != nil {
			if check, err := k.Format.NewModuleCheck(k.parameters, k.Format.DumpCode(sources), k.CheckOnly); err == nil {
				l.check = check // after an error the target is asked: they may need one of its libraries
			}
		}
	}
	return l.check(e)
}
