package netlab

// A name server for the machines, which can give each of them other answers.

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"

	"golang.org/x/net/dns/dnsmessage"
)

// DNS is the name server of a lab.
type DNS struct {
	lab    *Lab
	conf   string
	answer atomic.Pointer[func(asker, name string) string]
}

// Silence, as the result of the function given to Answer, sends no answer.
const Silence = "silence"

// ServeDNS starts a name server, which this process and the machines use. It knows no name yet.
func (l *Lab) ServeDNS() *DNS {
	d := &DNS{lab: l, conf: filepath.Join(l.t.TempDir(), "resolv.conf")}
	d.Answer(func(_, _ string) string { return "" })
	d.DeadFirstServer(false)
	l.Run(Outside, "mount --bind %s /etc/resolv.conf", d.conf)
	for _, address := range []string{l.Host(Outside), l.Host(wirePort)} {
		if address != l.Host(Outside) {
			l.Run(Outside, "ip addr add %s/24 dev eth0", address)
		}
		conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.ParseIP(address), Port: 53})
		if err != nil {
			l.t.Fatal(err)
		}
		l.t.Cleanup(func() { conn.Close() })
		if address == l.Host(Outside) { // the other one is the dead server
			go d.serve(conn)
		}
	}
	return d
}

// Answer sets the function that returns the IP address of a name, or "" for an unknown one. asker is the address of the machine.
func (d *DNS) Answer(f func(asker, name string) string) { d.answer.Store(&f) }

// DeadFirstServer says whether new processes first ask a server that never answers.
func (d *DNS) DeadFirstServer(dead bool) {
	text := fmt.Sprintln("nameserver", d.lab.Host(Outside))
	if dead {
		text = fmt.Sprintln("nameserver", d.lab.Host(wirePort)) + text
	}
	if err := os.WriteFile(d.conf, []byte(text), 0o644); err != nil {
		d.lab.t.Fatal(err)
	}
}

func (d *DNS) serve(conn *net.UDPConn) {
	for buf := make([]byte, 1500); ; {
		n, asker, err := conn.ReadFromUDP(buf)
		if err != nil {
			return
		}
		var m dnsmessage.Message
		if m.Unpack(buf[:n]) != nil || len(m.Questions) != 1 {
			continue
		}
		q := m.Questions[0]
		m.Response, m.Authoritative, m.Additionals = true, true, nil
		switch address := (*d.answer.Load())(asker.IP.String(), strings.TrimSuffix(q.Name.String(), ".")); {
		case address == Silence:
			continue
		case address == "":
			m.RCode = dnsmessage.RCodeNameError
		case q.Type == dnsmessage.TypeA:
			m.Answers = []dnsmessage.Resource{{Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class},
				Body: &dnsmessage.AResource{A: netip.MustParseAddr(address).As4()}}}
		}
		if packed, err := m.Pack(); err == nil {
			_, _ = conn.WriteToUDP(packed, asker) // or it is lost
		}
	}
}
