package certs

// Reloading certificates when their files change. A watcher has a goroutine of its own, and shares only InForce with the others.
//
// It polls the contents by path. So it does not matter how a file was replaced: in place, by a rename or by swapping a symbolic
// link anywhere in the path, as Kubernetes does. Sizes and modification times are not trusted.

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/evald/evald/internal/textfile"
)

const pollInterval = time.Second

type digest [sha256.Size]byte

// source is what a Loaded was made of.
type source struct {
	settings Settings
	node     bool
	digest   digest // of the files
}

// Watch reloads the active certificates when the contents of their files change, until stop is called. It follows Set to other
// files. If the new files are invalid, it logs that once, keeps the active certificates and tries again.
func (f *InForce) Watch(log *slog.Logger) (stop func()) {
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		w := watcher{active: f, log: log}
		ticker := time.NewTicker(pollInterval)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				w.poll()
			case <-ctx.Done():
				return
			}
		}
	}()
	return stop // it does not wait, because a read can hang on a network file system
}

type watcher struct {
	active   *InForce
	log      *slog.Logger
	previous digest // of the files at the last poll
	reported bool   // the log has the error of these files
}

// poll loads changed files once two polls in a row have seen the same contents. A writer that is between two files, or between two
// certificates of a chain, thus causes neither an error nor a partial load.
func (w *watcher) poll() {
	current := w.active.Loaded()
	if current == nil || current.source == nil {
		return
	}
	files := scan(current.source.settings)
	if files.digest != w.previous {
		w.previous, w.reported = files.digest, false
		return
	}
	if files.digest == current.source.digest {
		return
	}
	var next *Loaded
	err := files.problem
	if err == nil {
		next, err = Load(current.source.settings, current.source.node)
	}
	if err == nil {
		err = next.CanReplace(current)
	}
	switch {
	case scan(current.source.settings).digest != files.digest: // they have changed again during the load
	case err != nil:
		if !w.reported {
			w.log.Error("The TLS files have changed but are invalid, keeping the current certificates", "error", err)
		}
		w.reported = true
	case w.active.loaded.CompareAndSwap(current, next): // else CONFIG SET or SIGHUP was faster
		w.log.Info("Loaded the changed TLS certificates", "subject", next.Server.Subject.String(),
			"end", next.Server.NotAfter.Format(time.DateTime))
	}
}

// contents describes the files of some Settings at one time.
type contents struct {
	digest  digest
	problem error // a reason not to reload them that Load would miss
}

var (
	errTruncated = errors.New("the last PEM block is incomplete")
	errIrregular = errors.New("only regular files are reloaded")
)

// scan reads the files that Load would read.
func scan(s Settings) (c contents) {
	hash := sha256.New()
	add := func(path string) {
		text, err := readRegular(path)
		fmt.Fprintf(hash, "%q %v %x\n", path, err, sha256.Sum256(text))
		if err == nil && isTruncated(text) {
			err = errTruncated
		}
		if c.problem == nil && (err == errTruncated || err == errIrregular) {
			c.problem = fmt.Errorf("%s: %w", path, err)
		}
	}
	paths := []string{s.CertFile, s.KeyFile, s.CAFile}
	if s.ClientCertFile != "" {
		paths = append(paths, s.ClientCertFile, s.ClientKeyFile)
	}
	for _, path := range paths {
		if path != "" {
			add(path)
		}
	}
	if s.CADir != "" {
		entries, _ := os.ReadDir(s.CADir) // Load reports an error
		for _, e := range entries {
			path := filepath.Join(s.CADir, e.Name())
			if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
				add(path)
			}
		}
	}
	hash.Sum(c.digest[:0])
	return c
}

// readRegular does not open a pipe, because that could block, or take what Load must read.
func readRegular(path string) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, errIrregular
	}
	return textfile.ReadFile(path)
}

// isTruncated reports whether a file ends inside a PEM block. encoding/pem skips such a block, so a half-written chain or CA bundle
// would load without its last certificates.
func isTruncated(text []byte) bool {
	return bytes.LastIndex(text, []byte("-----BEGIN")) > bytes.LastIndex(text, []byte("-----END")) ||
		bytes.Contains(text, []byte("-----BEGIN")) && endsInMarker(text)
}

// endsInMarker reports whether the last line is only the start of a BEGIN or END line.
func endsInMarker(text []byte) bool {
	line := bytes.TrimSpace(text[bytes.LastIndexByte(text, '\n')+1:])
	return bytes.HasPrefix(line, []byte("-")) && bytes.Count(line, []byte("-----")) < 2
}
