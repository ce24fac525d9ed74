// Package aof converts the append-only files of Redis and Valkey to an RDB file. It replays them into a keyspace of its
// own, so it needs as much memory as the data.
package aof

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/cli/transfer"
	"github.com/evald/evald/engine/attribute"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/compressed"
	"github.com/evald/evald/internal/textfile"
	"github.com/evald/evald/internal/wire/reply"
)

// Convert writes to dst the data of an AOF directory, its manifest, or a single file of Redis 6 or earlier. For each key
// that it leaves out it calls unsupported, whose error stops it. The modules run the commands of the source's, and are not written.
func Convert(ctx context.Context, path string, dst io.ReadWriteSeeker, modules transfer.Modules,
	unsupported func(db int, key []byte, why error) error) error {
	files, err := parts(path)
	if err != nil {
		return err
	}
	r := newReplayer(ctx)
	if err := r.deploy(modules); err != nil {
		return fmt.Errorf("load the modules: %w", err)
	}
	for _, name := range files {
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		err = r.file(f)
		f.Close()
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	if err := r.dropPlaceholders(unsupported); err != nil {
		return err
	}
	w := rdb.NewFileWriter(dst)
	if len(r.skipped) > 0 {
		w.Aux(rdb.AuxSkipped, strings.Join(r.skipped, ","))
	}
	libraries, err := rdb.DecodeFunctions(r.scripts.DumpLibraries(attribute.Redis))
	libraries = slices.DeleteFunc(libraries, func(source []byte) bool { return slices.Contains(modules.Sources, string(source)) })
	err = errors.Join(err, w.Functions(new(rdb.Writer).Functions(slices.Values(libraries))), r.call.KS.WriteRDB(w))
	if err == nil {
		_, err = w.Close()
	}
	return err
}

// parts returns the files to replay, in order.
func parts(path string) ([]string, error) {
	if name := strings.TrimSuffix(path, ".gz"); strings.HasSuffix(name, ".incr.aof") || strings.HasSuffix(name, ".base.aof") {
		return nil, fmt.Errorf("%s holds only a part of the data: name its directory", path)
	}
	if entries, err := os.ReadDir(path); err == nil {
		entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool {
			return !isManifest(e.Name()) || strings.HasPrefix(e.Name(), "temp-")
		})
		if len(entries) != 1 {
			return nil, fmt.Errorf("%s is a directory with %d AOF manifests: name an RDB file or one manifest", path, len(entries))
		}
		path = filepath.Join(path, entries[0].Name())
	}
	if !isManifest(path) {
		return []string{path}, nil
	}
	text, err := textfile.ReadFile(path)
	if err != nil {
		return nil, err
	}
	names, err := parseManifest(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	for i, name := range names {
		names[i] = filepath.Join(filepath.Dir(path), name)
	}
	return names, nil
}

// isManifest includes a compressed one, so that reading it names the cause.
func isManifest(name string) bool {
	return strings.HasSuffix(strings.TrimSuffix(name, ".gz"), ".manifest")
}

// parseManifest returns the base file, if there is one, and the incremental files.
func parseManifest(text string) ([]string, error) {
	var names []string
	hasBase, lastSeq := false, 0
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		words, err := reply.Words(line)
		fields, count := map[string]string{}, len(words)
		for ; len(words) > 1; words = words[2:] {
			fields[strings.ToLower(words[0])] = words[1]
		}
		name := fields["file"]
		seq, _ := strconv.Atoi(fields["seq"])
		valid := err == nil && count == 2*len(fields) && filepath.IsLocal(name) && !slices.Contains(names, name)
		switch kind := fields["type"]; {
		case valid && kind == "h": // replaced by a rewrite
		case valid && kind == "b" && !hasBase:
			names, hasBase = slices.Insert(names, 0, name), true
		case valid && kind == "i" && seq > lastSeq:
			names, lastSeq = append(names, name), seq
		default:
			return nil, fmt.Errorf("line %d is corrupt, repeated or out of order: %.80q", i+1, line)
		}
	}
	if len(names) == 0 {
		return nil, errors.New("the manifest names no file")
	}
	return names, nil
}

var errTruncated = errors.New("the file ends inside a command or transaction; redis-check-aof --fix cuts that off")

// file replays an RDB file, commands, or the one followed by the other.
func (r *replayer) file(f io.ReadSeeker) error {
	in := bufio.NewReaderSize(compressed.NewReader(f), 64<<10)
	if first, err := in.Peek(1); err != nil && err != io.EOF {
		return err
	} else if err == nil && (first[0] == 'R' || first[0] == 'V') {
		base := rdb.NewFileReader(in)
		base.Preamble = true
		if err := r.load(base); err != nil {
			return err
		}
		if _, err := f.Seek(0, io.SeekStart); err != nil { // base has read ahead
			return err
		}
		in = bufio.NewReaderSize(compressed.NewReader(f), 64<<10)
		if _, err := io.CopyN(io.Discard, in, base.Offset()); err != nil {
			return err
		}
	}
	r.call.DB = r.call.KS.DB(0)
	for n := 1; ; n++ {
		args, err := readCommand(in)
		switch {
		case err == io.EOF && !r.inMulti:
			return nil
		case err == io.EOF || errors.Is(err, io.ErrUnexpectedEOF):
			return errTruncated
		case err != nil:
			return fmt.Errorf("command %d: %w", n, err)
		}
		if err := r.replay(args); err != nil {
			return fmt.Errorf("command %d, %.64q: %w", n, args[:min(2, len(args))], err)
		}
	}
}

// readCommand skips annotations. It returns io.EOF only between commands.
func readCommand(in *bufio.Reader) (args [][]byte, err error) {
	for {
		first, err := in.Peek(1)
		if err != nil {
			return nil, err
		}
		if first[0] != '#' {
			break
		}
		if _, err := in.ReadSlice('\n'); err != nil { // a timestamp
			return nil, reply.Truncated(err)
		}
	}
	args, _, err = new(reply.Commands).Read(in)
	if readFailed := new(os.PathError); err != nil && !errors.As(err, &readFailed) {
		err = fmt.Errorf("the file is corrupt: %w", err)
	}
	return args, err
}
