package transfer

// This file asks one server for a snapshot, as a replica does, but without the stream of writes that would follow.

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"
	"time"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/tcpconn"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/server/redisrepl"
)

// ErrNoSnapshot wraps the reason why a server gives no snapshot to this client, now or later. SCAN is then the only way to copy it.
var ErrNoSnapshot = errors.New("PSYNC was refused")

// syncSilence is how long a server may send nothing. While it prepares a snapshot, it sends an empty line every second.
const syncSilence = time.Minute

// temporary matches the errors of a server that could give a snapshot later. They are no reason to settle for SCAN.
var temporary = regexp.MustCompile(`^(NOMASTERLINK|LOADING|BUSY|MASTERDOWN|CLUSTERDOWN|TRYAGAIN|MISCONF|NOAUTH|OOM) |` +
	`BGSAVE|background save|Raft leader|full sync`)

// A FullSync is the request for one snapshot: NewFullSync, Begin and Save, in that order.
type FullSync struct {
	conn       net.Conn
	in         *bufio.Reader
	replicates bool   // the server is known to speak the replication protocol
	warn       func() // of a Sentinel, once the server lists this client; may be nil
}

// NewFullSync prepares a connection, which the caller closes. evald says that the server is known to be one. If a Sentinel could take
// the connection for a replica, log gets the command that removes it.
func NewFullSync(conn net.Conn, evald bool, log io.Writer) (*FullSync, error) {
	conn = tcpconn.WithProgress(conn, syncSilence)
	s, c := &FullSync{conn: conn, in: bufio.NewReaderSize(conn, 64<<10), replicates: evald}, respclient.New(conn)
	var lost error
	accepts := func(args ...string) bool {
		_, err := c.Do(append([]string{"REPLCONF"}, args...)...)
		if !remote.Refused(err) {
			lost = cmp.Or(lost, err)
		}
		return err == nil
	}
	accepts("capa", "eof", "capa", "evald") // Redis then needs no file of its own, and evald sends all libraries
	accepts("version", "9.0.0")             // or Valkey cannot send expiring fields
	if accepts("rdb-only", "1") {           // the server buffers no writes for this client, so no output limit ends a long transfer
		s.replicates = true
	}
	// INFO lists this client as a replica, and a Sentinel remembers each for ever, unless its address is invalid. Other readers of INFO
	// may not expect such an address, so it is only given if a Sentinel may be there.
	hello, err := c.Do("PUBSUB", "CHANNELS", "__sentinel__:hello")
	if watched := err != nil || len(hello.Array()) > 0; watched && !accepts("listening-port", "-1") && !accepts("ip-address", "") {
		s.warn = func() {
			fmt.Fprintf(log, "warning: a Sentinel that watches %s may now list a dead replica with port 0. To remove it, "+
				"send SENTINEL RESET * to each Sentinel, 30 s apart\n", s.conn.RemoteAddr())
		}
	}
	if lost != nil {
		return nil, s.failure(lost)
	}
	return s, nil
}

// failure classifies an error that has come instead of a reply. A proxy closes the connection at a command that it does not know. If the
// server has died instead, SCAN fails too.
func (s *FullSync) failure(err error) error {
	if timeout := net.Error(nil); s.replicates || errors.As(err, &timeout) && timeout.Timeout() {
		return fmt.Errorf("ask for a snapshot: %w", err)
	}
	return fmt.Errorf("%w: %w", ErrNoSnapshot, err)
}

// Begin returns when the server has taken the snapshot, with its position in the replication stream.
func (s *FullSync) Begin() (at redisrepl.Position, err error) {
	_, err = s.conn.Write(respclient.AppendCommand(nil, "PSYNC", "?", "-1"))
	line, waited := "", false
	for err == nil && line == "" {
		line, err = s.in.ReadString('\n')
		line = strings.TrimSpace(line)
		waited = waited || err == nil && line == ""
	}
	reason, refused := strings.CutPrefix(line, "-")
	if s.warn != nil && (waited || !refused && err == nil) {
		s.warn()
	}
	switch {
	case err != nil && waited:
		return at, fmt.Errorf("wait for the snapshot: %w", err)
	case err != nil:
		return at, s.failure(err)
	case refused && !waited && !temporary.MatchString(reason):
		return at, fmt.Errorf("%w: %.200s", ErrNoSnapshot, reason)
	}
	if _, err := fmt.Sscanf(line, "+FULLRESYNC %s %d", &at.ID, &at.Offset); err != nil {
		return at, fmt.Errorf("ask for a snapshot: %.200s", reason)
	}
	return at, nil
}

// Save writes the snapshot, an RDB file. It fails unless all of it arrives. w should be fast: Redis keeps its fork until then.
func (s *FullSync) Save(w io.Writer) error {
	if err := redisrepl.CopySnapshot(w, s.in); err != nil {
		return fmt.Errorf("receive the snapshot: %w", err)
	}
	return nil
}
