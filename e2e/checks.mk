# The long checks. The Makefile includes this file, so its paths start at the repository's root.
# A target that is listed in CHECKS there gets the flags and the server of make test.
FUZZTIME ?= 30s
SEEDS    ?= 100
QUERIES  ?= 50000
SEED     ?= 1
LENGTH   ?= 60s
# a regular expression that selects some tests of make promql, rollback or mutants
ONLY     ?=

.PHONY: fuzz crashes histories sim mutants claims leases storm cluster-growth cluster-storm large-data rollups soak slt slt-record sql-cluster differential prometheus promql

##@ Longer tests

.PHONY: explore
MINUTES ?= 10
# Without SEED, the clock chooses the first seed. Without NODES, each generator runs on one node and on three.
explore: deps test-binary ## for MINUTES, fresh generated programs beside PostgreSQL 18, beside plain plans, and against the models; ONLY selects tests
	@GO=$(GO) ONLY='$(ONLY)' bash e2e/explore.sh $(if $(filter file,$(origin SEED)),$(shell date +%s)000,$(SEED)) $(MINUTES) $(if $(filter file,$(origin NODES)),1 3,$(NODES))

# Without a limit, the fuzzer can spend all of FUZZTIME on shortening its first new input.
fuzz: ## each fuzz target for FUZZTIME
	@for p in $$($(GO) list $(PKG)); do \
	  for f in $$($(GO) test -list '^Fuzz' $$p | grep ^Fuzz); do \
	    echo "$$p $$f"; $(GO) test $$p -run '^$$' -fuzz "^$$f$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 50x || exit 1; done; done

crashes: ## 1,000 cuts of the power each, of the log files, of replication groups and of tables
	$(GO) test ./kv/replication/raftlog ./kv/replication/replica ./kv/txn -run '^TestCrash$$' -crashes 1000 -timeout 60m

HISTORIES ?= 300
histories: ## HISTORIES fresh random histories of tables against a model, some over 2,000 slices
	$(GO) test ./kv/txn -run '^TestModel$$' -rapid.checks $(HISTORIES) -slices 2000 -count 1 -timeout 60m

.PHONY: sql-histories
NODES ?= 1
# The servers keep their files in memory where that is possible. Without SEED, the clock chooses the first seed.
sql-histories: deps test-binary ## HISTORIES fresh random histories across features on NODES nodes, against PostgreSQL 18 and through backups
	$(GO) test -vet=off -count 1 -timeout 24h -exec 'env $(if $(wildcard /dev/shm),TMPDIR=/dev/shm)' ./e2e/histories \
	  -check-each -histories $(HISTORIES) -index-histories $(HISTORIES) -nodes $(NODES) -seed $(if $(filter file,$(origin SEED)),$(shell date +%s)000,$(SEED))

claims: ## 64 connections take 100,000 jobs by SKIP LOCKED
	$(GO) test ./e2e/isolation -run TestClaims -full -count 1 -v

leases: ## 500 workers on three nodes lease messages under kill -9: no two hold one message, none is lost
	$(GO) test ./e2e/cluster -run TestLeasesUnderKill -leases -count 1 -v -timeout 1h

.PHONY: crowd-storm
crowd-storm: ## for LENGTH, 1,000 consumers on three nodes come, go and time out under kill -9: no message is lost, and the rate comes back
	$(GO) test ./e2e/cluster -run TestCrowdUnderKill -crowd $(LENGTH) -count 1 -v -timeout 24h

PROMETHEUS ?= prometheus
NODE_EXPORTER ?= prometheus-node-exporter
prometheus: ## a real Prometheus (the binary PROMETHEUS) writes through restarts: no sample is lost or doubled, and the dashboard agrees
	$(GO) test ./e2e/ingest -run TestPrometheus -prometheus $(PROMETHEUS) -node-exporter $(NODE_EXPORTER) -count 1 -v

# In a workspace, the nested module follows the versions in our go.mod, and finds our packages in the build cache.
promql: export GOWORK = $(CURDIR)/bin/promql/go.work
promql: ## Prometheus's own PromQL test suite on Fasti's storage, and generated queries with and without precomputing
	rm -rf bin/promql && mkdir -p bin/promql && $(GO) work init '$(CURDIR)' '$(CURDIR)/e2e/promql'
	$(GO) test -C e2e/promql -vet=off -count 1 -timeout 1h -run '$(ONLY)' .

sim: ## SEEDS simulated clusters from SEED on, with crashes and bad networks; a seed replays its world
	$(GO) test ./kv/cluster/sim -run TestSeeds -count 1 -v -timeout 24h -seeds $(SEEDS) -seed $(SEED)

.PHONY: merges
merges: ## SEEDS simulated clusters merge and close shards under faults, and under late and duplicate writes
	$(GO) test ./kv/cluster/sim -run TestLedgers -count 1 -v -timeout 24h -ledgers $(SEEDS)

mutants: ## the simulation catches each broken rule within SEEDS clusters
	$(GO) test -vet=off ./kv/cluster/sim -run 'TestMutants/$(ONLY)' -count 1 -v -timeout 24h -mutants $(SEEDS)

storm: ## each test that kills the server while clients work, for LENGTH: nothing lost, snapshots whole, one order
	$(GO) test ./e2e/recovery -run 'Transfers|Rivals|Linearizable|Isolation|Serializable|Inserts|Migrations|Variety' -storm $(LENGTH) -storm-clocks -count 1 -v -timeout 24h

cluster-growth: ## 100 queues and a year of slices spread from one node to five, and busy tables spread by their load, or gather by their commits
	$(GO) test ./e2e/cluster -run Growth -growth -count 1 -v -timeout 1h

SCALE ?= 1
ABSENCE ?= 1m
large-data: ## three nodes with SCALE times 3 GB are upgraded from OLD_BINARY, restarted, backed up and replaced: a queue hardly pauses
	$(GO) test ./e2e/cluster -run TestLargeDatabase -large $(SCALE) -large-old '$(abspath $(OLD_BINARY))' -large-absence $(ABSENCE) -count 1 -v -timeout 6h

# An earlier release is built from the history, with the flags of the tests so that its dependencies are cached.
# Its binary never changes, so all checkouts share it in the user's cache.
RELEASES = $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/fasti/$(shell $(GO) env GOVERSION)
.PHONY: rollback
bin/fasti-%:
	@if [ ! -x '$(RELEASES)/$(@F)' ]; then \
	  rm -rf $@.src && mkdir -p $@.src '$(RELEASES)' && git archive $* | tar -x -C $@.src && \
	  $(GO) build -C $@.src -buildvcs=false -o '$(abspath $@.built)' ./cmd/fasti && mv $@.built '$(RELEASES)/$(@F)' && rm -rf $@.src; fi
	@mkdir -p bin && cp '$(RELEASES)/$(@F)' $@

.PHONY: previous regressions
previous: test-binary ## the examples in the manual of the previous release still give their output; needs psql
	@sources=$$(mktemp -d); trap 'rm -rf "$$sources"' EXIT; git archive $(PREVIOUS_RELEASE) | tar -x -C "$$sources"; \
	TEST_EARLIER_SOURCES=$$sources $(GOTEST) ./e2e/manual -run '^TestEarlier'

regressions: test-binary bin/fasti-$(PREVIOUS_RELEASE) ## generated statements cost no more, and conflict no more often, than in the previous release
	TEST_EARLIER_BINARY='$(CURDIR)/bin/fasti-$(PREVIOUS_RELEASE)' $(GOTEST) ./e2e/differential -run '^TestEarlier' -seed $(SEED)

rollback: test-binary $(if $(OLD_BINARY),,bin/fasti-$(PREVIOUS_RELEASE)) ## under load, one node and three go from the previous release (or OLD_BINARY) to this one and back
	$(GO) test -vet=off ./e2e/cluster -run 'TestRollBack/$(ONLY)' -previous '$(abspath $(or $(OLD_BINARY),bin/fasti-$(PREVIOUS_RELEASE)))' -count 1 -v -timeout 1h

.PHONY: lift
lift: test-binary bin/fasti-42e0a24a ## this release waits beside running nodes of a level below its floor, and shuts out one that was cut off
	$(GO) test -vet=off ./e2e/cluster -run TestStartBesideOldNodes -below-floor '$(abspath bin/fasti-42e0a24a)' -count 1 -v

cluster-storm: ## for LENGTH, nodes are killed, frozen, cut off, added, removed, and get sick disks and clocks while clients work: nothing lost, no stale read
	$(GO) test ./server/node -run Fault -faults -count 1 -v
	$(GO) test ./e2e/cluster -run 'Storm|Fault' -storm $(LENGTH) -count 1 -v -timeout 24h

rollups: ## for LENGTH each, from SEED on: continuous aggregates equal their queries under random writes, kill -9 and failovers
	$(GO) test ./e2e/rollup -length $(LENGTH) -seed $(SEED) -count 1 -v -timeout 24h

.PHONY: migrate-model
migrate-model: deps ## fasti migrate is interrupted at each step under random DDL, and the source may wait 2 s at most; keep the machine idle
	$(GO) test ./e2e/migrate -run TestModel -seed 0 -max-wait 2s -count 5 -timeout 1h

.PHONY: follow-kills
KILLS ?= 10
follow-kills: deps ## fasti migrate --follow moves pgbench and River into a cluster, with KILLS kills each of the command and the manager
	$(GO) test ./e2e/migrate -run TestFollowUnderKills -kills $(KILLS) -count 1 -v -timeout 1h

.PHONY: flips
FLIPS ?= 100
flips: ## a single node gets FLIPS flipped bits and as many bad sectors, and loses no row without a report
	$(GO) test ./e2e/recovery -run TestRandomDamage -damage-trials $(FLIPS) -damage-seed $(SEED) -count 1 -v -timeout 2h

.PHONY: full-caches
full-caches: ## a node whose caches are all in use stays within 1.1 times a --cache of 64, 128 or 512 MiB
	FASTI_BINARY= FASTI_BUILD=release $(GO) test ./e2e/recovery -run FullCaches -full-caches -count 1 -v

soak: ## a server under mixed work for LENGTH keeps its bounds of memory and disk
	$(GO) test ./e2e/recovery -run Soak -soak $(LENGTH) -count 1 -v -timeout 24h

##@ Other platforms

# Unit tests run under the emulator. End-to-end tests run natively, and start the emulated server through a script.
.PHONY: test-arm64 vet-darwin
ARM64_UNITS ?= ./kv/base/portable ./kv/column/decimal ./kv/column/vector ./kv/column/nested ./kv/column/encoding ./kv/column/keys ./kv/storage/segment ./kv/storage/mvcc ./kv/replication/wal ./kv/replication/raftlog ./meta/schema \
	./sql/value ./sql/value/summary ./sql/value/pghash ./sql/value/tochar ./sql/value/textsearch ./planner/physical \
	./sql/value/sketch ./executor/eval/builtin/... ./executor/eval/compute ./executor/base/hash ./executor/operator/agg
# Patterns for the names of the logic test files, and for the tests that open what earlier releases have stored.
ARM64_FILES ?= *
ARM64_FIXTURES ?= ^TestUpgrade|^TestRelease|^TestFixtures$$|^TestAwkwardBackup$$|Earlier(Release|Bodies)$$
ARM64_TEST = $(GO) test -vet=off -count 1 -p 1 -timeout 3h
ON_ARM64 = FASTI_BINARY='$(CURDIR)/e2e/arm64/fasti.sh' $(ARM64_TEST)
test-arm64: export FASTI_ARM64 = $(CURDIR)/bin/arm64/fasti
test-arm64: test-binary ## under QEMU, which it installs: encodings, values, functions, logic tests, fixtures, and data shared with amd64
	@bash e2e/deps.sh qemu
	GOARCH=arm64 $(GO) build $(CHECKS_PLANS) -o '$(FASTI_ARM64)' ./cmd/fasti
	$(ARM64_TEST) ./e2e/arm64
	$(ON_ARM64) -parallel 1 ./e2e/cluster ./e2e/backup -run '$(ARM64_FIXTURES)'
	GOARCH=arm64 $(ARM64_TEST) -exec qemu-aarch64-static $(ARM64_UNITS)
	$(ON_ARM64) ./e2e/logictest -run '^TestFiles$$' -files '$(ARM64_FILES)'

vet-darwin: ## check that all code and tests compile for macOS
	GOOS=darwin GOARCH=arm64 $(GO) vet $(PKG)

##@ Compare SQL with PostgreSQL

slt: ## the sqllogictest files against a real server
	$(GO) test ./e2e/logictest -count 1

.PHONY: round-trips large-restore
round-trips: deps ## restore and compare a backup and a dump of every sqllogictest file; POINTS=0 does so before each DROP
	$(GO) test ./e2e/logictest -count 1 -run TestRoundTrips -trip-files 0 -trip-points $(or $(POINTS),1) -timeout 90m

large-restore: deps ## restore and overwrite 10,000 connected tables
	$(GO) test ./e2e/backup -count 1 -run TestConnectedTables -tables 10000 -timeout 60m

slt-record: deps ## write the results of PostgreSQL 18 into the sqllogictest files
	$(GO) test ./e2e/logictest -count 1 -run TestRecord -record

.PHONY: sql-gateway
sql-gateway: deps test-binary ## the logic and isolation tests and the client programs through a gateway of three data nodes; FORWARD=off keeps all statements on the gateway
	@$(COARSE_TIMERS) TEST_NODES=3 TEST_GATEWAY=only TEST_FORWARD=$(or $(FORWARD),always) $(GOTEST) -p 2 ./e2e/logictest ./e2e/isolation -run '^Test(Files|Isolation|Notify)$$'
	@[ '$(FORWARD)' = off ] || { $(COARSE_TIMERS) TEST_NODES=3 TEST_GATEWAY=only $(GOTEST) ./e2e/clients -run '^Test(Applications|PythonDrivers|River|Pgbench|Pgx|LibPQ)$$'; }

sql-cluster: deps ## the logic, isolation, differential and aging tests on three data nodes and a gateway, with pushdown on and off
	for pushdown in on off; do TEST_NODES=3 TEST_PUSHDOWN=$$pushdown $(GO) test ./e2e/logictest ./e2e/isolation ./e2e/differential ./e2e/aging -p 1 -count 1 -timeout 60m || exit 1; done

differential: deps ## QUERIES random queries on Fasti and PostgreSQL 18, SEED chooses them
	$(GO) test ./e2e/differential -count 1 -v -timeout 60m -queries $(QUERIES) -traps $(QUERIES) -bucket-queries $(QUERIES) -seed $(SEED)

.PHONY: hidden-rows
# Without SEED, the clock chooses it.
hidden-rows: test-binary ## QUERIES fresh statements of a role give the same outcome in two databases that differ only in hidden rows
	$(GO) test -vet=off -count 1 -v -timeout 24h ./e2e/hiddenrows -statements $(QUERIES) -seed $(if $(filter file,$(origin SEED)),$(shell date +%s),$(SEED))

.PHONY: doubled-costs
doubled-costs: deps ## short statements still examine few rows with any one of the planner's costs doubled
	e2e/differential/doubled-costs.sh -seed $(SEED)
