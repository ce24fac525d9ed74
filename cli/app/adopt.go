package app

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/evald/evald/cli"
	"github.com/evald/evald/internal/files"
	"github.com/evald/evald/persistence"
	"github.com/evald/evald/server"
	"github.com/evald/evald/server/config"
)

// This file takes over the data of a redis-server whose directory evald gets.

// unfinished is the folder in which the data of Redis become a store. It gets its own name when it is complete.
const unfinished = "from-redis"

// planRDB decides whether the server keeps dbfilename up to date, and logs the data in its directory that it will not load.
func planRDB(o cli.ServeOptions, so *server.Options, start *config.Table) {
	file := filepath.Join(so.Dir, start.DBFilename)
	info, err := os.Stat(file)
	exists := err == nil && info.Mode().IsRegular() && info.Size() > 0
	wanted := exists || start.Find("dbfilename").Given
	ignored := ""
	switch {
	case o.InMemory:
		so.NoSave = "the server was started with --in-memory"
		ignored = "--in-memory neither reads nor writes it"
	case o.Cluster != "":
		ignored = "a cluster node neither reads nor writes it; use evald import and evald export"
	default:
		so.RDBFile = start.DBFilename != "" && (o.AsRedis || wanted || so.OpenStore == nil)
		if so.OpenStore == nil && !so.RDBFile {
			so.NoSave = "dbfilename is empty"
		}
		if exists && so.OpenStore != nil && persistence.Exists(so.Dir) {
			ignored = "the store takes precedence, and the next save overwrites the file; to start from the file, move store/ away"
		}
	}
	if wanted && ignored != "" {
		so.Log.Warn("Not loading the RDB file: "+ignored, "file", file)
	}
	if so.OpenStore == nil && persistence.Exists(so.Dir) {
		so.Log.Warn("Not loading the store: this server runs in memory; start it with appendonly yes to use the store", "dir", so.Dir)
	}
}

// adopt makes a store of Redis's RDB file or AOF if the data directory has none yet. Otherwise a server that takes the place of
// redis-server would come up empty. The file stays. Of shards, only the first can take it; another would overwrite it with SAVE.
func adopt(ctx context.Context, so server.Options, start *config.Table, first bool) error {
	file := filepath.Join(so.Dir, start.DBFilename)
	if persistence.Exists(so.Dir) {
		return nil
	}
	if log := redisLog(so.Dir, start); log != "" {
		if !start.AppendOnly || !start.Find("appendonly").Given { // Redis would ignore the log, which may be stale
			return fmt.Errorf("%s has Redis data that would be ignored. Set appendonly yes to load it. If Redis has run "+
				"CONFIG SET appendonly no since, move it away to load %s", log, file)
		}
		file = log
	}
	switch info, err := os.Stat(file); {
	case errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0 && !info.IsDir():
		return nil
	case err != nil:
		return fmt.Errorf("import the RDB file: %w", err)
	case !first:
		return fmt.Errorf("only shard 0 loads Redis data: move %s away, and use evald import", file)
	}
	dir := filepath.Join(so.Dir, unfinished)
	err := os.RemoveAll(dir)
	if err == nil {
		err = os.Mkdir(dir, files.PrivateDir) // nobody else reaches the socket in it
	}
	if err != nil {
		return fmt.Errorf("import the RDB file: %w", err)
	}
	so.Log.Info("Importing Redis data", "file", file)
	if err := importInto(ctx, dir, file, so, start); err != nil {
		return fmt.Errorf("cannot import the Redis data: %w. Repair the file or move it away", err)
	}
	if err := persistence.Move(dir, so.Dir); err != nil {
		return fmt.Errorf("import the RDB file: %w", err)
	}
	return nil
}

// redisLog returns where the append-only log of a redis-server is, or "" if there is none. Since Redis 7 it is a folder.
func redisLog(dir string, start *config.Table) string {
	folder := filepath.Join(dir, start.Find("appenddirname").Value.String())
	if parts, _ := filepath.Glob(filepath.Join(folder, "*.manifest")); len(parts) > 0 {
		return folder
	}
	file := filepath.Join(dir, start.Find("appendfilename").Value.String())
	if info, err := os.Stat(file); err == nil && info.Mode().IsRegular() && info.Size() > 0 {
		return file
	}
	return ""
}

// encoding matches the parameters that decide in which form a value is kept.
var encoding = regexp.MustCompile(`^(hash|set|zset|list)-max-|^stream-node-|^hll-`)

// importInto copies an RDB file into a store of its own, by a server that nobody else can reach. No value is too large for it:
// redis-server has taken them all. dir is the folder unfinished of the working directory.
func importInto(ctx context.Context, dir, file string, so server.Options, start *config.Table) error {
	const socket = unfinished + "/socket" // the whole path could be too long for one
	parameters := map[string]string{"appendfsync": "no", "max-unit-bytes": "0",
		"proto-max-bulk-len": "1000gb", "client-query-buffer-limit": "1000gb",
		"repl-protect-replicas": "no"} // the store is not new: it continues the data of Redis, whose replicas may follow it
	for _, p := range start.All() {
		if p.Name == "databases" || encoding.MatchString(p.Name) {
			parameters[p.Name] = p.Value.String()
		}
	}
	s, err := server.New(server.Options{
		Addr: "none", UnixSocket: socket, Dir: dir, OpenStore: so.OpenStore, Config: parameters, Arguments: so.ModuleLines(),
	})
	if err != nil {
		return err
	}
	s.Start()
	defer s.Close()
	var said bytes.Buffer
	app := cli.App{Out: &said, Err: &said, RDB: rdbFormat()}
	app.RDB.TempDir = dir
	code := app.Run(ctx, []string{"evald", "import", "--to", socket, file})
	text := strings.TrimPrefix(strings.TrimSpace(said.String()), "evald: import: ")
	if code != 0 {
		return errors.New(text)
	}
	so.Log.Info("Imported the Redis data", "result", text)
	return nil
}
