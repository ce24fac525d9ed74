package sweep

// The syntax of cases.txt and scaling/*.txt. An indented line continues the previous one.
//
//	NAME [OPTIONS]: [SETUP =>] COMMANDS    a case; semicolons separate commands, and '...' quotes a word, in which \n is a line break
//	fixture NAME [OPTIONS]: SETUP          a setup for the later cases that have the word $NAME, which becomes NAME. They inherit its options
//	dimension NAME N=size: SETUP           what else the server holds while the cases run, at that size and ten times it
//	skip NAME...: REASON                   commands without a case, such as get or config|get
//
// A case grows with n, the number of elements in its fixtures. Their strings have 16n bytes. n also counts these repetitions:
//
//	each COMMAND       the command n times, in one pipeline
//	clients COMMAND    in a setup: n further clients send the command, and stay connected
//	{ WORDS }          the words n times; $m, $i and $id step through the elements
//	%{TEXT%}           the text n times, within a word
//	%i, %n, %c         the number of the repetition from 1, their total, and the number of the call
//
// The options of the scaling sweep:
//
//	O(n), O(n*n)       the growth that the job needs, if it is not constant. Such a case is called once, and may consume its data
//	O(DIMENSION)       the job is linear in that dimension
//	except=a,b         it does not run in these dimensions or on these routes, because the server refuses it or for a stated reason
//	N=size             the smaller n; the default is 1,000
//	bytes=size         the length of $e
//	with=a,b           it uses these fixtures without naming them in a command
//	once               the call cannot be repeated
//	alone              it needs new servers, because it changes more than keys, indexes, libraries and users
//	refused            the last reply is an error
//	routes=all, a,b    it runs on every route in CI too, or only on these
//	frees              the memory that the server retains afterwards does not grow
//	accounted          the retained memory that INFO does not show does not grow
//	traced             it has Lua state of that size, which a timer may have the server count once meanwhile
//	replaces           it replaces a library, so the servers count the state of all libraries again while the test waits for followers
//	max-mb=size        it allocates at most so much at 10N

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

type scalingOptions struct {
	power                                                    int      // of n
	linearIn, except, routes                                 []string // names of dimensions, and of routes
	n, maxMB                                                 int
	once, alone, refused, frees, accounted, traced, replaces bool
}

// set reports whether the option is one of the scaling sweep.
func (o *scalingOptions) set(option string) bool {
	name, value, _ := strings.Cut(option, "=")
	number, _ := strconv.Atoi(value)
	flag := map[string]*bool{"once": &o.once, "alone": &o.alone, "refused": &o.refused, "frees": &o.frees,
		"accounted": &o.accounted, "traced": &o.traced, "replaces": &o.replaces}[option]
	switch {
	case flag != nil:
		*flag = true
	case option == "O(n)", option == "O(n*n)":
		o.power = strings.Count(option, "n")
	case strings.HasPrefix(option, "O("):
		o.linearIn = append(o.linearIn, strings.Trim(option, "O()"))
	case name == "N" && number > 0:
		o.n = number
	case name == "max-mb" && number > 0:
		o.maxMB = number
	case name == "except":
		o.except = strings.Split(value, ",")
	case name == "routes":
		o.routes = strings.Split(value, ",")
	default:
		return false
	}
	return true
}

// A definition is a line of any kind.
type definition struct {
	head []string
	body string
}

func definitions(t *testing.T, text string) (list []definition) {
	for line := range strings.Lines(strings.ReplaceAll(text, "\n ", " ")) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		head, body, ok := strings.Cut(line, ": ")
		if !ok {
			t.Fatalf("no command or reason in %q", line)
		}
		list = append(list, definition{strings.Fields(head), body})
	}
	return list
}

var token = regexp.MustCompile(`'[^']*'|;|[^\s;]+`)

func parseCommands(body string) (setup, commands [][]string) {
	var words []string
	for _, w := range append(token.FindAllString(body, -1), ";") {
		if w != ";" && w != "=>" {
			words = append(words, strings.ReplaceAll(strings.Trim(w, "'"), `\n`, "\n"))
			continue
		}
		commands, words = append(commands, words), nil
		if w == "=>" {
			setup, commands = commands, nil
		}
	}
	return setup, commands
}

// parseCases returns the rows, and the commands that are excused.
func parseCases(t *testing.T, text string) (rows []row, skipped []string) {
	fixtures := map[string]definition{}
	for _, d := range definitions(t, text) {
		switch d.head[0] {
		case "skip":
			skipped = append(skipped, d.head[1:]...)
		case "fixture":
			fixtures[d.head[1]] = d
		case "dimension":
		default:
			rows = append(rows, d.rows(t, fixtures)...)
		}
	}
	return rows, skipped
}

// rows returns a case at each of its sizes.
func (d definition) rows(t *testing.T, fixtures map[string]definition) (rows []row) {
	r, options := row{name: d.head[0]}, slices.Clone(d.head[1:])
	r.setup, r.commands = parseCommands(d.body)
	var used []string
	if i := slices.IndexFunc(options, func(o string) bool { return strings.HasPrefix(o, "with=") }); i >= 0 {
		used, options = strings.Split(strings.TrimPrefix(options[i], "with="), ","), slices.Delete(options, i, i+1)
	}
	for _, words := range slices.Concat(r.setup, r.commands) {
		for i, w := range words {
			if name, ok := strings.CutPrefix(w, "$"); ok && fixtures[name].head != nil {
				if words[i] = name; !slices.Contains(used, name) {
					used = append(used, name)
				}
			}
		}
	}
	var inherited [][]string
	for _, name := range used {
		if fixtures[name].head == nil {
			t.Fatalf("%s: there is no fixture %s", r.name, name)
		}
		_, setup := parseCommands(fixtures[name].body)
		inherited, options = append(inherited, setup...), slices.Concat(fixtures[name].head[2:], options)
	}
	r.setup = append(inherited, r.setup...)
	for _, r.size = range sizesOf(t, slices.DeleteFunc(options, r.scaling.set)) {
		rows = append(rows, r)
	}
	return rows
}

func (r row) words() []string { return slices.Concat(slices.Concat(r.setup, r.commands)...) }

// repeats reports whether the request grows with n.
func repeats(commands [][]string) bool {
	return slices.ContainsFunc(slices.Concat(commands...), func(w string) bool {
		return w == "each" || w == "clients" || w == "{" || strings.Contains(w, "%{")
	})
}

// expand returns the commands of the current call, with all repetitions.
func (g *generator) expand(templates [][]string) (commands [][]string) {
	for _, template := range templates {
		if template[0] != "each" {
			commands = append(commands, g.expandWords(template, 1))
			continue
		}
		g.repeat(func(i int) { commands = append(commands, g.expandWords(template[1:], i)) })
	}
	return commands
}

func (g *generator) repeat(f func(i int)) {
	index := g.index
	for g.index = 0; g.index < g.size.elements; g.index++ {
		f(g.index + 1)
	}
	g.index = index
}

func (g *generator) expandWords(template []string, i int) []string {
	if open := slices.Index(template, "{"); open >= 0 {
		end := slices.Index(template, "}")
		words := g.expandWords(template[:open], i)
		g.repeat(func(i int) { words = append(words, g.expandWords(template[open+1:end], i)...) })
		return append(words, g.expandWords(template[end+1:], i)...)
	}
	words := g.words(template)
	for k, w := range template {
		if strings.Contains(w, "%") {
			words[k] = g.expandText(w, i)
		}
	}
	return words
}

func (g *generator) expandText(text string, i int) string {
	if before, rest, ok := strings.Cut(text, "%{"); ok {
		repeated, after, _ := strings.Cut(rest, "%}")
		var b strings.Builder
		g.repeat(func(i int) { b.WriteString(g.expandText(repeated, i)) })
		return g.expandText(before, i) + b.String() + g.expandText(after, i)
	}
	text = strings.ReplaceAll(text, "%i", strconv.Itoa(i))
	text = strings.ReplaceAll(text, "%n", strconv.Itoa(g.size.elements))
	return strings.ReplaceAll(text, "%c", strconv.Itoa(g.calls[g.key]))
}

func TestSyntax(t *testing.T) {
	rows, _ := parseCases(t, "fixture f N=7: each SET k%i %n\ncase O(n): DEL $f => MGET { k%i $id } '%{a%i; %}\n  b'; JSON.GET $f $")
	r := rows[0]
	r.size.elements = 2
	g := newGenerator(r)
	got := g.expand(slices.Concat(r.setup, r.commands))
	want := [][]string{{"SET", "k1", "2"}, {"SET", "k2", "2"}, {"DEL", "f"}, {"MGET", "k1", "1", "k2", "2", "a1; a2;   b"}, {"JSON.GET", "f", "$"}}
	if !slices.EqualFunc(got, want, slices.Equal) || len(r.commands) != 2 || r.scaling.n != 7 || r.scaling.power != 1 {
		t.Errorf("got %q with %+v, want %q with N=7 and O(n)", got, r.scaling, want)
	}
}
