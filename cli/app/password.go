package app

// A Raft node's own record of its requirepass. The replicated store cannot tell whether a node's password is new or outdated, and the
// later change must win (server/internal/account/precedence.go).

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/evald/evald/internal/files"
)

// passwordFile is in the data directory, and is not part of a backup or snapshot.
const passwordFile = "replica.requirepass"

type passwordRecord struct {
	SHA256 string
	Edited int64 // unix us; 0 if the node has had no other
}

// passwordEdited records the password of this start, and returns server.Options.PasswordEdited, also with an error. The first password of a
// node is no edit, unless the node seeds a cluster: its data comes from a backup or a single server, and the store decides.
func passwordEdited(dir, password string, seeds bool) (time.Time, error) {
	path, known := filepath.Join(dir, passwordFile), passwordRecord{}
	files.Restrict(path)
	text, err := os.ReadFile(path)
	hasRecord := errors.Join(err, json.Unmarshal(text, &known)) == nil
	record := passwordRecord{SHA256: fmt.Sprintf("%x", sha256.Sum256([]byte(password)))}
	switch {
	case hasRecord && (known.SHA256 == record.SHA256 || password == ""): // removing requirepass changes no password
		return time.UnixMicro(known.Edited), nil
	case hasRecord || seeds:
		record.Edited = time.Now().UnixMicro()
	}
	if err = os.MkdirAll(dir, files.PrivateDir); err == nil { // a new node has no directory yet
		err = files.Replace(path, func(f *os.File) error { return json.NewEncoder(f).Encode(record) })
	}
	return time.UnixMicro(record.Edited), err
}
