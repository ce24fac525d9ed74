package prompt

// This file has the history of the prompt: a file with a line for each command, without those that have a password.

import (
	"os"
	"strings"
)

// kept is the number of lines that a history keeps. The file may have twice as many before it is cut.
const kept = 1000

type history struct {
	path  string // "" if it is not kept
	lines []string
}

// openHistory reads a history. Without one the prompt works as well, so errors are no problem.
func openHistory(path string) *history {
	h := &history{path: path}
	if path == "" {
		return h
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return h
	}
	old := strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
	for _, l := range old[max(0, len(old)-kept):] {
		if l != "" && !hasSecret(l) {
			h.lines = append(h.lines, l)
		}
	}
	if info, err := os.Stat(path); len(old) > 2*kept && err == nil && info.Mode().IsRegular() {
		next := path + ".new"
		if os.WriteFile(next, []byte(strings.Join(h.lines, "\n")+"\n"), 0o600) != nil || os.Rename(next, path) != nil {
			os.Remove(next)
		}
	}
	return h
}

// add appends a line, unless it repeats the last one. Every line is written at once, so several prompts share a file and
// nothing is lost with one of them.
func (h *history) add(text string) []string {
	text = strings.TrimSpace(text)
	if n := len(h.lines); n > 0 && h.lines[n-1] == text {
		return h.lines
	}
	h.lines = append(h.lines, text)
	if h.path == "" {
		return h.lines
	}
	if f, err := os.OpenFile(h.path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600); err == nil {
		f.WriteString(text + "\n")
		f.Close()
	}
	return h.lines
}

// hasSecret reports whether a line has a password, also if its quotes are wrong: people correct such a line, and the
// password in it is right.
func hasSecret(text string) bool {
	_, args, err := parseLine(text)
	if err != nil {
		_, args, _ = parseLine(strings.NewReplacer(`"`, " ", `'`, " ").Replace(text))
	}
	for i := range args {
		args[i] = strings.ToLower(args[i])
	}
	if len(args) < 2 {
		return false
	}
	has := func(words ...string) bool {
		for _, a := range args[1:] {
			for _, w := range words {
				if strings.Contains(a, w) {
					return true
				}
			}
		}
		return false
	}
	switch args[0] {
	case "auth":
		return true
	case "hello", "migrate":
		return has("auth")
	case "connect": // a URL, which it does not take
		return has("@")
	case "acl":
		return args[1] == "setuser"
	case "config", "sentinel":
		return has("pass", "auth", "secret", "token", "access-key", "headers") && has("set")
	}
	return false
}
