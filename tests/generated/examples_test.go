package generated

// This file plays one story with the example applications in other languages.

import (
	"encoding/json"
	"net/http"
	"net/http/cookiejar"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/exampletest"
	"github.com/evald/evald/tests/testutil/proctest"
)

func TestExpress(t *testing.T) {
	ts, dir := buildTS(t), t.TempDir()
	source, err := os.ReadFile("../../examples/express/main.mjs")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "main.mjs"), source, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(filepath.Join(dir, "node_modules"), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, at := range map[string]string{"evald": ts, "express": ts + "/node_modules/express", "ioredis": ts + "/node_modules/ioredis"} {
		if err := os.Symlink(at, filepath.Join(dir, "node_modules", name)); err != nil {
			t.Fatal(err)
		}
	}
	quiz(t, func(string) *exec.Cmd { return proctest.Command("node", filepath.Join(dir, "main.mjs")) })
}

func TestFastAPI(t *testing.T) {
	python := pythons(t, "redis, fastapi, uvicorn")[0]
	dir := buildPython(t, python)
	quiz(t, func(port string) *exec.Cmd {
		cmd := proctest.Command(python, "-m", "uvicorn", "--app-dir", "../../examples/fastapi", "--port", port, "main:app")
		cmd.Env = []string{"PYTHONDONTWRITEBYTECODE=1", "PYTHONPATH=" + filepath.Join(dir, "src")}
		return cmd
	})
}

// quiz starts the application on a port with a server of its own, and plays.
func quiz(t *testing.T, application func(port string) *exec.Cmd) {
	port := proctest.FreePort(t)
	addr := "127.0.0.1:" + port
	var log strings.Builder
	cmd := application(port)
	cmd.Env = append(append(os.Environ(), cmd.Env...), "PORT="+port, "REDIS_URL=redis://"+proctest.Start(t, proctest.Build(t)))
	cmd.Stdout, cmd.Stderr = &log, &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
		if t.Failed() {
			t.Log(log.String())
		}
	})
	proctest.DialWhenUp(t, addr).Close()

	jar, _ := cookiejar.New(nil)
	call := func(method, path string, status int, want string) {
		t.Helper()
		code, body := exampletest.Request(t, &http.Client{Jar: jar}, method, "http://"+addr+path, "")
		var a, b any
		if err := json.Unmarshal([]byte(body), &a); err != nil && want != "" {
			t.Fatalf("%s %s: %d %s", method, path, code, body)
		}
		json.Unmarshal([]byte(want), &b)
		if code != status || want != "" && !reflect.DeepEqual(a, b) {
			t.Errorf("%s %s: %d %s, want %d %s", method, path, code, body, status, want)
		}
	}
	call("POST", "/answer?points=1", 401, "")
	call("POST", "/login?name=ann", 200, `{"name": "ann"}`)
	call("POST", "/answer?points=30", 200, `{"score": 30, "rank": 1, "total": 1}`)
	call("POST", "/answer?points=5", 200, `{"score": 35, "rank": 1, "total": 1}`)
	call("POST", "/login?name=bob", 200, `{"name": "bob"}`)
	call("POST", "/answer?points=40", 200, `{"score": 40, "rank": 1, "total": 2}`)
	call("GET", "/top", 200, `[{"rank": 1, "member": "bob", "score": 40}, {"rank": 2, "member": "ann", "score": 35}]`)

	codes := make(chan int)
	for range 2 {
		go func() {
			resp, err := http.Post("http://"+addr+"/prizes", "", nil)
			if err != nil {
				codes <- 0
				return
			}
			resp.Body.Close()
			codes <- resp.StatusCode
		}()
	}
	if first, second := <-codes, <-codes; first != 409 || second != 200 {
		t.Errorf("two who give the prizes get %d and %d", first, second)
	}
	call("POST", "/prizes", 200, `{"prizes": 2}`)
	limited := false
	for range 100 {
		code, _ := exampletest.Request(t, http.DefaultClient, "GET", "http://"+addr+"/top", "")
		limited = limited || code == http.StatusTooManyRequests
	}
	if !limited {
		t.Error("100 requests at once are not limited")
	}
}
