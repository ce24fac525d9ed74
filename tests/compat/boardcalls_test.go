package compat

// Random histories of leaderboards, each call in today's form and in the legacy form, which passed the options and is refused.

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// boardKind has the options of a board. parts has m for metadata, d for dense ranks and f for first-come ties.
type boardKind struct{ parts, order, ranks string }

func boardKinds() []boardKind {
	return []boardKind{
		{"-", "desc", "ordinal"}, {"m", "asc", "competition"}, {"d", "desc", "dense"}, {"f", "asc", "ordinal"},
		{"mf", "desc", "competition"}, {"mdf", "desc", "dense"},
	}
}

func (k boardKind) has(part string) bool { return strings.Contains(k.parts, part) }

// keys returns the number of keys and the keys of boards, named as the clients name them.
func (k boardKind) keys(legacy bool, boards string) string {
	suffixes := ",:info"
	if legacy {
		suffixes = strings.NewReplacer("-", "", "m", ",:meta", "d", ",:distinct,:counts", "f", ",:stamps").Replace(k.parts)
	} else if k.ranks == "dense" {
		suffixes += ",:scores"
	}
	var keys []string
	for board := range strings.FieldsSeq(boards) {
		for suffix := range strings.SplitSeq(suffixes, ",") {
			keys = append(keys, "lb:{"+k.parts+"}:"+board+suffix)
		}
	}
	return fmt.Sprint(len(keys), " ", strings.Join(keys, " "))
}

// create returns the calls of lb_create for the boards that a history submits to.
func (k boardKind) create() (calls []string) {
	ties := "name"
	if k.has("f") {
		ties = "first"
	}
	for _, board := range []string{"a", "b", "sum"} {
		calls = append(calls, fmt.Sprintf("FCALL lb_create %s %s %s %s", k.keys(false, board), k.order, k.ranks, ties))
	}
	return calls
}

type boardCall struct{ current, legacy string }

// call formats the arguments of both forms. In the legacy one P, O and R stand for parts, order and ranks.
func (k boardKind) call(command, boards, current, legacy string, args ...any) boardCall {
	keys := k.keys(true, boards)
	if legacy[0] != 'P' {
		keys = "1 " + strings.Fields(keys)[1]
	}
	legacy = strings.NewReplacer("P", k.parts, "O", k.order, "R", k.ranks).Replace(legacy)
	return boardCall{
		command + " " + k.keys(false, boards) + " " + fmt.Sprintf(current, args...),
		command + " " + keys + " " + fmt.Sprintf(legacy, args...),
	}
}

func (k boardKind) submit(member string, score int, op string) boardCall {
	meta := ""
	if k.has("m") && score > 0 {
		meta = fmt.Sprint(" ", member, score)
	}
	return k.call("FCALL lb_submit", "a", "%v %v %v%v", "P %v %v %v O 0 0%v", member, score, op, meta)
}

func (k boardKind) top(board string) boardCall {
	return k.call("FCALL_RO lb_top", board, "10", "P O R 10")
}

// history calls every function that has both forms.
func (k boardKind) history(seed uint64) (calls []boardCall) {
	r := rand.New(rand.NewPCG(seed, 1))
	member := func() string { return []string{"ann", "bob", "cy", "di", "m", "f"}[r.IntN(6)] }
	op := func() string { return []string{"set", "best", "worst", "incr"}[r.IntN(4)] }
	for season, archive := range []string{"x", "y"} {
		for range 7 {
			calls = append(calls, k.submit(member(), r.IntN(4), op()))
		}
		calls = append(calls,
			k.call("FCALL lb_submit_many", "a b", "%v 1 %v 2 2 %v 1", "P %v O 0 0 1 %v 2 2 %v 1", op(), member(), member()),
			k.call("FCALL_RO lb_page", "a", "1 3", "P O R 1 3"),
			k.call("FCALL_RO lb_rank", "a", "%v", "P %v O R", member()),
			k.call("FCALL_RO lb_around", "a", "%v 1 1 %v", "P %v 1 1 O R %v", member(), season),
			k.call("FCALL_RO lb_ranks_for", "a", "%v %v", "P O R %v %v", member(), member()),
			k.call("FCALL_RO lb_by_score", "a", "1 3 2", "P O R 1 3 2"),
			k.call("FCALL_RO lb_percentile", "a", "2", "O 2"),
			k.call("FCALL_RO lb_score_at", "a", "7500", "O 7500"),
			k.call("FCALL lb_merge", "sum a b", "sum 1 2", "P O sum 1 2"), k.top("sum"),
			k.call("FCALL lb_remove", "a", "%v nobody", "P %v nobody", member()),
			k.call("FCALL lb_trim", "a", "3 10", "P O 3 10"),
			k.call("FCALL lb_rollover", "a "+archive, "600000 %v", "P 600000 %v O", 2*season), k.top(archive))
	}
	return calls
}
