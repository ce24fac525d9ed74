# The longer checks and the benchmarks: `make checks` and `make benchmarks` list them. Those that compare need redis-server in PATH.
.PHONY: console console-pictures serial restart-memory bench-growth bench-scheduler bench-beside clients-cluster bench-cluster chaos cluster reload monkey monkey-race metamorphic example profile bench-patterns patterns-models bench-types diff acl-diff crash crash-clone simulate faults lua-conformance lua-diff lua-bench lua-hostile rollback script-kill script-memory patterns patterns-guide config-page bench-memory bench-recovery bench-durability bench-tls clients

.PHONY: dist dist-clean release-tools release-check packages deb-test image-test rollout tzdata tzdata-check
ZONEINFO_DIR ?= /usr/share/zoneinfo
tzdata: ## [checks/generate] replace the built-in time zone data with that of an up-to-date tzdata package: ZONEINFO_DIR=/usr/share/zoneinfo
	$(GO) test -count=1 -run TestSystemData ./internal/base/calendar -args -zoneinfo $(abspath $(ZONEINFO_DIR)) -write
tzdata-check: ## [checks/release] fail if this system has newer time zone data than evald
	$(GO) test -count=1 -run TestSystemData ./internal/base/calendar -args -zoneinfo $(abspath $(ZONEINFO_DIR))
RELEASE_TOOLS = goreleaser=2.11.2 syft=1.44.0 kubernetes-helm=4.2.0 skopeo=1.22.0 go-yq=4.53.2 jq=1.8.2 ca-certificates=2026.10.18
release-tools: ## [checks/release] install the tools of make dist and make image-test in .release/tools (needs micromamba)
	@test "$$(cat .release/tools/pinned 2>/dev/null)" = "$(RELEASE_TOOLS)" || { rm -rf .release/tools && \
	  micromamba create -y -q -p "$(CURDIR)/.release/tools" -c conda-forge $(RELEASE_TOOLS) >/dev/null && \
	  echo "$(RELEASE_TOOLS)" >.release/tools/pinned; }
release-check: ## [checks/release] fail until packaging/publisher.env names the publisher; run it before uploading a release
	@packaging/check-publisher.sh packaging/publisher.env
# This keeps the output of `make packages`.
dist-clean:
	@rm -f dist/evald-*-*-*.tar.gz dist/evald_*.deb dist/evald-*.oci.tar dist/evald-chart-*.tgz dist/evald-*.cdx.json dist/SHA256SUMS
dist: dist-clean tzdata-check release-tools ## [checks/release] build archives, Debian packages, image, chart, SBOMs and checksums in ./dist: PLATFORMS=linux/amd64 PGO=off
	packaging/release.sh
packages: ## [checks/release] build the packages of the clients for npm and pip in ./dist; needs Node, and PYTHON=python3 with build and hatchling
	cd clients/ts && npm ci --silent --no-audit --no-fund && mkdir -p ../../dist && npm pack --silent --pack-destination ../../dist
	cd clients/python && $(or $(PYTHON),python3) -m build --wheel --no-isolation --skip-dependency-check --outdir ../../dist
.PHONY: client-sources install-test bench-call-ids
bench-rest: build ## [benchmarks/scripts] CPU time of a call over HTTP, against an empty handler plus the same call over RESP
	$(GO) test -count=1 -v -pgo=off -run TestRESTCost ./tests/latency -args -binary $(CURDIR)/evald
bench-call-ids: build ## [benchmarks/scripts] throughput of bundled write functions with and without call ids
	$(GO) test -count=1 -v -pgo=off -run TestCallIDThroughput ./tests/generated -args -measure $(CURDIR)/evald
client-sources: ## [checks/generate] regenerate the typed calls in clients/ts and clients/python
	$(GO) run -pgo=off . generate ts --out clients/ts/src/functions.ts
	$(GO) run -pgo=off . generate python --out clients/python/src/evald/functions.py
install-test: ## [checks/release] install the clients of HEAD outside the checkout, from packages and from a git URL
	$(GO) test -count=1 -v -pgo=off -run 'TestInstall$$' ./tests/generated -args -install
deb-test: dist ## [checks/release] install, run, upgrade, remove and purge the Debian package in an empty directory tree; needs root
	packaging/test-deb.sh
image-test: dist ## [checks/release] run the image without a daemon, alone, as the three nodes of the Helm chart, and through a rollout; needs root
	packaging/test-image.sh
rollout: build .peers/helm ## [checks/release] roll out the Helm chart's pods under writes, and print the longest pause: KEYS=4000000 RUN=TestRolloutOfShards
	$(GO) test -count=1 -v -pgo=off -timeout 60m -run '^$(or $(RUN),TestRollout)$$' ./tests/kubernetes \
	  -args -evald $(CURDIR)/evald -real-time -keys $(or $(KEYS),100000)
clients: build ## [checks/peers] run redis-cli, redis-benchmark, go-redis and ioredis against evald
	tests/clients/run.sh ./evald
clients-cluster: ## [checks/cluster] go-redis, ioredis and BullMQ against three nodes, whose leader dies every 5 seconds for a minute
	cd tests/clients && npm ci --silent --no-audit --no-fund
	$(GO) test -count=1 -v -timeout 10m -run 'TestCluster$$' ./tests/clients -args -kills 12 -node
diff: ## [checks/peers] 1,000,000 generated commands against each of Redis 7.0, Redis 8.8 and Valkey 9.1
	$(GO) test -count=1 -timeout 60m ./tests/diff -args -commands 1000000 -seed 0
.PHONY: replication bench-replication
replication: ## [checks/peers] replication, faults and a BullMQ migration against Redis 7.0, Redis 8.8 and Valkey 9.1 (needs make peers)
	cd tests/clients && npm ci --silent --no-audit --no-fund
	$(GO) test -pgo=off -count=1 -v -timeout 30m ./tests/replication -args -long -seed $(or $(SEED),1)
bench-replication: ## [benchmarks/cluster] replication lag, cutover pauses and CPU cost (EVALD=, and PREVIOUS= to compare: binaries built alike)
	$(GO) test -pgo=off -count=1 -v -run TestMeasure ./tests/replication -args -measure -binary '$(EVALD)' -previous '$(PREVIOUS)'
acl-diff: ## [checks/peers] 200,000 ACL decisions for generated users, compared with a live redis-server
	$(GO) test -count=1 -v -timeout 60m -run 'SameRights|ForeignKeys' ./tests/diff -args -decisions 200000 -seed 0
crash: ## [checks/durability] kill -9 under load and restart, 1,000 rounds
	$(GO) test -count=1 -v -timeout 120m ./tests/crash -args -rounds 1000
monkey: ## [checks/robustness] clients with random permissions send random commands for 30 minutes, with kill -9 and clock changes
	$(GO) test -count=1 -v -timeout 60m ./tests/monkey -args -minutes 30 -seed 0
monkey-race: ## [checks/robustness] the same for 10 minutes against a server with the race detector
	CGO_ENABLED=1 $(GO) test -count=1 -v -timeout 60m ./tests/monkey -args -minutes 10 -seed 0 -race
simulate: ## [checks/cluster] deterministic simulation of 3 to 7 nodes with fault injection: 20,000 seeds
	$(GO) test -count=1 -v -timeout 240m -run 'TestSimulate$$' ./replica -args -seeds 20000
.PHONY: simulate-shards bench-shards
simulate-shards: ## [checks/cluster] deterministic simulation of slot moves, recovery from loss and the catalog with fault injection: 10,000 seeds; then 1,000 exports under random writes
	$(GO) test -count=1 -v -pgo=off -run 'TestSimulate(Loss)?$$' ./internal/feature/shard/move -args -seeds 10000
	$(GO) test -count=1 -v -pgo=off -run TestSimulate ./internal/feature/shard/catalog -args -seeds 10000
	$(GO) test -count=1 -pgo=off -run TestExportUnderWrites ./engine -args -export-seeds 1000
bench-shards: ## [benchmarks/cluster] speed and freeze time of slot moves, and two shards against two servers: EVALD=binary; needs make peers
	$(GO) test -count=1 -v -pgo=off -run TestMeasureShards ./tests/shards -args -bench-shards $(abspath $(or $(EVALD),$(error set EVALD)))
.PHONY: topology-traffic shard-topology
shard-topology: ## [checks/cluster] sharded clusters of real processes: failover, rolling growth, joins, recovery, running as a service
	$(GO) test -pgo=off -count=1 -run TestTopology ./tests/shards -args -topology-all
topology-traffic: ## [checks/cluster] simulate the announcements of 3 to 100 shards: messages and bytes when idle, per failover and per move
	$(GO) test -pgo=off -count=1 -v -run TestTraffic ./internal/feature/shard/mesh -args -shards 3,10,30,100
crash-clone: ## [checks/durability] crash a store in memory and load what is left, 20,000 times
	$(GO) test -count=1 -timeout 120m -run 'CrashClone|Released' ./persistence -args -crash-rounds 20000
reload: ## [checks/durability] random SCRIPT, FUNCTION, ACL and CONFIG commands, a crash and a start: 10,000 times
	$(GO) test -count=1 -timeout 120m -run WhatWasAccepted ./server -args -reloads 10000
metamorphic: ## [checks/durability] the same units under other policies, sizes, restarts and compactions: 2,000 seeds, each in three ways
	$(GO) test -count=1 -timeout 120m -run ConditionsDoNotChange ./persistence -args -seeds 2000
faults: ## [checks/durability] EIO and ENOSPC at every file-system call, 20,000 corrupt files, a full disk
	$(GO) test -count=1 -timeout 120m -run 'Fault|Damage|Disk' -skip EveryFault ./persistence -args -every-fault -crash-rounds 20000
	set -e; for part in $$(seq 16); do \
	  $(GO) test -count=1 -timeout 60m -run EveryFault ./persistence -args -every-fault -fault-parts 16 -fault-part $$part; done
.PHONY: disk
disk: ## [checks/durability] random histories that fill small disks, on one server and in a cluster: SEEDS=100; needs root to mount them
	$(GO) test -pgo=off -count=1 -v -timeout 240m ./tests/disk -args -every-case -steps 300 -member-bytes 500000 -seed $(or $(SEED),0) \
	  -servers $(or $(SEEDS),100) -groups $(or $(SEEDS),100)
lua-conformance: ## [checks/scripting] recorded answers of Redis's Lua, and Lua 5.1's own test suite
	$(GO) test -count=1 -v -run 'TestConformance|TestPUC|TestLibrary$$' ./scripting/lua
lua-diff: ## [checks/scripting] 200,000 generated Lua programs here and by EVAL on Redis 7.0, Redis 8.8 and Valkey 9.1
	set -e; for peer in redis70 redis88 valkey91; do \
	  $(GO) test -count=1 -timeout 120m -run 'Diff$$' ./scripting/lua -args -programs 200000 -peer $$peer; done
lua-bench: ## [benchmarks/scripts] Lua alone against EVAL on redis-server, and gopher-lua's VM
	$(GO) test -count=1 -timeout 60m -v -pgo=$(CURDIR)/default.pgo -run TestLuaBench ./scripting/lua -args -bench-rounds 21 -bench-gopher
.PHONY: bench-loops
bench-loops: build ## [benchmarks/scripts] Lua loops, compiled and interpreted, against the previous release, Redis 8.8 and luajit
	$(GO) test -count=1 -v -pgo=off -run TestSpeed ./tests/loops -args -binary $(CURDIR)/evald \
	  -previous "$(if $(PREVIOUS),$(or $(realpath $(PREVIOUS)),$(PREVIOUS)),$$(realpath "$$(bench/previous.sh)"))"
.PHONY: lua-compiled
lua-compiled: ## [checks/scripting] the Lua, module and hostile tests with every loop compiled; generated loops against the interpreter: TIME=30m
	GOGC=10 $(GO) test -pgo=off -count=1 -timeout 60m -tags luaeager ./scripting/... ./scripts ./tests/modules ./tests/loops
	$(GO) test -pgo=off -count=1 -v -run TestOmittedChecks ./scripting/lua -args -omit '^(load|lookup|checkBounds|stringByte)$$' -loop-time 2m
	$(GO) test -pgo=off -count=1 -v -timeout 0 -run 'TestCompiledLoops$$' ./scripting/lua -args -loop-time $(or $(TIME),30m) \
	  -seed $(or $(SEED),$$(date +%s))
lua-hostile: ## [checks/scripting] 400 hostile scripts under limits of memory and steps
	$(GO) test -count=1 -run TestHostile ./scripting/lua
serial: ## [checks/scripting] 100,000 histories of concurrent scripts and commands: each must be serializable
	$(GO) test -count=1 -v -timeout 120m ./tests/beside -args -histories 100000 -planted -seed 0
	$(GO) test -count=1 -v -timeout 60m -run TestSerial ./tests/beside -args -histories 20000 -triggers -seed 0
bench-beside: ## [benchmarks/scripts] GET and lock_acquire latency while 50 clients run slow scripts; updates docs/
	$(GO) test -count=1 -v -timeout 20m -run Latency ./tests/beside -args -measure -docs $(CURDIR)/docs/internals
restart-memory: ## [checks/durability] peak RSS stays within 1.3x of maxmemory 450mb through a restart and a Raft snapshot
	$(GO) test -count=1 -v -timeout 20m -run RestartMemory ./tests/cluster -args -maxmemory 450
bench-growth: ## [benchmarks/storage] CPU time of 2,000 and 20,000 libraries, scripts, users and subscriptions: leader, follower, restart
	$(GO) test -count=1 -v -timeout 20m -run Growth ./tests/cluster -args -measure
bench-scheduler: ## [benchmarks/scripts] GET latency under the loads that the scheduler's rules exist for; BUILDS=/a,/b compares binaries
	$(GO) test -count=1 -v -timeout 60m -run Scheduler ./tests/beside -args -measure -seconds 1 -builds "$(BUILDS)"
rollback: ## [checks/scripting] 100,000 random scripts that fail: each must roll back completely
	$(GO) test -count=1 -v -timeout 60m ./tests/rollback -args -rounds 100000 -seed 0
script-kill: ## [checks/scripting] hostile scripts are stopped within 20 ms, and others answered within 2
	$(GO) test -count=1 -v -timeout 20m ./tests/kill -args -strict
.PHONY: large-values bench-copy bench-waits bench-instructions
bench-instructions: build ## [benchmarks/scripts] instructions per request against the previous release; needs valgrind: WORKLOADS= PREVIOUS=
	bench/instructions.sh ./evald $(WORKLOADS)
bench-waits: build ## [benchmarks/scripts] the longest wait of a lock beside bulk commands, growth, expiry and backups: KEYS=20000000 ON=evald,group,peer
	$(GO) test -count=1 -v -pgo=off -timeout 120m -run TestWaits ./tests/scale -args -binary $(CURDIR)/evald -peer $(or $(PEER),redis-server) \
	  -waits $(or $(ON),evald$(comma)group$(comma)peer) -keys $(or $(KEYS),2000000) -commands '$(or $(COMMANDS),.)'
comma := ,
large-values: ## [checks/durability] the default limits accept what Redis accepts, on one server and in a cluster; needs 12 GB of memory
	$(GO) test -count=1 -v -timeout 30m -run TestDefaults ./tests/scale -args -large
bench-copy: build ## [benchmarks/commands] CPU time of COPY and RESTORE of a million elements: make bench-copy PEER=path/to/redis-server
	$(GO) test -count=1 -v -timeout 30m -run TestCopyCPU ./tests/scale -args -binary $(CURDIR)/evald -peer $(or $(PEER),redis-server)
.PHONY: bench-sweep bench-disk-bytes
bench-sweep: build ## [benchmarks/commands] CPU time of every data command against Redis 8.8 and Valkey 9.1: CASES= SIZES= MODES= PEERS= TIME=
	$(GO) test -count=1 -v -pgo=off -timeout 60m -run TestSweep ./tests/sweep -args -binary $(CURDIR)/evald \
	  $(if $(CASES),-cases '$(CASES)') $(if $(SIZES),-sizes $(SIZES)) $(if $(MODES),-modes $(MODES)) \
	  $(if $(PEERS),-peers $(PEERS)) $(if $(TIME),-time $(TIME))
bench-disk-bytes: build ## [benchmarks/storage] bytes written to disk by a script that updates a million session hashes: PEERS=
	$(GO) test -count=1 -v -pgo=off -timeout 30m -run TestDiskBytes ./tests/sweep -args -binary $(CURDIR)/evald $(if $(PEERS),-peers $(PEERS))
.PHONY: bench-overwrites
bench-overwrites: build ## [benchmarks/storage] rate, disk bytes and longest wait when 2 million keys are overwritten at full speed: BYTES=1024 PEERS=
	$(GO) test -count=1 -v -pgo=off -timeout 30m -run TestOverwrites ./tests/sweep -args -binary $(CURDIR)/evald \
	  -peers $(or $(PEERS),redis88) -value-bytes $(or $(BYTES),1024)
.PHONY: json-conformance json-model bench-json
json-conformance: ## [checks/features] SUITES=directory with JSONTestSuite's test_parsing and the JSONPath compliance suite's cts.json
	$(GO) test -count=1 -v -run Conformance ./internal/datatype/jsondoc -args -suites $(abspath $(or $(SUITES),$(error set SUITES)))
json-model: ## [checks/features] random changes of JSON documents against a naive model: 1,000 seeds
	$(GO) test -count=1 -timeout 60m -run AgainstModel ./internal/datatype/jsondoc -args -seeds 1000
bench-json: build ## [benchmarks/commands] CPU time, memory and WAL bytes of JSON documents: VALKEY=valkey-server MODULE=path/to/libjson.so
	$(GO) test -count=1 -v -run LogLittle ./internal/datatype/jsondoc
	$(GO) test -count=1 -v -run ValkeyJSON ./tests/documents -args -binary $(CURDIR)/evald \
	  -valkey $(or $(VALKEY),valkey-server) -module $(abspath $(or $(MODULE),$(error set MODULE)))
.PHONY: goredis-suite redisbloom bench-modules
goredis-suite: build ## [checks/peers] a file of go-redis's own tests: FILE=probabilistic_test.go PASSES=62; SUITE=a compiled suite
	tests/clients/goredis-suite.sh ./evald $(or $(FILE),probabilistic_test.go) $(or $(PASSES),62)
redisbloom: ## [checks/peers] replies, payloads, files and replication against RedisBloom in Redis 8.8: MODULE=path/to/redisbloom.so
	$(GO) test -count=1 -v -run RedisBloom ./tests/modules -args -module $(abspath $(or $(MODULE),$(error set MODULE)))
.PHONY: roaring large-modules
roaring: build ## [checks/peers] replies, payloads, migration and CPU time against redis-roaring: MODULE=path/to/libredis-roaring.so
	$(GO) test -count=1 -v -run Roaring ./tests/modules -args -binary $(CURDIR)/evald -seeds 10 \
	  -roaring $(abspath $(or $(MODULE),$(error set MODULE)))
large-modules: ## [checks/peers] DUMP and RESTORE of every bundled type with a million elements, beside another client
	$(GO) test -count=1 -v -timeout 60m -run TestLargeValues ./tests/modules -args -elements 1000000
bench-modules: build ## [benchmarks/commands] CPU time, memory and WAL bytes of filters and sketches: MODULE=path/to/redisbloom.so
	$(GO) test -count=1 -v -run 'Cost|LogsLittle' ./tests/modules -args -binary $(CURDIR)/evald \
	  -module $(abspath $(or $(MODULE),$(error set MODULE)))
.PHONY: arrays bench-arrays bench-vector-sets bench-blocking
bench-blocking: build ## [benchmarks/commands] CPU time of a module's blocking pop with 1,000 waiters, against BZPOPMIN
	$(GO) test -count=1 -v -run TestCostOfBlocking ./tests/modules -args -binary $(CURDIR)/evald -waiters 1000
arrays: ## [checks/peers] random commands, payloads, files and replication of arrays against Redis 8.8: SEEDS=100
	$(GO) test -count=1 -v -run ArraysAgainstRedis ./tests/modules -args -seeds $(or $(SEEDS),100)
bench-arrays: build ## [benchmarks/commands] CPU time and memory of arrays against Redis 8.8
	$(GO) test -count=1 -v -run TestArrayCost ./tests/modules -args -binary $(CURDIR)/evald
bench-vector-sets: build ## [benchmarks/commands] CPU time of vector sets against Redis 8.8
	$(GO) test -count=1 -v -timeout 60m -run TestVectorSetCost ./tests/modules -args -binary $(CURDIR)/evald
.PHONY: redistimeseries bench-timeseries
redistimeseries: ## [checks/peers] replies, payloads, files and replication against RedisTimeSeries 1.12: MODULE=path/to/redistimeseries.so
	$(GO) test -count=1 -v -run RedisTimeSeries ./tests/modules -args -timeseries $(abspath $(or $(MODULE),$(error set MODULE)))
bench-timeseries: build ## [benchmarks/commands] CPU time and memory of time series: MODULE=path/to/redistimeseries.so
	$(GO) test -count=1 -v -run SeriesCost ./tests/modules -args -binary $(CURDIR)/evald \
	  -timeseries $(abspath $(or $(MODULE),$(error set MODULE)))
.PHONY: search-conformance
search-conformance: ## [checks/features] the replies of Redis Stack that valkey-search has recorded: CHECKOUT=its directory; needs python3
	$(GO) test -count=1 -v -run Conformance ./internal/datatype/search -args -valkey-search $(abspath $(or $(CHECKOUT),$(error set CHECKOUT)))
.PHONY: search-model bench-search
search-model: ## [checks/features] queries against a full scan under random writes, rollbacks, expiry and crashes: 600 seeds
	$(GO) test -count=1 -timeout 60m -run AgainstFullScan ./internal/datatype/search -args -seeds 600
bench-search: build ## [benchmarks/commands] selective queries at two sizes, and writes without an index: BASELINE=an evald without search
	$(GO) test -count=1 -v -run SearchCost ./tests/documents -args -binary $(CURDIR)/evald \
	  -baseline $(abspath $(or $(BASELINE),$(error set BASELINE)))
.PHONY: bench-queries
bench-queries: build ## [benchmarks/commands] vector and text queries, builds, and a writer during queries: PYTHON=one with numpy, hnswlib and redis-py
	$(or $(PYTHON),python3) tests/documents/query_cost.py ./evald $(PREVIOUS)
script-memory: ## [checks/scripting] scripts grow the process by at most 1.5x their memory limit
	$(GO) test -count=1 -v -timeout 20m ./tests/memory -args -strict
patterns: build ## [checks/features] the pattern library on evald and on redis-server
	$(GO) test -count=1 ./scripts ./client
	$(GO) test -count=1 -timeout 60m ./tests/patterns -args -realtime -binary $(CURDIR)/evald
.PHONY: modules
modules: ## [checks/generate] regenerate internal/datatype/modules/declared by loading the bundled Lua modules
	$(GO) test -pgo=off -count=1 -run TestDeclarationsAreFresh ./scripting -args -write-declarations
.PHONY: reference
reference: ## regenerate docs/reference: commands, functions and parameters
	$(GO) test -pgo=off -count=1 -run TestReferencePage ./scripts ./server ./server/config -args -write
patterns-guide config-page: reference
.PHONY: alerts
alerts: ## [checks/features] cause the condition of every alert, and see Prometheus fire it; needs prometheus, and root to mount small disks
	$(GO) test -count=1 -v -run 'TestAlerts$$' ./tests/monitoring -args -alerts
chaos: ## [checks/cluster] inject faults into a real cluster for an hour; the history must be linearizable
	$(GO) test -count=1 -v -timeout 120m ./tests/chaos -args -minutes 60 -seed 0
.PHONY: partitions chaos-shards clients-shards
partitions: ## [checks/cluster] drop packets for up to 2 minutes, and strain slow links; all must work 3 s after each heal: MINUTES=20
	$(GO) test -pgo=off -count=1 -v -timeout 0 -parallel 4 -run 'TestPartitions|TestCut|Link|Storm|Distant|DNS|Address' ./tests/chaos \
	  -args -minutes $(or $(MINUTES),20) -seed $(or $(SEED),0) -longest-cut 2m -recovery 3s
.PHONY: bench-links
bench-links: ## [benchmarks/cluster] 10,000 new clients through a follower; bulk loads and a snapshot on slow and lossy links
	$(GO) test -pgo=off -count=1 -v -timeout 60m -run 'Storm|BulkLoad|LossyLink' ./tests/chaos -args -measure
chaos-shards: ## [checks/cluster] the same for three replicated shards, with continuous moves and catalog changes: MINUTES=20
	$(GO) test -pgo=off -count=1 -v -timeout 0 -run TestChaos ./tests/chaos -args -shards 3 -minutes $(or $(MINUTES),20) -seed $(or $(SEED),0)
.PHONY: clients-connections
clients-connections: ## [checks/cluster] our three clients' scenarios and a failover, over every kind of connection of their drivers
	$(GO) test -pgo=off -count=1 -timeout 60m -run TestConnections ./tests/generated -args -every-scenario
clients-shards: ## [checks/cluster] go-redis, ioredis, redis-py and BullMQ through rebalances and drains; our three clients on shards
	cd tests/clients && npm ci --silent --no-audit --no-fund
	$(GO) test -pgo=off -count=1 -v -run TestShards ./tests/clients \
	  -args -python $(or $(PYTHON),$(wildcard $(CURDIR)/clients/python/.venv/bin/python),python3)
	$(GO) test -pgo=off -count=1 -v -run TestClientsOnShards ./tests/generated -args -shards
bench-cluster: ## [benchmarks/cluster] three nodes against one and against redis-server with WAIT 1; 50 kills of the leader, and one whose disk stalls: 4 minutes
	$(GO) test -count=1 -v -timeout 20m -run 'Throughput|Failovers|StalledDisk' ./tests/cluster -args -measure
cluster: build ## start three nodes of a cluster on this machine, and say how to use them
	@examples/cluster.sh ./evald
example: build ## [checks/generate] run an example with a server of its own: make example NAME=login (gateway, stock, board, catalogue, express, fastapi)
	examples/run.sh ./evald $(or $(NAME),login)
patterns-models: build ## [checks/features] 100,000 steps of each area's model on evald's controlled clock
	$(GO) test -count=1 -v -timeout 60m -run TestModel ./tests/patterns -args -steps 100000 -seed 0 -binary $(CURDIR)/evald
bench-patterns: build ## [benchmarks/scripts] server time per call of every function of the pattern library against redis-server
	POLICIES=none PATTERNS=all bench/compare.sh ./evald
.PHONY: bench-latency
bench-latency: build ## [benchmarks/scripts] tail latency, CPU time and memory at ordinary load, against Redis 8.8: ROUNDS=5 TIME=5s ROWS= PEERS=
	cd tests/clients && npm ci --silent --no-audit --no-fund
	$(GO) test -count=1 -v -pgo=off -timeout 120m ./tests/latency -args -binary $(CURDIR)/evald -rows '$(ROWS)' \
	  $(if $(ROUNDS),-rounds $(ROUNDS)) $(if $(TIME),-time $(TIME)) $(if $(PEERS),-peers $(PEERS))
bench-types: build ## [benchmarks/commands] a read and a write of every type against redis-server, pipeline 1 and 16
	POLICIES=none bench/compare.sh ./evald --requests 40000 --script hget,hset,lindex,rpush,sismember,sadd,zscore,zadd,xrange,xadd,getbit,setbit,geodist,geosearch,geoadd,pfcount,pfadd
profile: build ## [checks/generate] regenerate default.pgo for profile-guided optimization
	bench/profile.sh ./evald
soak: ## [checks/robustness] 2,000 connections for an hour at maxmemory, 200 of them hostile: MINUTES=10 is the short form
	$(GO) test -count=1 -v -timeout 120m ./tests/soak -args -minutes $(or $(MINUTES),60) -connections 2000 -maxmemory 600 -strict
console: ## [checks/features] the console in Chromium with 10 million keys, and what an open page costs the server
	$(GO) test -count=1 -v -timeout 30m ./tests/console -args -keys 10000000 -measure
console-pictures: ## [checks/generate] regenerate the screenshots in docs/console
	$(GO) test -count=1 -v -run 'TestPictures$$' ./tests/console -args -pictures $(CURDIR)/docs/console
bench-memory: build ## [benchmarks/storage] memory of four shapes of data against redis-server, in memory and on disk
	bench/memory.sh ./evald
bench-recovery: build ## [benchmarks/storage] start with data on disk, 1M and 10M keys, against redis-server loading its RDB
	bench/recovery.sh ./evald
.PHONY: bench-import
bench-import: build ## [benchmarks/storage] import of a million small keys: make bench-import PREVIOUS=path/to/evald
	$(GO) test -count=1 -v -pgo=off -run TestImportSpeed ./tests/migrate -args -import-builds $(CURDIR)/evald,$(PREVIOUS)
bench-tls: build ## [benchmarks/commands] GET and SET over TLS against redis-server, pipeline 1 and 16
	bench/tls.sh ./evald
bench-durability: build ## [benchmarks/storage] writes and scripts under always, everysec and no, 1 to 500 clients, against redis-server
	bench/durability.sh ./evald

.PHONY: apidiff upgrade compat-record compat-fixture
apidiff: ## [checks/release] compare the Go API with that of each release by apidiff; needs git history
	$(GO) test -count=1 -timeout 20m -run TestAPIDiff ./tests/compat -args -history
upgrade: ## [checks/release] rolling upgrade of three nodes under load, from the last release; needs git history
	$(GO) test -count=1 -v -timeout 20m -run 'Upgrade|OldNode' ./tests/compat -args -history
compat-record: ## [checks/release] record what a release promises: make compat-record RELEASE=commit
	$(GO) test -count=1 -run TestRecordRelease ./tests/compat -args -record $(or $(RELEASE),$(error set RELEASE))
compat-fixture: ## [checks/release] record the data directory of a new format: make compat-fixture NAME=store-5 (or raft-2) COMMIT=HEAD
	$(GO) test -count=1 -run TestRecordFixture ./tests/compat -args -record $(or $(COMMIT),HEAD) -fixture $(or $(NAME),$(error set NAME))
.PHONY: triggers bench-triggers
triggers: ## [checks/scripting] random writes against the old values of triggers, and an audit that jobs commit exactly once: 500 seeds
	$(GO) test -count=1 -timeout 60m -run 'OldValues|ExactlyOnce' ./tests/triggers -args -seeds 500
bench-triggers: build ## [benchmarks/scripts] speed of triggers and timers against FCALL, and memory of timers; BASELINE=an evald without them
	$(GO) test -count=1 -v -run Measure ./tests/triggers -args -binary $(CURDIR)/evald -baseline '$(BASELINE)'
.PHONY: archive bench-archive
archive: ## [checks/durability] restore to random instants under writes, kills, failovers and slot moves, against a ledger: ROUNDS=40
	$(GO) test -pgo=off -count=1 -run TestSimulate ./internal/feature/archive -args -seeds 300
	$(GO) test -pgo=off -count=1 -run TestCut ./internal/tool/pitr -args -seeds 5000
	$(GO) test -pgo=off -count=1 -v -timeout 60m -run TestLedger ./tests/archive -args -rounds $(or $(ROUNDS),40) -seed $(or $(SEED),0)
bench-archive: build ## [benchmarks/storage] lag of the archive, throughput with and without it, and speed of a restore; needs make peers
	$(GO) test -pgo=off -count=1 -v -run TestMeasure ./tests/archive -args -rounds 3 -binary $(CURDIR)/evald
.PHONY: live bench-live
live: ## [checks/features] live queries against FCALL_RO under random writes, deploys, ACL changes, failovers and slot moves: SEEDS=20
	$(GO) test -pgo=off -count=1 -timeout 60m -run 'TestLiveModel$$' ./server -args -live-seeds $$((10 * $(or $(SEEDS),20)))
	$(GO) test -pgo=off -count=1 -timeout 60m -run TestLiveModelOnShards ./server -args -live-seeds $(or $(SEEDS),20)
bench-live: build ## [benchmarks/scripts] latency of live queries, and what idle ones cost other writes; BASELINE=an evald without them
	$(GO) test -pgo=off -count=1 -v ./tests/live -args -binary $(CURDIR)/evald -baseline '$(abspath $(BASELINE))'
.PHONY: rdb-samples
rdb-samples: ## [checks/release] decode the RDB version 15 files of redis/librdb: make rdb-samples CHECKOUT=path
	$(GO) test -count=1 -v -run TestSamples ./engine/rdb -args -samples $(abspath $(or $(CHECKOUT),$(error set CHECKOUT)))
.PHONY: arm64 vulncheck
# The skipped test has a limit on run time that an emulator exceeds.
arm64: ## [checks/static] the tests of the engine, commands, Lua, kernels and persistence for linux/arm64; needs qemu-user. SHORT=1 for less
	GOOS=linux GOARCH=arm64 $(GO) test -pgo=off -vet=off -count=1 -timeout 100m $(if $(SHORT),-short) -exec qemu-aarch64 \
	  -skip TestFirstUseOfBundledLibraryIsNotCharged ./persistence/... \
	  ./engine/... ./command ./scripting ./scripting/lua ./scripting/internal/... ./internal/base/kernel ./internal/datatype/search/ann
vulncheck: ## [checks/release] fail if evald calls code with a known vulnerability; needs access to vuln.go.dev
	$(GO) run -pgo=off golang.org/x/vuln/cmd/govulncheck@v1.10.0 ./...
