package search

// Tokenizing, stemming and approximate matching of words.

import (
	"iter"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/blevesearch/snowballstem"
	"github.com/blevesearch/snowballstem/dutch"
	"github.com/blevesearch/snowballstem/english"
	"github.com/blevesearch/snowballstem/french"
	"github.com/blevesearch/snowballstem/german"
	"github.com/blevesearch/snowballstem/italian"
	"github.com/blevesearch/snowballstem/portuguese"
	"github.com/blevesearch/snowballstem/russian"
	"github.com/blevesearch/snowballstem/spanish"
)

const defaultStopwords = "a an and are as at be but by for if in into is it no not of on or such that the their then " +
	"there these they this to was will with"

const (
	minStemmed = 4   // bytes of a word
	maxWord    = 128 // bytes of a word that is stemmed, or of a fuzzy or wildcard pattern
)

type stemmer func(*snowballstem.Env) bool

func stemmerOf(language string) stemmer {
	s := map[string]stemmer{"dutch": dutch.Stem, "english": english.Stem, "french": french.Stem, "german": german.Stem,
		"italian": italian.Stem, "portuguese": portuguese.Stem, "russian": russian.Stem, "spanish": spanish.Stem}[language]
	if s == nil {
		unsupported("LANGUAGE", language)
	}
	return s
}

func (s stemmer) of(word string) string {
	if len(word) < minStemmed || len(word) > maxWord || isDigit(word[len(word)-1]) || !utf8.ValidString(word) {
		return word
	}
	env := snowballstem.NewEnv(word)
	s(env)
	return env.Current()
}

// fold returns text in lower case, and binary data unchanged.
func fold(s string) string {
	if !utf8.ValidString(s) {
		return s
	}
	return strings.ToLower(s)
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// inWord reports whether a byte can be part of a name or a query's term. Typographic characters can, so they are never syntax.
func inWord(c byte) bool {
	return 'a' <= c|0x20 && c|0x20 <= 'z' || isDigit(c) || c == '_' || c == '\\' || c >= utf8.RuneSelf
}

// isTypographic reports whether r is punctuation or a space outside ASCII. These separate words, even after a backslash.
// Connectors, such as a wide underscore, do not.
func isTypographic(r rune) bool {
	return r >= utf8.RuneSelf && (unicode.IsPunct(r) && !unicode.Is(unicode.Pc, r) || unicode.IsSpace(r) || r == '\u200b' || r == '\ufeff')
}

func hasTypographic(s string) bool { return strings.ContainsFunc(s, isTypographic) }

// typographicLength returns the length of the typographic character with which s begins, or 0.
func typographicLength(s string) int {
	if r, n := utf8.DecodeRuneInString(s); isTypographic(r) {
		return n
	}
	return 0
}

// typographicAround returns the bounds of the typographic character that has the byte s[i], or else i twice.
func typographicAround(s string, i int) (from, to int) {
	for from = i; from >= max(0, i-utf8.UTFMax+1); from-- {
		if to = from + typographicLength(s[from:]); to > i {
			return from, to
		}
	}
	return i, i
}

// inWordAt reports whether the byte s[i] of a document is part of a word.
func inWordAt(s string, i int) bool {
	from, to := typographicAround(s, i)
	return from == to && inWord(s[i])
}

// wordLength returns the length of the word with which a document's text begins.
func wordLength(s string) int {
	i := 0
	for ; i < len(s) && inWord(s[i]); i++ {
		at := i
		if s[i] == '\\' {
			i++
		}
		if i < len(s) && s[i] >= utf8.RuneSelf && typographicLength(s[i:]) > 0 {
			return at
		}
	}
	return min(i, len(s))
}

// wordsOf iterates over the normalized words of a term or a synonym, which has no escapes.
func wordsOf(s string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for word := range strings.FieldsFuncSeq(s, isTypographic) {
			if !yield(fold(word)) {
				return
			}
		}
	}
}

// span returns the length of the prefix of s whose bytes are accepted or escaped.
func span(s string, accept func(byte) bool) int {
	i := 0
	for ; i < len(s) && accept(s[i]); i++ {
		if s[i] == '\\' {
			i++
		}
	}
	return min(i, len(s))
}

func isAlphanumeric(c byte) bool { return 'a' <= c|0x20 && c|0x20 <= 'z' || isDigit(c) }

func unescape(s string) string { return unescapeExcept(s, func(byte) bool { return false }) }

// unescapeLiteral is for quoted values, in which a backslash escapes only punctuation and space: "C:\Users" keeps it.
func unescapeLiteral(s string) string {
	return unescapeExcept(s, func(c byte) bool { return isAlphanumeric(c) || c >= utf8.RuneSelf })
}

// unescapeExcept removes the backslashes that escape a byte, except before the bytes that keep accepts.
func unescapeExcept(s string, keep func(byte) bool) string {
	if !strings.Contains(s, `\`) {
		return s
	}
	b := make([]byte, 0, len(s))
	for i := 0; i < len(s); i++ {
		if s[i] == '\\' && i+1 < len(s) && !keep(s[i+1]) {
			i++
		}
		b = append(b, s[i])
	}
	return string(b)
}

// tokens iterates over the offsets and the normalized words of a text.
func tokens(s string) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		for i := 0; i < len(s); i++ {
			n := 0
			for i+n < len(s) && (s[i+n]-'a' < 26 || isDigit(s[i+n])) {
				n++
			}
			word := s[i : i+n]
			if i+n < len(s) && inWord(s[i+n]) { // it may need normalizing
				n += wordLength(s[i+n:])
				word = fold(unescape(s[i : i+n]))
			}
			if n > 0 && !yield(i, word) {
				return
			}
			if i += n; i < len(s) && s[i] >= utf8.RuneSelf {
				i += typographicLength(s[i:]) - 1
			}
		}
	}
}

// withinEdits reports whether the Levenshtein distance of a and b is at most n, which is small.
func withinEdits(a, b string, n int) bool {
	for a != "" && b != "" {
		_, i := utf8.DecodeRuneInString(a)
		_, j := utf8.DecodeRuneInString(b)
		if a[:i] != b[:j] {
			return n > 0 && (withinEdits(a[i:], b[j:], n-1) || withinEdits(a[i:], b, n-1) || withinEdits(a, b[j:], n-1))
		}
		a, b = a[i:], b[j:]
	}
	return utf8.RuneCountInString(a)+utf8.RuneCountInString(b) <= n
}
