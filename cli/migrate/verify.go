package migrate

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tidwall/resp"

	"github.com/evald/evald/cli/moduledump"
	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/rdb"
)

// Verification runs while the source serves. A key that differs is compared again after the link has caught up. The keys
// that are too busy for that are read during a short pause of writes.

const (
	retries     = 3
	maxSuspects = 4096 // keys that wait for another comparison
	shownKeys   = 10
	expirySlack = 1000 // ms, see alignExpiry
)

type verifier struct {
	*Migration
	db       int
	suspects []string
	keys     int
	shown    time.Time

	exact    bool // the link carries attributes
	codecs   engine.ModuleCodecs
	deployed map[string]bool     // the types that libraries declare
	port     *Server             // the side that has them, if the other does not
	lossy    map[string]string   // a key for each of them whose callbacks do not keep all fields
	expiries map[string][2]int64 // of the suspects that are late, at their last comparison
	lateKey  string              // the key whose expiry is furthest behind on the side of the port
	lateBy   time.Duration

	portStarted time.Time // of its process

	unpausable bool // see unpaused.go
	mismatches map[string]mismatch
	busy       []string // keys that were not compared in full, because they kept changing
}

func newVerifier(m *Migration) *verifier {
	return &verifier{Migration: m, shown: time.Now(), deployed: map[string]bool{}, lossy: map[string]string{},
		expiries: map[string][2]int64{}, mismatches: map[string]mismatch{}}
}

// Verify compares every key and library of both servers, with the attributes that the link carries.
func (m *Migration) Verify(ctx context.Context) error {
	v := newVerifier(m)
	both, err := m.From.info("keyspace")
	to, failed := m.To.info("keyspace")
	if err := cmp.Or(err, failed, v.findCodecs()); err != nil {
		return err
	}
	link, err := m.To.role()
	if err != nil {
		return err
	}
	if v.unpausable, err = m.hasTimers(m.From, m.To); err != nil {
		return err
	}
	v.exact = link.fields["link_carries_attributes"] == "1"
	maps.Copy(both, to)
	for _, v.db = range both.databases() {
		if err := v.database(ctx); err != nil {
			return fmt.Errorf("verify database %d: %w", v.db, err)
		}
	}
	if err := cmp.Or(v.checkPorts(), v.libraries(), v.callbacks()); err != nil {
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
	defer clear(v.expiries)
	defer clear(v.mismatches)
	paused := func(commands [][]string) (from, to []resp.Value, err error) { return v.readPaused(ctx, commands) }
	for keys := range slices.Chunk(v.suspects, pageKeys) {
		for round := 0; len(keys) > 0; round++ {
			read := v.read
			if round == retries+2 && v.unpausable {
				if keys = v.withoutBusy(keys); len(keys) == 0 {
					break
				}
			}
			if round == retries+2 {
				return fmt.Errorf("at least %d key(s) differ: %.80q", len(keys), keys[:min(len(keys), shownKeys)])
			} else if round >= retries && !v.unpausable {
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
	began := time.Now()
	from, to, err := read(append(perKey(keys, "PEXPIRETIME", "DUMP"), []string{"TIME"}))
	if err != nil {
		return nil, err
	}
	var list []string
	times, took := [2]int64{millis(from[2*len(keys)]), millis(to[2*len(keys)])}, time.Since(began).Milliseconds()
	for i, key := range keys {
		fromExpiry, toExpiry := v.alignExpiry(key, int64(from[2*i].Integer()), int64(to[2*i].Integer()))
		if fromExpiry == toExpiry && bytes.Equal(withoutFooter(from[2*i+1]), withoutFooter(to[2*i+1])) {
			continue
		}
		same, err := v.equal(key, [2]dump{{from[2*i+1].Bytes(), fromExpiry, times[0]}, {to[2*i+1].Bytes(), toExpiry, times[1]}}, took)
		if err != nil {
			return nil, fmt.Errorf("key %.80q: %w", key, err)
		}
		if !same {
			list = append(list, key)
		}
	}
	return list, nil
}

// alignExpiry makes two expiry times equal if a C module explains their difference, which it can also for keys of the core types. It may
// read the clock again for its replicas. Or it sends them a relative time, so that the key lives longer there by the lag of that moment.
func (v *verifier) alignExpiry(key string, from, to int64) (int64, int64) {
	late := to - from
	if v.port == v.From {
		late = -late
	}
	if v.port == nil || min(from, to) <= 0 || late < -expirySlack {
		return from, to
	}
	if times := [2]int64{from, to}; late > expirySlack && v.expiries[key] != times { // a write may have come between the two reads
		v.expiries[key] = times
		return from, to
	}
	if by := time.Duration(min(late, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond; late > expirySlack && by > v.lateBy {
		v.lateKey, v.lateBy = key, by
	}
	return min(from, to), min(from, to)
}

// withoutFooter drops the version and the checksum of a payload, which differ between servers.
func withoutFooter(payload resp.Value) []byte {
	b := payload.Bytes()
	return b[:max(0, len(b)-10)]
}

func (v *verifier) libraries() error {
	l, err := v.librarySets()
	if err != nil {
		return err
	}
	both := maps.Clone(l.from)
	maps.Copy(both, l.to)
	r := report{Migration: v.Migration}
	for _, name := range slices.Sorted(maps.Keys(both)) {
		r.risk(riskLibraries, l.from[name] != l.to[name], "library %q is missing or different on one side", name)
	}
	if r.problems > 0 {
		return errors.New("the libraries differ. Redis does not get those that use evald's extensions")
	}
	return nil
}

// findCodecs gets the codecs of the bundled modules, and of those that are deployed on whichever side is an evald.
func (v *verifier) findCodecs() (err error) {
	var declaring []*Server
	for _, s := range []*Server{v.To, v.From} {
		info, err := s.info("modules")
		if err != nil {
			return err
		}
		for field := range info {
			if name, ok := strings.CutPrefix(field, "type_"); ok {
				v.deployed[name], declaring = true, append(declaring, s)
			}
		}
	}
	declaring = slices.Compact(declaring)
	if len(declaring) == 1 {
		v.port = declaring[0]
		info, err := v.port.info("server")
		if err != nil {
			return err
		}
		v.portStarted = time.Now().Add(-time.Duration(info.number("uptime_in_seconds")+1) * time.Second)
	}
	if v.Codecs == nil {
		return nil
	}
	var libraries []byte
	if len(declaring) > 0 {
		if libraries, err = remote.DumpLoaded(declaring[0].do); err != nil {
			return err
		}
	}
	if v.codecs, err = v.Codecs(libraries); err != nil {
		return fmt.Errorf("load the modules, to compare their values: %w", err)
	}
	return nil
}

// A dump is a key of one side.
type dump struct {
	payload       []byte // empty if it is absent
	expireAt, now int64  // in Unix ms
}

// equal compares the dumps of From and To, which took some milliseconds to read. What has expired on one side does not count.
func (v *verifier) equal(key string, sides [2]dump, took int64) (bool, error) {
	now := max(sides[0].now, sides[1].now)
	var sums [2]string
	var values [2]*moduledump.Value
	order := []int{0, 1} // the C module's dump first: it shows whether the port loses anything, and the port's is mostly like it
	if v.port == v.From {
		slices.Reverse(order)
	}
	for _, i := range order {
		var err error
		if sums[i], values[i], err = v.digest(key, sides[i], now, values[1-i]); err != nil {
			return false, err
		}
	}
	timed := values[0].Timed() || values[1].Timed()
	if sums[0] == sums[1] || !timed || values[0] == nil && sums[0] != "" || values[1] == nil && sums[1] != "" {
		if sums[0] != sums[1] {
			v.noteMismatch(key, sums[:1])
		}
		return sums[0] == sums[1], nil
	}
	if values[0] != nil && values[1] != nil && sides[0].expireAt != sides[1].expireAt {
		v.noteMismatch(key, []string{fmt.Sprint(sides[0].expireAt)})
		return false, nil
	}
	// A relative time starts to run when it reaches a replica: To now, or the port before a cutover. Neither link can have lagged for
	// longer than the port has been up.
	tolerance := moduledump.Tolerance{Lag: expirySlack + took}
	if v.port != nil {
		tolerance.Late[1] = time.Since(v.portStarted).Milliseconds()
	}
	if v.port == v.From { // a C module may remove what is due also on a replica
		tolerance.Late[0], tolerance.Behind[0] = tolerance.Late[1], v.lateBy.Milliseconds()
	}
	r := moduledump.Compare(values, tolerance)
	if by := time.Duration(r.LateBy) * time.Millisecond; !r.Differs && by > v.lateBy {
		v.lateKey, v.lateBy = key, by
	}
	if r.Differs && r.Records == nil {
		v.noteMismatch(key, r.Texts[:1])
	} else if r.Differs && v.noteMismatch(key, r.Records) && len(sides[0].payload) >= largeDump {
		v.busy = append(v.busy, key)
		return true, nil
	}
	return !r.Differs, nil
}

// digest hashes a key of one side, and also returns the value if a deployed module has saved it. A module that drops a field when it
// loads a value would make both sides look equal, so it notes that. other is the value of the other side, or nil.
func (v *verifier) digest(key string, d dump, now int64, other *moduledump.Value) (sum string, _ *moduledump.Value, err error) {
	if v.exact {
		sum, err = v.exactDigest(d.payload, d.expireAt, now)
		return sum, nil, err
	}
	name, _, _ := rdb.ModuleType(d.payload)
	if !v.deployed[name] || v.codecs[name].Read == nil || d.expireAt > 0 && d.expireAt <= now {
		sum, err = digest(v.codecs, d.payload, d.expireAt, now)
		return sum, nil, err
	}
	value := other.Like(d.payload, d.now)
	if value == nil {
		if value, err = moduledump.Read(v.codecs[name], key, d.payload, d.now); err != nil {
			return "", nil, err
		}
	}
	if _, known := v.lossy[name]; !value.Lossless && !known {
		v.lossy[name] = key
	}
	return fmt.Sprint(d.expireAt, sha256.Sum256(value.Saved)), value, nil
}

// checkPorts reports what the comparison has noticed about the modules.
func (v *verifier) checkPorts() error {
	r := report{Migration: v.Migration}
	r.warning(v.lateBy > 0, "keys or their parts expire up to %v later on one side, such as %.80q. That is expected if the C module "+
		"saves or replicates relative times, and the link has lagged that much. Otherwise check the port", v.lateBy, v.lateKey)
	r.warning(len(v.busy) > 0, "%d key(s) kept changing, and only what stayed the same for a while was compared: %.80q", len(v.busy),
		v.busy[:min(len(v.busy), shownKeys)])
	for _, name := range slices.Sorted(maps.Keys(v.lossy)) {
		r.risk(riskLossyPort, true, "the rdb callbacks of type %s do not save all that they have loaded, as of key %.80q", name, v.lossy[name])
	}
	if r.problems > 0 {
		return errors.New("a module on evald loses or changes a part of its values")
	}
	return nil
}
