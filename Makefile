# Everything a developer runs. `make ci` is the gate that every change must pass.
GO ?= go
# No C compiler is needed, and tests share what a build has compiled. Only the race detector needs cgo.
export CGO_ENABLED := 0
# Go does not find the commit of a linked worktree.
COMMIT_ID = $(shell git describe --always --dirty --exclude "*" 2>/dev/null)
STAMP = -X github.com/evald/evald/internal/version.commit=$(COMMIT_ID)
# make run and the tests use the same flags, so each package is compiled once. These shorten the build: no profile-guided
# optimization, no debug information, no inlining in go-redis, and fewer garbage collections in the toolchain. With -trimpath, all
# checkouts on a machine share Go's build cache.
QUICK_FLAGS := $(shell $(GO) env GOFLAGS) -trimpath -pgo=off -gcflags=all=-dwarf=false '-gcflags=github.com/redis/go-redis/v9=-dwarf=false -l' '-toolexec=env GOGC=400'
run test test-slow slow-packages stress mutations scaling lint race race-report cross: export GOFLAGS := $(QUICK_FLAGS)
.PHONY: help checks benchmarks run build test test-all test-slow slow-packages stress peers node-packages
.PHONY: race race-report lint lint-scripts cross fuzz-smoke bench lua-bench ci

.DEFAULT_GOAL := help
include checks.mk

# A comment "## text" puts a target into make help. "## [checks/group] text" puts it into make checks.
help:
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## [^[]/{printf "%-10s %s\n", $$1, $$2}' $(MAKEFILE_LIST)
	@printf '\nmake checks lists the other targets, and make benchmarks the benchmarks.\n'
checks:
	@sed -nE 's|^([a-z0-9-]+):.*## \[$@/([a-z]+)\] |\2 \1 |p' $(MAKEFILE_LIST) | sort | \
	  awk '$$1 != group {group = $$1; printf "%s%s:\n", (NR > 1 ? "\n" : ""), group} {name = $$2; $$1 = $$2 = ""; printf "  %-17s%s\n", name, $$0}'
benchmarks:
	@echo "make bench NAME=name [PEERS=redis88,valkey91,previous] [ROWS=regexp] [ROUNDS=5] [TIME=1s] [SCALE=0.1]"
	@echo "           [RATE=5000] [MODULE=] [BINARY=] [PREVIOUS=] [DOCS=yes]"
	@awk -F '"|// ' '/^\t"[a-z-]+":/{printf "  %-17s%s\n", $$2, $$NF}' tests/benchmarks/benchmarks_test.go
run: ## build ./evald quickly and serve on 127.0.0.1:6379, data in ./data
	$(GO) build -ldflags "-w $(STAMP)" -o evald .
	./evald serve
build: ## build ./evald for production and benchmarks, with profile-guided optimization
	$(GO) build -trimpath -pgo=default.pgo -ldflags "$(STAMP)" -o evald .
# The markers of tests/testutil/testtier divide the tests between test and test-slow.
# A timeout is at least three times what the longest package takes.
test: ## run the quick tests, which need only Go; unchanged packages come from Go's cache
	@echo "Compiling. Without an earlier make run, the first result takes a few minutes."
	$(GO) run ./tests/testutil/testreport quick -timeout 60m -p 3 -vet=off
test-slow: ## run the tests with browsers, other languages, Redis and clusters of processes, one package at a time: PKG=./tests/cluster
	$(GO) run ./tests/testutil/testreport slow -count=1 -timeout 75m -vet=off $(addprefix ./,$(PKG:./%=%))
test-all: test ## run the quick tests, then the slow ones
	@$(MAKE) --no-print-directory test-slow
slow-packages:
	@$(GO) run ./tests/testutil/testreport $@
stress: ## repeat the quick tests uncached and shuffled under CPU load: ROUNDS=5 PKG=./server RUN=regexp COUNT=1 LOAD= PAUSE=1s TIER=all
	@$(GO) run ./tests/testutil/testreport stress $(call option,ROUNDS,rounds) $(call option,COUNT,count) $(call option,LOAD,load) \
	  $(call option,SEED,seed) $(call option,TIER,tier) $(call option,RUN,run) $(call option,PAUSE,pause) \
	  $(call option,PAUSED,paused) $(PKG)
peers: .peers/redis88 .peers/valkey91 .peers/seaweedfs .peers/helm ## install Redis 8.8, Valkey 9.1, an S3 server and Helm for the tests (needs micromamba)
.peers/redis88:
	micromamba create -y -q -p "$(CURDIR)/$@" -c conda-forge redis-server=8.8 >/dev/null
.peers/valkey91:
	micromamba create -y -q -p "$(CURDIR)/$@" -c conda-forge valkey-server=9.1 >/dev/null
.peers/seaweedfs:
	micromamba create -y -q -p "$(CURDIR)/$@" -c conda-forge seaweedfs=4.18 >/dev/null
.peers/helm:
	micromamba create -y -q -p "$(CURDIR)/$@" -c conda-forge $(filter kubernetes-helm=%,$(RELEASE_TOOLS)) >/dev/null
# npm writes node_modules/.package-lock.json last.
node-packages: $(addsuffix /node_modules/.package-lock.json,.ci clients/ts tests/clients examples/om)
%/node_modules/.package-lock.json: %/package-lock.json
	cd $* && npm ci --prefer-offline --loglevel=error --no-audit --no-fund
# TestRaceCoversGoroutines fails if a package that starts goroutines is missing here.
RACE_PACKAGES = ./internal/handoff ./internal/redial ./internal/tcpconn ./client/... ./internal/wire/respclient \
  ./engine/datatype/search/ann ./persistence/... ./cluster/... ./server/... ./evaldtest ./bench/... ./cli/...
# Key derivation shares no memory, and with instrumentation it takes most of the time that a handshake may take.
NOT_INSTRUMENTED = $(foreach p,sha256 hmac pbkdf2,'-gcflags=crypto/internal/fips140/$(p)=-race=false')
# These repeat one pattern of concurrency over many inputs, so they run only without the race detector.
SWEEPS = ^TestSimulate ^TestWorkBetweenYieldPoints ^TestOthersAreServedBesideALongCommand ^TestOwnerModel ^TestOneVerdict \
  ^TestFollowCommands ^TestLiveModelOnShards ^TestSpaceFollowsLiveData \
  ^TestBundledCodeHasNoUserLimits ^TestDamageIsFoundOrHarmless ^TestRecallSurvivesReplacement ^TestProgram/^(includes|baseline|breaking)
RACE_FLAGS = -race $(NOT_INSTRUMENTED) -short -vet=off -timeout 60m $(if $(RUN),,-skip '$(subst $() ,|,$(SWEEPS))')
# The packages run one at a time. -p 1 also limits the compiler, so the build comes first.
race: ## [checks/static] run the tests of what has goroutines under the race detector: PKG=./server RUN=regexp
	CGO_ENABLED=1 $(GO) build -race $(NOT_INSTRUMENTED) ./cli/app
	CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 $(GO) test $(RACE_FLAGS) -count=1 -p 1 $(if $(JSON),-json) $(call option,RUN,run) \
	  $(or $(PKG),$(RACE_PACKAGES))
race-report:
	@$(GO) run ./tests/testutil/testreport make race
lint: ## vet, gofmt, staticcheck and the house rules
	@out=$$(gofmt -l $$(git ls-files '*.go')); test -z "$$out" || { echo "not gofmt-ed: $$out"; exit 1; }
	$(GO) vet -pgo=off ./...
	GOGC=400 $(GO) tool -modfile=.ci/tools.mod staticcheck ./...
	$(GO) test ./tests/testutil/lint
lint-scripts: node-packages ## [checks/static] ESLint, ruff, shellcheck, tsc and mypy on TypeScript, JavaScript, Python and shell files
	.ci/lint-scripts
cross: ## [checks/static] compile for macOS
	GOOS=darwin GOARCH=arm64 $(GO) build -pgo=off -gcflags='all=-N -l' -o /dev/null .
# By default Go minimizes each new input for up to a minute, which would leave no time for fuzzing.
# A bare "context deadline exceeded" without a failing input is a race in Go 1.26 (go.dev/issue/75804), so that target runs again.
fuzz-smoke: ## [checks/static] fuzz every fuzz target for 5 seconds
	@set -e; packages=$$($(GO) list ./...); for pkg in $$packages; do pkg=.$${pkg#github.com/evald/evald}; \
	  for f in $$(grep -Ehos '^func Fuzz[[:alnum:]_]*' $$pkg/*_test.go | cut -c6-); do \
	    for attempt in 1 2 3; do \
	      echo "$$pkg $$f"; out=$$($(GO) test -run '^$$' -fuzz "^$$f\$$" -fuzztime 5s -fuzzminimizetime 10x $$pkg 2>&1) && break; \
	      printf '%s\n' "$$out"; [ $$attempt != 3 ] && printf '%s\n' "$$out" | grep -qx ' *context deadline exceeded' || exit 1; \
	    done; done; done
option = $(if $(value $(1)),-$(2) '$(value $(1))')
# make would ignore a variable that no benchmark reads, and measure something other than what was asked for.
not-options = $(foreach v,CASES SIZES MODES POLICIES MIXES KEYS REQUESTS BASELINE BUILDS REDIS VALKEY AOF,$(if $(filter command,$(origin $(v))),$(v)))
# The benchmark of Lua alone takes its Redis from PATH.
bench: export PATH := $(CURDIR)/.peers/redis88/bin:$(PATH)
bench: $(if $(BINARY),,build) ## compare throughput with Redis, Valkey and the previous release; NAME= runs another of make benchmarks
	$(if $(strip $(not-options)),$(error benchmarks have no option $(strip $(not-options)): see make benchmarks))
	$(if $(filter-out yes,$(DOCS)),$(error DOCS must be yes or unset))
	$(if $(filter latency,$(NAME)),$(MAKE) node-packages)
	@$(GO) test -C tests/benchmarks -pgo=off -vet=off -timeout 0 -run TestBenchmark -args -measure $(or $(NAME),throughput) \
	  -binary $(abspath $(or $(BINARY),evald)) $(call option,PEERS,peers) $(call option,PREVIOUS,previous) $(call option,MODULE,module) \
	  $(call option,ROWS,rows) $(call option,ROUNDS,rounds) $(call option,TIME,time) $(call option,SCALE,scale) \
	  $(call option,RATE,rate) $(if $(DOCS),| $(GO) run -pgo=off ./tests/testutil/benchdocs)
	@$(if $(NAME),,if command -v valgrind >/dev/null; then $(MAKE) bench-instructions BINARY=$(or $(BINARY),evald) PEERS=previous DOCS=; \
	  else echo "Install valgrind to also count instructions."; fi)
bench-%:
	@$(MAKE) --no-print-directory bench NAME=$*
lua-bench: bench-lua
ci: ## run the gate; .ci/full runs the remaining tests
	.ci/run
