package sentinel

// The master's names. A client may use any name, and ignores the events that carry another one. But drivers such as go-redis ask for the
// name on one connection and subscribe on another, and the port needs no login. So a name counts only for the IP address that has asked
// for it, and a subscriber keeps the names that its address had when it subscribed. Drivers subscribe right after they ask, so neither
// earlier nor later questions can take their name away.

import (
	"container/list"
	"net/netip"
	"slices"
	"strings"

	"github.com/evald/evald/internal/printable"
)

const (
	maxNameLength = 256  // bytes
	maxHostNames  = 16   // of one address
	maxIdleHosts  = 1000 // addresses without a connection whose names are remembered
)

// learned has the names that clients have asked for. Its zero value is empty.
type learned struct {
	clients map[uint64]*client // the connections that have asked or subscribed, by ID
	hosts   map[netip.Addr]*host
	idle    list.List // of the hosts without clients, the oldest first
}

// A client is one connection.
type client struct {
	host   *host
	name   string   // the last one that it has asked for, or ""
	pinned []string // the host's names when it subscribed
}

// A host is the connections from one address.
type host struct {
	addr    netip.Addr
	names   []hostName // the most recently used one last
	clients int
	idle    *list.Element // nil while it has clients
}

type hostName struct {
	name string
	only uint64 // the one client that has asked for it; 0 if several have
	last uint64 // the client that has asked for it most recently
}

// client returns the state of a connection, which stays until forget.
func (l *learned) client(id uint64, addr netip.Addr) *client {
	if c := l.clients[id]; c != nil {
		return c
	}
	if l.clients == nil {
		l.clients, l.hosts = map[uint64]*client{}, map[netip.Addr]*host{}
	}
	h := l.hosts[addr]
	if h == nil {
		h = &host{addr: addr}
		l.hosts[addr] = h
	} else if h.idle != nil {
		l.idle.Remove(h.idle)
		h.idle = nil
	}
	h.clients++
	l.clients[id] = &client{host: h}
	return l.clients[id]
}

// ask remembers a name, unless it would not be exactly one word of an event. It replaces the name that only this client has used before.
func (l *learned) ask(id uint64, addr netip.Addr, name string) {
	if name == "" || len(name) > maxNameLength || strings.Contains(name, " ") || !printable.Is(name) {
		return
	}
	c := l.client(id, addr)
	h, entry := c.host, hostName{name, id, id}
	if slices.ContainsFunc(h.names, func(n hostName) bool { return n.name == name && n.only != id }) {
		entry.only = 0
	}
	h.names = slices.DeleteFunc(h.names, func(n hostName) bool { return n.name == name || n.only == id })
	if len(h.names) == maxHostNames {
		// A driver that keeps its connection open keeps its name, however many short connections follow.
		i := max(0, slices.IndexFunc(h.names, func(n hostName) bool { return l.clients[n.last] == nil }))
		h.names = slices.Delete(h.names, i, i+1)
	}
	c.name, h.names = name, append(h.names, entry)
}

// pin gives a subscriber the present names of its address for as long as it is subscribed.
func (l *learned) pin(id uint64, addr netip.Addr) {
	c := l.client(id, addr)
	c.pinned = nil
	for _, n := range c.host.names {
		c.pinned = append(c.pinned, n.name)
	}
}

// forget ends a connection. Its name stays with its address, because some drivers close the connection before they subscribe.
func (l *learned) forget(id uint64) {
	c := l.clients[id]
	if c == nil {
		return
	}
	delete(l.clients, id)
	if c.host.clients--; c.host.clients > 0 {
		return
	}
	c.host.idle = l.idle.PushBack(c.host)
	if l.idle.Len() > maxIdleHosts {
		delete(l.hosts, l.idle.Remove(l.idle.Front()).(*host).addr)
	}
}

// own returns the last name that a connection has asked for, or "".
func (l *learned) own(id uint64) string {
	if c := l.clients[id]; c != nil {
		return c.name
	}
	return ""
}

// heard returns the names under which a subscriber gets events. They may repeat, or be empty.
func (l *learned) heard(id uint64) []string {
	c := l.clients[id]
	if c == nil {
		return nil
	}
	names := append([]string{c.name}, c.pinned...)
	for _, n := range c.host.names { // a driver that reconnects to a restarted node may subscribe first
		names = append(names, n.name)
	}
	return names
}

// has reports whether any client uses the name, or has recently.
func (l *learned) has(name string) bool {
	for _, h := range l.hosts {
		if slices.ContainsFunc(h.names, func(n hostName) bool { return n.name == name }) {
			return true
		}
	}
	for _, c := range l.clients {
		if slices.Contains(c.pinned, name) {
			return true
		}
	}
	return false
}
