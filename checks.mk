# The longer checks: `make checks` lists them. Those that compare need redis-server in PATH.
.PHONY: console console-pictures serial restart-memory clients-cluster chaos cluster reload monkey monkey-race metamorphic example profile patterns-models diff acl-diff crash crash-clone simulate faults lua-conformance lua-diff lua-hostile rollback script-kill script-memory patterns patterns-guide config-page clients

# A randomized check passes $(seed) to its tests. That is SEED, or a new number if SEED is unset or 0. Its first use prints it.
new-seed = $(shell echo $$(($$(od -An -N4 -tu4 /dev/urandom) + 1)))
seed = $(eval seed := $(or $(filter-out 0,$(SEED)),$(new-seed)))$(info To repeat this run: make $@ SEED=$(seed))$(seed)

# This runs every target of `make checks`, except the groups generate and publish. See go doc ./tests/testutil/longchecks.
.PHONY: long-checks
long-checks: ## run every long check once with new seeds, or resume that run; CHECKS=diff,cluster selects checks or groups
	@$(GO) run -pgo=off ./tests/testutil/longchecks $(MAKEFILE_LIST) \
	  $(foreach v,$(.VARIABLES),$(if $(filter command,$(origin $(v))),'$(v)=$(subst ','\'',$(value $(v)))'))

.PHONY: dist dist-clean release-tools release-check packages deb-test image-test rollout tzdata tzdata-check
ZONEINFO_DIR ?= /usr/share/zoneinfo
tzdata: ## [checks/generate] replace the built-in time zone data with that of an up-to-date tzdata package: ZONEINFO_DIR=/usr/share/zoneinfo
	$(GO) test -count=1 -run TestSystemData ./internal/calendar -args -zoneinfo $(abspath $(ZONEINFO_DIR)) -write
tzdata-check: ## [checks/release] fail if this system has newer time zone data than evald
	$(GO) test -count=1 -run TestSystemData ./internal/calendar -args -zoneinfo $(abspath $(ZONEINFO_DIR))
RELEASE_TOOLS = goreleaser=2.11.2 syft=1.44.0 kubernetes-helm=4.2.0 skopeo=1.22.0 go-yq=4.53.2 jq=1.8.2 ca-certificates=2026.10.18
release-tools: ## [checks/publish] install the tools of make dist and make image-test in .release/tools (needs micromamba)
	@test "$$(cat .release/tools/pinned 2>/dev/null)" = "$(RELEASE_TOOLS)" || { rm -rf .release/tools && \
	  micromamba create -y -q -p "$(CURDIR)/.release/tools" -c conda-forge $(RELEASE_TOOLS) >/dev/null && \
	  echo "$(RELEASE_TOOLS)" >.release/tools/pinned; }
release-check: tzdata-check ## [checks/publish] fail without a publisher in packaging/publisher.env, or with old time zone data; run it before a release
	@packaging/check-publisher.sh packaging/publisher.env
# This keeps the output of `make packages`.
dist-clean:
	@rm -f dist/evald-*-*-*.tar.gz dist/evald_*.deb dist/evald-*.oci.tar dist/evald-chart-*.tgz dist/evald-*.cdx.json dist/SHA256SUMS
dist: dist-clean release-tools ## [checks/publish] build archives, Debian packages, image, chart, SBOMs and checksums in ./dist: PLATFORMS=linux/amd64 PGO=off
	packaging/release.sh
packages: ## [checks/publish] build the packages of the clients for npm and pip in ./dist; needs Node, and PYTHON=python3 with build and hatchling
	cd clients/ts && npm ci --loglevel=error --no-audit --no-fund && mkdir -p ../../dist && npm pack --silent --pack-destination ../../dist
	cd clients/python && $(or $(PYTHON),python3) -m build --wheel --no-isolation --skip-dependency-check --outdir ../../dist
.PHONY: client-sources install-test
client-sources: ## [checks/generate] regenerate the typed calls in clients/ts and clients/python
	$(GO) run -pgo=off . generate ts --out clients/ts/src/functions.ts
	$(GO) run -pgo=off . generate python --out clients/python/src/evald/functions.py
install-test: ## [checks/release] install the server and the clients of HEAD outside the checkout, from packages and from a git URL
	$(GO) test -count=1 -v -pgo=off -timeout 60m -run 'TestInstall$$' ./tests/generated -args -install
deb-test: dist ## [checks/release] install, run, upgrade, remove and purge the Debian package in an empty directory tree; needs root
	packaging/test-deb.sh
image-test: dist ## [checks/release] run the image without a daemon, alone, as the three nodes of the Helm chart, and through a rollout; needs root
	packaging/test-image.sh
rollout: build .peers/helm ## [checks/release] roll out the Helm chart's pods under writes, and print the longest pause: KEYS=4000000 RUN=TestRolloutOfShards
	$(GO) test -count=1 -v -pgo=off -timeout 60m -run '^$(or $(RUN),TestRollout)$$' ./tests/kubernetes \
	  -args -binary $(CURDIR)/evald -real-time -keys $(or $(KEYS),100000)
clients: build ## [checks/peers] run redis-cli, redis-benchmark, go-redis and ioredis against evald
	tests/clients/run.sh ./evald
clients-cluster: ## [checks/cluster] go-redis, ioredis and BullMQ against three nodes, whose leader dies every 5 seconds for a minute
	cd tests/clients && npm ci --loglevel=error --no-audit --no-fund
	$(GO) test -count=1 -v -timeout 10m -run 'TestCluster$$' ./tests/clients -args -kills 12 -node
diff: ## [checks/peers] generated commands against each of Redis 7.0, Redis 8.8 and Valkey 9.1: COMMANDS=1000000
	$(GO) test -count=1 -v -timeout 60m ./tests/diff -args -commands $(or $(COMMANDS),1000000) -seed $(seed)
.PHONY: replication
replication: ## [checks/peers] replication, faults and a BullMQ migration against Redis 7.0, Redis 8.8 and Valkey 9.1 (needs make peers)
	cd tests/clients && npm ci --loglevel=error --no-audit --no-fund
	$(GO) test -pgo=off -count=1 -v -timeout 30m ./tests/replication -args -long -seed $(seed)
acl-diff: ## [checks/peers] 200,000 ACL decisions for generated users, compared with a live redis-server
	$(GO) test -count=1 -v -timeout 60m -run 'SameRights|ForeignKeys' ./tests/diff -args -decisions 200000 -seed $(seed)
crash: ## [checks/durability] kill -9 under load and restart, 1,000 rounds
	$(GO) test -count=1 -v -timeout 120m ./tests/crash -args -rounds 1000 -seed $(seed)
monkey: ## [checks/robustness] clients with random permissions send random commands for 30 minutes, with kill -9 and clock changes
	$(GO) test -count=1 -v -timeout 60m ./tests/monkey -args -minutes 30 -seed $(seed)
monkey-race: ## [checks/robustness] the same for 10 minutes against a server with the race detector
	CGO_ENABLED=1 $(GO) test -count=1 -v -timeout 60m ./tests/monkey -args -minutes 10 -seed $(seed) -race
.PHONY: mutations models scaling
scaling: ## [checks/robustness] the scaling sweep with every case on every route; RUN=bytes/disk selects a dimension and a route
	$(GO) test -count=1 -vet=off -timeout 120m -run 'TestScaling/$(RUN)' ./tests/sweep -args -every-route
mutations: ## [checks/robustness] plant bugs in the code behind the guarantees: a test must notice each one
	$(GO) test -count=1 -v -timeout 0 ./tests/mutations -args -mutate
models: ## [checks/robustness] random bulk changes, commands on followers, function owners and payloads: SEEDS=100
	$(GO) test -pgo=off -count=1 -timeout 30m -run TestBulkChanges ./engine -args -seeds $(or $(SEEDS),100) -seed $(seed)
	$(GO) test -pgo=off -count=1 -timeout 30m -run 'TestFollowCommands|TestOwnerModel' ./server \
	  -args -seeds $(or $(SEEDS),100) -seed $(seed)
	$(GO) test -pgo=off -count=1 -timeout 30m -run TestDumpAndRestoreAfterRandomCommands ./tests/modules \
	  -args -seeds $(or $(SEEDS),100) -seed $(seed)
simulate: ## [checks/cluster] deterministic simulation of 3 to 7 nodes with fault injection: 20,000 seeds
	$(GO) test -count=1 -v -timeout 240m -run 'TestSimulate$$' ./cluster/replica -args -seeds 20000 -seed $(seed)
.PHONY: simulate-servers simulate-shards
simulate-servers: ## [checks/cluster] simulation of three whole servers with their clients, proxies and stores: MINUTES=20
	$(GO) test -count=1 -v -pgo=off -timeout 0 ./server/internal/simulation -args -minutes $(or $(MINUTES),20) -seed $(seed)
simulate-shards: ## [checks/cluster] deterministic simulation of slot moves, recovery from loss and the catalog with fault injection: 10,000 seeds; then 1,000 exports under random writes
	$(GO) test -count=1 -v -pgo=off -timeout 60m -run 'TestSimulate(Loss)?$$' ./cluster/shard/move -args -seeds 10000 -seed $(seed)
	$(GO) test -count=1 -v -pgo=off -timeout 60m -run TestSimulate ./cluster/shard/catalog -args -seeds 10000 -seed $(seed)
	$(GO) test -count=1 -pgo=off -run TestExportUnderWrites ./engine -args -seeds 1000 -seed $(seed)
.PHONY: topology-traffic shard-topology
shard-topology: ## [checks/cluster] sharded clusters of real processes: failover, rolling growth, joins, recovery, running as a service
	$(GO) test -pgo=off -count=1 -run TestTopology ./tests/shards -args -topology-all
topology-traffic: ## [checks/cluster] simulate the announcements of 3 to 100 shards: messages and bytes when idle, per failover and per move
	$(GO) test -pgo=off -count=1 -v -run TestTraffic ./cluster/shard/mesh -args -shards 3,10,30,100
crash-clone: ## [checks/durability] crash a store in memory and load what is left, 20,000 times
	$(GO) test -count=1 -timeout 120m -run 'CrashClone|Released' ./persistence -args -seeds 20000 -seed $(seed)
reload: ## [checks/durability] random SCRIPT, FUNCTION, ACL and CONFIG commands, a crash and a start: 10 times for each of 1,000 seeds
	$(GO) test -count=1 -timeout 120m -run WhatWasAccepted ./server -args -seeds 1000 -seed $(seed)
metamorphic: ## [checks/durability] the same units under other policies, sizes, restarts and compactions: 2,000 seeds, each in three ways
	$(GO) test -count=1 -timeout 120m -run ConditionsDoNotChange ./persistence -args -seeds 2000 -seed $(seed)
faults: ## [checks/durability] EIO and ENOSPC at every file-system call, 20,000 corrupt files, a full disk
	$(GO) test -count=1 -timeout 120m -run 'Fault|Damage|Disk' -skip EveryFault ./persistence -args -every-fault -seeds 20000 \
	  -seed $(seed)
	set -e; for part in $$(seq 16); do \
	  $(GO) test -count=1 -timeout 60m -run EveryFault ./persistence -args -every-fault -fault-parts 16 -fault-part $$part; done
.PHONY: disk
disk: ## [checks/durability] random histories that fill small disks, on one server and in a cluster: SEEDS=100; needs root to mount them
	$(GO) test -pgo=off -count=1 -v -timeout 240m -parallel 5 ./tests/disk -args -every-case -steps 300 -member-bytes 500000 \
	  -seed $(seed) -seeds $(or $(SEEDS),100)
lua-conformance: ## [checks/scripting] recorded answers of Redis's Lua, and Lua 5.1's own test suite
	$(GO) test -count=1 -v -run 'TestConformance|TestPUC|TestLibrary$$' ./scripting/lua
lua-diff: ## [checks/scripting] 200,000 generated Lua programs here and by EVAL on Redis 7.0, Redis 8.8 and Valkey 9.1
	set -e; for peer in redis70 redis88 valkey91; do \
	  $(GO) test -count=1 -timeout 120m -run 'Diff$$' ./scripting/lua -args -programs 200000 -peer $$peer -seed $(seed); done
.PHONY: lua-compiled
lua-compiled: ## [checks/scripting] the Lua, module and hostile tests with all code compiled; generated code against the interpreter: TIME=30m
	GOGC=10 $(GO) test -pgo=off -count=1 -timeout 60m -tags luaeager ./scripting/... ./scripts ./tests/modules ./tests/loops
	$(GO) test -pgo=off -count=1 -v -run TestOmittedChecks ./scripting/lua -args -omit '^(load|lookup|locate|prepareWrite|stringByte)$$' -loop-time 2m
	$(GO) test -pgo=off -count=1 -v -timeout 0 -run 'TestCompiledLoops$$' ./scripting/lua -args -loop-time $(or $(TIME),30m) \
	  -seed $(seed)
# That build allocates what it does not reuse, so the tests that count allocations cannot pass.
.PHONY: lua-poisoned
lua-poisoned: export GOFLAGS := $(QUICK_FLAGS) -tags=luapoison
lua-poisoned: ## [checks/scripting] the tests that run Lua, with a run's memory destroyed at its end instead of reused
	$(GO) test -vet=off -short -count=1 -timeout 60m -skip 'Alloc|CostsSuccessNothing' ./scripting ./scripting/lua ./scripts ./server ./tests/modules \
	  ./tests/triggers ./tests/documents ./tests/rollback ./tests/beside
.PHONY: library-graphs
library-graphs: ## [checks/scripting] random libraries that share Lua state, with the reuse of memory on, off and poisoned: SEEDS=5000
	$(GO) test -count=1 -timeout 60m -run 'TestLibraryGraphs|TestWatchAgrees|TestWeakStateKeeps' ./scripting ./scripting/lua \
	  -args -seeds $(or $(SEEDS),5000) -seed $(seed)
lua-hostile: ## [checks/scripting] 400 hostile scripts under limits of memory and steps
	$(GO) test -count=1 -run TestHostile ./scripting/lua
serial: ## [checks/scripting] 100,000 histories of concurrent scripts and commands: each must be serializable
	$(GO) test -count=1 -v -timeout 120m ./tests/beside -args -histories 100000 -planted -seed $(seed)
	$(GO) test -count=1 -v -timeout 60m -run TestSerial ./tests/beside -args -histories 20000 -triggers -seed $(seed)
restart-memory: ## [checks/durability] peak RSS stays within 1.3x of maxmemory 450mb through a restart and a Raft snapshot
	$(GO) test -count=1 -v -timeout 20m -run RestartMemory ./tests/cluster -args -maxmemory 450
rollback: ## [checks/scripting] 100,000 random scripts that fail: each must roll back completely
	$(GO) test -count=1 -v -timeout 60m ./tests/rollback -args -rounds 100000 -seed $(seed)
script-kill: ## [checks/scripting] hostile scripts are stopped within 20 ms, and others answered within 2, or 5 with garbage collections
	$(GO) test -count=1 -v -timeout 20m ./tests/kill -args -strict
.PHONY: large-values
large-values: ## [checks/durability] the default limits accept what Redis accepts, on one server and in a cluster; needs 12 GB of memory
	$(GO) test -count=1 -v -timeout 30m -run TestDefaults ./tests/scale -args -large
.PHONY: json-conformance json-model
json-conformance: ## [checks/features] SUITES=directory with JSONTestSuite's test_parsing and the JSONPath compliance suite's cts.json
	$(GO) test -count=1 -v -run Conformance ./engine/datatype/jsondoc -args -suites $(abspath $(or $(SUITES),$(error set SUITES)))
json-model: ## [checks/features] random changes of JSON documents against a naive model: 1,000 seeds
	$(GO) test -count=1 -timeout 60m -run AgainstModel ./engine/datatype/jsondoc -args -seeds 1000 -seed $(seed)
.PHONY: goredis-suite redisbloom
goredis-suite: build ## [checks/peers] a file of go-redis's own tests: FILE=probabilistic_test.go PASSES=62; SUITE=a compiled suite
	tests/clients/goredis-suite.sh ./evald $(or $(FILE),probabilistic_test.go) $(or $(PASSES),62)
redisbloom: ## [checks/peers] replies, payloads, files and replication against RedisBloom in Redis 8.8: MODULE=path/to/redisbloom.so
	$(GO) test -count=1 -v -run RedisBloom ./tests/modules -args -module $(abspath $(or $(MODULE),$(error set MODULE))) \
	  -seed $(seed)
.PHONY: tairstring roaring large-modules
tairstring: ## [checks/peers] replies, payloads and replication of the example port against TairString: MODULE=path/to/tairstring.so
	$(GO) test -count=1 -v -run TairString ./tests/modules -args -seed $(seed) -tairstring $(abspath $(or $(MODULE),$(error set MODULE)))
roaring: ## [checks/peers] replies, payloads and migration against redis-roaring 1.7.4: MODULE=path/to/libredis-roaring.so
	$(GO) test -count=1 -v -run Roaring ./tests/modules -args -seeds 10 -seed $(seed) \
	  -roaring $(abspath $(or $(MODULE),$(error set MODULE)))
large-modules: ## [checks/peers] DUMP and RESTORE of every bundled type with a million elements, beside another client
	$(GO) test -count=1 -v -timeout 60m -run TestLargeValues ./tests/modules -args -elements 1000000
.PHONY: arrays
arrays: ## [checks/peers] random commands, payloads, files and replication of arrays against Redis 8.8: SEEDS=100
	$(GO) test -count=1 -v -run ArraysAgainstRedis ./tests/modules -args -seeds $(or $(SEEDS),100) -seed $(seed)
.PHONY: redistimeseries
redistimeseries: ## [checks/peers] replies, payloads, files and replication against RedisTimeSeries 1.12: MODULE=path/to/redistimeseries.so
	$(GO) test -count=1 -v -run RedisTimeSeries ./tests/modules -args -timeseries $(abspath $(or $(MODULE),$(error set MODULE))) \
	  -seed $(seed)
.PHONY: valkey-json
valkey-json: ## [checks/peers] payloads and replication against valkey-json in Valkey 9.1: MODULE=path/to/libjson.so
	$(GO) test -pgo=off -count=1 -v -run ValkeyJSON ./tests/documents \
	  -args -valkey "$(CURDIR)/.peers/valkey91/bin/valkey-server" -module $(abspath $(or $(MODULE),$(error set MODULE)))
.PHONY: search-conformance
search-conformance: ## [checks/features] the replies of Redis Stack that valkey-search has recorded: CHECKOUT=its directory at a5233dfd9; needs python3
	$(GO) test -count=1 -v -run Conformance ./engine/datatype/search -args -valkey-search $(abspath $(or $(CHECKOUT),$(error set CHECKOUT)))
.PHONY: search-model
search-model: ## [checks/features] queries against a full scan under random writes, rollbacks, expiry and crashes: 600 seeds
	$(GO) test -count=1 -timeout 60m -run AgainstFullScan ./engine/datatype/search -args -seeds 600 -seed $(seed)
script-memory: ## [checks/scripting] scripts grow the process by at most 1.5x their memory limit
	$(GO) test -count=1 -v -timeout 20m ./tests/memory -args -strict
patterns: build ## [checks/features] the pattern library on evald and on redis-server
	$(GO) test -count=1 ./scripts ./client
	$(GO) test -count=1 -timeout 60m ./tests/patterns -args -seed $(seed) -binary $(CURDIR)/evald
	$(GO) test -count=1 -timeout 60m -run 'TestModel|TestRace' ./tests/patterns -args -realtime -seed $(seed) -binary $(CURDIR)/evald
.PHONY: modules
modules: ## [checks/generate] regenerate scripts/modules/declared by loading the bundled Lua modules
	$(GO) test -pgo=off -count=1 -run TestDeclarationsAreFresh ./scripting -args -write-declarations
.PHONY: reference
reference: ## regenerate docs/reference: commands, functions, parameters, metrics and options
	$(GO) test -pgo=off -count=1 -run TestReferencePage ./cli ./scripts ./server ./server/config ./server/metrics -args -write
patterns-guide config-page: reference
.PHONY: alerts
alerts: ## [checks/features] cause the condition of every alert, and see Prometheus fire it; needs prometheus, and root to mount small disks
	$(GO) test -count=1 -v -run 'TestAlerts$$' ./tests/monitoring -args -alerts
chaos: ## [checks/cluster] inject faults into a real cluster for an hour; the history must be linearizable
	$(GO) test -count=1 -v -timeout 120m -run TestChaos ./tests/chaos -args -minutes 60 -seed $(seed)
	$(GO) test -count=1 -v -timeout 30m -run 'TestDeposedLeaders|TestSnapshotUnderWrites' ./tests/chaos -args -minutes 2 -seed $(seed)
.PHONY: partitions chaos-shards clients-shards
partitions: ## [checks/cluster] drop packets for up to 2 minutes, and strain slow links; all must work 3 s after each heal: MINUTES=20
	$(GO) test -pgo=off -count=1 -v -timeout 0 -parallel 4 -run 'TestPartitions|TestCut|Link|Storm|Distant|DNS|Address' ./tests/chaos \
	  -args -minutes $(or $(MINUTES),20) -seed $(seed) -longest-cut 2m -recovery 3s
chaos-shards: ## [checks/cluster] the same for three replicated shards, with continuous moves and catalog changes: MINUTES=20
	$(GO) test -pgo=off -count=1 -v -timeout 0 -run TestChaos ./tests/chaos -args -shards 3 -minutes $(or $(MINUTES),20) -seed $(seed)
.PHONY: clients-connections
clients-connections: ## [checks/cluster] our three clients' scenarios and a failover, over every kind of connection of their drivers
	$(GO) test -pgo=off -count=1 -timeout 60m -run TestConnections ./tests/generated -args -every-scenario
clients-shards: ## [checks/cluster] go-redis, ioredis, redis-py and BullMQ through rebalances and drains; our three clients on shards
	cd tests/clients && npm ci --loglevel=error --no-audit --no-fund
	$(GO) test -pgo=off -count=1 -v -run TestShards ./tests/clients \
	  -args -python $(or $(PYTHON),$(wildcard $(CURDIR)/clients/python/.venv/bin/python),python3)
	$(GO) test -pgo=off -count=1 -v -run TestClientsOnShards ./tests/generated -args -shards
cluster: build ## start three nodes of a cluster on this machine, and say how to use them
	@examples/cluster.sh ./evald
example: build ## [checks/generate] run an example with a server of its own: make example NAME=login (gateway, stock, board, catalogue, express, fastapi)
	examples/run.sh ./evald $(or $(NAME),login)
patterns-models: build ## [checks/features] 100,000 steps of each area's model on evald's controlled clock
	$(GO) test -count=1 -v -timeout 60m -run TestModel ./tests/patterns -args -steps 100000 -seed $(seed) -binary $(CURDIR)/evald
profile: ## [checks/generate] regenerate default.pgo for profile-guided optimization
	@$(MAKE) --no-print-directory bench NAME=profile
# GOMAXPROCS=8 makes the servers commit in the background, as with a spare core.
.PHONY: io-threads
io-threads: export EVALD_IO_THREADS := 4
io-threads: ## [checks/robustness] the server's tests under the race detector, and short runs of crash, chaos and soak, with I/O threads: MINUTES=5
	CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 $(GO) test $(RACE_FLAGS) -count=1 ./server -args -io-threads 4
	GOMAXPROCS=8 $(GO) test -count=1 -timeout 0 ./tests/crash -args -rounds 150 -seed $(seed)
	GOMAXPROCS=8 $(GO) test -count=1 -timeout 0 -run TestChaos ./tests/chaos -args -minutes $(or $(MINUTES),5) -seed $(seed)
	$(MAKE) --no-print-directory soak MINUTES=$(or $(MINUTES),5) SEED=$(seed)
soak: ## [checks/robustness] 2,000 connections for an hour at maxmemory, 200 of them hostile: MINUTES=10 is the short form
	$(GO) test -count=1 -v -timeout 120m ./tests/soak -args -minutes $(or $(MINUTES),60) -connections 2000 -maxmemory 600 -strict \
	  -seed $(seed)
console: ## [checks/features] the console in Chromium with 10 million keys, and what an open page costs the server
	$(GO) test -count=1 -v -timeout 30m ./tests/console -args -keys 10000000 -measure console
console-pictures: ## [checks/generate] regenerate the screenshots in docs/console
	$(GO) test -count=1 -v -run 'TestPictures$$' ./tests/console -args -pictures $(CURDIR)/docs/console

.PHONY: upgrade compat-record compat-fixture
last-release = $(lastword $(shell cat tests/compat/testdata/releases.txt))
# .peers/evald-COMMIT is the server of that commit.
.peers/evald-%:
	set -e; source=$$(mktemp -d); trap 'rm -rf "$$source"' EXIT; \
	  git archive -o "$$source/source.tar" $*; tar -xf "$$source/source.tar" -C "$$source"; \
	  $(GO) build -C "$$source" -pgo=off -buildvcs=false -o "$(CURDIR)/$@.new" .
	mv $@.new $@
upgrade: .peers/evald-$(last-release)
upgrade: ## [checks/release] rolling upgrades from the last release under load, and its three clients on this server; needs git history
	$(GO) test -pgo=off -count=1 -v -timeout 30m -run Upgrade ./tests/compat -args -history
	$(GO) test -pgo=off -count=1 -v -run TestSecretRotation ./tests/cluster -args -rotate-from "$(CURDIR)/.peers/evald-$(last-release)"
	$(GO) test -pgo=off -count=1 -v -run TestTopology/slow/rolling ./tests/shards \
	  -args -topology-all -grow-from "$(CURDIR)/.peers/evald-$(last-release)"
	$(GO) test -pgo=off -count=1 -v -run TestBesideRelease ./tests/generated -args -release $(last-release)
compat-record: ## [checks/generate] record what a release promises: make compat-record RELEASE=commit
	$(GO) test -count=1 -run TestRecordRelease ./tests/compat -args -record $(or $(RELEASE),$(error set RELEASE))
compat-fixture: ## [checks/generate] record the data directory of a new format: make compat-fixture NAME=store-5 (or raft-2) COMMIT=HEAD
	$(GO) test -count=1 -run TestRecordFixture ./tests/compat -args -record $(or $(COMMIT),HEAD) -fixture $(or $(NAME),$(error set NAME))
.PHONY: triggers
triggers: ## [checks/scripting] random writes against the old values of triggers, and an audit that jobs commit exactly once: 500 seeds
	$(GO) test -count=1 -timeout 60m -run 'OldValues|ExactlyOnce' ./tests/triggers -args -seeds 500 -seed $(seed)
.PHONY: archive
archive: ## [checks/durability] restore to random instants under writes, kills, failovers and slot moves, against a ledger: ROUNDS=40
	$(GO) test -pgo=off -count=1 -run TestSimulate ./persistence/archive -args -seeds 300 -seed $(seed)
	$(GO) test -pgo=off -count=1 -run TestCut ./cli/pitr -args -seeds 5000 -seed $(seed)
	$(GO) test -pgo=off -count=1 -v -timeout 60m -run TestLedger ./tests/archive -args -rounds $(or $(ROUNDS),40) -seed $(seed)
.PHONY: live
live: ## [checks/features] live queries against FCALL_RO under random writes, deploys, ACL changes, failovers and slot moves: SEEDS=20
	$(GO) test -pgo=off -count=1 -timeout 60m -run 'TestLiveModel$$' ./server \
	  -args -seeds $$((10 * $(or $(SEEDS),20))) -seed $(seed)
	$(GO) test -pgo=off -count=1 -timeout 60m -run TestLiveModelOnShards ./server \
	  -args -seeds $(or $(SEEDS),20) -seed $(seed)
.PHONY: rdb-samples
rdb-samples: ## [checks/release] decode the RDB version 15 files of redis/librdb: make rdb-samples CHECKOUT=path
	$(GO) test -count=1 -v -run TestSamples ./engine/rdb -args -samples $(abspath $(or $(CHECKOUT),$(error set CHECKOUT)))
.PHONY: arm64 vulncheck
# The skipped test has a limit on run time that an emulator exceeds.
arm64: ## [checks/static] the tests of the engine, commands, Lua, kernels and persistence for linux/arm64; needs qemu-user. SHORT=1 for less
	GOOS=linux GOARCH=arm64 $(GO) test -pgo=off -vet=off -count=1 -timeout 100m $(if $(SHORT),-short) -exec qemu-aarch64 \
	  -skip TestFirstUseOfBundledLibraryIsNotCharged ./persistence/... \
	  ./engine/... ./scripting ./scripting/lua ./scripting/internal/... ./internal/kernel
vulncheck: ## [checks/release] fail if evald calls code with a known vulnerability; VULNDB=file:///path replaces vuln.go.dev
	$(GO) run -pgo=off golang.org/x/vuln/cmd/govulncheck@v1.10.0 $(call option,VULNDB,db) ./...
