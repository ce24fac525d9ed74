package app

import (
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/evald/evald/cli"
	"github.com/evald/evald/internal/files"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/logs"
)

// openLog opens the log that the parameters ask for. As in Redis a relative name is one in the data directory.
func openLog(o cli.ServeOptions, start *config.Table) (*logs.Log, error) {
	lo := logs.Options{File: start.LogFile, Format: start.LogFormat, Ident: start.SyslogIdent}
	if start.Syslog {
		lo.Facility = start.SyslogFacility
	}
	if lo.File != "" && !filepath.IsAbs(lo.File) {
		if err := os.MkdirAll(start.Dir, files.PrivateDir); err != nil {
			return nil, err
		}
		lo.File = filepath.Join(start.Dir, lo.File)
	}
	var w io.Writer = os.Stderr
	if o.AsRedis { // those who start redis-server read its log from standard output
		w = os.Stdout
	}
	log, err := logs.Open(lo, w)
	if err != nil {
		return nil, err
	}
	log.Level.Set(logs.Level(start.LogLevel))
	return log, nil
}

// onHangup calls f at every SIGHUP until stop is called.
func onHangup(f func()) (stop func()) {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	go func() {
		for range hangups {
			f()
		}
	}()
	return func() {
		signal.Stop(hangups)
		close(hangups)
	}
}
