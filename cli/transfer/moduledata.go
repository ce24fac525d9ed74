package transfer

// This file names what the C modules of a running source save outside keys (aux_save). No copy has that data.

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/wire/reply"
)

// moduleData remembers what has been named, so that each warning appears once.
type moduleData struct {
	named           rdb.Skipped
	askedForModules bool
}

// skippedBy returns the types whose data a reader has left out so far.
func skippedBy(r RDBReader) rdb.Skipped {
	if file, ok := r.(interface{ Skipped() rdb.Skipped }); ok {
		return file.Skipped()
	}
	return nil
}

// skipped returns those of all snapshots. A module may save its data after the keys, so the list is complete only after a whole pass.
func (d *dataset) skipped() (all rdb.Skipped) {
	for _, s := range d.shards {
		all = all.Add(s.skipped...)
	}
	return all
}

// warnOfModuleData names what has become known since its last call. It follows takeSnapshots.
func (d *dataset) warnOfModuleData(w io.Writer) {
	known := len(d.moduleData.named)
	d.moduleData.named = d.moduleData.named.Add(d.skipped()...)
	for _, text := range d.moduleData.named[known:].Warnings() {
		fmt.Fprintln(w, "warning:", text)
	}
	if !d.scanned() || d.moduleData.askedForModules {
		return
	}
	d.moduleData.askedForModules = true
	var modules []string
	for _, s := range d.shards {
		modules = append(modules, s.unknownModules()...)
	}
	slices.Sort(modules)
	for _, name := range slices.Compact(modules) {
		fmt.Fprintf(w, "warning: if the module %q saves data outside keys (aux_save), that is not copied: only a snapshot shows it\n", name)
	}
}

// unknownModules returns the C modules of a server, except those that come with Redis or Valkey. Of these only search keeps users' data
// outside keys, which warnOfIndexes names.
func (s *source) unknownModules() []string {
	if s.evald {
		return nil
	}
	text, _ := s.c.Do("INFO", "modules") // a lost connection fails the copy
	return slices.DeleteFunc(reply.ModulesIn(text.String()), reply.IsStockModule)
}

// noteSkipped lets an import of the exported file name the data too.
func (d *dataset) noteSkipped(w RDBWriter) {
	if types := d.skipped(); len(types) > 0 {
		w.Aux(rdb.AuxSkipped, strings.Join(types, ","))
	}
}
