package search

// The declarations of the FT.* commands, and checks of their arguments for tools.

import (
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/wire/reply"
)

// ModuleName is the name by which clients look for RediSearch.
const ModuleName = "search"

// Module returns the catalog's commands.
func (cat *Catalog) Module() command.Module {
	const (
		options = "[VERBATIM] [SCORER scorer] [TIMEOUT milliseconds] [PARAMS count name value [name value ...]] [DIALECT dialect]"
		fields  = "field [AS name] <TEXT | TAG | NUMERIC | GEO | GEOSHAPE | VECTOR> [argument [argument ...]]"
		steps   = "[LOAD count field [field ...]] " +
			"[GROUPBY count [property [property ...]] [REDUCE function count [argument [argument ...]] [AS name]]] " +
			"[APPLY expression AS name] [FILTER expression] [SORTBY count property [ASC | DESC] [MAX count]] [LIMIT offset count] "
		build = "O(N) in the background, for N keys"
		query = "O(N) for N matches of the most selective clause"
	)
	var specs []command.Spec
	var placement command.Placement // of the commands that are added next
	add := func(name string, arity int, flags command.Flags, do func(*call), complexity, syntax, summary string) {
		specs = append(specs, command.Spec{Name: name, Arity: arity, Flags: flags | command.Internal, Since: "8.0.0",
			Categories: "search", Complexity: complexity, Syntax: syntax, Summary: summary, Placement: placement, Do: cat.handler(do)})
	}
	// contain makes the last n commands the subcommands of a new one.
	contain := func(n int, name, summary string) {
		from := len(specs) - n
		specs = append(specs[:from:from], command.Spec{Name: name, Arity: -2, Flags: command.Internal, Since: "8.0.0",
			Categories: "search", Complexity: "O(1)", Summary: summary, Sub: specs[from:]})
	}
	add("get", 3, command.ReadOnly, (*call).configGet, "O(1)", "pattern", "Returns search settings.")
	placement = command.OnCatalog
	add("set", 4, command.Admin|command.NoScript|command.ClusterWide, define((*call).configSet, ""), "O(1)", "name value",
		"Changes and stores a search setting.")
	contain(2, "ft.config", "A container for search settings.")
	// replicated adds the form of the previous command that a RediSearch primary sends.
	replicated := func(name string, do func(*call), tolerated command.Error) {
		s := specs[len(specs)-1]
		add(name, s.Arity, s.Flags, define(do, tolerated), s.Complexity, s.Syntax,
			"An idempotent "+strings.ToUpper(s.Name)+", for replication.")
	}
	add("ft.create", -5, command.Grows, define((*call).create, ""), build, "index [ON <HASH | JSON>] "+
		"[PREFIX count prefix [prefix ...]] [FILTER expression] [LANGUAGE language] [SCORE score] "+
		"[STOPWORDS count [word [word ...]]] SCHEMA "+fields,
		"Creates an index on hashes or JSON documents.")
	replicated("ft._createifnx", (*call).create, errIndexExists)
	add("ft.alter", -6, command.Grows, define((*call).alter, ""), build, "index SCHEMA ADD "+fields,
		"Adds fields to an index, and rebuilds it.")
	replicated("ft._alterifnx", (*call).alter, "Duplicate field")
	add("ft.aliasadd", 3, command.Grows, define((*call).aliasAdd, ""), "O(1)", "alias index", "Gives an index another name.")
	replicated("ft._aliasaddifnx", (*call).aliasAdd, errAliasExists)
	add("ft.aliasdel", 2, command.Write, define((*call).aliasDelete, ""), "O(1)", "alias", "Deletes an alias.")
	replicated("ft._aliasdelifx", (*call).aliasDelete, errUnknownAlias)
	add("ft.aliasupdate", 3, command.Grows, define((*call).aliasUpdate, ""), "O(1)", "alias index",
		"Points a new or existing alias at an index.")
	const words, perWord = "dictionary word [word ...]", "O(1) for each word"
	add("ft.dictadd", -3, command.Grows, (*call).dictionaryAdd, perWord, words, "Adds words to a spelling dictionary.")
	add("ft.dictdel", -3, command.Write, (*call).dictionaryDelete, perWord, words, "Removes words from a spelling dictionary.")
	add("ft.synupdate", -4, command.Grows, define((*call).synonymUpdate, ""), perWord, "index group word [word ...]",
		"Adds words to a group of synonyms.")
	placement = command.WithIndexThenCatalog
	add("ft.dropindex", -2, command.Write, capitalized(define((*call).dropIndex, "")), "O(1), or O(N) to delete N documents",
		"index [DD]", "Drops an index, and with DD deletes its documents.")
	replicated("ft._dropindexifx", (*call).dropIndex, errUnknownIndex)
	placement = command.OnAnyShard
	add("ft._list", 1, command.ReadOnly, (*call).listIndexes, "O(N) for N indexes", "", "Lists the indexes.")
	specs[len(specs)-1].Categories += " admin"
	add("ft.explain", -3, command.ReadOnly, (*call).explain, "O(1)", "index query "+options, "Shows how a query is parsed.")
	add("ft.dictdump", 2, command.ReadOnly, (*call).dictionaryDump, perWord, "dictionary", "Lists a spelling dictionary.")
	add("ft.syndump", 2, command.ReadOnly, (*call).synonymDump, perWord, "index", "Lists an index's synonyms, each with its groups.")
	placement = command.WithIndex
	add("ft.info", 2, command.ReadOnly, (*call).info, "O(1)", "index", "Returns an index's definition, size and progress.")
	add("ft.tagvals", 3, command.ReadOnly, capitalized((*call).tagValues), "O(N) for N tags", "index field", "Lists the tags of a field.")
	add("ft.search", -3, command.ReadOnly, (*call).search, query, "index query [NOCONTENT] [WITHSCORES] [WITHSORTKEYS] "+
		"[NOSTOPWORDS] [FILTER field min max] [GEOFILTER field longitude latitude radius unit] [INKEYS count name [name ...]] "+
		"[INFIELDS count field [field ...]] [RETURN count field [field ...]] [SLOP slop] [INORDER] [LANGUAGE language] "+
		"[SUMMARIZE [FIELDS count field [field ...]] [FRAGS fragments] [LEN words] [SEPARATOR separator]] "+
		"[HIGHLIGHT [FIELDS count field [field ...]] [TAGS open close]] "+
		"[SORTBY field [ASC | DESC]] [LIMIT offset count] "+options, "Returns the documents that match a query.")
	add("ft.aggregate", -3, command.ReadOnly, (*call).aggregate, query, "index query [ADDSCORES] [WITHSCORES] "+steps+
		"[WITHCURSOR [COUNT count] [MAXIDLE milliseconds]] "+options, "Groups, transforms and sorts the documents that match a query.")
	add("ft.hybrid", -7, command.ReadOnly, (*call).hybrid, query, "index SEARCH query [SCORER scorer] [YIELD_SCORE_AS name] "+
		"VSIM field vector [<KNN | RANGE> count argument [argument ...]] [FILTER query] [YIELD_SCORE_AS name] "+
		"[COMBINE <RRF | LINEAR> count [argument [argument ...]]] "+steps+
		"[NOSORT] [TIMEOUT milliseconds] [PARAMS count name value [name value ...]]", "Merges the results of a text and a vector query.")
	add("ft.profile", -5, command.ReadOnly, (*call).profileQuery, query,
		"index <SEARCH | AGGREGATE> [LIMITED] QUERY query [argument [argument ...]]", "Runs a query, and reports where its time went.")
	add("ft.spellcheck", -3, command.ReadOnly, capitalized((*call).spellCheck), "O(N) for N distinct words",
		"index query [DISTANCE edits] [TERMS <INCLUDE | EXCLUDE> dictionary] [DIALECT dialect]",
		"Suggests corrections for the words of a query that match nothing.")
	placement = command.WithCursor
	add("read", -4, command.ReadOnly, (*call).cursorRead, "O(N) for N results", "index cursor [COUNT count]",
		"Returns the next results of an aggregation.")
	add("del", 4, command.ReadOnly, (*call).cursorDelete, "O(1)", "index cursor", "Deletes a cursor.")
	contain(2, "ft.cursor", "A container for the cursors of FT.AGGREGATE.")
	return command.Module{Name: ModuleName, Version: 21020, Commands: specs, Replaces: []string{"redisearch", "libsearch"}}
}

// capitalized is for the commands in which RediSearch spells errUnknownIndex otherwise. Clients compare the text.
func capitalized(do func(*call)) func(*call) {
	return func(c *call) {
		err := try(func() { do(c) })
		if err == errUnknownIndex {
			fail("Unknown Index name")
		}
		check(err)
	}
}

// CheckDefinition returns the error of FT.CREATE for the arguments after the index's name.
func CheckDefinition(arguments []string) error {
	return try(func() { parseSchema(reply.Line(arguments)).checkPaths(0) })
}

// CheckQuery returns an error if a query is malformed in every dialect. It accepts any query with parameters.
func CheckQuery(text string) error {
	parse := func(dialect int) error {
		return try(func() { (&query{call: &call{}, dialect: dialect}).parse(&schema{}, text) })
	}
	if strings.Contains(text, "$") || parse(1) == nil {
		return nil
	}
	return parse(2)
}
