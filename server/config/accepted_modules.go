package config

// Parameters of Redis's modules that have no effect here.

import (
	"slices"
	"strings"
)

func acceptedOfModules() []Parameter {
	// because declares parameters from words of the form name=default.
	because := func(reason, words string) (list []Parameter) {
		for word := range strings.FieldsSeq(words) {
			name, initial, _ := strings.Cut(word, "=")
			p := Parameter{Name: name, Default: initial, Value: Int{To: new(int)}, NoEffect: reason}
			if initial == "yes" || initial == "no" {
				p.Value = Bool{new(bool)}
			}
			list = append(list, p)
		}
		return list
	}
	return slices.Concat(
		because("Search and time series have no thread pools to configure.", `search-workers=0 search-threads=20 search-io-threads=1
			search-min-operation-workers=4 search-workers-priority-bias-threshold=1 search-_free-resource-on-thread=yes ts-num-threads=3`),
		because("Indexes need no separate garbage collector.", `search-no-gc=no search-gc-scan-size=100 search-fork-gc-run-interval=30
			search-fork-gc-clean-threshold=100 search-fork-gc-retry-interval=5 search-fork-gc-sleep-before-exit=0`),
		because("It tunes a part of RediSearch that evald's indexes do not have.", `search-_numeric-ranges-parents=0
			search-_numeric-compress=no search-_print-profile-clock=yes search-_prioritize-intersect-union-children=no
			search-bg-index-sleep-gap=100 search-_bg-index-mem-pct-thr=100 search-_bg-index-oom-pause-time=0
			search-indexer-yield-every-ops=1000 search-max-doctablesize=1000000 search-tiered-hnsw-buffer-limit=1024
			search-union-iterator-heap=20 search-vss-max-resize=0 search-no-mem-pools=no search-partial-indexed-docs=no
			search-raw-docid-encoding=no search-topology-validation-timeout=30000 search-conn-per-shard=0 search-cursor-reply-threshold=1
			search-min-phonetic-term-len=3 search-bm25std-tanh-factor=4 search-enable-unstable-features=no`),
		because("Prefixes expand without a limit: use search-min-prefix or search-timeout.", "search-max-prefix-expansions=0"),
		because("Phrases and SLOP never match across values.", "search-multi-text-slop=100"),
	)
}
