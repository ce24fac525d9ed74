package modules

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func TestSearchParameters(t *testing.T) {
	serve(t).play(`CONFIG SET search-max-search-results 3 => OK
		FT.CONFIG GET MAXSEARCHRESULTS => [[MAXSEARCHRESULTS 3]]
		FT.CONFIG SET MAXSEARCHRESULTS 4 => OK
		CONFIG SET search-max-search-results 9 search-timeout -1 => ERR ...search-timeout...
		CONFIG GET search-max-search-* => [search-max-search-results 4]
		CONFIG SET search-max-search-results 5 search-on-timeout FAIL => OK
		FT.CREATE i SCHEMA w TEXT => OK
		INFO search => ...search_number_of_indexes:1...
		FT.SEARCH i * LIMIT 0 6 => LIMIT exceeds maximum of 5
		CONFIG SET search-on-timeout return => ERR ...raise search-timeout...`)
}

func TestSuggestions(t *testing.T) {
	serve(t).play(`FT.SUGGET s a => []
		FT.SUGADD s Éclair 4 PAYLOAD p => 1
		FT.SUGADD s éclats 6 => 2
		FT.SUGGET s ÉCL WITHSCORES => [éclats 3 Éclair 2]
		FT.SUGADD s Éclair 4 INCR => 2
		FT.SUGGET s écl MAX 1 WITHPAYLOADS WITHSCORES => [Éclair 4 p]
		FT.SUGADD s écl 0.1 => 3
		FT.SUGGET s écl => [écl Éclair éclats]
		FT.SUGGET s écl TRIM => [écl]
		FT.SUGGET s éclat FUZZY => [éclats Éclair]
		FT.SUGGET s é MAX 0 => ERR MAX must be positive
		FT.SUGDEL s éclair => 0
		FT.SUGDEL s Éclair => 1
		FT.SUGLEN s => 2
		FT.SUGADD t Москва inf => 1
		FT.SUGADD t Москва -inf INCR => ERR invalid score
		FT.SUGGET t мОС => [Москва]
		FT.SUGDEL t Москва => 1
		FT.SUGADD t ` + strings.Repeat("a", 1025) + ` 1 => ERR a suggestion must ...
		EXISTS t => 0`)
}

// beginsWith reports whether some edits make a prefix of text.
func beginsWith(text, prefix []rune, edits int) bool {
	if edits < 0 || len(text) == 0 || len(prefix) == 0 {
		return len(prefix) <= edits
	}
	return text[0] == prefix[0] && beginsWith(text[1:], prefix[1:], edits) || beginsWith(text[1:], prefix[1:], edits-1) ||
		beginsWith(text[1:], prefix, edits-1) || beginsWith(text, prefix[1:], edits-1)
}

func TestSuggestionsAgainstModel(t *testing.T) {
	c, r := serve(t), rand.New(rand.NewPCG(1, 2))
	word := func() (s string) {
		for range 1 + r.IntN(7) {
			s += []string{"a", "b", "B", "é", "è", "語"}[r.IntN(6)]
		}
		return s
	}
	var words []string
	for len(words) < 600 { // more than a batch
		if w := word(); !slices.Contains(words, w) {
			words = append(words, w)
			c.Want(fmt.Sprint(len(words)), "FT.SUGADD s", w, fmt.Sprint(r.IntN(9)))
		}
	}
	slices.Sort(words)
	for i := range 100 {
		prefix, edits := word(), i%2
		want := slices.DeleteFunc(slices.Clone(words), func(w string) bool {
			return !beginsWith([]rune(strings.ToLower(w)), []rune(strings.ToLower(prefix)), edits)
		})
		ask := "FT.SUGGET s " + prefix + strings.Repeat(" FUZZY", edits)
		got := strings.Fields(strings.Trim(c.Try(ask+" MAX 999"), "[]"))
		c.Want(fmt.Sprint(got[:min(5, len(got))]), ask)
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Fatalf("%s = %v, want %v", ask, got, want)
		}
	}
}
