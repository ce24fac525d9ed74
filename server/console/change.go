package console

// Writes from the page of a key. Each is one server.GuardedChange, whose steps the page lists (web/change.js). The value of a deleted key
// stays here for Undo, since it can be too large for a page. HTTP goroutines run this file.

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/server"
)

// maxChange bounds the request, which may name an element several times that has filled a reply.
const maxChange = 4 * maxReply

var (
	errReadOnly = errors.New("the console is read-only: it changes no key")
	errNotKept  = errors.New("the console no longer has the deleted value")
)

// A step is a command, and the reply that it must give, in the notation of server.GuardedChange.
type step struct {
	Run    []string
	Expect string
}

// A change is the body of a request. The page chooses the ID of a deletion, so that it can undo one whose answer it has missed.
type change struct {
	DB      int
	Key     string
	Steps   []step
	Delete  string // an ID: after the steps, keep the key's value and delete the key
	Restore string // the ID of a deletion: after the steps, create the key again
	Export  string // the ID of a deletion: only answer with the key's DUMP, for a key that this node cannot restore
	Rebuild bool   // restore with the commands of the key's type, for a user who may not run RESTORE
}

// An outcome is the answer to a change. Unless Failed is -1, nothing has been written.
type outcome struct {
	Failed  int               // the index of a step. Those after the page's belong to Delete or Restore
	Replies []json.RawMessage // of all steps, or of the one that has failed
	Problem string            // why Delete cannot keep the value, or why Restore has no effect

	payload []byte // the reply of Delete's DUMP, which the page does not get
}

func readChange(w http.ResponseWriter, r *http.Request) (ask change, err error) {
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxChange)).Decode(&ask); err != nil {
		return ask, err
	}
	valid := toBytes(&ask.Key)
	for i := range ask.Steps {
		valid = valid && toBytes(&ask.Steps[i].Expect) && allToBytes(ask.Steps[i].Run)
	}
	switch {
	case !valid:
		return ask, errNotBytes
	case len(ask.Steps) > maxCommands || len(ask.Delete) > 64:
		return ask, errors.New("the change is too long")
	}
	return ask, nil
}

func (c *Console) change(w http.ResponseWriter, r *http.Request, s *session) {
	if c.o.ReadOnly {
		fail(w, http.StatusForbidden, errReadOnly)
		return
	}
	ask, err := readChange(w, r)
	if err != nil {
		fail(w, http.StatusBadRequest, err)
		return
	}
	var result outcome
	switch {
	case ask.Export != "":
		key := c.deleted.find(s, ask.Export)
		if key == nil {
			fail(w, http.StatusGone, errNotKept)
		} else {
			answer(w, key.payload)
		}
		return
	case ask.Delete != "":
		result, err = c.deleteKey(r, s, ask)
	case ask.Restore != "":
		result, err = c.restoreKey(r, s, ask)
	default:
		result, err = c.runSteps(r, s, ask, -1)
	}
	switch {
	case err == errNotKept:
		fail(w, http.StatusGone, err)
	case err != nil:
		fail(w, status(err), err)
	default:
		answer(w, result)
	}
}

func (c *Console) deleteKey(r *http.Request, s *session, ask change) (outcome, error) {
	if !c.deleted.reserve() {
		return outcome{Failed: len(ask.Steps), Problem: "the console already holds too many deleted keys"}, nil
	}
	defer c.deleted.unreserve()
	expiry, dump := len(ask.Steps), len(ask.Steps)+1
	ask.Steps = append(ask.Steps, step{Run: []string{"PEXPIRETIME", ask.Key}}, step{Run: []string{"DUMP", ask.Key}},
		step{Run: []string{"UNLINK", ask.Key}, Expect: "=1"})
	result, err := c.runSteps(r, s, ask, dump)
	switch {
	case err != nil:
	case result.Failed == dump && string(result.Replies[0]) == fmt.Sprintf(`{"error":%q}`, server.ErrStepTooLarge):
		result.Problem = "it is too large to keep"
	case result.Failed == dump:
		result.Problem = "DUMP cannot copy it"
	case result.Failed < 0:
		var at json.Number // a number or a string
		json.Unmarshal(result.Replies[expiry], &at)
		expires, _ := at.Int64()
		c.deleted.keep(s, ask.Delete, &deletedKey{db: ask.DB, name: ask.Key, payload: result.payload, expires: max(expires, 0)})
	}
	return result, err
}

func (c *Console) restoreKey(r *http.Request, s *session, ask change) (outcome, error) {
	key := c.deleted.find(s, ask.Restore)
	if key == nil || key.db != ask.DB || key.name != ask.Key {
		return outcome{}, errNotKept
	}
	commands := [][]string{{"RESTORE", key.name, strconv.FormatInt(key.expires, 10), string(key.payload), "ABSTTL"}}
	if ask.Rebuild {
		var err error
		if commands, err = key.rebuild(); err != nil {
			return outcome{}, err
		}
	}
	for _, args := range commands {
		ask.Steps = append(ask.Steps, step{Run: args})
	}
	// By the server's clock, the key or all of its fields may have expired meanwhile.
	ask.Steps = append(ask.Steps, step{Run: []string{"EXISTS", key.name}, Expect: "=1"})
	result, err := c.runSteps(r, s, ask, -1)
	switch {
	case err != nil:
	case result.Failed < 0:
		key.forget()
		result.Replies = nil
	case result.Failed == len(ask.Steps)-1 && string(result.Replies[0]) == "0":
		result.Problem = "The time to live of the key has passed."
	}
	return result, err
}

// runSteps sends the steps of a change. The reply of the step with the index kept becomes the payload.
func (c *Console) runSteps(r *http.Request, s *session, ask change, kept int) (result outcome, err error) {
	args := []string{server.GuardedChange, ask.Key}
	for _, step := range ask.Steps {
		args = append(append(args, step.Expect, strconv.Itoa(len(step.Run))), step.Run...)
	}
	err = c.use(r, s, ask.DB, func(x *conn) error {
		if _, err := x.Write(respclient.AppendCommand(nil, args...)); err != nil {
			return err
		}
		return result.read(x, kept)
	})
	return result, err
}

// read reads the reply of a server.GuardedChange. A refusal of the whole counts as the failure of step 0.
func (o *outcome) read(x *conn, kept int) error {
	first, err := x.in.Peek(1)
	if err != nil {
		return err
	}
	count := 1
	if first[0] == '*' {
		h, err := reply.ReadHeader(x.in, maxReply)
		if err != nil {
			return err
		}
		count = h.Len - 1
		if h, err = reply.ReadHeader(x.in, maxReply); err != nil {
			return err
		}
		o.Failed, _ = strconv.Atoi(string(h.Text))
	}
	for i := range count {
		text := []byte("null")
		if i == kept && o.Failed < 0 {
			var h reply.Header
			if h, err = reply.ReadHeader(x.in, maxReply); err == nil {
				o.payload, err = reply.ReadBody(x.in, h.Len)
			}
		} else {
			text, err = x.appendReply(nil, 0)
		}
		if err != nil {
			return err
		}
		o.Replies = append(o.Replies, text)
	}
	return nil
}
