package check

// The rule callback: calls that package callback does not allow in the kind of code that makes them.

import (
	"cmp"
	"math/bits"
	"strings"

	"github.com/evald/evald/scripting/internal/callback"
	"github.com/evald/evald/scripting/internal/static"
	"github.com/evald/evald/scripting/lua/syntax"
	"github.com/evald/evald/scripting/types"
)

// anyKind is that of a function whose callers are not all known.
const anyKind = ^callback.Kind(0)

// kindFinder follows the kinds of code from the callbacks into the functions that they call. A function that serves several kinds may tell
// them apart, so there only the calls that every run makes count for each kind.
type kindFinder struct {
	handleFinder
	functions []*syntax.Function
	calls     map[*syntax.Function][]*syntax.Call
	may, sure map[*syntax.Function]callback.Kind
	entries   map[entry]int // the place of a call that takes a kind into a function
}

type entry struct {
	function *syntax.Function
	kind     callback.Kind
}

func (h handleFinder) callbackCalls() {
	if h.kind == Test {
		return
	}
	k := kindFinder{handleFinder: h, calls: map[*syntax.Function][]*syntax.Call{}, may: map[*syntax.Function]callback.Kind{},
		sure: h.callbackKinds(), entries: map[entry]int{}}
	k.findCalls(h.tree.Main)
	for _, f := range k.functions {
		if k.may[f] = k.sure[f]; h.kind == Script {
			k.may[f] = callback.Function
		} else if k.may[f] == 0 && !h.OnlyCalled(f) {
			k.may[f] = anyKind
		}
	}
	k.spread(k.may, func(f *syntax.Function, _ *syntax.Call) callback.Kind { return k.may[f] })
	clear(k.entries)
	k.spread(k.sure, k.reaching)
	for _, f := range k.functions {
		for _, call := range k.calls[f] {
			k.checkCall(f, call)
		}
	}
}

// callbackKinds returns the functions that the server calls.
func (h handleFinder) callbackKinds() map[*syntax.Function]callback.Kind {
	kinds := map[*syntax.Function]callback.Kind{}
	if h.kind == Library {
		kinds[h.tree.Main] = callback.TopLevel
	}
	for _, f := range h.unit.functions {
		if f.moreFlags == nil { // no module's command
			kinds[f.callback] |= callback.Function
		}
	}
	for _, f := range h.jobs {
		kinds[f] |= callback.Job
	}
	for _, r := range h.recipients() {
		kinds[r.function] |= callback.Command
	}
	for _, t := range h.allTypes {
		for name, f := range t.Callbacks {
			kinds[f] |= cmp.Or(map[string]callback.Kind{"wake": callback.Wake, "upgrade": callback.Upgrade}[name], callback.RDB)
		}
	}
	return kinds
}

func (k *kindFinder) findCalls(f *syntax.Function) {
	k.functions = append(k.functions, f)
	syntax.WalkAll(f.Body, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Function:
			k.findCalls(n)
			return false
		case *syntax.Call:
			if n.Method == "" {
				k.calls[f] = append(k.calls[f], n)
			}
		}
		return true
	})
}

// spread adds the kinds that make a call to those of the function that it calls, until nothing changes.
func (k *kindFinder) spread(kinds map[*syntax.Function]callback.Kind, making func(*syntax.Function, *syntax.Call) callback.Kind) {
	for work := append([]*syntax.Function(nil), k.functions...); len(work) > 0; work = work[1:] {
		for _, call := range k.calls[work[0]] {
			callee := k.function(call.Func)
			if added := making(work[0], call) &^ kinds[callee]; callee != nil && added != 0 {
				kinds[callee] |= added
				work = append(work, callee)
				for _, kind := range callback.Kinds() {
					if added&kind != 0 {
						k.entries[entry{callee, kind}] = call.Pos()
					}
				}
			}
		}
	}
}

// reaching returns the kinds of code that are known to make a call in f.
func (k *kindFinder) reaching(f *syntax.Function, call *syntax.Call) callback.Kind {
	if k.MaySkip(call) && bits.OnesCount(uint(k.may[f])) > 1 {
		return 0
	}
	return k.sure[f]
}

func (k *kindFinder) checkCall(f *syntax.Function, call *syntax.Call) {
	for _, name := range k.ruleNames(call) {
		allowed, ruled := callback.Allowed(name)
		kinds := k.reaching(f, call)
		if k.may[f]&allowed == 0 {
			kinds = k.may[f]
		}
		for _, kind := range callback.Kinds() {
			if !ruled || kinds&kind&^allowed == 0 || kind == callback.TopLevel && k.lacksWhileLoading(call, name) {
				continue
			}
			text := callback.Refusal(name, kind, allowed)
			if place, indirect := k.entries[entry{f, kind}]; indirect {
				text += "; it gets here from " + k.cite(place, call.Pos())
			}
			k.report(call.Pos(), "callback", text, "undefined", "command")
			return
		}
	}
}

// lacksWhileLoading reports whether the top level itself names something that it does not see, which the rule undefined reports.
func (k *kindFinder) lacksWhileLoading(call *syntax.Call, name string) bool {
	parts := strings.SplitN(name, ".", 3)
	return k.atTopLevel(call.Func) && (name == callback.FCALL || parts[0] == "redis" && !types.Loading("redis."+parts[1]))
}

// ruleNames returns what the rules of package callback would call the function, and the command that it runs.
func (k *kindFinder) ruleNames(call *syntax.Call) []string {
	if name := cmp.Or(path(call.Func), innerPath(call.Func)); strings.HasPrefix(name, "redis.") {
		if runsCommand(name) && len(call.Args) > 0 && callsFunction(text(call.Args[0])) {
			return []string{name, callback.FCALL}
		}
		return []string{name}
	}
	index, ok := syntax.Follow(call.Func).(*syntax.Index)
	switch {
	case !ok || text(index.Key) == "":
	case static.ModuleField(index) != "":
		return []string{"module." + text(index.Key)}
	case callbackKind(index.X) == "Timer":
		return []string{"timer." + text(index.Key)}
	case k.of(index.X).class == "Type":
		return []string{"Type." + text(index.Key)}
	}
	return nil
}

func callsFunction(command string) bool {
	return strings.EqualFold(command, "fcall") || strings.EqualFold(command, "fcall_ro")
}
