package verify

// This file makes the comparisons that follow the log.

import (
	"maps"
	"slices"
	"strconv"

	"github.com/evald/evald/bench/monitorlog"
	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/reply"
)

// Finish compares the waiting jobs and all keys of all databases, and returns the report.
func (v *Verifier) Finish() (*Report, error) {
	v.credit = v.cost
	if err := v.flush(); err != nil {
		return nil, err
	} else if err := v.runJobsUntil(v.logTime); err != nil { // the last call may have deployed a library, or set a timer of 0 ms
		return nil, err
	} else if err := v.compareDeclarations(); err != nil {
		return nil, err
	} else if err := v.compareAll(); err != nil {
		return nil, err
	}
	if v.RunWaiting && v.VirtualTime && v.registered && v.edited && !v.report.Differs() {
		ran, err := v.runWaiting()
		if ran > 0 && err == nil {
			v.report.RanEarly, err = ran, v.compareAll()
		}
		if err != nil {
			return nil, err
		}
	}
	v.report.OtherGaps = slices.Concat(v.report.OtherGaps, v.unmeasured(), v.reportCallbacks())
	v.report.Tolerance = v.tolerance()
	v.compareWoken()
	v.report.findEvidence()
	if err := v.reportModules(); err != nil {
		return nil, err
	}
	slices.SortStableFunc(v.report.Rows, func(a, b *Row) int { return b.Calls - a.Calls })
	return &v.report, nil
}

// compareAll compares the state of the sides, and reads their coverage.
func (v *Verifier) compareAll() error {
	if err := v.compareJobs(); err != nil {
		return err
	}
	v.report.Keys, v.report.Unmonitored = 0, nil
	for _, s := range v.Servers {
		if s.monitor == nil {
			v.report.Unmonitored = append(v.report.Unmonitored, s.Name)
		}
		_, _ = s.Do("CLIENT", "NO-TOUCH", "ON") // the server may have others' keys. Redis 7.0 refuses it
	}
	var found []keyDifference
	err := v.ignoreMonitors(func() error { return v.compareDatabases(&found) })
	for _, f := range found {
		if v.isWoken(f.key) {
			continue
		}
		if v.report.DifferentKeys++; f.Difference != nil && len(v.report.KeyExamples) < maxKeyExamples {
			v.report.KeyExamples = append(v.report.KeyExamples, f.Difference)
		}
	}
	if err == nil {
		err = v.readCoverage(false)
	}
	v.report.Untested = v.untested()
	return err
}

// A keyDifference is a key that differs at the end. It has no Difference if a call has caused that.
type keyDifference struct {
	key monitorlog.Key
	*Difference
}

func (v *Verifier) compareDatabases(found *[]keyDifference) error {
	for side, s := range v.Servers {
		info, err := s.Info()
		if err != nil {
			return err
		}
		done := 0
		for _, db := range slices.Sorted(maps.Keys(info.Databases())) {
			inDB := func(args ...string) (reply.Value, error) {
				s.send("SELECT", strconv.Itoa(db)) // comparePage may have selected another
				return s.Do(args...)
			}
			for page, err := range remote.Scan(inDB, remote.ScanStart, "COUNT", "64") {
				if err == nil {
					err = v.comparePage(side, db, page.Keys, found)
				}
				if err != nil {
					return err
				}
				done += len(page.Keys)
				v.Progress("keys of "+s.Name, done, int(info.Keys()))
			}
		}
	}
	return nil
}

func (v *Verifier) comparePage(side, db int, names []string, found *[]keyDifference) error {
	keys := make([]monitorlog.Key, len(names))
	for i, name := range names {
		keys[i] = monitorlog.Key{DB: db, Name: name}
	}
	s, err := v.snapshots(keys, allValues)
	if err != nil {
		return err
	}
	for i, key := range keys {
		if side == 1 && s[0].expiry(i) != absent || v.expiring(s, i) { // the first side's keys are done
			continue
		}
		v.report.Keys++
		if d := v.compareKey(key, s, i, v.tolerance()); d != nil && !v.fieldExpiring(s, i) {
			if v.diverged[key] {
				d = nil
			}
			*found = append(*found, keyDifference{key, d})
		} else {
			v.checkDumps(key, s, i)
		}
	}
	return nil
}
