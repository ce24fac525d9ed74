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
	"sync"
	"text/tabwriter"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/internal/archive/bucket"
	"github.com/evald/evald/internal/archive/host"
	"github.com/evald/evald/internal/base/files"
	"github.com/evald/evald/internal/reply"
	"github.com/evald/evald/internal/shard/backup"
	"github.com/evald/evald/internal/tool/pitr"
)

func archiveFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "until", Usage: "restore the commits before `TIME`, such as 2026-03-01T12:00:00Z", DefaultText: "the newest"},
		&cli.BoolFlag{Name: "list", Usage: "only list the restorable times, and the flushes and library changes"},
		&cli.StringFlag{Name: "history", Usage: "the history `ID`, if the archive has several for that time"},
		&cli.StringFlag{Name: "s3-endpoint", Usage: "the `URL` of the S3 server", DefaultText: "$EVALD_ARCHIVE_S3_ENDPOINT"},
		&cli.StringFlag{Name: "s3-region", Usage: "the bucket's `REGION`", DefaultText: "$EVALD_ARCHIVE_S3_REGION"},
		&cli.StringFlag{Name: "config", Usage: "take the archive-s3 parameters from the server's configuration `FILE`"},
	}
}

// restoreFrom runs `evald restore`.
func (a *App) restoreFrom(c *cli.Context) error {
	if bucket.IsURL(c.String("from")) {
		err := a.restoreArchive(c)
		if err != nil && c.Context.Err() != nil {
			return errInterrupted
		}
		return err
	}
	if path, err := filepath.Abs(c.String("from")); err == nil && storesOf(path) == nil {
		if info, err := os.Stat(filepath.Join(path, "streams")); err == nil && info.IsDir() {
			return fmt.Errorf("%s is an archive, not a backup: use --from %s", c.String("from"), &url.URL{Scheme: "file", Path: path})
		}
	}
	for _, f := range archiveFlags() {
		if name := f.Names()[0]; c.IsSet(name) {
			return fmt.Errorf("--%s is for an archive: --from must be like file:///path or s3://bucket/prefix", name)
		}
	}
	return a.restore(c.String("from"), c.String("dir"))
}

func (a *App) openBucket(c *cli.Context) (bucket.Bucket, error) {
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
	o := bucket.Configure(c.String("from"), func(name string) string { return cmp.Or(set[name], inFile[name]) })
	o.Endpoint, o.Region = cmp.Or(c.String("s3-endpoint"), o.Endpoint), cmp.Or(c.String("s3-region"), o.Region)
	b, err := bucket.Open(o)
	if errors.Is(err, bucket.ErrIncomplete) {
		err = fmt.Errorf("%w: use --config, or variables like EVALD_ARCHIVE_S3_SECRET_KEY", err)
	}
	return b, err
}

func (a *App) restoreArchive(c *cli.Context) error {
	o, dir := pitr.Options{Until: pitr.Newest}, c.String("dir")
	if c.IsSet("until") {
		t, err := time.Parse(time.RFC3339Nano, c.String("until"))
		if err != nil {
			return fmt.Errorf("--until %q is not an RFC 3339 time with a zone, such as 2026-03-01T12:00:00Z", c.String("until"))
		}
		o.Until = t.UnixMicro()
	}
	var err error
	if o.Bucket, err = a.openBucket(c); err != nil {
		return err
	}
	o.Bucket = a.patient(o.Bucket)
	if err := requireUnused(dir); err != nil && !c.Bool("list") {
		return err
	}
	histories, err := pitr.Read(c.Context, o.Bucket, c.String("history"))
	if err != nil {
		return err
	}
	if c.Bool("list") {
		return a.listArchive(c.Context, o.Bucket, histories)
	}
	if o.History, o.Until, err = pitr.Choose(histories, o.Until, time.Now().UnixMicro()); err != nil {
		return err
	}
	a.printHistory(o.History)
	a.printIdle(histories, o.History, o.Until, c.IsSet("until"))
	if lead := time.Duration(o.History.Reported()-o.Until) * time.Microsecond; !c.IsSet("until") && lead > 5*time.Second {
		fmt.Fprintf(a.Out, "one shard's archive ends %v before another's: the later writes are not restored\n", lead.Round(time.Second))
	}
	return a.restoreInstant(c.Context, o, dir)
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
			fmt.Fprintln(a.Err, "warning: retrying: "+oneLine(err))
		}
	})
}

func writerName(shard int) string {
	if shard == host.Unsharded {
		return "the server"
	}
	return fmt.Sprintf("shard %d", shard)
}

// printIdle says where the choice of a history and an instant rests on the silence of an idle writer.
func (a *App) printIdle(histories []*pitr.History, chosen *pitr.History, instant int64, requested bool) {
	for _, i := range chosen.Presumed(instant) {
		fmt.Fprintf(a.Out, "%s last reported being idle at %s: later writes are missing if it could not reach the archive\n",
			writerName(i.Shard), host.FormatTime(i.Since))
	}
	if !requested {
		instant = time.Now().UnixMicro()
	}
	for _, h := range histories {
		if h != chosen && h.MayRun(instant) {
			fmt.Fprintf(a.Out, "the server of history %s, begun on %s, was idle and may have been running too: --history chooses it\n",
				reply.Harmless(h.ID), reply.Harmless(h.Host))
		}
	}
}

func (a *App) restoreInstant(ctx context.Context, o pitr.Options, dir string) error {
	o.Progress = logProgress(a.Err)
	if isTerminal(a.Err) {
		var bar *progress
		a, bar = a.withProgress()
		defer bar.clear()
		o.Progress = func(step string, done, total int64) { bar.show(step, int(done), int(total)) }
	}
	o.Warn = func(err error) { fmt.Fprintln(a.Err, "warning: "+oneLine(err)) }
	var r pitr.Result
	err := installStore(dir, func(scratch string) (err error) {
		o.Dir = scratch
		if r, err = pitr.Restore(ctx, o); err != nil {
			return err
		}
		for i := range r.Stores {
			if err := cmp.Or(ctx.Err(), a.verifyRestored(backup.Dir(scratch, i))); err != nil {
				return err
			}
		}
		for i := 1; i < r.Stores; i++ { // shard 0 comes last
			if err := os.Rename(backup.Dir(scratch, i), backup.Dir(dir, i)); err != nil {
				return err
			}
		}
		return files.SyncDir(os.Open, dir)
	})
	if err != nil {
		return err
	}
	if r.Instant != o.Until {
		fmt.Fprintf(a.Out, "slots were changing hands at that time, so the restore ends %v earlier\n",
			time.Duration(o.Until-r.Instant)*time.Microsecond)
	}
	start := ""
	if o.History.Shards() > 0 {
		start = fmt.Sprintf("; start it with --shards %d", r.Stores)
	}
	_, err = fmt.Fprintf(a.Out, "restored the state at %s to %s (%d commits replayed)%s\n",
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
	fmt.Fprintf(a.Out, "history %s, begun on %s%s\n", reply.Harmless(h.ID), reply.Harmless(h.Host), shards)
	for i, s := range h.Spans {
		fmt.Fprintf(a.Out, "  restorable  %s to %s\n", host.FormatTime(s.From), host.FormatTime(s.To))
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

func (a *App) listArchive(ctx context.Context, b bucket.Bucket, histories []*pitr.History) error {
	for _, h := range histories {
		a.printHistory(h)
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
			facts := fmt.Sprintf("db=%d %suser=%q client=%s name=%q", e.DB, shard, e.User, reply.Harmless(e.Client), e.Name)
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
