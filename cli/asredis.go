package cli

// This file lets evald stand in redis-server's place: packages, units and test libraries start it by a configuration file
// and parameters, `redis-server /etc/redis/redis.conf --port 7000 --save ''`.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/internal/version"
	"github.com/evald/evald/internal/wire/reply"
)

// asRedis reports whether a command line is one of redis-server's. The program is called so, or its first argument is a
// parameter or a file, which no command of evald looks like.
func asRedis(args []string) bool {
	if name := filepath.Base(args[0]); name == "redis-server" || name == "valkey-server" {
		return true
	}
	if len(args) < 2 || args[1] == "-h" || args[1] == "--help" {
		return false
	}
	return args[1] == "-" || args[1] == "-v" || strings.HasPrefix(args[1], "--") || strings.ContainsAny(args[1], "/.")
}

// asRedisCLI returns the command line of `evald cli` if the program is called as redis-cli is.
func asRedisCLI(args []string) []string {
	if name := filepath.Base(args[0]); name == "redis-cli" || name == "valkey-cli" {
		return append([]string{"evald", "cli"}, args[1:]...)
	}
	return args
}

const asRedisUsage = `Usage: %[1]s [/path/to/redis.conf] [-] [--parameter value ...]
       %[1]s --version
A - at the start or the end reads more of the configuration from standard input.
Examples: %[1]s
          %[1]s --port 7000 --save ''
          %[1]s /etc/redis/redis.conf --daemonize no
`

// runAsRedis runs a command line of redis-server.
func (a *App) runAsRedis(ctx context.Context, args []string) error {
	o := ServeOptions{AsRedis: true}
	o.Config, o.Unknown = a.environment(nil)
	rest := slices.Clone(args[1:])
	if len(rest) > 0 {
		switch rest[0] {
		case "-v", "--version":
			// Tools look for v=, the version of Redis that they may expect.
			_, err := fmt.Fprintf(a.Out, "Redis server v=%s sha=00000000:0 malloc=go bits=%d build=evald-%s\n",
				a.RedisVersion, strconv.IntSize, version.Number)
			if err == nil && strings.HasPrefix(filepath.Base(args[0]), "evald") {
				err = a.printVersion()
			}
			return err
		case "-h", "--help":
			_, err := fmt.Fprintf(a.Out, asRedisUsage, filepath.Base(args[0]))
			return err
		case "--test-memory", "--check-system":
			return fmt.Errorf("%s is not supported: use a dedicated tool such as memtester", rest[0])
		}
		if rest[0][:min(1, len(rest[0]))] != "-" {
			o.ConfigFile, rest = rest[0], rest[1:]
		}
	}
	if i := slices.Index(rest, "-"); i == 0 || i > 0 && i == len(rest)-1 {
		text, err := io.ReadAll(a.In)
		if err != nil {
			return fmt.Errorf("read the configuration from standard input: %w", err)
		}
		o.ConfigText, rest = string(text), slices.Delete(rest, i, i+1)
	}
	var err error
	if o.Arguments, err = parameters(rest); err != nil {
		return err
	}
	return a.Serve(ctx, o)
}

// parameters cuts --name word ... --name word ... into a name with its words each. As in Redis the first word may begin
// with -- too, except after --save; name and words may be one argument; and the first name needs no --.
func parameters(args []string) ([][]string, error) {
	var list [][]string
	complete := true // the last parameter has a value
	for i, arg := range args {
		name, isName := strings.CutPrefix(arg, "--")
		if len(list) > 0 && (!isName || !complete) {
			last := &list[len(list)-1]
			*last, complete = append(*last, arg), true
			continue
		}
		words, err := reply.Words(name)
		if err != nil || len(words) == 0 {
			return nil, fmt.Errorf("argument %q is not a parameter name", arg)
		}
		if strings.EqualFold(words[0], "sentinel") {
			return nil, errors.New("--sentinel is not supported: cluster nodes answer Sentinel queries, see docs/operate/cluster.md")
		}
		complete = len(words) > 1
		if !complete && strings.EqualFold(words[0], "save") && (i == len(args)-1 || strings.HasPrefix(args[i+1], "--")) {
			words, complete = append(words, ""), true
		}
		list = append(list, words)
	}
	return list, nil
}
