package scripting

// The names of EVAL scripts, and SCRIPT DEPLOY, an extension. Everything runs on the command loop.
//
// A script has the name under which it was deployed, or else that of its @name comment. An application's copy of a deployed script often
// has other comments or whitespace, and so another SHA1. It takes the name and source map of the deployed script with its fingerprint.
// Names are worked out when they are first shown, so running a script does not pay for them.

import (
	"cmp"
	"crypto/sha1"
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/namedrow"
	"github.com/evald/evald/scripting/luasource"
)

// minShortSHA is the length of the shortest prefix that stands for a SHA1.
const minShortSHA = 6

var errScriptName = command.Error(fmt.Sprintf("ERR A script's name has 1 to %d letters, digits and _-./: and is not a SHA1",
	luasource.MaxName))

// deployment is what SCRIPT DEPLOY stores about a script. Its row is named by the SHA1, and has the value "<at> <name>".
type deployment struct {
	name string
	at   int64 // unix ms
}

// scriptNames has the deployments. It is the engine.RowSource of their rows.
type scriptNames struct {
	bySHA      map[string]deployment
	byCode     map[luasource.Fingerprint][]*script // the deployed scripts, newest first; nil until it is needed
	generation int                                 // counts the changes
}

func (n *scriptNames) changed() { n.byCode, n.generation = nil, n.generation+1 }

func (n *scriptNames) Row(name []byte) ([]byte, bool) {
	d, ok := n.bySHA[string(name[1:])]
	return fmt.Append(nil, d.at, " ", d.name), ok
}

func (n *scriptNames) LoadRow(name, value []byte) error {
	var d deployment
	if _, err := fmt.Sscan(string(value), &d.at, &d.name); err != nil {
		return fmt.Errorf("name of script %s: %w", name[1:], err)
	}
	n.bySHA[string(name[1:])] = d
	n.changed()
	return nil
}

func (n *scriptNames) SetRow(name, value []byte) { _ = n.LoadRow(name, value) } // the leader has written it

func (n *scriptNames) DropRow(name []byte) {
	delete(n.bySHA, string(name[1:]))
	n.changed()
}

// RowNames implements namedrow.Lister.
func (n *scriptNames) RowNames() (names []string) {
	for sha := range n.bySHA {
		names = append(names, string(namedrow.ScriptName)+sha)
	}
	return names
}

// identity is what people know a script by.
type identity struct {
	luasource.Heading
	fingerprint *luasource.Fingerprint // nil until it is needed
	generation  int                    // of scriptNames, for the fields below

	deployment         // at is 0 if the name comes from the heading
	original   *script // whose lines are those of the files: the deployed script, or this one
	origins    luasource.Map
	mapped     bool // origins is set
}

// identify returns the identity of a script.
func (r *Runtime) identify(s *script) *identity {
	id := s.heading()
	if id.original != nil && id.generation == r.names.generation {
		return id
	}
	id.generation, id.original, id.mapped = r.names.generation, s, false
	if _, deployed := r.names.bySHA[s.sha]; !deployed && len(r.names.bySHA) > 0 {
		id.original = r.originalOf(s)
	}
	if id.deployment = r.names.bySHA[id.original.sha]; id.name == "" {
		id.name = id.Name
	}
	return id
}

func (s *script) heading() *identity {
	if s.identity == nil {
		s.identity = &identity{Heading: luasource.HeadingOf(s.source)}
	}
	return s.identity
}

func (s *script) fingerprint() luasource.Fingerprint {
	id := s.heading()
	if id.fingerprint == nil {
		id.fingerprint = new(luasource.FingerprintOf(s.source))
	}
	return *id.fingerprint
}

// deployedCode returns the deployed scripts by fingerprint. Ties go to the lower SHA1, so that all nodes agree.
func (r *Runtime) deployedCode() map[luasource.Fingerprint][]*script {
	n := &r.names
	if n.byCode != nil {
		return n.byCode
	}
	n.byCode = map[luasource.Fingerprint][]*script{}
	for sha := range n.bySHA {
		if s := r.scripts.bySHA[sha]; s != nil {
			n.byCode[s.fingerprint()] = append(n.byCode[s.fingerprint()], s)
		}
	}
	for _, list := range n.byCode {
		slices.SortFunc(list, func(a, b *script) int {
			return cmp.Or(cmp.Compare(n.bySHA[b.sha].at, n.bySHA[a.sha].at), strings.Compare(a.sha, b.sha))
		})
	}
	return n.byCode
}

// originalOf returns the deployed script of which s is a copy, or else s. If scripts of different names have its code, the first comment
// decides. If that does not, s has no original: a wrong name would mislead.
func (r *Runtime) originalOf(s *script) *script {
	candidates := r.deployedCode()[s.fingerprint()]
	alike := slices.DeleteFunc(slices.Clone(candidates), func(c *script) bool { return c.heading().Heading != s.heading().Heading })
	if len(alike) > 0 {
		candidates = alike
	}
	names := r.names.bySHA
	otherName := func(c *script) bool { return names[c.sha].name != names[candidates[0].sha].name }
	if candidates == nil || slices.ContainsFunc(candidates, otherName) {
		return s
	}
	return candidates[0]
}

// origin returns the place in the original files of a line of a script.
func (r *Runtime) origin(s *script, line int) luasource.Place {
	id := r.identify(s)
	if !id.mapped {
		id.origins, id.mapped = luasource.MapThrough(s.source, id.original.source), true
	}
	return id.origins.At(line)
}

// origin returns the place in the original files of a line of a library.
func (lib *library) origin(line int) luasource.Place {
	if lib.origins == nil {
		lib.origins = new(luasource.MapOf(lib.source))
	}
	return lib.origins.At(line)
}

// title returns the name of a script, or else its first words if the client may see its source.
func (r *Runtime) title(c *command.Ctx, s *script) string {
	id := r.identify(s)
	if id.name == "" && !r.seesSource(c, s) {
		return redacted
	}
	return cmp.Or(id.name, id.Purpose, id.Code)
}

// label returns what to call a script where anyone may read it, as in metrics. The text of an EVAL may have data in it.
func (r *Runtime) label(s *script) string {
	id := r.identify(s)
	if s.lru != nil {
		return cmp.Or(id.name, s.sha[:8])
	}
	return cmp.Or(id.name, id.Purpose, s.sha[:8])
}

// ScriptName returns the name of the script that a call of EVAL or EVALSHA has run. It is "" for other calls and for unnamed scripts.
func (r *Runtime) ScriptName(c *command.Ctx) string {
	var sha [2 * sha1.Size]byte
	switch c.Spec.Name {
	case "eval", "eval_ro":
		shaOf(&sha, c.Args[1])
	case "evalsha", "evalsha_ro":
		copy(sha[:], c.Args[1])
	default:
		return ""
	}
	if s := r.script(sha[:]); s != nil {
		return r.identify(s).name
	}
	return ""
}

// scriptsCalled returns the scripts that a diagnostic command means by a SHA1, a name or the beginning of a SHA1. Of the versions of a
// name, the one that ran last comes first. A user's function hides a script of its name, which in turn hides a bundled function.
func (r *Runtime) scriptsCalled(word []byte) (found []*script) {
	if s := r.script(word); s != nil {
		return []*script{s}
	}
	name, lower := string(word), strings.ToLower(string(word))
	if !luasource.ValidName(name) || r.libs.functions[lower] != nil || r.libs.callbacks[lower] != nil || r.loader.customCommand(word) != nil {
		return nil
	}
	var byPrefix []*script
	bundle := r.loader.bundle()
	for sha, s := range r.scripts.bySHA {
		id := r.identify(s)
		if copyOfBundled := bundle.scripts[sha] != nil || bundle.former[sha] != ""; id.name == name && (id.at != 0 || !copyOfBundled) {
			found = append(found, s)
		} else if len(name) >= minShortSHA && strings.HasPrefix(sha, lower) {
			byPrefix = append(byPrefix, s)
		}
	}
	for sha, s := range bundle.scripts {
		if len(name) >= minShortSHA && strings.HasPrefix(sha, lower) && r.scripts.bySHA[sha] == nil {
			byPrefix = append(byPrefix, s)
		}
	}
	if found == nil && len(byPrefix) == 1 {
		return byPrefix
	}
	slices.SortFunc(found, func(a, b *script) int {
		return cmp.Or(cmp.Compare(b.stats.lastUse, a.stats.lastUse), cmp.Compare(b.identity.at, a.identity.at), strings.Compare(a.sha, b.sha))
	})
	return found
}

// scriptCalled returns the first of scriptsCalled, or nil.
func (r *Runtime) scriptCalled(word []byte) *script {
	if found := r.scriptsCalled(word); found != nil {
		return found[0]
	}
	return nil
}

// scriptDeploy loads and names all scripts, or none. SCRIPT DEPLOY name script [name script ...]
func (r *Runtime) scriptDeploy(c *command.Ctx) error {
	if len(c.Args)%2 != 0 {
		return command.WrongArity(c.Spec.FullName())
	}
	pairs := slices.Collect(slices.Chunk(c.Args[2:], 2))
	compiled := make([]*script, len(pairs))
	for i, pair := range pairs {
		if !luasource.ValidName(string(pair[0])) {
			return errScriptName
		}
		var err error
		if compiled[i], _, err = r.scriptOf(pair[1]); err != nil {
			return command.Error(err.Error() + " (script " + string(pair[0]) + ")")
		}
	}
	if c.Env.RefuseWrites != nil {
		return c.Env.RefuseWrites
	}
	c.Reply.Array(len(pairs))
	for i, s := range compiled {
		r.keepScript(s)
		r.names.bySHA[s.sha] = deployment{string(pairs[i][0]), max(1000, c.KS.Now())}
		r.touchName(s.sha)
		c.Reply.BulkString(s.sha)
	}
	r.names.changed()
	return nil
}

func (r *Runtime) touchName(sha string) {
	r.opt.KS.TouchRow(append([]byte{namedrow.ScriptName}, sha...), nil)
}

// flushNames forgets every deployment.
func (r *Runtime) flushNames() {
	for sha := range r.names.bySHA {
		delete(r.names.bySHA, sha)
		r.touchName(sha)
	}
	r.names.changed()
}
