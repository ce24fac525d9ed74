package project

// This file makes new projects.

import (
	"embed"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

//go:embed template module
var template embed.FS

var libraryNames = regexp.MustCompile(`^\w+$`)

// Create makes a folder with a function, a test, a README and settings, and returns their paths. The folder's name becomes
// that of the library, and of its file unless that would mark a test. An existing folder is refused.
func Create(dir string) (files []string, err error) { return create(dir, "template") }

// CreateModule is Create for a module with a data type and commands, which are also named after the folder.
func CreateModule(dir string) (files []string, err error) {
	name := moduleName(filepath.Base(dir))
	return create(dir, "module", "'ring", "'"+name, "RING.", strings.ToUpper(name)+".")
}

// builtinNames are the server's own types, ACL categories and prefixes of commands. TestNewModulesCoexist checks the categories.
const builtinNames = `admin all array bf bitmap blocking bloom cf cms connection cuckoo dangerous fast ft geo hash hyperloglog json
	keyspace list module none pubsub r r64 ratelimit read reroaring roaring roaring64 scripting search set slow sortedset stream string
	tdigest timeseries topk transaction ts vectorset write zset`

// moduleName returns a library's name, changed if necessary so that a type, its commands and their ACL category can have it.
func moduleName(library string) string {
	const longest = 32
	name := strings.ToLower(library)
	if name[0] < 'a' || slices.Contains(strings.Fields(builtinNames), name) {
		name = "my" + name
	}
	if len(name) > longest {
		name = fmt.Sprintf("%s%08x", name[:longest-8], crc32.ChecksumIEEE([]byte(name)))
	}
	return name
}

// create copies a template. renames are pairs of old and new text.
func create(dir, from string, renames ...string) (files []string, err error) {
	name := filepath.Base(dir)
	if !libraryNames.MatchString(name) {
		return nil, fmt.Errorf("%q is not a valid library name: use ASCII letters, digits and _", name)
	}
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return nil, err
	}
	if err := os.Mkdir(dir, 0o755); errors.Is(err, fs.ErrExist) {
		return nil, fmt.Errorf("%s already exists", dir)
	} else if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil { // such as a file name that is too long
			_ = os.RemoveAll(dir)
		}
	}()
	entries, err := template.ReadDir(from)
	if err != nil {
		return nil, err
	}
	stem := name
	if IsTest(name + ".lua") {
		stem += "_lib"
	}
	replacer := strings.NewReplacer(append(renames, "NAME.lua", stem+".lua", "NAME"+TestSuffix, stem+TestSuffix, "NAME", name)...)
	for _, e := range entries {
		text, err := template.ReadFile(from + "/" + e.Name())
		if err != nil {
			return nil, err
		}
		file := filepath.Join(dir, replacer.Replace(e.Name()))
		if err := os.WriteFile(file, []byte(replacer.Replace(string(text))), 0o644); err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	return files, nil
}
