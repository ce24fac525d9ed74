# Everything a developer runs. `make ci` is what CI runs.
GO ?= go
# No C compiler is needed, and tests share what a build has compiled. Only the race detector needs cgo.
export CGO_ENABLED := 0
# Go does not find the commit of a linked worktree.
COMMIT_ID = $(shell git describe --always --dirty --exclude "*" 2>/dev/null)
.PHONY: help run build test peers race lint lint-scripts cross fuzz-smoke bench ci

.DEFAULT_GOAL := help
include checks.mk

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z-]+:.*## /{printf "%-16s %s\n", $$1, $$2}' $(MAKEFILE_LIST)
run: build ## build and serve on 127.0.0.1:6379, data in ./data
	./evald serve
build: ## build ./evald
	$(GO) build -trimpath -ldflags "-X github.com/evald/evald/internal/base/version.commit=$(COMMIT_ID)" -o evald .
test: ## run the tests, and list what was skipped
	@echo "Compiling. On a new machine the first result takes about two minutes."
	$(GO) run ./internal/testutil/testreport -count=1 -p 3 -pgo=off -vet=off ./tests/generated ./tests/console ./tests/patterns \
	  ./server ./persistence ./scripting/lua ./tests/... ./...
peers: .peers/redis88 .peers/valkey91 ## install Redis 8.8 and Valkey 9.1 for the tests (needs micromamba)
.peers/redis88:
	micromamba create -y -q -p "$(CURDIR)/$@" -c conda-forge redis-server=8.8 >/dev/null
.peers/valkey91:
	micromamba create -y -q -p "$(CURDIR)/$@" -c conda-forge valkey-server=9.1 >/dev/null
race: ## run the tests of what has goroutines under the race detector
	CGO_ENABLED=1 $(GO) test -race -short -vet=off -timeout 10m -skip '^Test(Simulate$(if $(SKIP),|$(SKIP)))' \
	  ./server/... ./persistence/... ./console ./replica/... ./internal/base/handoff ./internal/shard/... ./bench/... ./cli/... ./client/...
lint: ## vet, gofmt, staticcheck and the house rules
	$(GO) vet -pgo=off ./...
	@out=$$(gofmt -l $$(git ls-files '*.go')); test -z "$$out" || { echo "not gofmt-ed: $$out"; exit 1; }
	$(GO) run honnef.co/go/tools/cmd/staticcheck@v0.8.2 ./...
	$(GO) test ./internal/lint
lint-scripts: ## ESLint, ruff, shellcheck, tsc and mypy on TypeScript, JavaScript, Python and shell files
	.ci/lint-scripts
cross: ## compile for macOS
	GOOS=darwin GOARCH=arm64 $(GO) build -pgo=off -gcflags='all=-N -l' -o /dev/null .
fuzz-smoke: ## fuzz every fuzz target for 5 seconds
	@set -e; for pkg in $$($(GO) list ./...); do \
	  for f in $$($(GO) test -list '^Fuzz' $$pkg | grep '^Fuzz' || true); do \
	    echo "$$pkg $$f"; $(GO) test -run '^$$' -fuzz "^$$f\$$" -fuzztime 5s $$pkg; done; done
bench: build ## compare with Redis, Valkey and the previous release (paths: REDIS=, VALKEY=, PREVIOUS=)
	bench/compare.sh ./evald --rounds 11 --requests 50000
# These compare with the servers of `make peers` if they are installed.
bench bench-types bench-patterns bench-memory bench-recovery bench-copy bench-tls bench-durability bench-beside bench-cluster lua-bench: \
  export PATH := $(CURDIR)/.peers/redis88/bin:$(CURDIR)/.peers/valkey91/bin:$(PATH)
ci: ## what CI runs
	.ci/run
