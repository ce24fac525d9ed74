package record

// This file finds the line of the spool at which the snapshot was taken. One write too many or too few can matter: if it creates a job,
// every later job gets another id than in the log.
//
// evald shows that moment in MONITOR. Redis does not, but the snapshot has a replication offset, which puts it between two samples.
// There, the fork has left a pause of a known length. If several pauses are long enough, the sizes of the writes decide.

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/bench/monitorlog"
	"github.com/evald/evald/engine/command"
)

// maxPlaces bounds the lines that are remembered between two markers. The last one is always among them.
const maxPlaces = 1 << 20

// seam is what is known of where the snapshot and the log meet.
type seam struct {
	from, to string  // the markers around it
	pause    int64   // that it has caused, in microseconds
	share    float64 // of the bytes written between the markers, which the snapshot has
	early    bool    // the snapshot precedes the first marker
	scanned  error   // why the keys were copied one by one

	place
}

// place is the start of a line of the spool.
type place struct {
	offset, micros int64
	writes, bytes  int // since the first marker
}

// eachLine calls visit for the lines of the spool from an offset on, until that returns false.
func (r *Recording) eachLine(offset int64, visit func(offset int64, line string) bool) error {
	in := bufio.NewReaderSize(io.NewSectionReader(r.spool, offset, math.MaxInt64-offset), 1<<20)
	for {
		line, err := in.ReadString('\n')
		if errors.Is(err, io.EOF) || err == nil && !visit(offset, line) {
			return nil
		} else if err != nil {
			return err
		}
		offset += int64(len(line))
	}
}

// marker returns the recorder's marker in a request, or "".
func (r *Recording) marker(q *monitorlog.Request) string {
	if marker, ok := strings.CutPrefix(q.Args[len(q.Args)-1], r.token); ok {
		return marker
	}
	return ""
}

func (r *Recording) findSeam() error {
	s, inside, last := &r.seam, false, place{}
	var all, paused, shown []place
	preempted := 0 // scripts that the log has before the snapshot, which lacks their writes
	err := r.eachLine(0, func(offset int64, line string) bool {
		q := monitorlog.ParseLine(line)
		if q == nil {
			return true
		}
		here, marker := place{offset, q.Micros, last.writes, last.bytes}, r.marker(q)
		if marker == s.from || len(all) == 0 { // the spool may have lost its start
			all, paused, shown, inside = nil, nil, nil, marker == s.from
		}
		if q.Client != monitorlog.ScriptClient || len(all) == 0 {
			if all = append(all[:min(len(all), maxPlaces)], here); q.Name() == "psync" {
				shown = append(shown, here)
				preempted, _ = strconv.Atoi(q.Args[len(q.Args)-1])
			} else if len(all) > 1 && q.Micros-last.micros >= s.pause {
				paused = append(paused, here)
			}
		}
		if spec, _ := q.Spec(r.Commands); spec == nil || spec.Flags&command.Write != 0 {
			here.writes, here.bytes = here.writes+1, here.bytes+len(line)
		}
		last = here
		return marker != s.to
	})
	if err != nil || len(all) == 0 {
		return errors.Join(err, errors.New("MONITOR has shown nothing"))
	}
	candidates := all
	if len(shown) > 0 && s.scanned == nil {
		candidates = shown
	} else if len(paused) > 0 && s.pause > 0 {
		candidates = paused
	}
	distance := func(p place) float64 {
		return math.Abs(float64(p.bytes-all[0].bytes) - s.share*float64(last.bytes-all[0].bytes))
	}
	for i, p := range candidates {
		if i == 0 || distance(p) <= distance(s.place) {
			s.place = p
		}
	}
	r.describeSeam(preempted+candidates[len(candidates)-1].writes-candidates[0].writes, inside)
	return nil
}

// describeSeam takes the number of writes that may be on the wrong side of it, which is complete if the first marker was found.
func (r *Recording) describeSeam(doubtful int, complete bool) {
	count := fmt.Sprint(doubtful)
	if !complete {
		count = "over " + count
	}
	switch s := r.seam; {
	case !r.Snapshot:
	case s.early:
		r.Seam = "the server sent a snapshot that it had begun for a replica, so some writes before the log are missing"
	case doubtful == 0 && complete:
		r.Seam, r.Exact = "the log begins exactly where the snapshot ends", true
	case s.scanned != nil:
		r.Seam = fmt.Sprintf("the keys were copied one by one (%v), and may lack the writes during that time (up to %s)", s.scanned, count)
	default:
		r.Seam = fmt.Sprintf("writes at the start of the log may be missing, or in the snapshot too (up to %s)", count)
	}
}

// waitingPops returns the blocking pops that may have been waiting at the seam, oldest first. A client that was blocked before MONITOR
// started is taken to have sent what it sends next. One pop too many only takes an element earlier than its worker did.
func (r *Recording) waitingPops() (pops []*monitorlog.Request, err error) {
	newest := map[string]*monitorlog.Request{}
	err = r.eachLine(0, func(offset int64, line string) bool {
		q := monitorlog.ParseLine(line)
		switch {
		case q == nil:
		case offset < r.seam.offset:
			delete(r.blocked, q.Client)
			delete(newest, q.Client)
			if q.Client != monitorlog.ScriptClient && q.Deadline(r.Commands) > r.seam.micros {
				newest[q.Client] = q
			}
		case r.blocked[q.Client] == q.Name() && q.Deadline(r.Commands) != 0:
			delete(r.blocked, q.Client)
			pops = append(pops, q)
		}
		return offset < r.seam.offset || len(r.blocked) > 0
	})
	older := len(pops)
	for _, q := range newest {
		pops = append(pops, q)
	}
	slices.SortFunc(pops[older:], func(a, b *monitorlog.Request) int { return int(a.Micros - b.Micros) })
	return pops, err
}
