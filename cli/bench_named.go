package cli

// This file lets `evald bench` take NAME=VALUE words whose values have placeholders.

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/bench"
	"github.com/evald/evald/scripts"
)

// benchHeaders finds the header of a call.
type benchHeaders struct {
	ctx       context.Context
	libraries []bench.Library
	server    *endpoint // may be nil
}

// callWords returns the words of a call that precede its number of keys, and the rest. ok is false for a plain command.
func callWords(call bench.Call) (head, rest []string, ok bool) {
	if call.Script != "" {
		return nil, call.Args, true
	}
	if len(call.Args) < 2 || !strings.HasPrefix(strings.ToUpper(call.Args[0]), "FCALL") {
		return nil, nil, false
	}
	return call.Args[:2], call.Args[2:], true
}

func (h benchHeaders) header(call bench.Call) (*scripts.Pattern, error) {
	if call.Script != "" {
		return scriptHeader(call.Name, call.Script), nil
	}
	var sources []string
	for _, lib := range h.libraries {
		sources = append(sources, lib.Source)
	}
	return functionHeader(h.ctx, call.Args[1], sources, h.server)
}

// byName rewrites a call that has NAME=VALUE words in place of its number of keys. It returns others unchanged.
func (h benchHeaders) byName(call bench.Call) (bench.Call, error) {
	head, words, ok := callWords(call)
	if !ok || !allNamed(words) {
		return call, nil
	}
	header, err := h.header(call)
	if err != nil {
		return call, err
	}
	if header == nil {
		return call, fmt.Errorf("%s has no valid header with @key or @arg, which named arguments need", call.Name)
	}
	user := ""
	if h.server != nil {
		user = h.server.user
	}
	words, err = templatesByName(header.CalledBy(user), words)
	call.Args = slices.Concat(head, words)
	return call, err
}

// byNameIfDeclared is byName for the words of --args. They stay as they are unless the header declares the first name.
func (h benchHeaders) byNameIfDeclared(call bench.Call, args []string) (bench.Call, error) {
	header, _ := h.header(call) // a user who may not list functions can still pass arguments
	first, _, _ := strings.Cut(args[0], "=")
	declared := func(p scripts.Param) bool { return p.Name == first || p.Group+"."+p.Name == first }
	if header == nil || !slices.ContainsFunc(slices.Concat(header.Keys, header.Args), declared) {
		return call, nil
	}
	head, _, _ := callWords(call)
	call.Args = slices.Concat(head, args)
	return h.byName(call)
}

// A placeholder is hidden from key templates as a number, which they neither encode nor refuse.
const standInBase = 7_314_159_265_350_000

var (
	placeholder = regexp.MustCompile(`%%\{|%\{[^}]*\}`)
	standIn     = regexp.MustCompile(`731415926535\d{4}`)
	drawsNumber = regexp.MustCompile(`^%\{(uniform|zipf|seq)\b`)
	sameNumber  = regexp.MustCompile(`^%\{same(?::(\d+))?\}$`)
)

// templatesByName returns the number of keys, the keys and the arguments. A value that a key template repeats has the same number in
// every place.
func templatesByName(header scripts.Pattern, words []string) ([]string, error) {
	var hidden []string // placeholders
	var drawn []int     // indexes of those that draw a number, in the user's order
	words = slices.Clone(words)
	for i := range words {
		words[i] = placeholder.ReplaceAllStringFunc(words[i], func(p string) string {
			if m := sameNumber.FindStringSubmatch(p); m != nil {
				if n, _ := strconv.Atoi(m[1]); max(n, 1) <= len(drawn) {
					return strconv.Itoa(standInBase + drawn[max(n, 1)-1])
				}
			}
			if drawsNumber.MatchString(p) {
				drawn = append(drawn, len(hidden))
			}
			hidden = append(hidden, p)
			return strconv.Itoa(standInBase + len(hidden) - 1)
		})
	}
	keys, args, err := callByName(header, words)
	if err != nil {
		return nil, err
	}
	call, seen, position := slices.Concat(keys, args), map[int]bool{}, map[int]int{}
	for i := range call {
		call[i] = standIn.ReplaceAllStringFunc(call[i], func(digits string) string {
			n, _ := strconv.Atoi(digits)
			switch n -= standInBase; {
			case n >= len(hidden):
				return digits
			case position[n] > 0:
				return fmt.Sprintf("%%{same:%d}", position[n])
			case slices.Contains(drawn, n):
				position[n] = len(position) + 1
			case seen[n] && strings.HasPrefix(hidden[n], "%{random"):
				err = errors.New("a key template cannot repeat %{random}: use a number, such as %{uniform}")
			}
			seen[n] = true
			return hidden[n]
		})
	}
	return append([]string{strconv.Itoa(len(keys))}, call...), err
}
