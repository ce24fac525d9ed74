package cli

// This file has `evald restore` from an archive.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"text/tabwriter"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/cli/pitr"
	"github.com/evald/evald/cluster/shard/backup"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/persistence/archive/bucket"
	"github.com/evald/evald/persistence/archive/host"
)

func archiveFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "until", DefaultText: "the newest",
			Usage: "restore the commits before `TIME`, such as 2026-03-01T12:00:00Z; with \"latest\", all that each shard has archived"},
		&cli.BoolFlag{Name: "list", Usage: "only list the restorable times, and the flushes and library changes"},
		&cli.StringFlag{Name: "history", Usage: "the history `ID`, if the archive has several for that time"},
		&cli.StringFlag{Name: "s3-endpoint", Usage: "the `URL` of the S3 server", DefaultText: "$EVALD_ARCHIVE_S3_ENDPOINT"},
		&cli.StringFlag{Name: "s3-region", Usage: "the bucket's `REGION`", DefaultText: "$EVALD_ARCHIVE_S3_REGION"},
		&cli.StringFlag{Name: "config", Usage: "take the archive-s3 parameters from the server's configuration `FILE`"},
	}
}

// untilLatest is the --until that gives up one instant for all shards.
const untilLatest = "latest"

// An archiveSource is a --from that names an archive.
type archiveSource struct {
	name      string
	bucket    bucket.Bucket
	until     int64
	histories []*pitr.History
	commits   int // replayed for a plan
}

// archiveURL returns "" unless a source is an archive.
func archiveURL(source string) string {
	if bucket.IsURL(source) {
		return source
	}
	if path, err := filepath.Abs(source); err == nil && storesOf(path) == nil {
		if info, err := os.Stat(filepath.Join(path, "streams")); err == nil && info.IsDir() {
			return (&url.URL{Scheme: "file", Path: path}).String()
		}
	}
	return ""
}

// openArchives returns the archives among the sources. Without any, it refuses the flags for archives.
func (a *App) openArchives(c *cli.Context, sources []string) (archives []*archiveSource, _ error) {
	for _, name := range sources {
		if from := archiveURL(name); from != "" {
			b, err := a.openBucket(c, from)
			if err != nil {
				return nil, err
			}
			archives = append(archives, &archiveSource{name: name, bucket: a.patient(b), until: pitr.Newest})
		}
	}
	for _, f := range archiveFlags() {
		if name := f.Names()[0]; c.IsSet(name) && len(archives) == 0 {
			return nil, fmt.Errorf("--%s is for an archive: --from must be like file:///path or s3://bucket/prefix", name)
		}
	}
	if c.IsSet("until") && c.String("until") != untilLatest {
		t, err := time.Parse(time.RFC3339Nano, c.String("until"))
		if err != nil {
			return nil, fmt.Errorf("--until %q is not an RFC 3339 time with a zone, such as 2026-03-01T12:00:00Z", c.String("until"))
		}
		for _, s := range archives {
			s.until = t.UnixMicro()
		}
	}
	return archives, nil
}

func (s *archiveSource) read(c *cli.Context) (err error) {
	s.histories, err = pitr.Read(c.Context, s.bucket, c.String("history"))
	return err
}

func (a *App) openBucket(c *cli.Context, from string) (bucket.Bucket, error) {
	inFile, set := map[string]string{}, map[string]string{}
	if c.IsSet("config") {
		if a.ReadConfig == nil {
			return nil, errors.New("--config is not supported by this program")
		}
		var err error
		if inFile, err = a.ReadConfig(c.String("config")); err != nil {
			return nil, err
		}
	}
	if a.IsParameter != nil {
		set, _ = a.environment(nil)
	}
	o := bucket.Configure(from, func(name string) string { return cmp.Or(set[name], inFile[name]) })
	o.Endpoint, o.Region = cmp.Or(c.String("s3-endpoint"), o.Endpoint), cmp.Or(c.String("s3-region"), o.Region)
	b, err := bucket.Open(o)
	if errors.Is(err, bucket.ErrIncomplete) {
		err = fmt.Errorf("%w: use --config, or variables like EVALD_ARCHIVE_S3_SECRET_KEY", err)
	}
	return b, err
}

// unevenEnd is how far apart the archives of shards that ran together can be expected to end.
const unevenEnd = 2 * time.Second

// restoreArchive restores an archive that is the only source.
func (a *App) restoreArchive(c *cli.Context, r ShardRecovery, s *archiveSource) error {
	now := time.Now().UnixMicro()
	h, instant, err := pitr.Choose(s.histories, s.until, now)
	if err != nil {
		if h, _ := pitr.Find(s.histories, s.until, now); s.until == pitr.Newest && errors.Is(err, pitr.ErrGap) && h != nil &&
			h.Shards() > 0 && slices.ContainsFunc(h.Parts(s.until), func(p pitr.Part) bool { return p.Instant != 0 }) {
			return incompleteError{err}
		}
		return err
	}
	if s.until == pitr.Newest && h.Shards() > 0 && h.MayHaveCommitsAfter(instant) {
		lead := time.Duration(h.Reported()-instant) * time.Microsecond
		if lead > unevenEnd || c.IsSet("until") {
			if err := a.restoreUneven(c, r, s, instant); !errors.Is(err, errNoPlan) {
				return err
			}
		}
		fmt.Fprintf(a.Out, "one shard's archive ends %v before another's: the later writes are not restored. --until %s includes them\n",
			lead.Round(time.Millisecond), untilLatest)
	}
	a.printChoice(s, h, instant)
	if c.Bool("dry-run") {
		fmt.Fprintf(a.Out, "plan: restore the state at %s\n", host.FormatTime(instant))
		return errDryRun
	}
	return a.restoreInstant(c.Context, pitr.Options{Bucket: s.bucket, History: h, Until: instant}, r.Dir)
}

var errNoPlan = errors.New("the shards' newest instants do not give every slot a whole copy")

// restoreUneven restores each shard to its own newest instant. Without --until it never asks: if that would take a decision, it returns
// errNoPlan, and the caller restores the instant that all shards have.
func (a *App) restoreUneven(c *cli.Context, r ShardRecovery, s *archiveSource, common int64) error {
	planned := c.IsSet("until")
	err := a.restoreByPlan(c, r, []*archiveSource{s}, func(routine bool) error {
		if planned = planned || routine; !planned {
			return errNoPlan
		}
		return a.confirm(c, routine)
	})
	switch {
	case err != nil && !planned && c.Context.Err() == nil:
		fmt.Fprintf(a.Err, "warning: restoring all shards to one instant instead: %s\n", reply.OneLine(err))
		return errNoPlan
	case err != nil:
		return err
	}
	fmt.Fprintln(a.Out, "each shard was restored to its own newest instant, so some are ahead of the following time")
	return a.printRestored(pitr.Result{Instant: common, Stores: len(storesOf(r.Dir)), Commits: s.commits}, r.Dir, true)
}

// addArchives lets a plan use each shard of the archives as far as it goes.
func (a *App) addArchives(r *ShardRecovery, archives []*archiveSource) error {
	r.Archives = map[string]func(context.Context, string) error{}
	for _, s := range archives {
		h, err := pitr.Find(s.histories, s.until, time.Now().UnixMicro())
		if err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		if s.until != pitr.Newest {
			r.Until = time.UnixMicro(s.until)
		}
		r.Archives[s.name] = func(ctx context.Context, dir string) error { return a.restoreParts(ctx, s, h, dir) }
	}
	return nil
}

func (a *App) restoreParts(ctx context.Context, s *archiveSource, h *pitr.History, dir string) error {
	a.printChoice(s, h, s.until)
	o := pitr.Options{Bucket: s.bucket, History: h, Dir: dir}
	a, done := a.showProgress(&o)
	defer done()
	for _, p := range h.Parts(s.until) {
		if p.Instant == 0 {
			fmt.Fprintf(a.Out, "%s: %s has no checkpoint to start from\n", s.name, writerName(p.Shard))
			continue
		}
		note := ""
		if p.Instant < p.End {
			note = "; GAP: its commits from then to " + host.FormatTime(p.End) + " cannot be restored"
		}
		fmt.Fprintf(a.Out, "%s: %s is restorable to %s%s\n", s.name, writerName(p.Shard), host.FormatTime(p.Instant), note)
		commits, err := pitr.RestorePart(ctx, o, p)
		if err != nil {
			return err
		}
		s.commits += commits
	}
	return nil
}

// patient repeats failed requests, and warns of that every few seconds.
func (a *App) patient(b bucket.Bucket) bucket.Bucket {
	var mu sync.Mutex
	var warned time.Time
	return bucket.Patient(b, 2*time.Minute, func(err error) {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(warned) > 10*time.Second {
			warned = time.Now()
			fmt.Fprintln(a.Err, "warning: retrying: "+reply.OneLine(err))
		}
	})
}

func writerName(shard int) string {
	if shard == host.Unsharded {
		return "the server"
	}
	return fmt.Sprintf("shard %d", shard)
}

// printChoice prints a history, and where its choice rests on the silence of an idle writer.
func (a *App) printChoice(s *archiveSource, chosen *pitr.History, instant int64) {
	a.printHistory(chosen)
	for _, i := range chosen.Presumed(instant) {
		fmt.Fprintf(a.Out, "%s last reported being idle at %s: later writes are missing if it could not reach the archive\n",
			writerName(i.Shard), host.FormatTime(i.Since))
	}
	if s.until == pitr.Newest {
		instant = time.Now().UnixMicro()
	}
	for _, h := range s.histories {
		if h != chosen && h.MayRun(instant) {
			fmt.Fprintf(a.Out, "the server of history %s, begun on %s, was idle and may have been running too: --history chooses it\n",
				h.ID, h.Host)
		}
	}
}

// showProgress sets the callbacks of o. Until done is called, output must go through the App that it returns.
func (a *App) showProgress(o *pitr.Options) (_ *App, done func()) {
	o.Progress, done = logProgress(a.Err), func() {}
	if isTerminal(a.Err) {
		var bar *progress
		a, bar = a.withProgress()
		done = func() { bar.clear() }
		o.Progress = func(step string, done, total int64) { bar.show(step, int(done), int(total)) }
	}
	o.Warn = func(err error) { fmt.Fprintln(a.Err, "warning: "+reply.OneLine(err)) }
	return a, done
}

func (a *App) restoreInstant(ctx context.Context, o pitr.Options, dir string) error {
	a, done := a.showProgress(&o)
	defer done()
	var r pitr.Result
	err := installStores(dir, func(scratch string) (err error) {
		o.Dir = scratch
		r, err = pitr.Restore(ctx, o)
		for i := 0; err == nil && i < r.Stores; i++ {
			err = cmp.Or(ctx.Err(), a.verifyRestored(backup.Dir(scratch, i)))
		}
		return err
	})
	if err != nil {
		return err
	}
	if r.Instant != o.Until {
		fmt.Fprintf(a.Out, "slots were changing hands at that time, so the restore ends %v earlier\n",
			time.Duration(o.Until-r.Instant)*time.Microsecond)
	}
	return a.printRestored(r, dir, o.History.Shards() > 0)
}

func (a *App) printRestored(r pitr.Result, dir string, sharded bool) error {
	start := ""
	if sharded {
		start = fmt.Sprintf("; start it with --shards %d", r.Stores)
	}
	_, err := fmt.Fprintf(a.Out, "restored the state at %s to %s (%d commits replayed)%s\n",
		host.FormatTime(r.Instant), dir, r.Commits, start)
	return err
}

// verifyRestored decodes every row of a new store, and ends its replication from a primary.
func (a *App) verifyRestored(dir string) error {
	r, err := a.Check(dir)
	if err == nil {
		err = a.printReport(dir, r)
	}
	if err != nil || r.Primary == "" {
		return err
	}
	fmt.Fprintf(a.Out, "the server was a replica of %s then; the restored server will be a primary\n", r.Primary)
	return r.Promote(dir)
}

// logProgress prints a line every few seconds, for output that is not a terminal.
func logProgress(w io.Writer) func(step string, done, total int64) {
	shown := time.Now()
	return func(step string, done, total int64) {
		if done == total || time.Since(shown) > 5*time.Second {
			shown = time.Now()
			fmt.Fprintf(w, "%s: %d/%d\n", step, done, total)
		}
	}
}

func (a *App) printHistory(h *pitr.History) {
	shards := ""
	if h.Shards() > 0 {
		shards = fmt.Sprintf(", %d shards", h.Shards())
	}
	fmt.Fprintf(a.Out, "history %s, begun on %s%s\n", h.ID, h.Host, shards)
	for i, s := range h.Spans {
		known := s.To
		for _, idle := range h.Presumed(s.To) {
			known = max(min(known, idle.Since), s.From)
		}
		fmt.Fprintf(a.Out, "  restorable  %s to %s\n", host.FormatTime(s.From), host.FormatTime(known))
		if i+1 < len(h.Spans) || s.To < h.End {
			fmt.Fprintln(a.Out, "  gap")
		}
	}
	if len(h.Spans) == 0 {
		fmt.Fprintln(a.Out, "  not restorable: it has no complete checkpoint")
	}
	for _, number := range h.Missing {
		fmt.Fprintf(a.Out, "  shard %d has archived nothing, so no time at which it owned slots is restorable\n", number)
	}
}

func (a *App) listArchives(c *cli.Context, archives []*archiveSource) error {
	for _, s := range archives {
		if len(archives) > 1 {
			fmt.Fprintln(a.Out, s.name+":")
		}
		if err := s.read(c); err != nil {
			return err
		}
		if err := a.listArchive(c.Context, s.bucket, s.histories); err != nil {
			return err
		}
	}
	return nil
}

func (a *App) listArchive(ctx context.Context, b bucket.Bucket, histories []*pitr.History) error {
	for _, h := range histories {
		a.printHistory(h)
		for _, p := range h.Parts(pitr.Newest) {
			if h.Shards() > 1 && p.Instant != 0 {
				fmt.Fprintf(a.Out, "  shard %d alone reaches %s\n", p.Shard, host.FormatTime(p.Instant))
			}
		}
		for _, i := range h.Idle {
			fmt.Fprintf(a.Out, "  %s is idle since %s or earlier; --until may be up to %s\n",
				writerName(i.Shard), host.FormatTime(i.Since), host.FormatTime(min(i.Until, max(i.Since, time.Now().UnixMicro()))))
		}
		events, err := h.Events(ctx, b)
		if err != nil {
			return err
		}
		table := tabwriter.NewWriter(a.Out, 0, 0, 2, ' ', 0)
		for _, e := range events {
			shard := ""
			if e.Shard != host.Unsharded {
				shard = fmt.Sprintf("shard=%d ", e.Shard)
			}
			facts := fmt.Sprintf("db=%d %suser=%q client=%s name=%q", e.DB, shard, e.User, e.Client, e.Name)
			if e.Inferred {
				facts = shard + "just before a crash or failover: the server log has the client"
			}
			fmt.Fprintf(table, "  %s\t%q\t%s\n", host.FormatTime(e.Time), e.Command, facts)
		}
		if err := table.Flush(); err != nil {
			return err
		}
	}
	return nil
}

// storesOf returns the stores of a restored directory or a backup, or nil if path is neither.
func storesOf(path string) []string {
	if info, err := os.Stat(filepath.Join(path, "store")); err != nil || !info.IsDir() {
		return nil
	}
	return append([]string{path}, shardDirs(path)...)
}
