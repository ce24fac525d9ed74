package ownkeys

// This file follows MONITOR on a goroutine of its own, and collects the keys that other clients write.
//
// The tool's connections identify themselves with a marker, an ECHO that MONITOR shows with their address. Their local address would
// not do, because NAT changes it.

import (
	"bufio"
	"context"
	"crypto/rand"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

// The kinds of marker.
const (
	opened  = "opened"
	closed  = "closed" // another client may get the address next
	barrier = "barrier"
)

// callbackClient is the address under which evald shows triggers and jobs.
const callbackClient = "callback:0"

// IsModuleClient reports whether MONITOR shows this in place of an address for a command that a C module has called. Such a line precedes
// that of the module's own command.
func IsModuleClient(client string) bool { return client == "" || client == "?:0" }

type monitor struct {
	conn      net.Conn
	token     string // begins each marker
	writes    func(args []string) ([]string, bool)
	callbacks map[string]bool
	reached   chan struct{} // gets a value for each barrier, and is closed when the goroutine ends

	// Only the goroutine uses these.
	own           map[string]bool // addresses
	foreignScript bool            // the lines of scripts belong to another client
	byModule      []string        // keys that a C module has written. The next line shows for whom

	mu      sync.Mutex
	foreign map[string]bool // keys
}

// startMonitor returns nil if the server refuses MONITOR.
func (t *Tracker) startMonitor(ctx context.Context) (*monitor, error) {
	conn, err := t.Adopt(t.o.Dial(ctx))
	if err != nil {
		return nil, err
	}
	conn.SetDeadline(time.Now().Add(replyTimeout))
	in, line := bufio.NewReaderSize(conn, 64<<10), ""
	if _, err = conn.Write(respclient.AppendCommand(nil, "MONITOR")); err == nil {
		line, err = in.ReadString('\n')
	}
	if line != "+OK\r\n" {
		conn.Close()
		return nil, err
	}
	conn.SetDeadline(time.Time{})
	m := &monitor{conn: conn, token: "evald:" + rand.Text() + ":", writes: t.o.Writes, callbacks: t.callbacks,
		reached: make(chan struct{}, 1), own: map[string]bool{}, foreign: map[string]bool{}}
	go func() {
		defer close(m.reached)
		defer conn.Close()
		for {
			if line, err := in.ReadString('\n'); err != nil || !m.observe(line) {
				return
			}
		}
	}()
	return m, nil
}

func (m *monitor) marker(kind string) []string { return []string{"ECHO", m.token + kind} }

// observe takes a line such as `+1.5 [0 10.0.0.1:5000] "set" "k" "v"`. It returns false if it cannot tell whose command that is.
func (m *monitor) observe(line string) bool {
	head, _, ok := strings.Cut(line, `] "`)
	if !ok {
		return false
	}
	client, command := head[strings.LastIndexByte(head, ' ')+1:], strings.TrimSpace(line[len(head)+2:])
	if kind, ok := strings.CutPrefix(command, `"ECHO" "`+m.token); ok {
		switch strings.TrimSuffix(kind, `"`) {
		case opened:
			m.own[client] = true
		case closed:
			delete(m.own, client)
		case barrier:
			m.reached <- struct{}{}
		}
		return !strings.Contains(head, " unix:") // all clients of a Unix socket have the same address
	}
	byModule := m.byModule
	if IsModuleClient(client) {
		args, err := reply.Words(command)
		if err == nil {
			keys, _ := m.writes(args)
			m.byModule = append(m.byModule, keys...)
		}
		return err == nil
	}
	if m.byModule = nil; m.own[client] {
		// Other commands may run while evald has preempted another client's script, so only a script ends that.
		name := strings.ToLower(command[:min(len(command), len(`"fcall`))])
		m.foreignScript = m.foreignScript && !strings.HasPrefix(name, `"eval`) && name != `"fcall`
		return true
	}
	if client == "lua" && !m.foreignScript {
		return true
	}
	args, err := reply.Words(command)
	if err != nil {
		return false
	}
	if client == callbackClient && len(args) > 1 { // its kind, name and key
		m.foreignScript = m.callbacks[args[1]]
		return true
	}
	keys, writes := m.writes(args)
	m.foreignScript = m.foreignScript || writes
	if !writes { // the module's timer has written them
		byModule = nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, key := range append(byModule, keys...) {
		m.foreign[key] = true
	}
	return true
}

// catchUp waits until the commands that have run so far are observed. Once it has returned false, it always does.
func (m *monitor) catchUp(s session) bool {
	m.conn.SetReadDeadline(time.Now().Add(replyTimeout))
	defer m.conn.SetReadDeadline(time.Time{})
	if _, err := s.client().Do(m.marker(barrier)...); err != nil {
		m.conn.Close()
	}
	_, ok := <-m.reached
	return ok
}

func (m *monitor) writtenByOthers(key string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.foreign[key]
}

// markedConn is a connection of the tool that gives up its address when it closes.
type markedConn struct {
	net.Conn
	monitor *monitor
}

func (c markedConn) Close() error {
	c.SetWriteDeadline(time.Now().Add(time.Second))
	_, _ = c.Write(respclient.AppendCommand(nil, c.monitor.marker(closed)...)) // the connection may be broken already
	return c.Conn.Close()
}
