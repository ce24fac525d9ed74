package bench

// This file records what a reader of the report needs later: which servers were measured, and with which requests.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

// Server describes a measured server. What it does not tell is "".
type Server struct {
	Product string `json:"product"` // evald, Valkey or Redis
	Version string `json:"version"`
	Fsync   string `json:"fsync"`            // appendfsync, or "off" without a WAL or AOF
	Shards  int    `json:"shards,omitempty"` // 0 without shards
}

// Request is the template of a workload's requests.
type Request struct {
	Workload string `json:"workload"`
	Weight   int    `json:"weight,omitempty"` // only in a mix
	Template string `json:"template"`         // long words are abridged
}

func describeServer(ctx context.Context, o Options, addr string) (s Server, err error) {
	conn, err := o.Dial(ctx, addr)
	if err != nil {
		return s, err
	}
	c := respclient.New(conn)
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	text, err := c.Do("INFO", "server")
	if err != nil && !refused(err) {
		return s, err
	}
	info := reply.ParseInfo(text.String())
	for _, product := range []string{"Redis", "Valkey", "evald"} { // the others also state a version of Redis
		if version := info[strings.ToLower(product)+"_version"]; version != "" {
			s.Product, s.Version = product, version
		}
	}
	config, err := c.Do("CONFIG", "GET", "append*")
	if err != nil && !refused(err) {
		return s, err
	}
	fields := respclient.Fields(config)
	if s.Fsync = fields["appendfsync"].String(); fields["appendonly"].String() == "no" {
		s.Fsync = "off"
	}
	if cluster := o.clusters[addr]; cluster != nil {
		s.Shards = len(cluster.Shards())
	}
	return s, nil
}

// refused reports whether err is an error reply.
func refused(err error) bool { return errors.As(err, new(respclient.Error)) }

// describeLoad fills in Templates and Unused.
func (r *Report) describeLoad(o Options, loads []workload) {
	hooks := o.Setup + o.Teardown
	keyspace, dataSize := strings.Contains(hooks, "ARGV[1]"), strings.Contains(hooks, "ARGV[2]")
	moreKeys, moreData := o, o
	moreKeys.Keyspace, moreData.DataSize = o.Keyspace+1000, o.DataSize+1
	for _, w := range loads {
		if !w.custom {
			r.Templates = append(r.Templates, Request{Workload: w.name, Template: w.template(o)})
			keyspace = keyspace || !slices.Equal(w.command(o), w.command(moreKeys))
			dataSize = dataSize || w.readsValues || !slices.Equal(w.command(o), w.command(moreData))
			continue
		}
		mix, _ := compile(o, 0) // plan has checked it
		keyspace, dataSize = keyspace || mix.UsesKeyspace, dataSize || mix.UsesDataSize
		for _, c := range o.Calls {
			request := Request{Workload: c.label(), Template: abridged(c.words())}
			if len(o.Calls) > 1 {
				request.Weight = max(c.Weight, 1)
			}
			r.Templates = append(r.Templates, request)
		}
	}
	if !keyspace {
		r.Unused = append(r.Unused, "keyspace")
	}
	if !dataSize {
		r.Unused = append(r.Unused, "data_size")
	}
}

// template writes the request of a built-in workload with the placeholders of a custom one.
func (w workload) template(o Options) string {
	var words []string
	switch {
	case w.function != "" && !w.evalsha && !o.EvalSHA:
		words = []string{"FCALL", w.function}
	case w.function != "":
		words = []string{"EVALSHA", "<" + w.function + ">"}
	case w.script != "":
		words = []string{"EVALSHA", "<" + w.name + ">"}
	}
	for _, a := range w.command(o) {
		number := ""
		switch {
		case a.pick == same:
			number = "%{same}"
		case a.pick == inOrder && a.span == 0:
			number = "%{seq}"
		case a.pick == inOrder:
			number = fmt.Sprintf("%%{seq:%d}", a.span)
		case a.pick != fixed:
			number = fmt.Sprintf("%%{uniform:%d}", a.span)
		}
		words = append(words, a.text+number+a.tail)
	}
	return abridged(words)
}

func abridged(words []string) string {
	const longest = 200
	words = slices.Clone(words)
	for i, w := range words {
		if len(w) > longest {
			words[i] = fmt.Sprintf("%s...(%d bytes)", w[:longest/4], len(w))
		}
	}
	return reply.Line(words)
}
