package generated

// This file sends the values of values/table.txt through a generated client and the client package of each language. The programs in
// values/ print one line for each step: the table's line, the step's name, a tab and the outcome.

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"text/template"
	"time"

	"github.com/evald/evald/evaldtest"
	"github.com/evald/evald/scripts"
)

// awkward is a line of the table, for one language.
type awkward struct {
	Line      int
	Type      string
	Code, Lua string // the expression of an argument, or of a reply
	want      string
}

func awkwardValues(t *testing.T, language string) (rows []awkward) {
	for i, line := range strings.Split(fileText(t, "values/table.txt"), "\n") {
		if line == "" || line[0] == '#' {
			continue
		}
		cells := strings.Split(line, "|")
		for j := range cells {
			if cells[j] = strings.TrimSpace(cells[j]); cells[j] == "=" {
				cells[j] = cells[j-1]
			}
		}
		own := cells[2+slices.Index([]string{"go", "ts", "python"}, language)]
		if kind, isReply := strings.CutPrefix(cells[0], "reply "); isReply && own != "" {
			rows = append(rows, awkward{Line: i + 1, Type: kind, Lua: cells[1], want: own})
		} else if own != "" {
			rows = append(rows, awkward{Line: i + 1, Type: kind, Code: own, want: cells[1]})
		}
	}
	return rows
}

// valuesLibrary has a function for each reply. Two for each argument take it in every kind of position.
func valuesLibrary(rows []awkward) string {
	source := `#!lua name=shop
local function same(_, args)
  for _, arg in ipairs(args) do
    if arg ~= args[1] then return table.concat(args, ' ') end
  end
  return args[1]
end
`
	add := func(name, callback string, header ...string) {
		source += fmt.Sprintf("-- @name %s\n-- @%s\n-- @flags no-writes\n"+
			"redis.register_function{function_name = '%[1]s', flags = {'no-writes'}, callback = %[3]s}\n",
			name, strings.Join(header, "\n-- @"), callback)
	}
	add("keys", "function(keys) return table.concat(keys, ',') end", "arg v (string)", "reply keys (string)",
		"key q=<v> (queue)", "key m=<v> (mutex)", "key s=<v> (semaphore)", "key e=<v> (election)",
		"key limit=rl:api:gcra:{<v!>} (any)", "key entry=cache:users:{<v!>} (any)", "key board=lb:{<v!>}:<v!> (any)")
	for _, r := range rows {
		name, kind := fmt.Sprint("f", r.Line), " ("+r.Type+")"
		if r.Lua != "" {
			add(name, "function() return "+r.Lua+" end", "reply v"+kind)
			continue
		}
		add(name, "same", "arg v"+kind, "arg [o]"+kind, "arg rows[].[v]"+kind, "reply v (string)")
		add(name+"_list", "same", "arg v..."+kind, "reply v (string)")
	}
	return source
}

// The keys of the function keys, where * is the name. The programs leave all of them behind, except the empty ones.
const (
	emptyKeys   = "q:{*}:delayed,q:{*}:leased,q:{*}:dead"
	patternKeys = "q:{*}:ready,q:{*}:delayed,q:{*}:leased,q:{*}:body,q:{*}:dead,q:{*}:wake,lock:{*},lock:{*}:fence,sem:{*}," +
		"sem:{*}:weights,leader:{*},leader:{*}:epoch,rl:api:gcra:{*},cache:users:{*},lb:{*}:*"
)

// steps returns the expected outcome of each step.
func (r awkward) steps(driver string) map[string]string {
	want, mayRefuse := strings.CutSuffix(r.want, " or refused")
	switch n, _ := strconv.ParseInt(want, 10, 64); {
	case mayRefuse && driver == "ioredis":
		return map[string]string{"reply": "refused", "watch": want}
	case r.Lua != "":
		return map[string]string{"reply": want, "watch": want}
	case r.Type == "string" && want == "refused":
		return map[string]string{"argument": want, "payload": want, "use": want, "keys": want}
	case strings.ContainsAny(want, "{}"):
		return map[string]string{"argument": want, "payload": want, "use": "done", "keys": "refused"}
	case r.Type == "string":
		return map[string]string{"argument": want, "payload": want, "use": "done", "keys": strings.ReplaceAll(patternKeys, "*", want)}
	case r.Type == "ms" && (n < 0 || n > 315_360_000_000): // a queue takes up to ten years
		return map[string]string{"argument": want, "delay": "BADARG"}
	case r.Type == "ms":
		return map[string]string{"argument": want, "delay": want}
	}
	return map[string]string{"argument": want}
}

// checkKeys checks what the client package has stored under a name.
func (r awkward) checkKeys(t *testing.T, server *evaldtest.Server, prefix string) {
	reply, err := server.Do("KEYS", prefix+"*")
	if err != nil {
		t.Fatal(err)
	}
	stored := reply.([]any)
	if r.want == "refused" {
		if len(stored) > 0 {
			t.Errorf("the refused value %s has left the keys %q", r.Code, stored)
		}
		return
	}
	user := sha256.Sum256([]byte(r.want))
	for _, key := range append(strings.Split(patternKeys, ","), fmt.Sprintf("sess:web:{%x}:idx", user[:12])) {
		if name := prefix + strings.ReplaceAll(key, "*", r.want); !strings.Contains(emptyKeys, key) && !slices.Contains(stored, any(name)) {
			t.Errorf("%s has not created the key %s", r.Code, name)
		}
	}
}

// valuesProgram writes a language's program, and returns its path and a function that checks a run's output.
func valuesProgram(t *testing.T, language, file string) (path string, check func(driver, output string)) {
	rows := awkwardValues(t, language)
	server := evaldtest.StartWith(t, evaldtest.Options{Time: time.Now().Truncate(time.Second)})
	functions, _, err := scripts.Describe(valuesLibrary(rows))
	if err == nil {
		_, err = server.Do("FUNCTION", "LOAD", valuesLibrary(rows))
	}
	var program strings.Builder
	if err == nil {
		data := map[string]any{"Addr": server.Addr(), "Rows": rows}
		err = template.Must(template.ParseFiles("values/"+language+".tmpl")).Execute(&program, data)
	}
	if err != nil {
		t.Fatal(err)
	}
	path = writeProgram(t, functions, language, file, func(client string) string {
		return strings.Replace(client, "\npackage functions", "\npackage main\nimport \"github.com/evald/evald/client\"", 1) + program.String()
	})
	return path, func(driver, output string) {
		outcomes := map[string][]string{}
		for line := range strings.SplitSeq(output, "\n") {
			step, outcome, _ := strings.Cut(line, "\t")
			outcomes[step] = append(outcomes[step], outcome)
		}
		for _, r := range rows {
			for step, want := range r.steps(driver) {
				if got := outcomes[fmt.Sprint(r.Line, " ", step)]; len(got) == 0 || slices.Min(got) != want || slices.Max(got) != want {
					t.Errorf("%s, table.txt:%d: %s (%s) as %s = %q, want %q", driver, r.Line, r.Code+r.Lua, r.Type, step, got, want)
				}
			}
			if r.Type == "string" && r.Lua == "" {
				r.checkKeys(t, server, fmt.Sprint(driver, r.Line, ":"))
			}
		}
	}
}

func TestAwkwardValues(t *testing.T) {
	t.Parallel()
	t.Run("go", func(t *testing.T) {
		program, check := valuesProgram(t, "go", "main.go")
		check("go", command(t, ".", nil, "go", "run", program))
	})
	t.Run("ts", func(t *testing.T) {
		program, check := valuesProgram(t, "ts", "main.mts")
		program = transpile(t, program)
		for _, driver := range []string{"ioredis", "stringNumbers", "node-redis"} {
			check(driver, command(t, buildTS(t), nil, "node", program, driver))
		}
	})
	t.Run("python", func(t *testing.T) { // how an enum prints depends on Python's version
		program, check := valuesProgram(t, "python", "main.py")
		dir, env := exampleSetup(t, "python")
		for _, python := range pythons(t, "redis") {
			check(python, command(t, dir, env, python, program, python))
		}
	})
}
