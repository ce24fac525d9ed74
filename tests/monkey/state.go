package monkey

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tidwall/resp"
)

// settle waits until the clients' last commands and scripts have ended, and undoes what they have set. It returns nil if there is a
// finding instead.
func (w *world) settle() *console {
	ctx, cancel := context.WithTimeout(context.Background(), 20*w.limit)
	defer cancel()
	for c := stay(ctx, w.socket); c != nil; pause(ctx, 10*time.Millisecond) {
		_, err := c.do("PING")
		if err == nil {
			last := alone(c)
			_, _ = c.do("CLIENT", "UNPAUSE")
			_, _ = c.do("DEBUG", "SET-ACTIVE-EXPIRE", "1")
			if err = w.configure(c); err == nil && stopScripts(c) && last {
				c.detach()
				return c
			}
		}
		if !refused(err) {
			c.close()
			c = stay(ctx, w.socket)
			continue
		}
		_, _ = c.do("SCRIPT", "KILL", "FORCE")
		_, _ = c.do("FUNCTION", "KILL", "FORCE")
	}
	w.hangs("the server does not come to rest when its clients have gone")
	return nil
}

// alone reports whether c is the only client. The server still runs the commands that it has received from a client that has gone.
func alone(c *console) bool {
	info, err := c.do("INFO", "clients")
	return err == nil && strings.Contains(info.String(), "\nconnected_clients:1\r")
}

// stopScripts stops a script or function of a client that has gone, and reports whether none is running. It may go on for ever
// beside others.
func stopScripts(c *console) bool {
	_, script := c.do("SCRIPT", "KILL", "FORCE")
	_, function := c.do("FUNCTION", "KILL", "FORCE")
	return refused(script) && refused(function) && strings.HasPrefix(script.Error(), "NOTBUSY") && strings.HasPrefix(function.Error(), "NOTBUSY")
}

// keepAll takes the expiry from every key and field, so that the data is the same at any time.
const keepAll = `
for db = 0, 15 do
  redis.call('SELECT', db)
  for _, key in ipairs(redis.call('KEYS', '*')) do
    redis.call('PERSIST', key)
    if redis.call('TYPE', key).ok == 'hash' then
      for _, field in ipairs(redis.call('HKEYS', key)) do redis.call('HPERSIST', key, 'FIELDS', 1, field) end
    end
  end
end`

// snapshot returns all that must be the same after a restart.
func snapshot(c *console) (state map[string]string, err error) {
	state = map[string]string{}
	const limit = "lua-max-script-size" // that of the clients may be too low for keepAll, and stays for the restart
	v, err := c.do("CONFIG", "GET", limit)
	if err != nil || len(v.Array()) != 2 {
		return nil, fmt.Errorf("CONFIG GET %s: %s %w", limit, v, err)
	}
	for _, args := range [][]string{{"CONFIG", "SET", limit, "1mb"}, {"EVAL", keepAll, "0"}, {"CONFIG", "SET", limit, v.Array()[1].String()}} {
		if _, err = c.do(args...); err != nil {
			return nil, fmt.Errorf("take the expiries: %w", err)
		}
	}
	for _, args := range [][]string{{"ACL", "LIST"}, {"FUNCTION", "LIST", "WITHCODE"}, {"SCRIPT", "LIST"}, {"DEBUG", "DIGEST"}} {
		v, err := c.do(args...)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", args, err)
		}
		lines := []string{v.String()}
		if args[1] == "LIST" {
			lines = lines[:0]
			for _, entry := range v.Array() {
				if line := lasting(args[0], entry); line != "" {
					lines = append(lines, line)
				}
			}
			slices.Sort(lines)
		}
		state[strings.Join(args, " ")] = strings.Join(lines, "\n")
	}
	return state, nil
}

// lasting returns the part of a list's entry that a restart keeps. It is empty for scripts that only EVAL brought.
func lasting(list string, entry resp.Value) string {
	fields := map[string]string{}
	eachPair(entry, func(name string, v resp.Value) { fields[name] = v.String() })
	switch list {
	case "FUNCTION":
		return fields["library_name"] + ": " + fields["library_code"]
	case "SCRIPT":
		if fields["loaded"] != "1" {
			return ""
		}
		return fields["sha1"]
	}
	return entry.String()
}

// restart kills the server while it is at rest. It must come up as it was.
func (w *world) restart() {
	c := w.settle()
	if c == nil {
		return
	}
	_, _ = c.do("CONFIG", "REWRITE") // else the server may start with limits that the clients have stored
	before, err := snapshot(c)
	c.close()
	if err != nil {
		w.report("before a restart: %v", err)
		return
	}
	w.kill()
	if w.start(); w.hasFinding() {
		return
	}
	if c = w.settle(); c == nil {
		return
	}
	defer c.close()
	after, err := snapshot(c)
	if err != nil {
		w.report("after a restart: %v", err)
		return
	}
	for name, was := range before {
		if is := after[name]; is != was {
			w.report("%s has changed over a restart: %s", name, difference(was, is))
		}
	}
}

// difference shows the first lines that are not the same.
func difference(was, is string) string {
	a, b := strings.Split(was, "\n"), strings.Split(is, "\n")
	for i := 0; i < max(len(a), len(b)); i++ {
		switch {
		case i >= len(a):
			return fmt.Sprintf("new: %.300q", b[i])
		case i >= len(b):
			return fmt.Sprintf("gone: %.300q", a[i])
		case a[i] != b[i]:
			return fmt.Sprintf("was %.300q, is %.300q", a[i], b[i])
		}
	}
	return ""
}

// What an empty server without clients may have.
const (
	idleHeap       = 192 << 20 // the memory tables of the store among it
	idleSockets    = 8
	idleGoroutines = 60
)

// leaks empties the server: what is left then has leaked.
func (w *world) leaks() {
	c := w.settle()
	if c == nil {
		return
	}
	defer c.close()
	for _, args := range [][]string{{"FLUSHALL"}, {"FUNCTION", "FLUSH"}, {"SCRIPT", "FLUSH"}, {"SLOWLOG", "RESET"},
		{"COMMANDLOG", "RESET", "LARGE-REQUEST"}, {"COMMANDLOG", "RESET", "LARGE-REPLY"}, {"ACL", "LOG", "RESET"}} {
		if _, err := c.do(args...); err != nil {
			w.report("%s: %v", args, err)
			return
		}
	}
	var left string
	for deadline := time.Now().Add(10 * w.limit); time.Now().Before(deadline); pause(context.Background(), 50*time.Millisecond) {
		if left = w.left(c); left == "" {
			return
		}
	}
	w.report("an empty server without clients has %s", left)
}

// left names what the server still has beyond the bounds; "" is nothing.
func (w *world) left(c *console) string {
	if _, err := c.do("MEMORY", "PURGE"); err != nil {
		return err.Error()
	}
	info, err := c.do("INFO", "clients")
	if err != nil {
		return err.Error()
	}
	for _, want := range []string{"connected_clients:1\r", "blocked_clients:0\r", "pubsub_clients:0\r"} {
		if name, _, _ := strings.Cut(want, ":"); !strings.Contains(info.String(), want) && strings.Contains(info.String(), name) {
			list, _ := c.do("CLIENT", "LIST")
			return want + " is wrong, the clients are:\n" + list.String()
		}
	}
	memory, err := c.do("MEMORY", "STATS")
	if err != nil {
		return err.Error()
	}
	heap := 0
	eachPair(memory, func(name string, v resp.Value) {
		if name == "allocator.allocated" {
			heap = v.Integer()
		}
	})
	if heap > idleHeap {
		return fmt.Sprintf("%d MB on the heap", heap>>20)
	}
	sockets := 0
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", w.proc.PID()))
	for _, file := range files {
		if target, _ := os.Readlink(file); strings.HasPrefix(target, "socket:") {
			sockets++
		}
	}
	if sockets > idleSockets {
		return fmt.Sprintf("%d sockets open", sockets)
	}
	report, err := c.do("MEMORY", "MALLOC-STATS")
	if err != nil {
		return err.Error()
	}
	goroutines := 0
	if _, rest, ok := strings.Cut(report.String(), "goroutines: "); ok {
		_, _ = fmt.Sscan(rest, &goroutines)
	}
	if goroutines > idleGoroutines {
		return fmt.Sprintf("%d goroutines", goroutines)
	}
	return ""
}
