package app

import (
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var consoleURL = regexp.MustCompile(`http://127\.0\.0\.1:\d+/console/`)

func TestDevServesConsole(t *testing.T) {
	dir := t.TempDir()
	var pages []string
	for range 2 { // at least one of them finds the default port taken
		page := consoleURL.FindString(strings.Join(startProgram(t, dir, "dev", "--addr", "127.0.0.1:0").until("console"), "\n"))
		r, err := http.Get(page)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(r.Body)
		r.Body.Close()
		if r.StatusCode != http.StatusOK || !strings.Contains(string(body), "<script") {
			t.Errorf("GET %s = %s %.200s, want the console", page, r.Status, body)
		}
		pages = append(pages, page)
	}
	taken, err := url.Parse(pages[0])
	if err != nil || pages[0] == pages[1] {
		t.Fatalf("the consoles are at %q: %v", pages, err)
	}
	out, err := exec.CommandContext(t.Context(), "evald", "dev", "--addr", "127.0.0.1:0", "--console-port", taken.Port(), dir).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "--console-port: ") {
		t.Errorf("with a chosen port that is taken: %v, %s", err, out)
	}
}

func TestDevGeneratesClients(t *testing.T) {
	dir := t.TempDir()
	save := func(name, text string) {
		t.Helper()
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path+".new", []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(path+".new", path); err != nil {
			t.Fatal(err)
		}
	}
	library := func(reply, value string) {
		save("shop.lua", "#!lua name=shop\n-- @reply "+reply+"\nredis.register_function('left', function() return "+value+" end)\n")
	}
	has := func(name, text string) os.FileInfo {
		t.Helper()
		got, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil || !strings.Contains(string(got), text) {
			t.Fatalf("%s lacks %q: %v", name, text, err)
		}
		info, _ := os.Stat(filepath.Join(dir, name))
		return info
	}
	library("seats (count)", "1")
	save("mine.py", "written by hand")
	save("evald-project.json", `{"clients": [{"language": "ts", "out": "web/shop.ts"}, {"language": "python", "out": "mine.py"}]}`)
	dev := startProgram(t, dir, "dev", "--addr", "127.0.0.1:0", "--no-console")
	const last = "mine.py not generated: the file exists"
	dev.until(last)
	has("mine.py", "written by hand")
	first := has("web/shop.ts", "left(")

	library("seats (count)", "2")
	dev.until(last)
	library("seats (nonsense)", "2")
	dev.until("clients not generated: shop.lua:2: ")
	if !os.SameFile(first, has("web/shop.ts", "left(")) {
		t.Error("a change to the code alone, or an invalid header, has rewritten the client")
	}

	library("seats (front|rear)", "'rear'")
	dev.until("web/shop.ts generated")
	has("web/shop.ts", "rear")

	save("evald-project.json", `{"client": []}`)
	dev.until(`unknown field "client"`)
	save("evald-project.json", `{"clients": [{"language": "go", "out": "shop.go"}, {"language": "python", "out": "shop.py"}]}`)
	dev.until("shop.py generated")
	has("shop.go", "Left(ctx context.Context) (string, error)")
	library("seats (count)", "3") // other words would not change the Go client, which returns them as strings
	dev.until("shop.go generated")
	dev.until("shop.py generated")
	has("shop.go", "Left(ctx context.Context) (int64, error)")
	has("shop.py", "def left(self) -> int:")
}
