// Package version has the version of evald.
package version

import "runtime/debug"

// Release is the version of this source tree.
const Release = "0.9.0"

// Number is the version of this build. `make dist` sets it when it links.
var Number = Release

// commit is set by the linker in builds without VCS information.
var commit string

// Commit returns the abbreviated commit of this build, with "-dirty" if files were modified, or "unknown".
func Commit() string {
	if commit != "" {
		return commit
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown"
	}
	return commitOf(info.Settings)
}

func commitOf(settings []debug.BuildSetting) string {
	revision, suffix := "unknown", ""
	for _, s := range settings {
		switch {
		case s.Key == "vcs.revision":
			revision = s.Value[:min(7, len(s.Value))]
		case s.Key == "vcs.modified" && s.Value == "true":
			suffix = "-dirty"
		}
	}
	return revision + suffix
}
