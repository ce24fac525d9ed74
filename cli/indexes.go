package cli

// Import and export copy keys, but not the definitions of search indexes. This file tells the user.

import "fmt"

const indexesNotCopied = "warning: search indexes are not copied: create them again with FT.CREATE"

// warnOfIndexes names a server's indexes. One without search refuses the command.
func (a *App) warnOfIndexes(src *dataset) {
	if list, err := src.shards[0].c.Do("FT._LIST"); err == nil && len(list.Array()) > 0 {
		fmt.Fprintf(a.Err, "%s: %q\n", indexesNotCopied, list.Array())
	}
}

// hadIndexes reports whether a file that has been read to its end had indexes.
func hadIndexes(r RDBReader) bool {
	file, ok := r.(interface{ HadIndexes() bool })
	return ok && file.HadIndexes()
}
