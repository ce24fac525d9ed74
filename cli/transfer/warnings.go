package transfer

// This file deals with what is not a key or a library, and so is not copied: search indexes and the effects of triggers.

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/wire/respclient"
)

// warnOfIndexes names a server's indexes. One without search refuses the command.
func warnOfIndexes(w io.Writer, src *dataset) {
	list, err := src.shards[0].c.Do("FT._LIST")
	if err == nil { // a snapshot has the module's data even without an index
		src.moduleData.named = src.moduleData.named.Add(rdb.IndexType)
	}
	if len(list.Array()) > 0 {
		fmt.Fprintf(w, "warning: %s: %q\n", rdb.Skipped{rdb.IndexType}.Warnings()[0], list.Array())
	}
}

// muteTriggers keeps imported keys from firing triggers: the imported data has their effects already.
func muteTriggers(c *respclient.Client) error {
	_, err := c.Do("CLIENT", "TRIGGERS", "OFF")
	var refusal respclient.Error
	if !errors.As(err, &refusal) {
		return nil // a lost connection fails the first write
	}
	if strings.HasPrefix(string(refusal), "NOPERM") && len(remote.Registrations(c)) > 0 {
		return fmt.Errorf("the server has triggers, which an import must switch off: %w", err)
	}
	return nil
}

// warnOfIdleConsumers follows an import, whose streams have no jobs.
func warnOfIdleConsumers(w io.Writer, c *respclient.Client) {
	for _, r := range remote.Registrations(c) {
		if r["kind"].String() == "consumer" {
			fmt.Fprintf(w, "warning: imported stream entries wait for the next XADD, or for TRIGGER BACKFILL %s\n",
				r["name"].String())
		}
	}
}
