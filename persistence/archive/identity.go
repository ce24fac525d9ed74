package archive

// Which stream a store writes.

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/evald/evald/internal/files"
	"github.com/evald/evald/persistence/archive/host"
)

// idFile identifies a store that is not replicated. It is in the store's directory, where no checkpoint copies it, and it
// names that directory's inode, so that a copy by cp or rsync is another store.
const idFile = "archive.id"

func storeID(dir string) (string, error) {
	dir = filepath.Join(dir, "store")
	info, err := os.Stat(dir)
	if err != nil {
		return "", err
	}
	path, inode := filepath.Join(dir, idFile), fmt.Sprint(info.Sys().(*syscall.Stat_t).Ino, " ")
	if text, _ := os.ReadFile(path); strings.HasPrefix(string(text), inode) {
		return string(text), nil
	}
	id := inode + rand.Text() + "\n"
	return id, files.Replace(path, func(f *os.File) error {
		_, err := f.WriteString(id)
		return err
	})
}

// short hides an id: the origin of a store seeds the checksums of its WAL.
func short(id any) string {
	sum := sha256.Sum256(fmt.Append(nil, id))
	return fmt.Sprintf("%x", sum[:6])
}

// A family is the streams of one store. It begins another generation when the store has lost commits that the archive has.
type family struct {
	prefix   string
	template Stream
}

func (a *Archiver) family(p host.Progress) (f family, err error) {
	id := p.Group
	if id == "" {
		if id, err = storeID(a.Dir); err != nil {
			return f, err
		}
	}
	f.prefix, f.template = short(id), Stream{Shard: p.Shard}
	f.template.Host, _ = os.Hostname()
	if _, origin := a.commits.newest(); p.Shard <= 0 {
		f.template.Origins = []string{short(origin)}
	}
	if p.Shard != host.Unsharded {
		f.template.History, f.template.Origins = short(p.Incarnation), append(f.template.Origins, short(p.Cluster))
		f.prefix = fmt.Sprintf("%s-shard%d-%s", f.template.History, p.Shard, f.prefix)
	}
	return f, nil
}

func (f *family) stream(generation int, p host.Progress, m mark) Stream {
	s := f.template
	s.Name, s.Created, s.NoSlots = f.prefix, m.time, p.Slots == 0
	if generation > 1 {
		s.Name += "." + strconv.Itoa(generation)
	}
	if s.History == "" {
		s.History = s.Name
	}
	return s
}

// find returns the family's newest stream and its generation, which is 0 if the archive has none. It refuses the archive of
// other data: after a disk was lost, the history of an empty server must not pass for the newest one.
func (a *Archiver) find(ctx context.Context, f *family) (own Stream, generation int, err error) {
	streams, err := readStreams(ctx, a.Bucket)
	related := len(streams) == 0
	if err == nil && related {
		err = a.mayCreate()
	}
	for _, s := range streams {
		related = related || slices.ContainsFunc(s.Origins, func(o string) bool { return slices.Contains(f.template.Origins, o) })
		prefix, suffix, _ := strings.Cut(s.Name, ".")
		if n, _ := strconv.Atoi(suffix); prefix == f.prefix && max(n, 1) > generation {
			own, generation = s, max(n, 1)
		}
	}
	if err == nil && !related {
		err = fmt.Errorf("%w: it has the history of other data, from %s. Restore this server from it, or set another archive-url",
			ErrForeign, streams[0].Host)
	}
	return own, generation, err
}
