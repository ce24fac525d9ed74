package remote

// The addresses that nodes give for each other, and redirections.

import (
	"net"
	"strconv"
	"strings"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/engine/slots"
)

// Addr returns the address of a node for clients, or "" for nil.
func Addr(n *cluster.Node) string {
	if n == nil {
		return ""
	}
	return net.JoinHostPort(n.Host, strconv.Itoa(n.Port))
}

// nodeAddr joins a host and port that the server at asked has named. An empty or unknown host means that server's own.
func nodeAddr(asked, host, port string) string {
	if host == "" || host == "?" {
		host, _, _ = net.SplitHostPort(asked)
	}
	return net.JoinHostPort(host, port)
}

// ParseAddr makes a HOST:PORT in a reply of the server at asked fit for dialing and comparing. Redis and evald write an IPv6
// host without brackets, which net.SplitHostPort rejects. It returns "" if text is no address.
func ParseAddr(asked, text string) string {
	colon := strings.LastIndexByte(text, ':')
	if colon < 0 {
		return ""
	}
	addr := nodeAddr(asked, strings.Trim(text[:colon], "[]"), text[colon+1:])
	if addr[0] == ':' { // asked is a Unix socket, so it has no host to lend
		return ""
	}
	return addr
}

// A Redirect is a MOVED or ASK error.
type Redirect struct {
	Slot int
	Addr string // of the node to ask instead, fit for dialing
	Ask  bool   // the slot is migrating: only this command goes to Addr, after ASKING
}

// ParseRedirect reads the text of an error reply from the server at asked. ok is false for any other error.
func ParseRedirect(asked, text string) (r Redirect, ok bool) {
	words := strings.Fields(text)
	if len(words) != 3 || words[0] != "MOVED" && words[0] != "ASK" {
		return r, false
	}
	slot, err := strconv.Atoi(words[1])
	r = Redirect{Slot: slot, Addr: ParseAddr(asked, words[2]), Ask: words[0] == "ASK"}
	return r, err == nil && slot >= 0 && slot < slots.Count && r.Addr != ""
}
