// Command notices prints the licences and notices of the Go code that is linked into evald, including Go's own.
// Run it in the module's root, with platforms such as linux/amd64 as arguments; the default is the current platform.
// It prints nothing and fails if a linked package has no recognized licence.
package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
)

// linked is a package as `go list -json` describes it.
type linked struct {
	ImportPath string
	Dir        string
	Standard   bool
	Module     module
}

type module struct {
	Path, Version, Dir string
	Main               bool
}

var (
	licenceFile = regexp.MustCompile(`(?i)^(licen[cs]e|copying)([.-].*)?$`)
	noticeFile  = regexp.MustCompile(`(?i)^(notice|patents)(\.txt|\.md)?$`)
	nonWord     = regexp.MustCompile(`[^a-z0-9]+`)
	// permissive matches the grants of the MIT, BSD, ISC and Apache 2.0 licences in normalized text.
	permissive = regexp.MustCompile(`permission is hereby granted free of charge to any person obtaining a copy` +
		`|redistribution and use in source and binary forms with or without modification are permitted` +
		`|permission to use copy modify and (or )?distribute this software for any purpose with or without fee` +
		`|apache license version 2 0`)
	// restrictive matches terms that need a person's review, even next to a permissive grant.
	restrictive = regexp.MustCompile(`general public license|mozilla public license|server side public license` +
		`|business source license|source available|commons clause|all advertising materials`)
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "notices:", err)
		os.Exit(1)
	}
}

func run(platforms []string) error {
	if len(platforms) == 0 {
		platforms = []string{runtime.GOOS + "/" + runtime.GOARCH}
	}
	var packages []linked
	for _, platform := range platforms {
		found, err := list(platform)
		if err != nil {
			return fmt.Errorf("list the packages for %s: %w", platform, err)
		}
		packages = append(packages, found...)
	}
	text, err := render(packages)
	if err != nil {
		return err
	}
	_, err = os.Stdout.WriteString(text)
	return err
}

// list returns the packages that the program in the current directory links on a platform.
func list(platform string) ([]linked, error) {
	goos, goarch, _ := strings.Cut(platform, "/")
	cmd := exec.Command("go", "list", "-pgo=off", "-buildvcs=false", "-deps", "-json=ImportPath,Dir,Standard,Module", ".")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS="+goos, "GOARCH="+goarch)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, err
	}
	var packages []linked
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var p linked
		if err := d.Decode(&p); err != nil {
			return nil, err
		}
		packages = append(packages, p)
	}
	return packages, nil
}

// render returns every applicable licence and notice once, ordered by module.
func render(packages []linked) (string, error) {
	sections := map[string]string{}
	for _, p := range packages {
		name, root := p.Module.Path+" "+p.Module.Version, p.Module.Dir
		switch {
		case p.Standard && strings.HasPrefix(p.ImportPath, "crypto/internal/boring"):
			continue // its licence file is for BoringSSL, which a build without cgo does not link
		case p.Standard:
			name, root = "Go "+runtime.Version(), strings.TrimSuffix(p.Dir, filepath.Join("src", p.ImportPath))
		case p.Module.Main:
			continue
		}
		files, err := legalFiles(root, p.Dir)
		if err != nil {
			return "", fmt.Errorf("%s (%s): %w", p.ImportPath, name, err)
		}
		for file, text := range files {
			sections[name+": "+file] = text
		}
	}
	var b strings.Builder
	b.WriteString("evald links the following software. The file NOTICE credits other third-party material.\n")
	rule := strings.Repeat("=", 80)
	for _, title := range slices.Sorted(maps.Keys(sections)) {
		fmt.Fprintf(&b, "\n%s\n%s\n%s\n\n%s\n", rule, title, rule, strings.TrimRight(sections[title], "\r\n"))
	}
	return b.String(), nil
}

// legalFiles returns the licences and notices in dir and its parents up to root, by their path below root.
// A subdirectory with its own licence holds code that the module took from another project.
func legalFiles(root, dir string) (map[string]string, error) {
	below, err := filepath.Rel(root, dir)
	if err != nil || !filepath.IsLocal(below) {
		return nil, fmt.Errorf("%s is not in %q", dir, root)
	}
	files, licensed := map[string]string{}, false
	for ; ; below = filepath.Dir(below) {
		entries, err := os.ReadDir(filepath.Join(root, below))
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			isLicence := licenceFile.MatchString(e.Name())
			if e.IsDir() || filepath.Ext(e.Name()) == ".go" || !isLicence && !noticeFile.MatchString(e.Name()) {
				continue
			}
			file := filepath.Join(below, e.Name())
			text, err := os.ReadFile(filepath.Join(root, file))
			if err != nil {
				return nil, err
			}
			if isLicence && !recognized(string(text)) {
				return nil, fmt.Errorf("%s is not a recognized licence (MIT, BSD, ISC or Apache 2.0)", file)
			}
			files[filepath.ToSlash(file)] = string(text)
			licensed = licensed || isLicence
		}
		if below == "." {
			break
		}
	}
	if !licensed {
		return nil, fmt.Errorf("no licence file in %s", root)
	}
	return files, nil
}

func recognized(licence string) bool {
	words := nonWord.ReplaceAllString(strings.ToLower(licence), " ")
	return permissive.MatchString(words) && !restrictive.MatchString(words)
}
