package monkey

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/tidwall/resp"
)

// The oracles that run beside the clients. Each has a console of its own and asks until ctx ends. What it has asked then, it still wants
// answered.

// largest is the most memory that the process may take, in bytes.
const largest = 2 << 30

// answers asks for PING all the time. Any answer will do, but it comes within a second. A script that keeps the server busy for longer than
// a moment is stopped, and that must help.
func (w *world) answers(ctx context.Context) {
	c := w.reach(ctx)
	defer func() { c.close() }()
	for busy := 0; c != nil && ctx.Err() == nil; {
		_, err := w.ask(c, w.limit, "PING")
		switch {
		case errors.Is(err, errHang):
			w.hangs("no answer to PING")
			return
		case err != nil && !refused(err):
			c.close() // a client has killed it
			c = w.reach(ctx)
		case err != nil && strings.HasPrefix(err.Error(), "BUSY"):
			if busy++; busy > 5 {
				_, _ = c.do("SCRIPT", "KILL", "FORCE")
				_, _ = c.do("FUNCTION", "KILL", "FORCE")
			}
			if busy > 1000 {
				w.hangs("a script cannot be stopped")
				return
			}
		default:
			busy = 0
		}
		pause(ctx, 10*time.Millisecond)
	}
}

// stopScript stops a script that keeps the server busy. It returns false if there is none, or the server does not say so in time.
func (w *world) stopScript() bool {
	c, err := open(w.socket, w.limit)
	if err != nil {
		return false
	}
	defer c.close()
	if _, err := c.do("PING"); err == nil || !strings.HasPrefix(err.Error(), "BUSY") {
		return false
	}
	_, _ = c.do("SCRIPT", "KILL", "FORCE")
	_, _ = c.do("FUNCTION", "KILL", "FORCE")
	return true
}

// errHang is the error for an answer that does not come in time.
var errHang = errors.New("no answer")

// ask sends a command and awaits its answer. A command that came in a pause waits for its turn, perhaps behind scripts, as in Redis: when those
// are stopped, the answer must come.
func (w *world) ask(c *console, limit time.Duration, args ...string) (resp.Value, error) {
	c.c.Send(args...)
	_ = c.conn.SetWriteDeadline(time.Now().Add(ample))
	if err := c.c.Flush(); err != nil {
		return resp.Value{}, err
	}
	v, err := w.await(c, limit)
	for range len(w.clients) {
		if !errors.Is(err, errHang) || !w.stopScript() {
			break
		}
		v, err = w.await(c, limit)
	}
	return v, err
}

// await reads one answer. Time in which the system had no processor for the server does not count.
func (w *world) await(c *console, limit time.Duration) (resp.Value, error) {
	before, start := w.starved(), time.Now()
	for {
		_ = c.conn.SetReadDeadline(time.Now().Add(limit / 4))
		v, err := c.c.Receive()
		if !late(err) {
			return v, err
		}
		if took := time.Since(start); took-w.starvedSince(before) > limit || took > ample {
			return v, errHang
		}
	}
}

// reach opens a console, and reports a server that lets nobody in. It returns nil then, or when ctx has ended.
func (w *world) reach(ctx context.Context) *console {
	before, start := w.starved(), time.Now()
	for ctx.Err() == nil {
		if c, err := open(w.socket, w.limit); err == nil {
			return c
		}
		if took := time.Since(start); ctx.Err() == nil && took-w.starvedSince(before) > 2*w.limit {
			w.hangs(fmt.Sprintf("no connection for %v", took.Round(time.Millisecond)))
			return nil
		}
		pause(ctx, patience)
	}
	return nil
}

// starved returns for how long, in ns, each thread of the server has waited for a processor.
func (w *world) starved() map[string]int64 {
	waited := map[string]int64{}
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", w.proc.PID()))
	for _, file := range files {
		text, _ := os.ReadFile(file)
		if fields := strings.Fields(string(text)); len(fields) > 1 {
			waited[file], _ = strconv.ParseInt(fields[1], 10, 64)
		}
	}
	return waited
}

// starvedSince returns for how long the thread that waited most has waited since before.
func (w *world) starvedSince(before map[string]int64) time.Duration {
	most := int64(0)
	for file, ns := range w.starved() {
		most = max(most, ns-before[file])
	}
	return time.Duration(most)
}

// expires has keys and waits that last a tenth of a second, whatever happens to the clock.
func (w *world) expires(ctx context.Context) {
	c := w.reach(ctx)
	defer func() { c.close() }()
	for c != nil && ctx.Err() == nil {
		if err := w.short(c); err != nil && !refused(err) {
			c.close()
			c = w.reach(ctx)
		}
		pause(ctx, 50*time.Millisecond)
	}
}

// short waits for a list in vain and for a key to expire, and reports what lasts for much longer than it should.
func (w *world) short(c *console) error {
	limit := 3 * w.limit
	set, err := w.ask(c, limit, "SET", "time:px", "1", "PX", "100")
	if err != nil {
		return err
	}
	before, start := w.starved(), time.Now()
	if _, err = w.ask(c, limit, "BLPOP", "time:none", "0.1"); errors.Is(err, errHang) {
		w.hangs("BLPOP with a timeout of 0.1 s does not return")
	}
	for err == nil && set.String() == "OK" {
		v, getErr := w.ask(c, limit, "GET", "time:px")
		if err = getErr; err != nil || v.IsNull() {
			break
		}
		if time.Since(start)-w.starvedSince(before) > limit {
			w.hangs("a key with PX 100 does not expire")
			break
		}
		<-time.After(patience)
	}
	return err
}

// memory watches how much the process takes.
func (w *world) memory(ctx context.Context) {
	for ctx.Err() == nil {
		if size := w.resident(); size > largest {
			w.hangs(fmt.Sprintf("the server takes %d MB", size>>20))
			return
		}
		pause(ctx, 20*time.Millisecond)
	}
}

func (w *world) resident() int64 {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/statm", w.proc.PID()))
	fields := strings.Fields(string(text))
	if len(fields) < 2 {
		return 0
	}
	pages, _ := strconv.ParseInt(fields[1], 10, 64)
	return pages * int64(os.Getpagesize())
}

// lives reports the end of a process that nobody ended.
func (w *world) lives(ctx context.Context) {
	select {
	case <-ctx.Done():
	case <-w.proc.Done:
		if !w.killed.Load() {
			w.report("the server ended: %s%s", reason(w.proc.Log()), loopAt(w.proc.Log()))
		}
	}
}

// reason is the line of a log that says why the server ended.
func reason(log string) string {
	lines := strings.Split(strings.TrimSpace(log), "\n")
	for _, line := range lines {
		for _, word := range []string{"panic", "internal error", "fatal error", "DATA RACE", "corrupt", "evald: "} {
			if strings.Contains(line, word) {
				return line
			}
		}
	}
	return lines[len(lines)-1]
}

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
