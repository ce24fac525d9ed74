package files

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"testing"
)

type recordingFile struct {
	io.ReadSeeker
	data                 []byte
	synced, mostUnsynced int
	syncErr              error
}

func (f *recordingFile) Write(b []byte) (int, error) {
	f.data = append(f.data, b...)
	f.mostUnsynced = max(f.mostUnsynced, len(f.data)-f.synced)
	return len(b), nil
}

func (f *recordingFile) Sync() error {
	f.synced = len(f.data)
	return f.syncErr
}

func TestPace(t *testing.T) {
	data := make([]byte, 5*syncEvery+7)
	rand.NewChaCha8([32]byte{}).Read(data)
	for _, size := range []int{1000, syncEvery, len(data)} {
		f := &recordingFile{}
		w := Pace(f)
		for from := 0; from < len(data); from += size {
			part := data[from:min(len(data), from+size)]
			if n, err := w.Write(part); n != len(part) || err != nil {
				t.Fatalf("Write of %d bytes = %d, %v", len(part), n, err)
			}
		}
		if !bytes.Equal(f.data, data) || f.mostUnsynced != syncEvery {
			t.Errorf("writes of %d: the file has %d of %d bytes, and up to %d were unsynced", size, len(f.data), len(data), f.mostUnsynced)
		}
	}
	full := errors.New("disk full")
	if n, err := Pace(&recordingFile{syncErr: full}).Write(data); n != syncEvery || !errors.Is(err, full) {
		t.Errorf("Write with a failing sync = %d, %v", n, err)
	}
}
