package lua

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

var omitChecks = flag.String("omit", "", "a regular expression for the compiler's functions whose checks TestOmittedChecks leaves out")

// omitSource replaces the jump of a check by a NOP if the line in $OMIT has asked for it.
const omitSource = `
func (a *assembler) jump(when condition) int {
	var pcs [4]uintptr
	frames := runtime.CallersFrames(pcs[:runtime.Callers(2, pcs[:])])
	for f, more := frames.Next(); ; f, more = frames.Next() {
		if path.Base(f.File)+":"+strconv.Itoa(f.Line) == os.Getenv("OMIT") {
			a.code = append(a.code, 0x0f, 0x1f, 0x80, 0, 0, 0, 0)
			return a.here()
		}
		if !more {
			return a.realJump(when)
		}
	}
}`

// TestOmittedChecks proves the generator of TestCompiledLoops: without any one of the chosen checks, that test must fail or crash.
func TestOmittedChecks(t *testing.T) {
	if *omitChecks == "" {
		t.Skip("it builds a faulty compiler: make lua-compiled")
	}
	needCompiler(t)
	must := func(out []byte, err error) string {
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return string(out)
	}
	dir, _ := filepath.Abs("../internal/jit")
	tmp := t.TempDir()
	source := strings.NewReplacer(") jump(", ") realJump(",
		`"encoding/binary"`, `"encoding/binary"; "os"; "path"; "runtime"; "strconv"`).
		Replace(must(os.ReadFile(dir + "/assembler.go")))
	overlay, _ := json.Marshal(map[string]any{"Replace": map[string]string{dir + "/assembler.go": tmp + "/assembler.go"}})
	must(nil, os.WriteFile(tmp+"/assembler.go", []byte(source+omitSource), 0o600))
	must(nil, os.WriteFile(tmp+"/overlay", overlay, 0o600))
	must(exec.Command("go", "test", "-c", "-overlay", tmp+"/overlay", "-o", tmp+"/test").CombinedOutput())
	run := func(site, limit string) ([]byte, error) {
		cmd := exec.Command(tmp+"/test", "-test.run", "TestCompiledLoops$", "-test.timeout", (*loopTime + 30*time.Second).String(),
			"-loop-time", limit)
		cmd.Env = append(os.Environ(), "OMIT="+site)
		return cmd.CombinedOutput()
	}
	must(run("", "0"))
	files, _ := filepath.Glob(dir + "/*.go")
	check, method := regexp.MustCompile(`t\.(guard\w*|delegate|retry)\(|append\(e\w*.jumps`), regexp.MustCompile(`^func \(.*?\) (\w+)`)
	sites, chosen := 0, false
	for _, file := range files {
		for i, line := range strings.Split(must(os.ReadFile(file)), "\n") {
			if m := method.FindStringSubmatch(line); m != nil {
				chosen = regexp.MustCompile(*omitChecks).MatchString(m[1])
			} else if chosen && check.MatchString(line) {
				sites++
				if _, err := run(fmt.Sprint(filepath.Base(file), ":", i+1), loopTime.String()); err == nil {
					t.Errorf("no program needs the check at %s:%d: %s", filepath.Base(file), i+1, strings.TrimSpace(line))
				}
			}
		}
	}
	if t.Logf("%d checks were omitted", sites); sites == 0 {
		t.Error("-omit matches no function with a check")
	}
}
