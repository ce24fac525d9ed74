// Package listen opens and moves the server's listening sockets. Only the loop's goroutine may use a Set.
package listen

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/server/config"
)

// A Poller reports the sockets at which clients wait.
type Poller interface {
	Add(fd int) error
	Remove(fd int)
}

// Set is all listening sockets of a server.
type Set struct {
	Config *config.Table
	Clock  *clock.Clock
	Log    *slog.Logger
	Kept   *Kept // nil: the sockets end with the server
	All    []*Socket

	poll    Poller    // nil until Open
	addr    string    // as given to UseAddr
	noTCP   bool      // listen on no TCP port without TLS
	boundTo [2]string // bind and port of the sockets without and with TLS
	warning clock.Limiter
}

// UseAddr makes Options.Addr the value of bind and port. Several addresses must have the same port.
func (ls *Set) UseAddr(given string) error {
	ls.addr = given
	switch ls.addr {
	case "":
		return nil
	case "none":
		ls.Config.Port = 0
		ls.Config.Find("port").Given = true
		ls.noTCP = true
		return nil
	}
	var hosts []string
	for _, addr := range strings.Split(ls.addr, ",") {
		host, port, err := net.SplitHostPort(strings.TrimSpace(addr))
		if err != nil {
			return fmt.Errorf("address %q: want HOST:PORT", addr)
		}
		n, err := strconv.ParseUint(port, 10, 16)
		if err != nil || len(hosts) > 0 && int(n) != ls.Config.Port {
			return fmt.Errorf("address %q: the port must be a number up to 65535, the same for every address", addr)
		}
		if host == "" {
			host = "*"
		}
		hosts, ls.Config.Port = append(hosts, host), int(n)
	}
	ls.Config.Bind = strings.Join(hosts, " ")
	ls.Config.Find("port").Given, ls.Config.Find("bind").Given = true, true
	return nil
}

// Open opens the sockets for clients, or takes over those of the previous server, and registers them with p. unixSocket
// overrides the parameter.
func (ls *Set) Open(p Poller, unixSocket string) error {
	ls.poll = p
	if !ls.takeOver() {
		if err := ls.openAll(unixSocket); err != nil {
			return err
		}
	}
	for _, l := range ls.All {
		l.Suspended = false
		if err := ls.poll.Add(l.FD); err != nil {
			return err
		}
	}
	return nil
}

func (ls *Set) openAll(unixSocket string) error {
	if !ls.noTCP && (ls.Config.Port != 0 || ls.addr != "") {
		list, err := ls.bind(ls.Config.Port)
		if err != nil && ls.addr == "" {
			return ls.Config.Blame("bind", err)
		}
		if err != nil {
			return err
		}
		ls.All = list
		if ls.Config.Port == 0 && len(list) > 0 { // the system chose one
			_, port, _ := net.SplitHostPort(list[0].Addr)
			ls.Config.Port, _ = strconv.Atoi(port)
		}
	}
	if ls.Config.TLS.Port != 0 {
		list, err := ls.bind(ls.Config.TLS.Port)
		if err != nil {
			return ls.Config.Blame("tls-port", err)
		}
		for _, l := range list {
			l.TLS = true
		}
		ls.All = append(ls.All, list...)
	}
	ls.boundTo = ls.bindings()
	if path := cmp.Or(unixSocket, ls.Config.UnixSocket); path != "" {
		l, err := listenUnix(path, ls.Config.UnixSocketPerm, ls.Config.UnixSocketGroup)
		if err != nil {
			return ls.Config.Blame("unixsocket", err)
		}
		ls.All = append(ls.All, l)
	}
	return nil
}

// bind opens a socket on port at every address of bind. An address after a minus may be missing on this machine.
func (ls *Set) bind(port int) ([]*Socket, error) {
	var list []*Socket
	for _, host := range strings.Fields(ls.Config.Bind) {
		name := strings.TrimPrefix(host, "-")
		if name == "*" {
			name = ""
		}
		l, err := listenTCP(net.JoinHostPort(name, strconv.Itoa(port)))
		if err != nil {
			if host[0] == '-' && !errors.Is(err, errPortInUse) {
				continue
			}
			for _, open := range list {
				open.close()
			}
			return nil, err
		}
		list = append(list, l)
	}
	return list, nil
}

// bindings returns what boundTo must be.
func (ls *Set) bindings() [2]string {
	return [2]string{ls.Config.Bind + " " + strconv.Itoa(ls.Config.Port), ls.Config.Bind + " " + strconv.Itoa(ls.Config.TLS.Port)}
}

// Rebind moves the TCP sockets to the new bind and ports. Connections stay open. If it fails, the
// server has no such socket until CONFIG SET restores the old values and calls Rebind again.
func (ls *Set) Rebind() error {
	if ls.poll == nil {
		return nil
	}
	for i, port := range []int{ls.Config.Port, ls.Config.TLS.Port} {
		if next := ls.bindings()[i]; next != ls.boundTo[i] {
			if err := ls.move(port, i == 1); err != nil {
				return err
			}
			ls.boundTo[i] = next
		}
	}
	return nil
}

// move replaces the sockets with or without TLS by such on port.
func (ls *Set) move(port int, tls bool) error {
	var kept []*Socket
	for _, l := range ls.All {
		if l.Unix || l.Sentinel || l.TLS != tls {
			kept = append(kept, l)
			continue
		}
		ls.poll.Remove(l.FD)
		l.close()
	}
	ls.All = kept
	ls.boundTo[map[bool]int{true: 1}[tls]] = ""
	if port == 0 {
		return nil
	}
	list, err := ls.bind(port)
	if err != nil {
		ls.Log.Warn("listen", "error", err)
		if errors.Is(err, errPortInUse) {
			return config.Error("Unable to listen on this port. Check server logs.")
		}
		return config.Error("Failed to bind to specified addresses.")
	}
	for _, l := range list {
		l.TLS = tls
		if err := ls.poll.Add(l.FD); err != nil {
			return err
		}
		ls.All = append(ls.All, l)
	}
	return nil
}

// fileWarnings is the least time, in ms, between two log lines about missing file descriptors.
const fileWarnings = 10_000

// Suspend stops watching l until the next housekeeping. Otherwise the poller would report the waiting
// clients in every turn.
func (ls *Set) Suspend(l *Socket, err error) {
	ls.poll.Remove(l.FD)
	l.Suspended = true
	if ls.warning.Due(ls.Clock.Uptime, fileWarnings) {
		ls.Log.Warn("cannot accept pending connections", "addr", l.Addr, "error", err)
	}
}

// Resume watches every suspended socket again.
func (ls *Set) Resume() {
	for _, l := range ls.All {
		if l.Suspended {
			l.Suspended = ls.poll.Add(l.FD) != nil
		}
	}
}

// OpenSentinel adds sockets for Sentinel clients, unless Open has taken some over. They speak TLS if all other clients must.
func (ls *Set) OpenSentinel(port int) error {
	if slices.ContainsFunc(ls.All, func(l *Socket) bool { return l.Sentinel }) {
		return nil
	}
	list, err := ls.bind(port)
	ls.All = append(ls.All, list...)
	for _, l := range list {
		l.Sentinel, l.TLS = true, ls.Config.Port == 0 && ls.Config.TLS.Port != 0
		err = errors.Join(err, ls.poll.Add(l.FD))
	}
	return err
}

// Close leaves all sockets to the next server, or else closes them.
func (ls *Set) Close() {
	if !ls.handOver() {
		for _, l := range ls.All {
			l.close()
		}
	}
	ls.All = nil
}

// CloseSentinel closes the sockets of OpenSentinel.
func (ls *Set) CloseSentinel() { ls.drop(false) }

// Refuse closes all sockets, for the next server too.
func (ls *Set) Refuse() { ls.drop(true) }

func (ls *Set) drop(all bool) {
	ls.All = slices.DeleteFunc(ls.All, func(l *Socket) bool {
		if all || l.Sentinel {
			ls.poll.Remove(l.FD)
			l.close()
		}
		return all || l.Sentinel
	})
}
