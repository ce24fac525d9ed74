package app

// This file starts continuous archiving.

import (
	"errors"
	"log/slog"
	"net/url"
	"path/filepath"
	"strings"
	"time"

	"github.com/evald/evald/persistence"
	"github.com/evald/evald/persistence/archive"
	"github.com/evald/evald/persistence/archive/bucket"
	"github.com/evald/evald/server"
	"github.com/evald/evald/server/config"
)

// openArchive returns nil if archive-url is not set. dir has the store. The caller closes the archiver after the store.
func openArchive(start *config.Table, dir string, durable bool, log *slog.Logger) (*archive.Archiver, error) {
	v := &start.Archive
	if v.URL == "" {
		return nil, nil
	}
	o := bucket.Configure(v.URL, func(name string) string { return start.Find(name).Value.String() })
	o.Warn = func(err error) { log.Warn("The archive keeps its previous S3 credentials", "error", err) }
	b, err := bucket.Open(o)
	if err != nil {
		return nil, err
	}
	if !durable {
		return nil, errors.New("this server keeps nothing on disk, so it has nothing to archive")
	}
	var path string
	if u, _ := url.Parse(v.URL); u.Scheme == "file" { // Open has parsed it
		path = filepath.Clean(u.Path)
		if rel, err := filepath.Rel(start.Dir, u.Path); err == nil && filepath.IsLocal(rel) {
			return nil, errors.New("the archive must be outside the data directory")
		}
	}
	return archive.Start(archive.Options{Bucket: b, Path: path, Dir: dir, NodeDir: start.Dir, BufferBytes: v.BufferSize, Log: log,
		CheckpointEvery: time.Duration(v.Interval) * time.Second, Retention: time.Duration(v.Retention) * time.Second}), nil
}

// tapOf returns what takes the commits of a server's store, or nil.
func tapOf(so *server.Options) persistence.Tap {
	if a, ok := so.Archive.(*archive.Archiver); ok {
		return a.Tap()
	}
	return nil
}

// readConfig returns the parameters in a configuration file.
func readConfig(file string) (map[string]string, error) {
	settings, err := config.ReadFile(file)
	values := map[string]string{}
	for _, s := range settings {
		values[s.Name] = strings.Join(s.Words, " ")
	}
	return values, err
}
