package redisrepl

// Between two evalds the link also carries the engine's hidden records: jobs, dead letters and call ids. A replica asks
// for them with RecordsOption. All replicas share one stream, so a record there has the form of
//
//	REPLCONF capa evald-record capa NAME capa BODY
//
// which Redis, Valkey and evald 0.2 accept and ignore. A snapshot has records only if its replica has asked for them.

import (
	"fmt"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/rdb"
)

// RecordsOption is an option of REPLCONF. A primary that accepts it sends all its records, or refuses a partial sync.
const RecordsOption = "evald-records"

const recordMark = "evald-record"

// AddRecords adds the records that f has read to the unit.
func (e *Encoder) AddRecords(f *engine.Feed) {
	for _, name := range f.Records {
		e.row = f.AppendRecord(e.row[:0], name)
		e.begin("REPLCONF", 6).word("capa").word(recordMark).word("capa").bytes(name).word("capa").bytes(e.row)
	}
}

// Record returns the arguments for engine.Keyspace.SetRecord, if a command of a Unit is a record.
func Record(args [][]byte) (name, body []byte, ok bool) {
	if len(args) != 7 || string(args[2]) != recordMark || !is(args[0], "replconf") {
		return nil, nil, false
	}
	return args[4], args[6], true
}

// Records reports whether the primary sends records. It is valid once the session has delivered a batch.
func (s *Session) Records() bool { return s.records }

func (s *Session) isRecord(e rdb.Entry) bool { return s.records && e.DB == engine.RecordsDB }

// recordBody decodes the entry of a record in a snapshot.
func recordBody(e rdb.Entry) ([]byte, error) {
	v, err := rdb.Decode(e.Payload)
	if err != nil || len(v.String) == 0 {
		return nil, fmt.Errorf("the job, dead letter or call id %.80q is corrupt", e.Key)
	}
	return v.String, nil
}

// addRecord appends a record of a snapshot as a unit.
func (b *Batch) addRecord(e rdb.Entry) error {
	body, err := recordBody(e)
	if capa := []byte("capa"); err == nil {
		b.add([]byte("REPLCONF"), capa, []byte(recordMark), capa, e.Key, capa, body)
	}
	return err
}
