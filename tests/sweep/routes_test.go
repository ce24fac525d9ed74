package sweep

// The routes on which a case reaches a server.

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

// A sender runs the commands of one call, and returns the first error reply.
type sender func(commands [][]string) error

type route struct {
	name    string
	nodes   int // that store their data; 0: one server in memory
	connect func(t *testing.T, d *deployment) sender
	carries func(s *command.Spec) bool // nil: every command
	usual   func(r row) bool           // the cases that the full run has, besides those that name the route; nil: none
}

func routes() []route {
	every := func(row) bool { return true }
	return []route{
		{name: "direct", connect: direct, usual: every},
		{name: "tls", connect: overTLS},
		{name: "multi", connect: inTransaction, carries: isQueueable},
		{name: "script", connect: fromScript, carries: isScriptable, usual: row.writes},
		{name: "http", connect: overHTTP, carries: isStateless},
		{name: "disk", nodes: 1, connect: direct, usual: row.writes},
		{name: "follower", nodes: 3, connect: direct},
	}
}

func isStateless(s *command.Spec) bool {
	return s.Group != command.GroupConnection && s.Group != command.GroupTransactions && !strings.HasSuffix(s.Name, "subscribe")
}

func isQueueable(s *command.Spec) bool { return isStateless(s) && s.Flags&command.NoMulti == 0 }

func isScriptable(s *command.Spec) bool { return isStateless(s) && s.Flags&command.NoScript == 0 }

// exchange writes a pipeline whole, and then reads its replies.
func exchange(c *proctest.Conn, commands [][]string) (last reply.Value, refused error) {
	c.SendAll(commands...)
	for _, words := range commands {
		replies := 1
		if strings.HasSuffix(words[0], "SUBSCRIBE") {
			replies = len(words) - 1
		}
		for range replies {
			last = c.Receive()
			if i := slices.IndexFunc(append(last.Elems, last), func(v reply.Value) bool { return v.Kind == '-' }); i >= 0 && refused == nil {
				refused = respclient.Error(words[0] + ": " + append(last.Elems, last)[i].Text)
			}
		}
	}
	return last, refused
}

func over(c *proctest.Conn) sender {
	c.Do("PING")
	return func(commands [][]string) error {
		_, err := exchange(c, commands)
		return err
	}
}

func direct(t *testing.T, d *deployment) sender { return over(d.dial(t, d.entry)) }

func overTLS(t *testing.T, d *deployment) sender {
	conn, err := tls.Dial("tcp", d.tlsAddr, d.authority.Client("client"))
	check(t, err)
	d.open = append(d.open, conn)
	return over(proctest.NewConn(t, d.tlsAddr, conn))
}

func inTransaction(t *testing.T, d *deployment) sender {
	send := direct(t, d)
	return func(commands [][]string) error {
		return send(slices.Concat([][]string{{"MULTI"}}, commands, [][]string{{"EXEC"}}))
	}
}

// callAll takes each command as its length and its words. The shebang turns on what rolls a script back.
const callAll = `#!lua flags=allow-cross-slot-keys
local i, reply = 1
while i <= #ARGV do
  reply = redis.call(unpack(ARGV, i + 1, i + ARGV[i]))
  i = i + ARGV[i] + 1
end
return reply`

func fromScript(t *testing.T, d *deployment) sender {
	send, sha := direct(t, d), d.dial(t, d.entry).Do("SCRIPT LOAD", callAll).Text
	run := func(commands [][]string) error {
		call := []string{"EVALSHA", sha, "0"}
		for _, words := range commands {
			call = append(append(call, strconv.Itoa(len(words))), words...)
		}
		return send([][]string{call})
	}
	check(t, run([][]string{{"PING"}})) // a server's first script allocates the buffers that later ones reuse
	return run
}

func overHTTP(t *testing.T, d *deployment) sender {
	client := &http.Client{Timeout: testwait.Timeout}
	send := func(commands [][]string) error {
		body, err := json.Marshal(commands)
		check(t, err)
		response, err := client.Post("http://"+d.httpAddr+"/pipeline?_token=world:secret", "application/json", bytes.NewReader(body))
		check(t, err)
		defer response.Body.Close()
		var results []struct{ Error string }
		if err := json.NewDecoder(response.Body).Decode(&results); err != nil {
			t.Fatalf("%s: %v", response.Status, err)
		}
		for _, r := range results {
			if r.Error != "" {
				return errors.New(r.Error)
			}
		}
		return nil
	}
	check(t, send([][]string{{"PING"}}))
	return send
}
