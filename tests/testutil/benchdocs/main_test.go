package main

import (
	"os"
	"strings"
	"testing"
)

const (
	caption = "Measured by `make bench NAME=tls ROUNDS=3`\nat commit abc."
	output  = caption + `

| command | server | evald req/s | to Redis | to previous | evald us | to Redis |
|---|---|---|---|---|---|---|
| GET | evald | 1,000 | 2x | 1x | 5 | 3x |
a log line | between rows
| GET | previous | 9 | 9x | 9x | 9 | 9x |
| DEL | evald | 8 | 8x | 8x | 8 | 8x |

| command | bytes |
|---|---|
| GET | 7 |

    | command | evald us | to Redis |
    |---|---|---|
    | SET | 6 | 4x |
ok  	github.com/evald/evald/tests/benchmarks	1s
`
	start = "Before.\n\n<!-- bench tls: ^.ET, -->\n| command | evald us | to Redis |\n"
	end   = "<!-- end -->\n\n<!-- bench lua -->\n| a |\n|---|\n| kept |\n<!-- end -->\n"
)

func read(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func updated(t *testing.T, page, output string) (string, error) {
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/bench.md", []byte(page), 0o600); err != nil {
		t.Fatal(err)
	}
	err := update(dir, output)
	return read(t, dir+"/bench.md"), err
}

func TestTableIsReplaced(t *testing.T) {
	const want = start + "|---|---|---|\n| GET | 5 | 3x |\n| SET | 6 | 4x |\n\n<sub>" + caption + "</sub>\n" + end
	for _, page := range []string{start + end, strings.Replace(want, "3x", "old", 1), want} {
		if got, err := updated(t, page, output); got != want || err != nil {
			t.Errorf("the page is\n%s\nwith the error %v, want\n%s", got, err, want)
		}
	}
}

func TestScaleSelectsTheTable(t *testing.T) {
	large := strings.Replace(start, "tls", "tls SCALE=8", 1)
	for option, kept := range map[string]string{"ROUNDS=3": large, "SCALE=8": start, "SCALE=80": large} {
		got, err := updated(t, start+end+large+end, strings.Replace(output, "ROUNDS=3", option, 1))
		if err != nil || !strings.Contains(got, kept+end) {
			t.Errorf("with %s the page is\n%s\nwith the error %v, want it to keep\n%s", option, got, err, kept)
		}
	}
}

func TestTimeline(t *testing.T) {
	got, err := drawTimeline("| server | from second | window p99 ms | window max ms |\n|---|\n| a | 0 | 0.1 | 10 |\n| a | 6 | 10 | 1,000 |\n")
	for _, want := range []string{`"246,202 569,137"`, `"246,137 569,72"`, ">1000 ms<", ">12 s<"} {
		if err != nil || !strings.Contains(got, want) {
			t.Errorf("the plot lacks %s (%v):\n%s", want, err, got)
		}
	}
}

func TestErrorLeavesThePage(t *testing.T) {
	for want, c := range map[string]struct{ page, output string }{
		"has not succeeded":  {start + end, strings.Replace(output, "ok  ", "FAIL", 1)},
		"no row has":         {start + strings.Replace(end, "lua", "tls", 1), output},
		"no page has":        {start + end, strings.Replace(output, "=tls", "=json", 1)},
		"lacks <!-- end -->": {start + strings.TrimPrefix(end, "<!-- end -->"), output},
		"parsing regexp":     {strings.Replace(start, "^", "(", 1) + end, output},
	} {
		if got, err := updated(t, c.page, c.output); got != c.page || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("the error is %v, want %q; the page is\n%s", err, want, got)
		}
	}
}

func TestChartsShowTheTables(t *testing.T) {
	const dir = "../../../docs/internals/"
	for name, c := range charts {
		if want, err := c.draw(read(t, dir+"bench.md")); err != nil || read(t, dir+c.file) != want {
			t.Errorf("%s does not show its table (%v): run make bench NAME=%s DOCS=yes", c.file, err, name)
		}
	}
}
