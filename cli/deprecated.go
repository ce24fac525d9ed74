package cli

// Names of earlier releases.

import (
	"github.com/evald/evald/internal/base/version"
	"github.com/evald/evald/internal/tool/transfer"
)

// Version is the version of evald.
//
// Deprecated: run `evald version`, which also identifies the build.
const Version = version.Release

// The types of App.RDB. Another module can name them only here, since their package is internal.
type (
	RDBFormat = transfer.RDBFormat
	RDBReader = transfer.RDBReader
	RDBEntry  = transfer.RDBEntry
	RDBWriter = transfer.RDBWriter
)
