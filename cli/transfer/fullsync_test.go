package transfer

import (
	"bufio"
	"errors"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/evald/evald/internal/wire/reply"
)

// syncFrom asks a scripted server, which closes the connection after PSYNC, or in place of an empty reply.
func syncFrom(replconf, psync string) (snapshot, log string, err error) {
	ours, theirs := net.Pipe()
	defer ours.Close()
	go func() {
		defer theirs.Close()
		for in := bufio.NewReader(theirs); replconf != ""; {
			v, err := reply.Read(in)
			if err != nil {
				return
			}
			name := v.Elems[0].Text
			io.WriteString(theirs, map[string]string{"REPLCONF": replconf, "PUBSUB": "*1\r\n$1\r\nx\r\n", "PSYNC": psync}[name])
			if name == "PSYNC" {
				return
			}
		}
	}()
	var file, warnings strings.Builder
	s, err := NewFullSync(ours, false, &warnings)
	if err == nil {
		_, err = s.Begin()
	}
	if err == nil {
		err = s.Save(&file)
	}
	return file.String(), warnings.String(), err
}

func TestOnlyARefusalAllowsScan(t *testing.T) {
	const ok, denied, begun = "+OK\r\n", "-NOPERM no\r\n", "\n+FULLRESYNC id 7\r\n"
	mark := strings.Repeat("m", 40)
	for _, c := range []struct{ replconf, psync, want string }{
		{ok, begun + "$3\r\nrdb", "rdb"},
		{ok, begun + "$EOF:" + mark + "\r\nrdb" + mark, "rdb"},
		{denied, begun + "$3\r\nrdb", "rdb, Sentinel"},
		{denied, denied, "scan"},
		{ok, "-ERR unknown command 'PSYNC'\r\n", "scan"},
		{"", "", "scan"},
		{ok, "", "failure"},
		{ok, "-NOMASTERLINK not now\r\n", "failure"},
		{ok, "-LOADING not yet\r\n", "failure"},
		{ok, "\n-ERR the fork has failed\r\n", "failure"},
		{ok, begun + "$4\r\nrdb", "failure"},
		{ok, begun + "$EOF:" + mark + "\r\nrdb" + mark[1:], "failure"},
	} {
		got, log, err := syncFrom(c.replconf, c.psync)
		if errors.Is(err, ErrNoSnapshot) {
			got = "scan"
		} else if err != nil {
			got = "failure"
		}
		if strings.Contains(log, "SENTINEL RESET") {
			got += ", Sentinel"
		}
		if got != c.want {
			t.Errorf("REPLCONF %q, PSYNC %q: %s (%v), want %s", c.replconf, c.psync, got, err, c.want)
		}
	}
}
