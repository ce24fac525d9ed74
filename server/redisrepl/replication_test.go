package redisrepl

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/wire/respclient"
)

func readAll(r io.Reader) []Unit {
	var b Batch
	for br := bufio.NewReader(r); b.readUnit(br) == nil; {
	}
	return b.Units
}

// A stream that is cut anywhere and resumed at the counted offset gives the same units, however its bytes arrive.
func FuzzStream(f *testing.F) {
	var valid []byte
	for _, args := range [][]string{{"SET", "k", ""}, {"PING"}, {"MULTI"}, {"INCR", "a\r\n"}, {"DEL", "b"}, {"exec"}} {
		valid = respclient.AppendCommand(valid, args...)
	}
	if units := readAll(bytes.NewReader(valid)); len(units) != 3 || len(units[2].Commands) != 2 {
		f.Fatalf("got %v", units)
	}
	for cut := range valid {
		f.Add(valid, uint(cut))
	}
	f.Add([]byte("*2147483647\r\n$2147483647\r\nx"), uint(3))
	f.Add([]byte("*0\r\n*1\r\n$-1\r\n"), uint(3))
	f.Fuzz(func(t *testing.T, data []byte, cut uint) {
		units := readAll(iotest.OneByteReader(bytes.NewReader(data[:cut%uint(len(data)+1)])))
		var offset int64
		for _, u := range units {
			offset += u.Bytes
		}
		units = append(units, readAll(bytes.NewReader(data[offset:]))...)
		if want := readAll(bytes.NewReader(data)); fmt.Sprint(units) != fmt.Sprint(want) {
			t.Fatalf("got %v, want %v", units, want)
		}
	})
}

func FuzzSnapshotFraming(f *testing.F) {
	const mark = "f123456789012345678901234567890123456789"
	f.Add("REDIS" + mark[:39])
	f.Add("$-1\r\n")
	f.Add("\n$EOF:short\r\n")
	f.Fuzz(func(t *testing.T, file string) {
		_ = CopySnapshot(io.Discard, bufio.NewReader(strings.NewReader(file))) // as a frame, it must only not panic
		file = strings.ReplaceAll(file, mark, "-")
		for _, frame := range []string{fmt.Sprintf("\n\n$%d\r\n%s", len(file), file), "$EOF:" + mark + "\r\n" + file + mark} {
			var got strings.Builder
			r := bufio.NewReaderSize(iotest.HalfReader(strings.NewReader(frame+"stream")), 64)
			err := CopySnapshot(&got, r)
			if rest, _ := io.ReadAll(r); err != nil || got.String() != file || string(rest) != "stream" {
				t.Fatalf("%q: got %q, then %q: %v", frame, got.String(), rest, err)
			}
			if CopySnapshot(io.Discard, bufio.NewReader(strings.NewReader(frame[:len(frame)-1]))) == nil {
				t.Fatalf("%q passes without its last byte", frame)
			}
		}
	})
}

func randomBytes(n int) []byte {
	data := make([]byte, n)
	rand.NewChaCha8([32]byte{}).Read(data)
	return data
}

func TestSpoolDrainsWithoutAReader(t *testing.T) {
	data := randomBytes(1 << 20)
	r, w := io.Pipe()
	s, err := newSpool(r, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer s.file.Close()
	w.Write(data[:500_000])
	go func() { w.Write(data[500_000:]); w.Close() }()
	if got, err := io.ReadAll(s); err != nil || !bytes.Equal(got, data) {
		t.Errorf("got %d bytes: %v", len(got), err)
	}
}

func TestBacklogKeepsWhatIsUnread(t *testing.T) {
	data, rng := randomBytes(4<<20), rand.New(rand.NewPCG(1, 2))
	b := Backlog{Start: 7, End: 7}
	for read := b.Start; b.End < 3<<20; {
		b.Append(data[b.End:][:(1+rng.IntN(5))*chunkSize/4])
		got := b.Slice(read, b.End)
		if len(got) == 0 || !bytes.HasPrefix(data[read:], got) {
			t.Fatalf("wrong bytes at %d", read)
		}
		read += int64(len(got))
		b.Trim(read)
		if read-b.Start >= chunkSize {
			t.Fatalf("at %d it still starts at %d", read, b.Start)
		}
	}
}

func TestWatermark(t *testing.T) {
	var w Watermark
	w.Add(2, 10)
	w.Add(2, 20)
	w.Add(4, 30)
	var got []int64
	for turn := range uint64(5) {
		w.Advance(turn)
		got = append(got, w.Durable)
	}
	if !reflect.DeepEqual(got, []int64{0, 0, 20, 20, 30}) {
		t.Errorf("got %v", got)
	}
}

func TestStreamDoesNotAllocate(t *testing.T) {
	ks := engine.New(engine.Options{Random: func() uint64 { return 0 }})
	ks.Begin(true)
	ks.DB(0).SetString([]byte("k"), []byte("12"), 99)
	feed, e, wire := ks.NewFeed(), NewEncoder(), new(bytes.Buffer)
	r, b := bufio.NewReader(wire), new(Batch)
	allocs := testing.AllocsPerRun(1000, func() {
		feed.Read(0)
		e.Begin(feed)
		wire.Write(e.Finish())
		b.readUnit(r)
	})
	if got := fmt.Sprintf("%s", b.Units[1].Commands); allocs != 0 || got != "[[SET k 12 PXAT 99]]" {
		t.Errorf("%v allocations for %s", allocs, got)
	}
}
