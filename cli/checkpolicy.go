package cli

// This file has a project's lint settings: the severity of each rule, and a baseline of accepted findings.

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/evald/evald/internal/files"
	"github.com/evald/evald/internal/jsonfile"
	"github.com/evald/evald/internal/textfile"
	"github.com/evald/evald/scripting/check"
	"github.com/evald/evald/scripting/project"
)

const policyName = "evald-check.json"

// lintPolicy is the content of such a file.
type lintPolicy struct {
	Schema   string            `json:"$schema,omitempty"`  // for editors
	Severity map[string]string `json:"severity,omitempty"` // by rule
	Baseline []baselineEntry   `json:"baseline"`           // one for each finding

	path      string            // absolute; the file need not exist
	overrides map[string]string // severities from the command line
	matched   int               // findings that the baseline has hidden
	stale     int               // entries of checked files that match nothing

	byFile map[string][]baselineEntry // the current baseline
}

// baselineEntry identifies a finding by the text of its line, so that it stays accepted when the line moves.
type baselineEntry struct {
	File string `json:"file"` // relative to the policy's directory
	Rule string `json:"rule"`
	Code string `json:"code"`
}

// findPolicy returns the nearest settings file in or above a path, within its git repository. If there is none, it returns
// where to create one.
func findPolicy(path string) (string, error) {
	start, err := filepath.Abs(path)
	if info, err := os.Stat(start); err == nil && !info.IsDir() {
		start = filepath.Dir(start)
	}
	for dir := start; ; dir = filepath.Dir(dir) {
		if !missing(filepath.Join(dir, policyName)) {
			return filepath.Join(dir, policyName), err
		}
		if dir == filepath.Dir(dir) || !missing(filepath.Join(dir, ".git")) {
			return filepath.Join(start, policyName), err
		}
	}
}

func missing(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, os.ErrNotExist)
}

// readPolicy returns the defaults if the file does not exist.
func readPolicy(path string) (*lintPolicy, error) {
	p := &lintPolicy{path: path, byFile: map[string][]baselineEntry{}}
	text, err := project.ReadText(path)
	if errors.Is(err, os.ErrNotExist) {
		return p, nil
	}
	if err := cmp.Or(err, p.decode([]byte(text))); err != nil {
		return nil, textfile.ErrorAt(path, 0, fmt.Errorf("%s: %w", path, err))
	}
	for _, e := range p.Baseline {
		p.byFile[e.File] = append(p.byFile[e.File], e)
	}
	return p, nil
}

// decode refuses unknown fields, which write would drop.
func (p *lintPolicy) decode(text []byte) error {
	err := jsonfile.Decode(text, p)
	if _, ok := errors.AsType[*jsonfile.TypeError](err); ok {
		return fmt.Errorf(`%w: want settings such as {"severity": {"unused": "error"}, "baseline": []}`, err)
	}
	err = cmp.Or(err, onlyFieldsOf[lintPolicy](text, ""))
	var nested struct{ Baseline []json.RawMessage }
	_ = json.Unmarshal(text, &nested) // err has its errors
	for i, entry := range nested.Baseline {
		err = cmp.Or(err, onlyFieldsOf[baselineEntry](entry, fmt.Sprintf(" of baseline entry %d", i+1)))
	}
	return cmp.Or(err, validSeverities(p.Severity))
}

func onlyFieldsOf[T any](object []byte, where string) error {
	if unknown, known := jsonfile.UnknownFields[T](object); len(unknown) > 0 {
		return fmt.Errorf("unknown field %q%s: the fields are %s", unknown[0], where, strings.Join(known, ", "))
	}
	return nil
}

func validSeverities(levels map[string]string) error {
	for rule, level := range levels {
		switch {
		case check.Rules()[rule] == "":
			return fmt.Errorf("there is no rule %q: evald check --rules lists them", rule)
		case level != "error" && level != "warning" && level != "off":
			return fmt.Errorf("the severity of %s is %q: want error, warning or off", rule, level)
		case rule == "syntax" && level != "error":
			return errors.New("the rule syntax is always an error")
		}
	}
	return nil
}

func (p *lintPolicy) severity(rule string) string {
	return cmp.Or(p.overrides[rule], p.Severity[rule], check.Severity(rule))
}

// relative returns a file's name in the baseline.
func (p *lintPolicy) relative(path string) string {
	abs, _ := filepath.Abs(path) // it has worked for p.path
	rel, _ := filepath.Rel(filepath.Dir(p.path), abs)
	return filepath.ToSlash(rel)
}

// apply returns the findings of a file that remain, with their severities. The rule redis counts only if redis is set; its
// findings pass through otherwise. With accept, the findings first become the file's baseline.
func (p *lintPolicy) apply(file sourceFile, found []check.Finding, redis, accept bool) (left []check.Finding) {
	name, lines, codes := p.relative(file.path), strings.Split(file.source, "\n"), map[int]string{}
	checked := func(e baselineEntry) bool {
		return p.severity(e.Rule) != "off" && (redis || e.Rule != "redis")
	}
	if accept {
		p.byFile[name] = slices.DeleteFunc(p.byFile[name], checked)
	}
	accepted := map[baselineEntry]int{}
	for _, e := range p.byFile[name] {
		if checked(e) {
			accepted[e]++
			p.stale++
		}
	}
	for _, f := range found {
		if _, ok := codes[f.Line]; !ok { // a minified file has all its findings in one long line
			code := strings.Join(strings.Fields(lines[min(max(f.Line, 1), len(lines))-1]), " ")
			codes[f.Line] = strings.ToValidUTF8(code[:min(len(code), 200)], "?")
		}
		e := baselineEntry{name, f.Rule, codes[f.Line]}
		f.Warning = p.severity(f.Rule) == "warning"
		switch {
		case p.severity(f.Rule) == "off":
		case f.Rule == "syntax" || !checked(e) || !accept && accepted[e] == 0:
			left = append(left, f)
		case accept:
			p.byFile[name] = append(p.byFile[name], e)
			p.matched++
		default:
			accepted[e]--
			p.stale--
			p.matched++
		}
	}
	return left
}

// write saves the policy, without the entries of files that are gone.
func (p *lintPolicy) write() error {
	p.Baseline = []baselineEntry{}
	for _, name := range slices.Sorted(maps.Keys(p.byFile)) {
		if !missing(filepath.Join(filepath.Dir(p.path), name)) {
			p.Baseline = append(p.Baseline, p.byFile[name]...)
		}
	}
	var text bytes.Buffer
	out := json.NewEncoder(&text)
	out.SetEscapeHTML(false)
	out.SetIndent("", "  ")
	if err := out.Encode(p); err != nil {
		return err
	}
	return files.Replace(p.path, func(f *os.File) error {
		_, err := text.WriteTo(f)
		return cmp.Or(err, f.Chmod(0o644))
	})
}

// lintOptions are the flags of evald check, and the policies that it has read.
type lintOptions struct {
	redis, asJSON, accept, strict bool
	github                        bool
	config                        string // "": each path has its nearest
	overrides                     map[string]string
	policies                      []*lintPolicy
}

// policyOf returns the policy for a file or directory.
func (o *lintOptions) policyOf(path string) (*lintPolicy, error) {
	name, err := findPolicy(path)
	if o.config != "" {
		name, err = filepath.Abs(o.config)
		if missing(name) && !o.accept {
			err = fmt.Errorf("there is no %s: --write-baseline creates it", o.config)
		}
	}
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(o.policies, func(p *lintPolicy) bool { return p.path == name }); i >= 0 {
		return o.policies[i], nil
	}
	p, err := readPolicy(name)
	if err == nil {
		p.overrides, o.policies = o.overrides, append(o.policies, p)
	}
	return p, err
}

// finish writes the baselines if that was asked for, and says what they hide.
func (o *lintOptions) finish(w io.Writer) error {
	for _, p := range o.policies {
		if o.accept {
			if err := p.write(); err != nil {
				return err
			}
		}
		if p.matched > 0 || o.accept {
			fmt.Fprintf(w, "%s accepted by %s\n", number(p.matched, "finding"), p.path)
		}
		if p.stale > 0 {
			fmt.Fprintf(w, "%s of the baseline no longer found: --write-baseline updates it\n", number(p.stale, "finding"))
		}
	}
	return nil
}

func (p *lintPolicy) listRules(w io.Writer) {
	rules := check.Rules()
	for _, rule := range slices.Sorted(maps.Keys(rules)) {
		if check.Advisory(rule) {
			rules[rule] += " (advisory)"
		}
		fmt.Fprintf(w, "%-14s %-8s %s\n", rule, p.severity(rule), rules[rule])
	}
}
