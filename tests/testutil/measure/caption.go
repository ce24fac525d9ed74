package measure

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"
)

// Caption returns two lines: the command that repeats this run, and the build and machine under measurement.
func Caption(tb testing.TB) string {
	command := "make bench NAME=" + Name()
	for _, option := range Options() {
		key, value, _ := strings.Cut(option[1:], "=")
		switch key {
		case "module", "previous": // the directory says nothing on another machine
			value = filepath.Base(value)
		case "rows":
			value = "'" + value + "'"
		}
		command += " " + strings.ToUpper(key) + "=" + value
	}
	model := runtime.GOARCH
	cpus, _ := os.ReadFile("/proc/cpuinfo") // only Linux has it
	if m := regexp.MustCompile(`model name\t: (.*)`).FindSubmatch(cpus); m != nil {
		model = strings.NewReplacer("(R)", "", " Processor", "").Replace(string(m[1]))
	}
	return fmt.Sprintf("Measured by `%s`\nwith %s on %d CPUs (%s), %s.", command, Run(tb, Evald(tb), "version"), runtime.NumCPU(), model,
		time.Now().UTC().Format(time.DateOnly))
}
