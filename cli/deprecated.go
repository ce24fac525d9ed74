package cli

// Names of earlier releases.

import "github.com/evald/evald/internal/base/version"

// Version is the version of evald.
//
// Deprecated: run `evald version`, which also identifies the build.
const Version = version.Release
