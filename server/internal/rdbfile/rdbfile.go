// Package rdbfile writes and loads the file dbfilename, for a server that stands in for redis-server.
package rdbfile

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"strconv"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/files"
)

// Write replaces the file at path atomically. libraries is a FUNCTION DUMP payload, and keys writes the keys.
func Write(path, redisVersion string, libraries []byte, keys func(*rdb.FileWriter) error) error {
	files.RemoveAbandoned(path)
	err := files.Replace(path, func(f *os.File) error {
		return Encode(rdb.NewFileWriter(files.Pace(f)), redisVersion, libraries, keys)
	})
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}

// Encode writes a whole file to w.
func Encode(w *rdb.FileWriter, redisVersion string, libraries []byte, keys func(*rdb.FileWriter) error) error {
	w.Aux("redis-ver", redisVersion)
	w.Aux("ctime", strconv.FormatInt(time.Now().Unix(), 10))
	if err := w.Functions(libraries); err != nil {
		return err
	}
	if err := keys(w); err != nil {
		return err
	}
	_, err := w.Close()
	return err
}

// pollEvery is the number of keys between two calls of Load's poll.
const pollEvery = 1024

// Load reads a file into ks, an empty keyspace without a store. It calls poll
// between units so that the caller can answer clients. After an error ks is incomplete and must not be served.
// It returns how many keys it has left out because they had expired.
func Load(file *rdb.FileReader, ks *engine.Keyspace, addLibraries func(sources []string, rows []rdb.Row) error,
	poll func() error) (expired int, _ error) {
	var libraries []string
	var rows []rdb.Row
	described := true // every key has had its attributes
	for n := 1; ; n++ {
		e, err := file.Next()
		if len(libraries)+len(rows) > 0 && (err == io.EOF || err == nil && !e.Function) { // keys may need their RDB callbacks
			if err := addLibraries(libraries, rows); err != nil {
				return expired, err
			}
			libraries, rows = nil, nil
		}
		switch {
		case err == io.EOF:
			if described {
				ks.SkipRecognition()
			}
			return expired, nil
		case err != nil:
			return expired, err
		case e.Function:
			l, err := rdb.DecodeLibraries(bytes.Clone(e.Payload))
			if err != nil {
				return expired, err
			}
			for _, source := range l.Code {
				libraries = append(libraries, string(source))
			}
			rows = append(rows, l.Rows...)
		case e.Record:
			if err := restoreRecord(ks, e); err != nil {
				return expired, err
			}
		case e.ExpireAt == 0 || e.ExpireAt >= ks.Now():
			described = described && rdb.AttributesOf(e.Payload) != nil
			if err := restore(ks, e); err != nil {
				return expired, fmt.Errorf("key %.80q: %w", e.Key, err)
			}
		default:
			expired++
		}
		if n%pollEvery == 0 {
			if err := poll(); err != nil {
				return expired, err
			}
		}
	}
}

func restore(ks *engine.Keyspace, e rdb.Entry) error {
	if e.DB >= ks.Databases() {
		return fmt.Errorf("it is in database %d, but the parameter databases is %d", e.DB, ks.Databases())
	}
	v, err := ks.Codecs.Load(e.Payload)
	if err == nil {
		err = ks.CheckLayout(&v)
	}
	if err != nil {
		return err
	}
	db := ks.DB(e.DB)
	if db.Has(e.Key) {
		return fmt.Errorf("it occurs twice in database %d", e.DB)
	}
	ks.Begin(false)
	db.Restore(e.Key, v)
	if e.ExpireAt != 0 && db.Has(e.Key) {
		db.SetExpire(e.Key, e.ExpireAt)
	}
	db.SetAccess(e.Key, e.Idle, e.Freq)
	if v.Attributes != nil { // otherwise the pass over all keys recognizes it
		db.TakeAttributes(e.Key, &v)
	}
	ks.End()
	ks.Committed(ks.EncodeTurn(nil))
	return nil
}

func restoreRecord(ks *engine.Keyspace, e rdb.Entry) error {
	body, _ := rdb.DecodeString(e.Payload)
	if len(body.String) == 0 {
		return fmt.Errorf("the job or dead letter %.80q is corrupt", e.Key)
	}
	ks.Begin(false)
	err := ks.SetRecord(e.Key, body.String)
	ks.End()
	ks.Committed(ks.EncodeTurn(nil))
	return err
}
