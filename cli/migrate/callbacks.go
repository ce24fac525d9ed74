package migrate

// Triggers and jobs between two evalds. The link carries jobs, dead letters and call ids.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/tidwall/resp"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

// A registration is an item of TRIGGER LIST.
type registration struct {
	kind, library, owner, state string
	jobs, letters, nextDue      int64
}

func parseRegistrations(list resp.Value) map[string]registration {
	all := map[string]registration{}
	for _, item := range list.Array() {
		f := respclient.Fields(item)
		all[f["name"].String()] = registration{f["kind"].String(), f["library"].String(), f["owner"].String(), f["state"].String(),
			int64(f["jobs"].Integer()), int64(f["dead_letters"].Integer()), int64(f["next_due"].Integer())}
	}
	return all
}

// registrations returns them by name. Redis has none, and neither has a server that is still loading.
func (s *Server) registrations() (map[string]registration, error) {
	list, err := s.do("TRIGGER", "LIST")
	if remote.Refused(err) && !strings.Contains(err.Error(), "NOPERM") {
		return nil, nil
	}
	return parseRegistrations(list), err
}

// A tally is what can be compared of jobs, dead letters and call ids without reading them all.
type tally struct {
	waiting                map[string]registration // only the numbers
	jobs, letters, callIDs int64
}

func newTally(replies []resp.Value) tally {
	t := tally{waiting: map[string]registration{}, callIDs: reply.ParseInfo(replies[1].String()).Int("call_ids")}
	for name, r := range parseRegistrations(replies[0]) {
		if r.jobs+r.letters > 0 {
			t.waiting[name] = registration{jobs: r.jobs, letters: r.letters, nextDue: r.nextDue}
			t.jobs, t.letters = t.jobs+r.jobs, t.letters+r.letters
		}
	}
	return t
}

func (t tally) String() string {
	return fmt.Sprintf("%d job(s), %d dead letter(s) and %d call id(s)", t.jobs, t.letters, t.callIDs)
}

// jobs compares the tallies of both servers, if the link carries jobs.
func (v *verifier) jobs(ctx context.Context) error {
	if to, err := v.To.role(); err != nil || to.fields["link_carries_jobs"] != "1" {
		return err
	}
	commands := [][]string{{"TRIGGER", "LIST"}, {"INFO", "stats"}}
	from, to, err := v.read(commands)
	for paused := false; err == nil; paused = true {
		a, b := newTally(from), newTally(to)
		switch same := a.callIDs == b.callIDs && maps.Equal(a.waiting, b.waiting); {
		case same && a.jobs+a.letters+a.callIDs > 0:
			v.say("counted %v on both servers", a)
			return nil
		case same:
			return nil
		case paused:
			return errors.New("the jobs or call ids differ: the source has " + a.String() + ", the target " + b.String() +
				". Send the target REPLICAOF NO ONE, and start over with --replace")
		}
		from, to, err = v.readPaused(ctx, commands)
	}
	return err
}
