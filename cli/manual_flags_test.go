package cli

// Every flag that the manual names exists.

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/server"
)

// foreignFlags lists, by page, the flags that stand alone in the text but belong to another command line.
func foreignFlags() map[string]string {
	return map[string]string{
		"docs/internals/bench-method.md":  "--save --appendonly",                                          // redis-server
		"docs/operate/config.md":          "--save",                                                       // redis-server
		"docs/reference/compatibility.md": "--host --port --single --ignore-encoding --clients --durable", // Redis's test suite
	}
}

var (
	codeBlock = regexp.MustCompile("(?ms)^ *```(\\w*)\n(.*?)^ *```")
	codeSpan  = regexp.MustCompile("`([^`]+)`")
	quoted    = regexp.MustCompile(`'[^']*'|"[^"]*"`)
	shellPart = regexp.MustCompile(`\s(\|\|?|&&|#)\s|; `)
	flagWord  = regexp.MustCompile(`^\[?(--?[a-zA-Z][a-zA-Z0-9-]*)`)
)

// shellLines returns the words of each shell command in a page's code blocks, and of each code span.
func shellLines(page string) (lines [][]string) {
	var texts []string
	for _, block := range codeBlock.FindAllStringSubmatch(page, -1) {
		if block[1] != "lua" {
			texts = append(texts, strings.Split(strings.ReplaceAll(block[2], "\\\n", " "), "\n")...)
		}
	}
	for _, span := range codeSpan.FindAllStringSubmatch(codeBlock.ReplaceAllString(page, ""), -1) {
		texts = append(texts, span[1])
	}
	for _, text := range texts {
		for _, part := range shellPart.Split(quoted.ReplaceAllString(text, "TEXT"), -1) {
			if words := strings.Fields(part); len(words) > 0 {
				lines = append(lines, words)
			}
		}
	}
	return lines
}

func hasFlag(c *cli.Command, word string) bool {
	return word == "--help" || word == "-h" || findFlag(c, word) != nil
}

func anyHasFlag(commands []*cli.Command, word string) bool {
	return slices.ContainsFunc(commands, func(c *cli.Command) bool { return hasFlag(c, word) || anyHasFlag(c.Subcommands, word) })
}

// flagOwner returns the words of a line that are evald's, and a test for its flags. A line of another program has no such words.
func flagOwner(commands []*cli.Command, words []string) (own []string, exists func(flag string) bool) {
	if strings.HasPrefix(words[0], "--") {
		return words, func(flag string) bool { return anyHasFlag(commands, flag) }
	}
	at := slices.IndexFunc(words[:len(words)-1], func(word string) bool { return filepath.Base(word) == "evald" })
	if at < 0 {
		return nil, nil
	}
	if at == 0 && asRedis(words) {
		return words, func(flag string) bool { return flag == "--version" || flag == "-v" || server.IsParameter(flag[2:]) }
	}
	var command *cli.Command
	for words = words[at+1:]; len(words) > 0; words = words[1:] {
		i := slices.IndexFunc(commands, func(c *cli.Command) bool { return c.HasName(words[0]) })
		if i < 0 {
			break
		}
		command, commands = commands[i], commands[i].Subcommands
	}
	if command == nil {
		return nil, nil
	}
	return words, func(flag string) bool { return hasFlag(command, flag) }
}

// unknownFlags returns the flags of a page that evald lacks, each with its line, and how many flags there are in all.
func unknownFlags(page string, foreign []string) (unknown []string, checked int) {
	commands := new(App).commands()
	for _, line := range shellLines(page) {
		words, exists := flagOwner(commands, line)
		for _, word := range words {
			m := flagWord.FindStringSubmatch(word)
			if m == nil || line[0] == words[0] && strings.HasPrefix(line[0], "--") && slices.Contains(foreign, m[1]) {
				continue
			}
			checked++
			if !exists(m[1]) {
				unknown = append(unknown, m[1]+" in "+strings.Join(line, " "))
			}
		}
	}
	return unknown, checked
}

func TestEveryFlagInTheManualExists(t *testing.T) {
	root, pages := os.DirFS(".."), []string{"README.md"}
	err := fs.WalkDir(root, "docs", func(name string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(name, ".md") {
			pages = append(pages, name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	total := 0
	for _, name := range pages {
		page, err := fs.ReadFile(root, name)
		if err != nil {
			t.Fatal(err)
		}
		unknown, checked := unknownFlags(string(page), strings.Fields(foreignFlags()[name]))
		for _, flag := range unknown {
			t.Errorf("%s: there is no flag %s", name, flag)
		}
		total += checked
	}
	if total < 500 {
		t.Errorf("only %d flags were found in the manual, want at least 500", total)
	}
}

func TestUnknownFlagsAreFound(t *testing.T) {
	for page, want := range map[string]int{
		"the flag `--colour`":                              1,
		"`evald serve --until now`":                        1, // a flag of another command
		"`evald cluster status\n--colour`":                 1,
		"```\n$ sudo evald serve \\\n  --colour red\n```":  1,
		"```\nevald redis.conf --port 1 --colour red\n```": 1,
		"`evald serve --dir=d | grep --colour x`, `--dir`": 0,
		"`helm upgrade evald chart --reuse-values`":        0,
	} {
		if got, _ := unknownFlags(page, nil); len(got) != want {
			t.Errorf("unknown flags in %q = %q, want %d", page, got, want)
		}
	}
}
