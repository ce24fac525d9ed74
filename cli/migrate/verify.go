package migrate

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/tidwall/resp"

	"github.com/evald/evald/internal/wire/respclient"
)

// Verification runs while the source serves. A key that differs is compared again after the link has caught up. The keys
// that are too busy for that are read during a short pause of writes.

const (
	retries     = 3
	maxSuspects = 4096 // keys that wait for another comparison
	shownKeys   = 10
)

type verifier struct {
	*Migration
	db       int
	suspects []string
	keys     int
	shown    time.Time
}

// Verify compares the value and the expiry of every key of both servers, and their libraries.
func (m *Migration) Verify(ctx context.Context) error {
	v := &verifier{Migration: m, shown: time.Now()}
	both, err := m.From.info("keyspace")
	to, failed := m.To.info("keyspace")
	if err := cmp.Or(err, failed); err != nil {
		return err
	}
	maps.Copy(both, to)
	for _, v.db = range both.databases() {
		if err := v.database(ctx); err != nil {
			return fmt.Errorf("verify database %d: %w", v.db, err)
		}
	}
	if err := v.libraries(); err != nil {
		return err
	}
	if err := v.jobs(ctx); err != nil {
		return err
	}
	m.say("verified %d keys", v.keys)
	return nil
}

func (v *verifier) database(ctx context.Context) error {
	number := strconv.Itoa(v.db)
	if err := cmp.Or(v.From.run("SELECT", number), v.To.run("SELECT", number)); err != nil {
		return err
	}
	suspect := func(keys []string, err error) error {
		v.suspects = append(v.suspects, keys...)
		if time.Since(v.shown) >= time.Second {
			v.shown = time.Now()
			v.say("verifying: %d keys", v.keys)
		}
		if err != nil || len(v.suspects) < maxSuspects {
			return err
		}
		return v.settle(ctx)
	}
	err := v.From.scan(func(keys []string) error {
		v.keys += len(keys)
		return suspect(v.differing(keys, v.read))
	})
	if err == nil {
		err = v.To.scan(func(keys []string) error { return suspect(v.extra(keys)) })
	}
	if err != nil {
		return err
	}
	return v.settle(ctx)
}

// extra returns the keys that the source lacks.
func (v *verifier) extra(keys []string) (list []string, err error) {
	replies, err := v.From.pipeline(perKey(keys, "EXISTS"))
	for i, exists := range replies {
		if exists.Integer() == 0 {
			list = append(list, keys[i])
		}
	}
	return list, err
}

// settle clears the suspects, or names those that really differ.
func (v *verifier) settle(ctx context.Context) (err error) {
	paused := func(commands [][]string) (from, to []resp.Value, err error) { return v.readPaused(ctx, commands) }
	for keys := range slices.Chunk(v.suspects, pageKeys) {
		for round := 0; len(keys) > 0; round++ {
			read := v.read
			if round == retries+2 {
				return fmt.Errorf("at least %d key(s) differ: %.80q", len(keys), keys[:min(len(keys), shownKeys)])
			} else if round >= retries {
				read = paused
			}
			if err := v.CatchUp(ctx); err != nil {
				return err
			}
			if keys, err = v.differing(keys, read); err != nil {
				return err
			}
		}
	}
	v.suspects = nil
	return nil
}

func (v *verifier) read(commands [][]string) (from, to []resp.Value, err error) {
	if from, err = v.From.pipeline(commands); err == nil {
		to, err = v.To.pipeline(commands)
	}
	return from, to, err
}

// readPaused reads both sides at the same offset. The pause ends by itself if this process dies.
func (v *verifier) readPaused(ctx context.Context, commands [][]string) (from, to []resp.Value, err error) {
	ctx, cancel := context.WithTimeout(ctx, v.MaxPause)
	defer cancel()
	if err := v.From.run("CLIENT", "PAUSE", strconv.FormatInt(v.MaxPause.Milliseconds(), 10), "WRITE"); err != nil {
		return nil, nil, err
	}
	if err = v.CatchUp(ctx); err == nil {
		from, to, err = v.read(commands)
	}
	if ctx.Err() == context.DeadlineExceeded {
		err = errors.New("the busiest keys could not be compared within --max-pause")
	}
	return from, to, cmp.Or(err, v.From.run("CLIENT", "UNPAUSE"))
}

func (v *verifier) differing(keys []string, read func([][]string) (from, to []resp.Value, err error)) ([]string, error) {
	from, to, err := read(append(perKey(keys, "PEXPIRETIME", "DUMP"), []string{"TIME"}))
	if err != nil {
		return nil, err
	}
	var list []string
	now := max(millis(from[2*len(keys)]), millis(to[2*len(keys)])) // what has expired on one side does not count
	for i, key := range keys {
		if from[2*i].Integer() == to[2*i].Integer() && bytes.Equal(withoutFooter(from[2*i+1]), withoutFooter(to[2*i+1])) {
			continue
		}
		a, err := digest(v.Codecs, from[2*i+1].Bytes(), int64(from[2*i].Integer()), now)
		b, failed := digest(v.Codecs, to[2*i+1].Bytes(), int64(to[2*i].Integer()), now)
		if err := cmp.Or(err, failed); err != nil {
			return nil, fmt.Errorf("key %.80q: %w", key, err)
		}
		if a != b {
			list = append(list, key)
		}
	}
	return list, nil
}

// withoutFooter drops the version and the checksum of a payload, which differ between servers.
func withoutFooter(payload resp.Value) []byte {
	b := payload.Bytes()
	return b[:max(0, len(b)-10)]
}

func (v *verifier) libraries() error {
	from, to, err := v.read([][]string{{"FUNCTION", "LIST", "WITHCODE"}})
	if err != nil {
		return err
	}
	type library struct{ name, code string }
	sides := map[library]int{}
	for _, item := range slices.Concat(from[0].Array(), to[0].Array()) {
		f := respclient.Fields(item)
		sides[library{f["library_name"].String(), f["library_code"].String()}]++
	}
	r := report{Migration: v.Migration}
	for lib, n := range sides {
		r.risk(n != 2, "library %q is missing or different on one side", lib.name)
	}
	if r.problems > 0 {
		return errors.New("the libraries differ. Redis does not get those that use evald's extensions")
	}
	return nil
}
