package calendar

// Packing a zoneinfo directory, such as /usr/share/zoneinfo, into the form that Open reads.

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// Pack returns the checked database of a zoneinfo directory. The directory must have tzdata.zi, which IANA's distribution installs
// with the zones: it names the release, every zone and every alias. The same data always gives the same bytes.
func Pack(dir fs.FS) (*Database, error) {
	index, err := fs.ReadFile(dir, "tzdata.zi")
	if err != nil {
		return nil, fmt.Errorf("not the zoneinfo directory of a tzdata package: %w", err)
	}
	version := regexp.MustCompile(`^# version (` + versionPattern + `)\b`).FindSubmatch(index)
	if version == nil {
		return nil, errors.New("tzdata.zi does not begin with its version")
	}
	zones, aliases := map[string][]byte{}, map[string]string{}
	eras, current := map[string][][]string{}, ""
	for line := range strings.Lines(strings.ReplaceAll(string(index), "\r", "\n")) {
		line, _, _ = strings.Cut(line, "#")
		switch f := strings.Fields(line); {
		case len(f) >= 2 && f[0] == "Z":
			if current = f[1]; len(f) >= 4 {
				eras[current] = [][]string{f[2:]}
			}
			if zones[f[1]], err = fs.ReadFile(dir, f[1]); err != nil {
				return nil, fmt.Errorf("a zone of tzdata.zi is missing (some systems have it in the package tzdata-legacy): %w", err)
			}
		case len(f) >= 3 && f[0] == "L":
			aliases[f[2]] = f[1]
		case len(f) >= 2 && eras[current] != nil && len(eras[current][len(eras[current])-1]) > 3: // an era with an end has a successor
			eras[current] = append(eras[current], f)
		}
	}
	for alias, target := range aliases {
		for range len(aliases) { // an alias may name another
			if zones[target] != nil {
				break
			}
			target = aliases[target]
		}
		zones[alias] = zones[target]
	}
	db, err := PackZones(string(version[1]), zones)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(eras)) {
		zone, err := db.Zone(name)
		if err == nil {
			err = checkEras(zone, eras[name])
		}
		if err != nil {
			return nil, err
		}
	}
	return db, nil
}

// PackZones returns the checked database of TZif files by name.
func PackZones(version string, zones map[string][]byte) (*Database, error) {
	var packed bytes.Buffer
	zipped, _ := gzip.NewWriterLevel(&packed, gzip.BestCompression) // the level is valid
	w, stored := tar.NewWriter(zipped), map[string]string{}
	for _, name := range append([]string{versionEntry}, slices.Sorted(maps.Keys(zones))...) {
		h, data := &tar.Header{Name: name, Mode: 0o644, Format: tar.FormatUSTAR}, zones[name]
		if name == versionEntry {
			data = []byte(version)
		}
		if h.Linkname = stored[string(data)]; h.Linkname != "" {
			h.Typeflag, data = tar.TypeLink, nil
		} else {
			h.Size, stored[string(data)] = int64(len(data)), name
		}
		if err := w.WriteHeader(h); err != nil {
			return nil, fmt.Errorf("zone %.60q: %w", name, err)
		}
		_, _ = w.Write(data) // Close returns the error
	}
	if err := errors.Join(w.Close(), zipped.Close()); err != nil {
		return nil, err
	}
	db, err := Open(packed.Bytes())
	if err != nil {
		return nil, err
	}
	return db, db.Check()
}
