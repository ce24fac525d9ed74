package server

import (
	"strconv"
	"testing"

	"github.com/evald/evald/engine"
)

// redirection has a RESP3 client that has read the keys k and j, and the connection to which it redirects its invalidations.
type redirection struct {
	*Server
	reader, target, admin *wire
	conn                  *conn // of target
	id, broken            string
}

func newRedirection(t *testing.T, c connected) redirection {
	s := c.server
	r := redirection{Server: s, reader: newWire(t, s.Dial()), target: c.client, admin: newWire(t, s.Dial())}
	r.target.do("EXISTS k") // a follower proxies it from here on
	r.id = r.target.do("CLIENT ID")
	r.broken = `>["tracking-redir-broken" ` + r.id + `]`
	r.target.do("SUBSCRIBE __redis__:invalidate")
	r.reader.do("HELLO 3")
	r.reader.expect("CLIENT TRACKING ON REDIRECT "+r.id, "OK")
	r.reader.do("MGET k j")
	id, _ := strconv.ParseUint(r.id, 10, 64)
	s.Do(func() { r.conn = s.clients.byID[id] })
	return r
}

// write changes k on the loop, so that nothing can come between the caller's other steps and that.
func (r redirection) write() {
	r.ownUnit(func() { r.ks.DB(0).SetInt([]byte("k"), 1, engine.NoTTL) })
}

// However the target ends, and whether that is before or after the write, the reader learns that an invalidation is lost.
func TestLostInvalidationIsReported(t *testing.T) {
	for how, lose := range map[string]func(r redirection){
		"QUIT":        func(r redirection) { r.target.do("QUIT"); r.admin.do("SET k 1") },
		"close":       func(r redirection) { r.target.conn.Close(); r.admin.do("SET k 1") },
		"RESET":       func(r redirection) { r.target.do("RESET"); r.admin.do("SET k 1") },
		"UNSUBSCRIBE": func(r redirection) { r.target.do("UNSUBSCRIBE"); r.admin.do("SET k 1") },
		"CLIENT KILL": func(r redirection) { r.admin.do("CLIENT KILL ID " + r.id); r.admin.do("SET k 1") },
		"a thread has sent the reply to QUIT": func(r redirection) {
			r.Do(func() { r.conn.dismiss(); r.write() })
		},
		"the loop sees the close after the write": func(r redirection) {
			r.Do(func() { r.write(); r.sendReplies(); r.clients.inputEnded(r.conn) })
		},
		"CLIENT KILL before the message is sent": func(r redirection) {
			r.Do(func() { r.write(); r.clients.kill(r.conn, nil) })
		},
		"output limit": func(r redirection) {
			r.admin.expect(`CONFIG SET client-output-buffer-limit "pubsub 10 0 0"`, "OK")
			r.admin.do("SET k 1")
		},
	} {
		for name, connect := range socketTransports(withThreads) {
			t.Run(how+"/"+name, func(t *testing.T) {
				r := newRedirection(t, connect(t))
				lose(r)
				if how != "RESET" && how != "UNSUBSCRIBE" {
					r.await(t, "the target to close", func() bool { return r.conn.flags&closed != 0 && len(r.pushes.lost) == 0 })
				}
				r.reader.expect("PING", r.broken)
			})
		}
	}
}

// As in Redis, every lost invalidation is reported: the reader may have filled its cache again since the last one.
func TestBrokenRedirectionIsReportedAgain(t *testing.T) {
	r := newRedirection(t, socketTransports(withThreads)["socket"](t))
	r.target.do("QUIT")
	r.reader.expect("CLIENT TRACKING ON REDIRECT "+r.id, "-ERR The client ID you want redirect to does not exist")
	for _, key := range []string{"k", "j"} {
		r.admin.do("SET " + key + " 1")
		r.reader.expect("PING", r.broken)
		r.reader.read()
	}
}

// A target that has quit has got all earlier invalidations.
func TestOrderlyEndOfARedirection(t *testing.T) {
	r := newRedirection(t, socketTransports(withThreads)["socket"](t))
	r.admin.do("SET k 1")
	r.target.read()
	r.target.do("QUIT")
	r.await(t, "the target to close", func() bool { return r.conn.flags&closed != 0 && len(r.pushes.lost) == 0 })
	r.reader.expect("PING", "PONG")
}
