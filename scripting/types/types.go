// Package types describes what scripts and functions can call, in the words of the Lua language server: with its files an
// editor completes and explains redis.call and the rest. The files in the folder meta are the one description; the checks
// of calls use it, too.
package types

import (
	"embed"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/evald/evald/scripting/lua/syntax"
)

//go:embed meta/*.lua
var files embed.FS

// Name is a name that scripts can use: of a global, or of a field such as redis.call.
type Name struct {
	Function bool
	Least    int  // arguments
	Most     int  // -1: any number
	Redis    bool // Redis 7.0 has it, too
}

// Loading reports whether the code of a library sees a name while it is loaded. Its functions see all names.
func Loading(name string) bool {
	switch name {
	case "redis", "server", "redis.register_function", "redis.register_command", "redis.register_module",
		"redis.register_trigger", "redis.register_timer", "redis.register_cron", "redis.register_consumer",
		"redis.export", "redis.require", "redis.log", "redis.int64", "redis.date", "redis.crypto", "redis.base64", "redis.lua":
		return true
	}
	return strings.HasPrefix(name, "redis.LOG_") || strings.HasPrefix(name, "redis.REDIS_VERSION")
}

// ModuleAPI returns the fields of the table that redis.register_module returns.
func ModuleAPI() []string { return fields("module.lua", "Module") }

// ModuleClass returns the methods of a module's class, such as Buffer.
func ModuleClass(class string) []string {
	return slices.DeleteFunc(fields("module.lua", class), func(name string) bool { return name[0] == '[' })
}

// ElementTypes returns the names of the types that the elements of a module's array can have.
func ElementTypes() []string {
	_, line, _ := strings.Cut(text("module.lua"), "---@alias redis.ElementType ")
	line, _, _ = strings.Cut(line, "\n")
	return strings.Split(strings.ReplaceAll(line, "'", ""), "|")
}

var moduleResult = regexp.MustCompile(`\): redis\.(Value|Buffer|Map|Array|Vectors|Slice)([?, ]|$)`)

// ModuleResult returns the class that a method of a module's class returns, or "".
func ModuleResult(class, method string) string {
	_, lines, _ := strings.Cut(text("module.lua"), "---@class redis."+class+"\n")
	lines, _, _ = strings.Cut(lines, "\n\n")
	_, line, _ := strings.Cut(lines, "---@field "+method+" ")
	line, _, _ = strings.Cut(line, "\n")
	if m := moduleResult.FindStringSubmatch(line); m != nil {
		return m[1]
	}
	return ""
}

// CallbackAPI returns the fields of a class such as TimerOptions or TimerEvent. Optional ones end in "?".
func CallbackAPI(class string) []string { return fields("triggers.lua", class) }

func fields(file, name string) (names []string) {
	_, class, _ := strings.Cut(text(file), "---@class redis."+name+"\n")
	class, _, _ = strings.Cut(class, "\n\n")
	for line := range strings.Lines(class) {
		names = append(names, strings.Fields(line)[1])
	}
	return names
}

// Names returns the described names. The result is shared: read only.
func Names() map[string]Name { return described() }

var described = sync.OnceValue(func() map[string]Name {
	names := map[string]Name{}
	for _, file := range []string{"redis.lua", "evald.lua", "json.lua", "int64.lua", "extras.lua", "libraries.lua"} {
		source := text(file)
		tree := syntax.ParseValid(source)
		from := 0
		for _, s := range tree.Main.Body {
			a := s.(*syntax.Assignment)
			n := describe(source[from:a.Pos()], a.Values[0])
			n.Redis = file == "redis.lua" || file == "libraries.lua"
			names[dotted(a.Targets[0])] = n
			from = a.Pos()
		}
	}
	return names
})

// dotted returns the name that a description assigns to, at any depth.
func dotted(e syntax.Expr) string {
	if index, ok := e.(*syntax.Index); ok {
		return dotted(index.X) + "." + index.Key.(*syntax.String).Value
	}
	return syntax.Path(e)
}

func text(file string) string {
	b, err := files.ReadFile("meta/" + file)
	if err != nil {
		panic("types: " + err.Error())
	}
	return string(b)
}

// describe reads a value with the comment above it.
func describe(comment string, value syntax.Expr) Name {
	f, ok := value.(*syntax.Function)
	if !ok {
		return Name{}
	}
	n := Name{Function: true, Most: len(f.Params)}
	for _, p := range f.Params {
		if !strings.Contains(comment, "---@param "+p.Name+"? ") {
			n.Least++
		}
	}
	if _, overload, ok := strings.Cut(comment, "---@overload fun("); ok {
		n.Least = min(n.Least, strings.Count(overload[:strings.Index(overload, ")")], ":"))
	}
	if f.Vararg {
		n.Most = -1
	}
	return n
}
