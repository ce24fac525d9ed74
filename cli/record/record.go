// Package record saves a snapshot of a running server and the traffic that follows it: it is `evald record`.
//
// MONITOR starts first, and fills a spool on a goroutine of its own. The snapshot is taken meanwhile (snapshot.go). Afterwards the
// recorder finds the line of the spool at which that happened (seam.go), and keeps what follows.
package record

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/evald/evald/bench/monitorlog"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

const (
	silence = time.Minute // after which a server that owes a reply counts as lost
	// maxLead is what the spool may hold before the snapshot. Only the end of that is needed, so it then starts again.
	maxLead = 1 << 30
)

var errLost = errors.New("the connection was lost")

// Options describe a recording.
type Options struct {
	Dial     func(context.Context) (net.Conn, error)
	Dir      string // exists, and is empty
	Duration time.Duration
	MaxBytes int64 // of the log
	Commands *command.Table
	// Export copies the keys with SCAN, if the server sends no snapshot. Without it, none is taken.
	Export   func(path string) error
	Scan     bool // use Export without asking for a snapshot
	Progress func(step string, done, total int)
	Err      io.Writer // gets warnings
}

// A Recording is traffic that has been captured. Close it after use.
type Recording struct {
	Options
	Manifest

	token   string // begins the markers that the recorder sends with ECHO
	control net.Conn
	client  *respclient.Client // on control
	spool   *os.File
	seam    seam
	role    string            // in INFO; "" if it is not watched
	blocked map[string]string // the commands in which clients were waiting when MONITOR started, by address

	monitor net.Conn
	began   time.Time   // of the part that is kept
	reached atomic.Bool // the spool has the marker that follows the snapshot
	stop    atomic.Bool
	timer   *time.Timer
}

// Capture records until a limit is reached or ctx ends. That is an error only before the snapshot is complete.
func Capture(ctx context.Context, o Options) (_ *Recording, err error) {
	r := &Recording{Options: o, Manifest: Manifest{Format: format}, token: "evald:record:" + rand.Text()[:8] + ":"}
	defer func() {
		if err != nil {
			r.Close()
		}
	}()
	if r.spool, err = create(filepath.Join(o.Dir, LogFile+".part")); err != nil {
		return nil, err
	}
	if r.control, err = o.Dial(ctx); err != nil {
		return nil, err
	}
	r.client = respclient.New(r.control)
	if r.monitor, err = o.Dial(ctx); err != nil {
		return nil, err
	}
	control := r.control
	keepOpen := context.AfterFunc(ctx, func() { control.Close(); r.monitor.Close() })
	in := bufio.NewReaderSize(r.monitor, 1<<20)
	if line, err := ask(r.monitor, in, "MONITOR"); err != nil || line != "+OK" {
		return nil, fmt.Errorf("MONITOR: %w", cmp.Or(err, errors.New(strings.TrimPrefix(line, "-"))))
	}
	ended := make(chan error, 1)
	go func() { ended <- r.follow(in) }()
	if err := r.takeSnapshot(ctx); err != nil || !keepOpen() {
		r.monitor.Close()
		<-ended
		return nil, cmp.Or(ctx.Err(), err)
	}
	defer context.AfterFunc(ctx, r.end)()
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			o.Progress("traffic, s", int(time.Since(r.began).Seconds()), int(o.Duration.Seconds()))
			r.checkRole()
		case err := <-ended:
			if err == nil {
				r.checkRole()
			}
			if errors.Is(err, errLost) && r.reached.Load() {
				r.Lacks = append(r.Lacks, fmt.Sprintf("the end of the traffic: %v", err))
			} else if err != nil {
				return nil, fmt.Errorf("MONITOR: %w", err)
			}
			return r, r.findSeam()
		}
	}
}

// checkRole ends the recording after a failover: MONITOR stays open, but the commands now run on another node.
func (r *Recording) checkRole() {
	if r.role == "" {
		return
	}
	text, err := r.do("INFO", "replication")
	if role := reply.ParseInfo(text)["role"]; err != nil {
		r.role = ""
	} else if role != "" && role != r.role {
		r.role, r.Lacks = "", append(r.Lacks, "the end of the traffic: there was a failover")
		r.end()
	}
}

// begin starts the part that is kept. The snapshot has been taken, but may still be on its way.
func (r *Recording) begin() error {
	r.began, r.timer = time.Now(), time.AfterFunc(r.Duration, r.end)
	return r.mark(afterSnapshot)
}

// end makes follow return, also if the server is idle. Any goroutine may call it.
func (r *Recording) end() {
	if r.stop.Store(true); r.reached.Load() {
		r.monitor.SetReadDeadline(time.Now().Add(200 * time.Millisecond))
	} else {
		r.monitor.SetReadDeadline(time.Now().Add(silence))
	}
}

// follow fills the spool. It ends before a client's command, so that a script has all its lines.
func (r *Recording) follow(in *bufio.Reader) error {
	defer r.monitor.Close()
	out := bufio.NewWriterSize(r.spool, 1<<20)
	for size := int64(0); ; { // since the spool's start, and then since the snapshot
		line, err := in.ReadString('\n')
		reached := r.reached.Load()
		if err != nil && reached && r.stop.Load() {
			return out.Flush()
		} else if err != nil {
			return cmp.Or(out.Flush(), fmt.Errorf("%w: %w", errLost, respclient.RootCause(err)))
		}
		line = strings.TrimSpace(strings.TrimPrefix(line, "+")) + "\n"
		size += int64(len(line))
		ofScript := strings.Contains(line[:min(len(line), 40)], " "+monitorlog.ScriptClient+"] ")
		switch {
		case reached && (size > r.MaxBytes || r.stop.Load()) && !ofScript:
			return out.Flush()
		case !reached && strings.Contains(line, r.token+afterSnapshot):
			size = 0
			if r.reached.Store(true); r.stop.Load() {
				r.end()
			}
		case !reached && size > maxLead:
			out.Reset(r.spool)
			size, err = 0, r.spool.Truncate(0)
		}
		if _, failed := out.WriteString(line); cmp.Or(err, failed) != nil {
			return cmp.Or(err, failed)
		}
	}
}

// Close removes the spool.
func (r *Recording) Close() {
	for _, conn := range []net.Conn{r.control, r.monitor} {
		if conn != nil {
			conn.Close()
		}
	}
	if r.timer != nil {
		r.timer.Stop()
	}
	if r.spool != nil {
		r.spool.Close()
		os.Remove(r.spool.Name())
	}
}

func create(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL|os.O_APPEND, 0o600)
}

// ask sends a command, and returns the first line of its reply.
func ask(conn net.Conn, in *bufio.Reader, args ...string) (line string, err error) {
	defer conn.SetDeadline(time.Time{})
	conn.SetDeadline(time.Now().Add(silence))
	if _, err = conn.Write(respclient.AppendCommand(nil, args...)); err == nil {
		line, err = in.ReadString('\n')
	}
	return strings.TrimSpace(line), err
}
