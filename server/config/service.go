package config

import (
	"iter"
	"strconv"
	"strings"
)

// service declares how the server runs as a process, and what it keeps on disk.
func service(v *Values) []Parameter {
	return []Parameter{
		{Name: "daemonize", Default: "no", Value: Bool{&v.Daemonize}, Mode: Immutable,
			Summary: "Runs the server in the background. The command returns when clients can connect, or reports the startup error."},
		{Name: "pidfile", Default: "", Value: Text{&v.PIDFile}, Mode: Immutable,
			Summary: "The PID file. With daemonize, defaults to /var/run/redis.pid."},
		{Name: "supervised", Default: "no", Value: Enum{&v.Supervised, []string{"upstart", "systemd", "auto", "no"}}, Mode: Immutable,
			Summary: "Tells systemd when the server is ready and when it stops; auto does so if systemd has started it."},
		{Name: "appendonly", Default: "yes", Value: Bool{&v.AppendOnly},
			Summary: "Persists every write according to appendfsync. The store is disabled only by no together with save \"\"."},
		{Name: "dbfilename", PerNode: true, Default: "dump.rdb", Value: fileName{Text{&v.DBFilename}}, Mode: Protected,
			Summary: "The RDB file in dir that SAVE and BGSAVE write, and that a server without a store loads at startup."},
		{Name: "save", Default: "", Value: List{&v.Save, checkSavePoints},
			Summary: "Pairs of seconds and changes: runs BGSAVE when both thresholds of a pair are reached."},
	}
}

// fileName is the name of a file in the data directory.
type fileName struct{ Text }

func (v fileName) Set(text string) error {
	if strings.Contains(text, "/") {
		return Error("dbfilename can't be a path, just a filename")
	}
	return v.Text.Set(text)
}

// checkSavePoints takes pairs of seconds and changes.
func checkSavePoints(words []string) error {
	for i, w := range words {
		if n, err := strconv.Atoi(w); err != nil || n < 0 || n == 0 && i%2 == 0 || len(words)%2 != 0 {
			return Error("Invalid save parameters")
		}
	}
	return nil
}

// SavePoints yields the pairs of seconds and changes of a valid value of save.
func SavePoints(save string) iter.Seq2[int, int] {
	return func(yield func(seconds, changes int) bool) {
		words := strings.Fields(save)
		for i := 0; i+1 < len(words); i += 2 {
			seconds, _ := strconv.Atoi(words[i])
			changes, _ := strconv.Atoi(words[i+1])
			if !yield(seconds, changes) {
				return
			}
		}
	}
}
