package migrate

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/engine/stream"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
)

// The script takes its recorded path only if the field's TTL and the entry's idle time are as they were years ago.
func TestReplayOfAnOldSnapshot(t *testing.T) {
	const start = 1_700_000_000
	const check = "local idle = redis.call('XPENDING', 's', 'g', '-', '+', 1)[1][3] " +
		"if redis.call('HGET', 'h', 'f') and idle < 3600000 then redis.call('INCR', 'fresh') end"
	dir, bin := t.TempDir(), proctest.Build(t)
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("recording.json", `{"format": 1, "snapshot": true, "exact": true}`)
	f, err := os.Create(filepath.Join(dir, "snapshot.rdb"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	s := stream.New()
	g, _ := s.CreateGroup([]byte("g"), stream.ID{}, 0)
	c, _ := g.CreateConsumer([]byte("c"), start*1000)
	g.SetPending(stream.Pending{ID: stream.ID{Ms: 1}, Consumer: c, Time: start * 1000, Count: 1})
	fields := []rdb.Field{{Name: []byte("f"), ExpireAt: (start + 3600) * 1000}, {Name: []byte("g")}}
	w := rdb.NewFileWriter(f)
	w.SelectDB(0, 2, 0)
	w.Key([]byte("h"), 0, new(rdb.Writer).HashExpiring(len(fields), slices.Values(fields)))
	w.Key([]byte("s"), 0, new(rdb.Writer).Stream(s))
	if _, err := w.Close(); err != nil {
		t.Fatal(err)
	}
	write("traffic.log", strings.ReplaceAll(`@ [0 127.0.0.1:1] "EVAL" "`+check+`" "0"
@ [0 lua] "XPENDING" "s" "g" "-" "+" "1"
@ [0 lua] "HGET" "h" "f"
@ [0 lua] "INCR" "fresh"
`, "@", strconv.Itoa(start)+".000000"))
	proctest.Tool(t, bin, `\(100%\) issued`, "verify", "--recording", dir)
	for _, addr := range []string{proctest.Start(t, bin), redistest.Redis88.Start(t)} {
		proctest.Tool(t, bin, `\(100%\) issued`, "verify", "--recording", dir, "--addr", addr)
	}
}
