package server

import "strings"

// A web page can make a browser send an HTTP request to a server on the user's own machine, with commands
// in its body. The first lines of the request give it away. The server then closes the connection before it
// reads the body, as Redis does. It does not send the replies that are still in the buffer.

// isHTTP reports whether the name of an unknown command begins an HTTP POST request, or the Host header
// that each request has.
func isHTTP(name []byte) bool {
	return len(name) <= 5 && (strings.EqualFold(string(name), "post") || strings.EqualFold(string(name), "host:"))
}

// httpWarnings is the least time, in ms, between two log lines about such attacks.
const httpWarnings = 60_000

func (s *Server) dropHTTP(c *conn) {
	if s.httpWarning.Due(s.clock.Uptime, httpWarnings) {
		s.opts.Log.Warn("possible SECURITY ATTACK detected: POST or Host: commands, as by a browser that is made to send "+
			"commands. Connection aborted", "client", c.Addr)
	}
	s.clients.close(c)
}
