package rdb

// This file says what a server needs to load a value.

import (
	"fmt"
	"slices"

	"github.com/evald/evald/engine/listpack"
)

// PaddedBackLengths is the entry of FileWriter.Lacks for a server that does not read listpack.Padded.
const PaddedBackLengths = "padded-back-lengths"

// Witnesses returns a command for each feature of the core types and each type of a well-known module. A server that has the command loads
// such values. The keys are entries for FileWriter.Lacks.
func Witnesses() map[string]string {
	return map[string]string{
		"field-ttl": "hpexpireat", "xnack": "xnack", arrayName: "arset", "vectorset": "vadd", "ReJSON-RL": "json.set",
		"MBbloom--": "bf.scandump", // valkey-bloom has BF.ADD, for a type of its own
		"MBbloomCF": "cf.scandump", "CMSk-TYPE": "cms.initbydim", "TopK-TYPE": "topk.reserve", "TDIS-TYPE": "tdigest.byrevrank",
		"TSDB-TYPE": "ts.createrule", "trietype0": "ft.sugadd", "reroaring": "r.setbit", "roaring64": "r64.setbit",
	}
}

// checkLacks fails for a converted payload that needs something in f.Lacks.
func (f *FileWriter) checkLacks(key, payload []byte) error {
	if len(f.Lacks) == 0 {
		return nil
	}
	need := feature(payload)
	name, _, isModule := ModuleType(payload)
	if need != "" && slices.Contains(f.Lacks, need) || isModule && slices.Contains(f.Lacks, name) {
		if need == "other-modules" {
			need = "the module type " + name
		}
		return fmt.Errorf("key %.80q needs %s, which the receiver lacks", key, need)
	}
	if BackLengthsIn(payload)&listpack.Padded != 0 && slices.Contains(f.Lacks, PaddedBackLengths) {
		return fmt.Errorf("key %.80q: %w", key, ErrBackLength)
	}
	return nil
}

// feature names what a server needs beyond Redis 7.0 to load a converted value, or returns "".
func feature(value []byte) string {
	switch value[0] {
	case typeValkeyHash, typeHashMetadata, typeHashListpackEx:
		return "field-ttl"
	case typeStreamListpacks5:
		return "xnack"
	case typeArray:
		return arrayName
	case typeModule:
		r := decoder{rest: value[1:]}
		switch name, _ := moduleType(r.length()); name {
		case "ReJSON-RL":
			return "json"
		case "MBbloom--", "MBbloomCF", "CMSk-TYPE", "TopK-TYPE", "TDIS-TYPE":
			return "bloom"
		case "TSDB-TYPE":
			return "timeseries"
		case "vectorset":
			return name
		case "evald-raw":
			return "evald"
		}
		return "other-modules"
	}
	return ""
}
