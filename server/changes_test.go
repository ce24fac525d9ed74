package server

import (
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/tests/testutil/corpus"
)

// TestChanges compares how much each command adds to rdb_changes_since_last_save. testdata/changes.txt has these numbers in place of the
// commands' replies.
func TestChanges(t *testing.T) {
	f, err := corpus.Read("testdata/changes.txt")
	if err != nil {
		t.Fatal(err)
	}
	f.Record(t, false, func(redis func() (net.Conn, error), _ bool) corpus.Target {
		return counting{remoteTarget(t, redis)}
	})
	f.Test(t, counting{remoteTarget(t, pipes(startServer(t, nil)))}, false)
}

// counting is a target that replies by how many changes a command has made.
type counting struct{ *corpus.Remote }

// Do implements corpus.Target.
func (c counting) Do(client string, args []string) ([]reply.Value, error) {
	before, err := c.changes()
	if err != nil {
		return nil, err
	}
	v, err := c.Remote.Do(client, args)
	if err != nil || len(v) == 0 || v[0].Kind == '-' {
		return v, err
	}
	after, err := c.changes()
	return []reply.Value{{Kind: ':', Text: strconv.Itoa(after - before)}}, err
}

// changes asks over a connection of its own.
func (c counting) changes() (int, error) {
	v, err := c.Remote.Do("c9", []string{"INFO", "persistence"})
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(v[0].Text, "rdb_changes_since_last_save:")
	digits, _, _ := strings.Cut(rest, "\r\n")
	return strconv.Atoi(digits)
}
