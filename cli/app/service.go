package app

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/evald/evald/cluster/shard/supervise"
	"github.com/evald/evald/server"
	"github.com/evald/evald/server/config"
)

// This file is what those see who start the process: a service manager, an init script, a shell.

// inBackground is the variable by which a process knows that startInBackground has started it. Its value is the
// descriptor on which the process says how the start went.
const inBackground = "_EVALD_BACKGROUND"

// service is the process as those see it who have started it.
type service struct {
	pidfile string
	manager string   // the socket of systemd, "" if it does not want to hear anything
	unheard bool     // it should hear something, but has not told where
	starter *os.File // takes why the start has failed. It is closed when the server listens; nil in the foreground
	log     *slog.Logger
	shard   *shardChild                   // nil unless a supervisor has started the process
	serving atomic.Pointer[server.Server] // in a cluster one follows another
}

// startInBackground runs this program again, without a terminal. It returns when that server listens, or why it does not.
// input is its standard input. Go cannot fork: the child would have one thread of many.
func startInBackground(input string) error {
	program, err := os.Executable()
	if err != nil {
		return fmt.Errorf("daemonize: %w", err)
	}
	result, starter, err := os.Pipe()
	if err != nil {
		return fmt.Errorf("daemonize: %w", err)
	}
	defer result.Close()
	cmd := exec.Command(program)
	cmd.Args, cmd.Stdin, cmd.ExtraFiles = os.Args, strings.NewReader(input), []*os.File{starter}
	cmd.Env = append(os.Environ(), inBackground+"=3") // the first of ExtraFiles
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	err = cmd.Start()
	starter.Close()
	if err != nil {
		return fmt.Errorf("daemonize: %w", err)
	}
	reason, err := io.ReadAll(result)
	switch {
	case err != nil:
		return fmt.Errorf("daemonize: %w", err)
	case len(reason) == 0:
		return errors.New("daemonize: the server exited without a message")
	case string(reason) != started:
		return errors.New(string(reason))
	}
	return nil
}

// started is what a server in the background says when it listens.
const started = "\x00"

// newService finds out who has started the process.
func newService(c *config.Table) *service {
	p := &service{pidfile: c.PIDFile, unheard: c.Supervised == "systemd" && os.Getenv("NOTIFY_SOCKET") == ""}
	if fd, err := strconv.Atoi(os.Getenv(inBackground)); err == nil {
		p.starter = os.NewFile(uintptr(fd), "starter")
		syscall.CloseOnExec(fd)
		os.Unsetenv(inBackground)
		p.pidfile = cmp.Or(p.pidfile, "/var/run/redis.pid")
	}
	if c.Supervised == "systemd" || c.Supervised == "auto" {
		p.manager = os.Getenv("NOTIFY_SOCKET")
	}
	return p
}

// tell passes on how far the server is.
func (p *service) tell(state server.State) {
	switch state {
	case server.Listening:
		if p.unheard {
			p.log.Warn("supervised systemd: NOTIFY_SOCKET is not set, so readiness cannot be reported")
		}
		p.writePID()
		p.answer(started)
		p.notify("STATUS=Loading the data")
	case server.Ready:
		p.notify("READY=1\nSTATUS=Ready to accept connections")
	case server.Stopping:
		p.notify("STOPPING=1\nSTATUS=Saving the last changes")
	}
}

// awaitsAdd ends the start of a node that cannot get further by itself. The script that has started it may be the one that adds it.
func (p *service) awaitsAdd() {
	if p.shard != nil {
		p.shard.reach(supervise.Joining)
	} else {
		p.notify("READY=1\nSTATUS=Waiting for evald cluster add")
	}
}

// end ends the service. err is why the server has failed, or nil.
func (p *service) end(err error) {
	if err != nil {
		p.answer(err.Error())
	}
	if p.pidfile != "" && p.ownsPIDFile() {
		os.Remove(p.pidfile)
	}
}

func (p *service) answer(text string) {
	if p.starter != nil {
		io.WriteString(p.starter, text)
		p.starter.Close()
		p.starter = nil
	}
}

// writePID writes the pidfile. As in Redis the server runs without one if it cannot.
func (p *service) writePID() {
	if p.pidfile == "" {
		return
	}
	if err := os.WriteFile(p.pidfile, []byte(strconv.Itoa(os.Getpid())+"\n"), 0o644); err != nil {
		p.log.Warn("pidfile", "error", err)
	}
}

// ownsPIDFile reports whether the pidfile names this process: another server may have been started meanwhile.
func (p *service) ownsPIDFile() bool {
	text, err := os.ReadFile(p.pidfile)
	return err == nil && strings.TrimSpace(string(text)) == strconv.Itoa(os.Getpid())
}

// notify tells systemd something, in the form of sd_notify(3).
func (p *service) notify(text string) {
	if p.manager == "" {
		return
	}
	c, err := net.Dial("unixgram", p.manager)
	if err == nil {
		_, err = io.WriteString(c, text)
		c.Close()
	}
	if err != nil {
		p.log.Warn("supervised", "error", err)
	}
}
