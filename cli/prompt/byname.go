package prompt

// This file has calls that give keys and arguments by name: FCALL buy show=a seat=1. A server refuses these words, because the
// number of keys is missing, so no valid command changes its meaning.

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/internal/wire/reply"
)

// headerLifetime is how long the server's headers are reused, so that a file of calls does not fetch them for every line.
const headerLifetime = time.Second

// byName rewrites a call with NAME=VALUE words as a plain FCALL. It returns other commands unchanged.
func (c *client) byName(ctx context.Context, words []string) ([]string, error) {
	if strings.EqualFold(words[0], "function") || strings.EqualFold(words[0], "exec") {
		c.headers = nil
	}
	isCall := strings.EqualFold(words[0], "fcall") || strings.EqualFold(words[0], "fcall_ro")
	if !isCall || len(words) < 2 || len(words) > 2 && !strings.Contains(words[2], "=") {
		return words, nil
	}
	values := map[string][]string{}
	for _, word := range words[2:] {
		name, value, ok := strings.Cut(word, "=")
		if !ok {
			return nil, fmt.Errorf("want NAME=VALUE, got %q", word)
		}
		values[name] = append(values[name], value)
	}
	if c.headers == nil || time.Since(c.headersAt) > headerLifetime || c.headersOf != c.Addr {
		if err := c.loadHeaders(ctx); err != nil && len(values) > 0 {
			return nil, fmt.Errorf("named arguments need the function's header, but FUNCTION LIST failed: %w", err)
		} else if err != nil {
			return words, nil
		}
	}
	p, _ := c.headers.function(words[1])
	if len(values) == 0 && len(p.GivenKeys()) == len(p.Keys) {
		return words, nil
	}
	if !described(p) {
		return nil, fmt.Errorf("the server has no function %s with a valid header, which named arguments need", words[1])
	}
	keys, args, err := p.CalledBy(c.session.User).BuildCall(c.KeyPrefix, values)
	if err != nil {
		return nil, err
	}
	return slices.Concat(words[:2], []string{strconv.Itoa(len(keys))}, keys, args), nil
}

// loadHeaders reads the server's headers on a connection of its own, because the client's may be in a transaction.
func (c *client) loadHeaders(ctx context.Context) error {
	g := newGuide()
	err := g.loadFunctions(ctx, c.session.Server, loading)
	if g.session != nil {
		g.session.drop()
	}
	if err == nil {
		c.headers, c.headersAt, c.headersOf = g, time.Now(), c.Addr
	}
	return err
}

// refuse returns the reply to a call that cannot be sent. Like the server's syntax errors, it aborts an open transaction.
func (c *client) refuse(why error) (reply.Value, error) {
	var err error
	if c.inMulti {
		_, err = c.do("FCALL")
	}
	return reply.Value{Kind: '-', Text: "ERR " + why.Error()}, err
}
