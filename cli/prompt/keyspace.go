package prompt

// This file has the reports that visit every key by SCAN: --scan, --bigkeys, --memkeys and --hotkeys.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/ctxtime"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

// batch is the number of keys that a SCAN looks at. It keeps other clients waiting for less than a millisecond.
const batch = "500"

// visitServer calls f with the keys of the keyspace, some at a time. It ends early, without an error, when ctx ends: the reports
// then have the keys up to there. It fails if the server changes its leader meanwhile.
func (c *client) visitServer(ctx context.Context, f func(keys []string) error) error {
	ask := remote.Ask(func(args ...string) (string, error) {
		replies, err := c.pipeline([][]string{args})
		if err != nil {
			return "", err
		} else if isError(replies[0]) {
			return "", respclient.Error(replies[0].Text)
		}
		return replies[0].Text, nil
	})
	ask.NoTouch()
	before, err := ask.Leadership()
	if err != nil {
		return err
	}
	if err := c.visitPages(ctx, f); err != nil || ctx.Err() != nil {
		return err
	}
	return ask.Unchanged(before)
}

func (c *client) visitPages(ctx context.Context, f func(keys []string) error) error {
	rounds := 0
	for page, err := range remote.Scan(c.ask, remote.ScanStart, "MATCH", cmp.Or(c.Pattern, "*"), "COUNT", batch) {
		if err != nil {
			return err
		}
		if err := f(page.Keys); err != nil {
			return err
		}
		rounds++
		// With --scan the interval is for each round, and for a hundred in the other reports, as in redis-cli.
		pause := c.Interval
		if c.Report != "scan" && rounds%100 != 0 {
			pause = 0
		}
		if page.Next == remote.ScanStart || !ctxtime.Sleep(ctx, pause) {
			break
		}
	}
	return nil
}

// each sends a command for each key, and returns the replies.
func (c *client) each(keys []string, command func(key string) []string) ([]reply.Value, error) {
	var list [][]string
	for _, k := range keys {
		list = append(list, command(k))
	}
	return c.pipeline(list)
}

// scan prints the keys.
func (c *client) scan(ctx context.Context) error {
	return c.visit(ctx, func(keys []string) error {
		var b strings.Builder
		for _, k := range keys {
			if c.form == FormTyped || c.form == FormPerson {
				k = c.form.quote()(k)
			}
			b.WriteString(k + "\n")
		}
		_, err := fmt.Fprint(c.replies, b.String())
		return err
	})
}

// class is what a report knows of the keys of one type.
type class struct {
	name, size, unit string // size is the command that tells how many units a key has
	keys, units      int64
	biggest          string
	most             int64
}

func classes() []*class {
	return []*class{{name: "list", size: "LLEN", unit: "items"}, {name: "hash", size: "HLEN", unit: "fields"},
		{name: "string", size: "STRLEN", unit: "bytes"}, {name: "stream", size: "XLEN", unit: "entries"},
		{name: "set", size: "SCARD", unit: "members"}, {name: "zset", size: "ZCARD", unit: "members"}}
}

const reportTitle = `
# Scanning the entire keyspace to find %s keys as well as
# average sizes per key type.  You can use -i 0.1 to sleep 0.1 sec
# per 100 SCAN commands (not usually needed).

`

// bigKeys finds the biggest key of each type: by elements, or by bytes of memory.
func (c *client) bigKeys(ctx context.Context, memory bool) error {
	all, err := c.countKeys(ctx)
	if err != nil {
		return err
	}
	fmt.Fprintf(c.Out, reportTitle, "biggest")
	list := classes()
	var sampled, length int64
	err = c.visit(ctx, func(keys []string) error {
		types, err := c.each(keys, func(k string) []string { return []string{"TYPE", k} })
		if err != nil {
			return err
		}
		var known []string
		var of []*class
		for i, v := range types {
			if v.Text == "none" { // it has gone meanwhile
				continue
			}
			at := slices.IndexFunc(list, func(t *class) bool { return t.name == v.Text })
			if at < 0 { // a module's: only its memory is known
				at, list = len(list), append(list, &class{name: v.Text, unit: "?"})
			}
			known, of = append(known, keys[i]), append(of, list[at])
		}
		sizes, err := c.sizes(known, of, memory)
		if err != nil {
			return err
		}
		for i, k := range known {
			t, n := of[i], sizes[i]
			sampled, length, t.keys, t.units = sampled+1, length+int64(len(k)), t.keys+1, t.units+n
			if n > t.most || t.biggest == "" {
				t.biggest, t.most = reply.Quote(k), n
				fmt.Fprintf(c.Out, "[%05.2f%%] Biggest %-6s found so far '%s' with %d %s\n",
					percent(sampled-1, all), t.name, t.biggest, n, t.measure(memory))
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	fmt.Fprintf(c.Out, "\n-------- summary -------\n\nSampled %d keys in the keyspace!\nTotal key length in bytes is %d (avg len %.2f)\n\n",
		sampled, length, ratio(length, sampled))
	for _, t := range list {
		if t.biggest != "" {
			fmt.Fprintf(c.Out, "Biggest %6s found '%s' has %d %s\n", t.name, t.biggest, t.most, t.measure(memory))
		}
	}
	fmt.Fprintln(c.Out)
	for _, t := range list {
		fmt.Fprintf(c.Out, "%d %ss with %d %s (%05.2f%% of keys, avg size %.2f)\n",
			t.keys, t.name, t.units, t.measure(memory), percent(t.keys, sampled), ratio(t.units, t.keys))
	}
	return nil
}

// sizes returns the sizes of keys; of one that has gone or changed its type it is 0.
func (c *client) sizes(keys []string, of []*class, memory bool) ([]int64, error) {
	var commands [][]string
	for i, k := range keys {
		switch {
		case memory && c.Samples != "":
			commands = append(commands, []string{"MEMORY", "USAGE", k, "SAMPLES", c.Samples})
		case memory:
			commands = append(commands, []string{"MEMORY", "USAGE", k})
		case of[i].size == "":
			commands = append(commands, []string{"EXISTS", k})
		default:
			commands = append(commands, []string{of[i].size, k})
		}
	}
	replies, err := c.pipeline(commands)
	sizes := make([]int64, len(keys))
	for i, v := range replies {
		if isError(v) && !strings.HasPrefix(v.Text, "WRONGTYPE") {
			return nil, serverError(v.Text)
		}
		if v.Kind == ':' && (memory || of[i].size != "") {
			sizes[i], _ = strconv.ParseInt(v.Text, 10, 64)
		}
	}
	return sizes, err
}

func (t *class) measure(memory bool) string {
	if memory {
		return "bytes"
	}
	return t.unit
}

func percent(n, of int64) float64 { return 100 * ratio(n, of) }

func ratio(n, of int64) float64 {
	if of == 0 {
		return 0
	}
	return float64(n) / float64(of)
}

// hotKeys finds the keys that the server has counted the most accesses of.
func (c *client) hotKeys(ctx context.Context) error {
	const top = 16
	all, err := c.countKeys(ctx)
	if err != nil {
		return err
	}
	fmt.Fprintf(c.Out, reportTitle, "hot")
	type hot struct {
		key     string
		counter int
	}
	var hottest []hot
	sampled := int64(0)
	err = c.visit(ctx, func(keys []string) error {
		counters, err := c.each(keys, func(k string) []string { return []string{"OBJECT", "FREQ", k} })
		if err != nil {
			return err
		}
		for i, v := range counters {
			if isError(v) && !strings.Contains(v.Text, "no such key") {
				return fmt.Errorf("%s (HOTKEYS START counts without it, where the server has HOTKEYS)", v.Text)
			}
			n, _ := strconv.Atoi(v.Text)
			sampled++
			if at := slices.IndexFunc(hottest, func(h hot) bool { return n > h.counter }); at >= 0 || len(hottest) < top {
				if at < 0 {
					at = len(hottest)
				}
				hottest = slices.Insert(hottest, at, hot{reply.Quote(keys[i]), n})
				hottest = hottest[:min(top, len(hottest))]
				fmt.Fprintf(c.Out, "[%05.2f%%] Hot key '%s' found so far with counter %d\n", percent(sampled-1, all), reply.Quote(keys[i]), n)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	fmt.Fprintf(c.Out, "\n-------- summary -------\n\nSampled %d keys in the keyspace!\n", sampled)
	for _, h := range hottest {
		fmt.Fprintf(c.Out, "hot key found with counter: %d\tkeyname: %s\n", h.counter, h.key)
	}
	return nil
}
