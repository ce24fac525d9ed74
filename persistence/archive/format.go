package archive

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/klauspost/compress/s2"

	"github.com/evald/evald/engine/storeformat"
	"github.com/evald/evald/persistence"
	"github.com/evald/evald/persistence/archive/bucket"
)

// An object is: magic, archive format u8, store format u8, its content as an S2 block, and a checksum u64 of its name and all that.
const (
	magic         = "evald archive\n"
	archiveFormat = 1
	objectHead    = len(magic) + 2
)

// Errors of reading an object.
var (
	ErrForeign = errors.New("foreign archive")
	ErrCorrupt = errors.New("corrupt archive")
)

func checksum(name string, data []byte) uint64 {
	h := xxhash.New()
	h.WriteString(name)
	h.Write(data)
	return h.Sum64()
}

func seal(name string, content []byte) []byte {
	data := make([]byte, objectHead+s2.MaxEncodedLen(len(content))+8)
	copy(data, magic)
	data[len(magic)], data[len(magic)+1] = archiveFormat, storeformat.Current
	data = data[:objectHead+len(s2.Encode(data[objectHead:], content))]
	return binary.BigEndian.AppendUint64(data, checksum(name, data))
}

// unseal returns the content of an object, and the store format of its writer.
func unseal(name string, data []byte) (content []byte, format int, err error) {
	end := len(data) - 8
	switch {
	case end >= objectHead && string(data[:len(magic)]) != magic:
		return nil, 0, fmt.Errorf("%w: evald has not written %s", ErrForeign, name)
	case end < objectHead || checksum(name, data[:end]) != binary.BigEndian.Uint64(data[end:]):
		return nil, 0, fmt.Errorf("%w: %s fails its checksum: it is damaged, or was copied from another name", ErrCorrupt, name)
	case data[len(magic)] != archiveFormat:
		return nil, 0, fmt.Errorf("%s has archive format %d: use a newer evald", name, data[len(magic)])
	}
	if content, err = s2.Decode(nil, data[objectHead:end]); err != nil {
		return nil, 0, fmt.Errorf("%w: %s: %w", ErrCorrupt, name, err)
	}
	return content, int(data[len(magic)+1]), nil
}

// getRows returns the content of an object that has rows.
func getRows(ctx context.Context, b bucket.Bucket, name string) ([]byte, error) {
	data, err := b.Get(ctx, name)
	if err != nil {
		return nil, err
	}
	content, format, err := unseal(name, data)
	if format > storeformat.Current {
		return nil, fmt.Errorf("%s has store format %d, and this program reads up to %d: use a newer evald",
			name, format, storeformat.Current)
	}
	return content, err
}

func getJSON(ctx context.Context, b bucket.Bucket, name string, v any) error {
	data, err := b.Get(ctx, name)
	if err != nil {
		return err
	}
	content, _, err := unseal(name, data)
	if err == nil && json.Unmarshal(content, v) != nil {
		return fmt.Errorf("%w: %s is malformed", ErrCorrupt, name)
	}
	return err
}

// A Stream describes the writer of a stream.
type Stream struct {
	Name    string `json:"-"`
	History string
	Shard   int
	Origins []string // identify the data set: a restored copy shares one of them
	Created int64
	NoSlots bool   // the shard owned none then
	Host    string // that began it
}

const (
	streamsDir     = "streams"
	checkpointsDir = "checkpoints"
	partsDir       = "parts"
	commitsDir     = "commits"
	eventsDir      = "events"
	headObject     = "head"
)

func (s *Stream) path(name string) string { return "data/" + s.Name + "/" + name }

// Head says that nothing was committed after a position, until Through.
type Head struct {
	persistence.Position
	Through   int64
	NoSlots   bool          // the shard owns none
	Owners    []int         // the shards that own slots
	Retention time.Duration // of the writer
	// IdleFor is set by an idle writer: unless it has stopped or lost the archive, it writes again within that time after Through.
	IdleFor time.Duration `json:",omitempty"`
}

func (h Head) segment() Segment {
	return Segment{After: h.Number, Last: h.Position, Through: h.Through}
}

// A Segment has the commits after one number, up to another. No later commit has a time before Through.
//
// Its content is the time of the position that it follows, u64, and then for each commit: number and length as varints, and rows.
type Segment struct {
	After   uint64
	Last    persistence.Position
	Through int64
}

const segmentName = "%016x-%016x-%016x-%016x"

func (s Segment) name() string {
	return fmt.Sprintf(segmentName, s.Last.Number, s.After, s.Last.Time, s.Through)
}

func parseSegment(name string) (s Segment, ok bool) {
	_, err := fmt.Sscanf(name, segmentName, &s.Last.Number, &s.After, &s.Last.Time, &s.Through)
	return s, err == nil && s.name() == name && s.After <= s.Last.Number
}

func appendCommit(dst []byte, number uint64, rows []byte) []byte {
	return append(binary.AppendUvarint(binary.AppendUvarint(dst, number), uint64(len(rows))), rows...)
}

// cutCommit returns the first commit of data. ok is false if there is no whole one.
func cutCommit(data []byte) (number uint64, rows, rest []byte, ok bool) {
	number, n := binary.Uvarint(data)
	if n <= 0 {
		return 0, nil, nil, false
	}
	size, m := binary.Uvarint(data[n:])
	if m <= 0 || size > uint64(len(data)-n-m) {
		return 0, nil, nil, false
	}
	data = data[n+m:]
	return number, data[:size], data[size:], true
}

// A Checkpoint is a copy of the store at a position. It has the state at the instant From.
type Checkpoint struct {
	persistence.Position
	From int64
	ID   uint64
}

const checkpointName = "%016x-%016x-%016x-%016x"

func (c Checkpoint) name() string { return fmt.Sprintf(checkpointName, c.Number, c.Time, c.From, c.ID) }

func (c Checkpoint) part(n int) string { return fmt.Sprintf("%s/%s.%06d", partsDir, c.name(), n) }

func parseCheckpoint(name string) (c Checkpoint, ok bool) {
	_, err := fmt.Sscanf(name, checkpointName, &c.Number, &c.Time, &c.From, &c.ID)
	return c, err == nil && c.name() == name
}

// A manifest lists the files of a checkpoint's store. Their parts are numbered through all files, in order.
type manifest struct {
	Taken int64
	Files []file
}

type file struct {
	Name  string
	Size  int64
	Parts int
}
