package search

// How documents and queries are split into words, and how far the operators of a query reach.

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/evald/evald/tests/testutil/testseed"
)

func TestTokens(t *testing.T) {
	for text, want := range map[string]string{
		"What’s “quick”… london–paris": "what s quick london paris",
		"10\u00a0km\u202f!\u3000x":     "10 km x",
		"\ufeffa\u200bb":               "a b",
		"¿Qué? «Да» 東京、大阪。":            "qué да 東京 大阪",
		"a‿b a_b 5€ ☕ e\u0301":         "a‿b a_b 5€ ☕ e\u0301",
		`a\-b what\’s \…x y\\’z \é`:    `a-b what s x y\ z é`,
		"Caf\xe9’S \xe2\x80 \x80\x99…": "Caf\xe9 s \xe2\x80 \x80\x99",
	} {
		var words []string
		for _, word := range tokens(text) {
			words = append(words, word)
		}
		if got := strings.Join(words, " "); got != want {
			t.Errorf("the words of %q are %q, want %q", text, got, want)
		}
	}
	if n := testing.AllocsPerRun(10, func() {
		for range tokens("plain_words, 12 and what’s café…") {
		}
	}); n != 0 {
		t.Errorf("words in lower case took %v allocations", n)
	}
}

func (w *world) wantHits(want, query string, options ...string) {
	w.Helper()
	if got := flat(w.call(append([]string{"FT.SEARCH", "i", query, "NOCONTENT"}, options...)...)); got != want {
		w.Errorf("%q %q: got %s, want %s", query, options, got, want)
	}
}

func TestTypographicQueries(t *testing.T) {
	w := newWorld(t)
	w.call("HSET", "k", "t", "So what’s up? It’s “quick”… london–paris 10\u00a0km Caf\xe9’s", "c", "l’été–x", "§a·b", "here")
	w.play(`HSET other t "london paris's" u "what quick km" c l
		FT.CREATE i SCHEMA t TEXT u TEXT c TAG §a·b TEXT`)
	for _, dialect := range []string{"1", "2"} {
		for _, query := range []string{"@t:what", "@t:quick", "@t:km", "10", "@t:what’s", `@t:what\’s`, "@t:what's", "@t:“quick”…", "up – so",
			"@t:london–quick", "10\u00a0km", "\u300010\u3000", `"so what’s up"`, `"it’s “quick”"`, `"quick london"`, "it’s up", "up …", "up | …",
			"10 $… @…", "10 -…", "@t:what’s*", "@t:what’*", "@t:“qui*”", "@t:*hat’s", "@t:*ick–lon*", "@t:%whot’s%", "@t:%“quack”%", "@t:$word",
			"@t:$word*", "@t:%$word%", "Caf\xe9’S", "@c:{l’été–x}", "@c:{l’é*}", "@§a·b:here", "10 -nope–london", "10 –nope|up", "*\u00a010",
		} {
			w.wantHits("[1 k]", query, "DIALECT", dialect, "PARAMS", "2", "word", "What’s")
		}
		for _, query := range []string{"…", "…*", "“*”", "*…", `"…"`, "nope–london", "up｜nope", "–nope", "@c:{été}", "@u:what’s", "-london–paris"} {
			w.wantHits("[0]", query, "DIALECT", dialect)
		}
		w.wantHits("[1 k]", "so what’s up", "SLOP", "0", "INORDER", "DIALECT", dialect)
		w.wantHits("[1 k]", "(so what’s up)=>{$slop: 0; $inorder: true}", "DIALECT", dialect)
		w.wantHits("[0]", "10 paris–london=>{$inorder: true}", "DIALECT", dialect)
	}
	for _, query := range []string{"@t:w'wh?t’?'", `@t:w'wh?t\’s'`, "@t:w'it’s' up", `@t:"what’s"*`, "-nope\u00a010"} {
		w.wantHits("[1 k]", query, "DIALECT", "2")
	}
	w.wantHits("[0]", "up\u00a0'paris london'", "DIALECT", "2")
	w.wantHits("[0]", "-nope\u00a0nope", "DIALECT", "2")
}

// Wherever a typographic character stands, a text finds itself, and so does each of its words.
func TestEveryTypographicCharacter(t *testing.T) {
	w := newWorld(t)
	w.play("FT.CREATE i SCHEMA t TEXT")
	for r := rune(utf8.RuneSelf); r < 0x20000; r++ {
		if unicode.In(r, unicode.P, unicode.Z) && !unicode.Is(unicode.Pc, r) {
			text := strings.ReplaceAll(".red.green .blue. .", ".", string(r))
			w.call("HSET", "k", "t", text)
			w.wantHits("[1 k]", text+` "red green blue"`)
			w.wantHits("[1 k]", text+` "`+text+`"`, "DIALECT", "2")
		}
	}
}

func TestTypographicWordLists(t *testing.T) {
	newWorld(t).play(`FT.CREATE i STOPWORDS 1 won’t SCHEMA t TEXT
		HSET long t "rock’n’roll won"
		HSET short t rnr
		HSET apart t "roll rock n o’clock"
		FT.SEARCH i "won’t rnr" NOCONTENT -> [1 short]
		FT.SEARCH i won NOCONTENT -> [1 long]
		FT.SYNUPDATE i g Rock’n’Roll rnr missing l’absent
		FT.SEARCH i rnr NOCONTENT SORTBY t -> [2 short long]
		FT.SEARCH i “rnr” NOCONTENT SORTBY t -> [2 short long]
		FT.SEARCH i rock’n’roll NOCONTENT SORTBY t -> [3 short long apart]
		FT.SEARCH i rnr NOCONTENT VERBATIM -> [1 short]
		FT.SEARCH i "rnr won" HIGHLIGHT TAGS < > -> [1 long [t <rock>’<n>’<roll> <won>]]
		FT.SYNDUMP i -> ~rock’n’roll [g]
		FT.SPELLCHECK i "“rnr” rock’n’roll…" -> []
		FT.SPELLCHECK i o’clok -> [[TERM clok [[0.3333333333333333 clock]]]]
		FT.DICTADD d d’artagnan
		FT.SPELLCHECK i d’artagnan TERMS EXCLUDE d -> []
		FT.SPELLCHECK i d’artagnon TERMS INCLUDE d -> ~[TERM artagnon [[0 artagnan]]]`)
}

// Markup cuts no character in two, and tags only the words.
func TestTypographicMarkup(t *testing.T) {
	w, random := newWorld(t), rand.New(rand.NewPCG(testseed.First(), 0))
	w.play(`FT.CREATE i SCHEMA t TEXT
		HSET k t "one—two—three—“cat”…four—five—six"
		FT.SEARCH i cat HIGHLIGHT -> [1 k [t one—two—three—“<b>cat</b>”…four—five—six]]
		FT.SEARCH i cat SUMMARIZE LEN 6 SEPARATOR | -> [1 k [t two—three—“cat”…four—five|]]
		FT.SEARCH i * SUMMARIZE FRAGS 1 LEN 1 -> [1 k [t one—two—]]`)
	parts := []string{"cat", "’", "…", "\u00a0", "\U00010100", "é", "東京", " ", "longerword", `\`}
	for range 300 {
		text := "cat”"
		for range random.IntN(60) {
			text += parts[random.IntN(len(parts))]
		}
		w.call("HSET", "k", "t", text)
		for _, query := range []string{"cat", "*"} {
			words := string(rune('0' + random.IntN(10)))
			if got := flat(w.call("FT.SEARCH", "i", query, "SUMMARIZE", "LEN", words)); !utf8.ValidString(got) || got[0] == '!' {
				t.Fatalf("the summary of %q for %s with LEN %s is %q", text, query, words, got)
			}
		}
	}
}

// Each query of dialect 1 means the same as the one with parentheses, in any dialect.
func TestPrecedence(t *testing.T) {
	w := newWorld(t)
	w.play("FT.CREATE i SCHEMA t TEXT u TEXT c TAG n NUMERIC")
	for _, pair := range [][2]string{
		{`red | -"green" blue`, `red | (-("green" blue))`},
		{`red | "green" blue`, `(red | "green") blue`},
		{`red green | "blue" pink`, `((red green) | "blue") pink`},
		{`red green | blue pink`, `(red green) | (blue pink)`},
		{`"red" "green" | "blue" "pink"`, `"red" ("green" | "blue") "pink"`},
		{`red | green bl*`, `(red | green) bl*`},
		{`red | gr* blue`, `(red | gr*) blue`},
		{`red gr* | blue`, `red (gr* | blue)`},
		{`-red green`, `-(red green)`},
		{`-red | green`, `-(red | green)`},
		{`-red gr* *ue %pink% (grey)`, `(-(red gr* *ue %pink%)) (grey)`},
		{`-(red) green`, `(-red) green`},
		{`-red @c:{x}`, `(-red) @c:{x}`},
		{`~red -green @c:{x}`, `(~(red (-green))) @c:{x}`},
		{`-@c:{x} @n:[1 2]`, `(-@c:{x}) @n:[1 2]`},
		{`-red -green`, `(-red) (-green)`},
		{`-red ~green`, `(-red) (~green)`},
		{`-red "green" blue`, `(-red) "green" blue`},
		{`-red | "green" "blue"`, `(-(red | "green")) "blue"`},
		{`~red "green" -blue`, `~(red "green" (-blue))`},
		{`~red | green @c:{x}`, `(~(red | green)) @c:{x}`},
		{`red ~-"green" ~blue`, `red (~(-"green")) (~blue)`},
		{`@t:red green`, `@t:(red green)`},
		{`@t:red of green`, `@t:(red green)`},
		{`@t:red | green`, `@t:(red | green)`},
		{`@t:red | @u:green`, `(@t:red) | (@u:green)`},
		{`@t:red green @u:blue`, `(@t:(red green)) (@u:blue)`},
		{`@t:"red" green`, `(@t:"red") green`},
		{`@t:(red) green`, `(@t:red) green`},
		{`@t:re* green`, `(@t:re*) green`},
		{`@t:red gr* %blue%`, `(@t:red) gr* %blue%`},
		{`@t:red -green`, `(@t:red) (-green)`},
		{`@t:red=>{$weight: 2} green`, `(@t:red) green`},
		{`@t:-"red" green`, `@t:(-("red" green))`},
		{`-@t:"red" green`, `(-(@t:"red")) green`},
		{`@c:{x} | red green`, `@c:{x} | (red green)`},
	} {
		var plans []string
		for _, call := range [][2]string{{pair[0], "1"}, {pair[1], "1"}, {pair[1], "2"}} {
			plans = append(plans, flat(w.call("FT.EXPLAIN", "i", call[0], "DIALECT", call[1])))
		}
		if plans[0][0] == '!' || len(slices.Compact(slices.Clone(plans))) != 1 {
			t.Errorf("%s is not %s:\n%s", pair[0], pair[1], strings.Join(plans, "\n"))
		}
	}
}
