package remote

// What a tool that reads all keys by SCAN needs, to read them all and to leave no trace.

import (
	"errors"
	"fmt"
	"iter"
	"net"

	"github.com/tidwall/resp"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

// ScanStart is the cursor that starts and ends a scan.
const ScanStart = "0"

// A Page is the reply to one SCAN. A key may be in several pages.
type Page struct {
	Keys []string
	Next string // the cursor that resumes the scan after this page; ScanStart after the last
}

// Scan returns the pages from a cursor on. do runs a command, and options follow SCAN's cursor. An error comes last.
func Scan[V resp.Value | reply.Value](do func(args ...string) (V, error), cursor string, options ...string) iter.Seq2[Page, error] {
	return func(yield func(Page, error) bool) {
		for page := (Page{Next: cursor}); ; {
			v, err := do(append([]string{"SCAN", page.Next}, options...)...)
			if err == nil {
				page, err = parsePage(v)
			}
			if err != nil {
				yield(Page{}, err)
				return
			}
			if !yield(page, nil) || page.Next == ScanStart {
				return
			}
		}
	}
}

func parsePage(v any) (page Page, _ error) {
	if v, ok := v.(resp.Value); ok && len(v.Array()) == 2 {
		page.Next = v.Array()[0].String()
		for _, key := range v.Array()[1].Array() {
			page.Keys = append(page.Keys, key.String())
		}
	}
	if v, ok := v.(reply.Value); ok && len(v.Elems) == 2 {
		page.Next = v.Elems[0].Text
		for _, key := range v.Elems[1].Elems {
			page.Keys = append(page.Keys, key.Text)
		}
	}
	if page.Next == "" {
		return page, errors.New("malformed reply to SCAN")
	}
	return page, nil
}

// ErrLeaderChanged says that a scan may be incomplete. A Raft node keeps its clients connected through a failover, and a cursor of
// evald 0.7 means something else to the new leader.
var ErrLeaderChanged = errors.New("the server has restarted or changed its leader, so keys could be missed: try again")

// An Ask runs a command on one connection, and returns the text of its reply. An error reply is a respclient.Error.
type Ask func(args ...string) (string, error)

// AskOn returns the Ask of a client.
func AskOn(conn *respclient.Client) Ask {
	return func(args ...string) (string, error) {
		v, err := conn.Do(args...)
		return v.String(), err
	}
}

// Leadership identifies the process that answers, and its place in replication. If it is equal before and after a scan, one process has
// served all of it. It is constant for a user who may not run INFO.
func (ask Ask) Leadership() (string, error) {
	text, err := ask("INFO")
	if err != nil && !Refused(err) {
		return "", err
	}
	info, id := reply.ParseInfo(text), ""
	// The last three show a change that has been reversed. master_replid would also change when the first replica connects.
	for _, field := range []string{"run_id", "role", "master_host", "master_port", "leader", "leader_since", "master_replid2",
		"link_full_syncs"} {
		id += info[field] + " "
	}
	if info["leader"] == "" && err == nil {
		return id, nil
	}
	if text, err = ask("CLUSTER", "TOPOLOGY"); err != nil && !Refused(err) { // leader_since has only seconds
		return "", err
	}
	list, _ := parseTopology([]byte(text)) // none after a refusal
	for _, s := range list {
		if len(list) == 1 || fmt.Sprint(s.Number) == info["shard"] {
			id += fmt.Sprint(s.Term)
		}
	}
	return id, nil
}

// Unchanged fails unless Leadership still returns before.
func (ask Ask) Unchanged(before string) error {
	now, err := ask.Leadership()
	if err == nil && now != before {
		return ErrLeaderChanged
	}
	return err
}

// UnderOneLeader calls scan, and fails if the server has changed its leader meanwhile.
func (ask Ask) UnderOneLeader(scan func() error) error {
	before, err := ask.Leadership()
	if err != nil {
		return err
	}
	if err := scan(); err != nil {
		return err
	}
	return ask.Unchanged(before)
}

// NoTouch keeps the connection's reads from changing the idle times and access counts by which keys are evicted. Redis before 7.2
// refuses that, and so may an ACL.
func (ask Ask) NoTouch() {
	_, _ = ask("CLIENT", "NO-TOUCH", "ON") // a lost connection fails the next command
}

// RaftLeader returns the leader's address if INFO is that of a follower in a Raft group, and otherwise "".
func RaftLeader(info reply.Info) string {
	if info["role"] != "slave" || info["leader"] == "" {
		return ""
	}
	return net.JoinHostPort(info["master_host"], info["master_port"])
}
