# make help lists the targets.
GO       ?= go
PKG      ?= ./...
FUZZTIME ?= 30s
SEEDS    ?= 100
QUERIES  ?= 50000
SEED     ?= 1
LENGTH   ?= 60s
# a regular expression that selects some tests of make promql, rollback or mutants
ONLY     ?=
DATA     ?= fasti-data
# the 3,000,000 flights, one gzipped csv; without it benchmarks use the 100,000 in testdata
FLIGHTS  ?=

.PHONY: help run cluster build test test-short check lint fmt fuzz crashes histories sim mutants claims leases storm cluster-growth cluster-storm large-data rollups soak slt slt-record bench sql-cluster differential deps
.PHONY: demo prometheus promql test-slow test-all test-rest test-binary test-race test-deferred test-oracle
help:
	@awk -F ':.*## ' '/^##@ / { printf "\n%s\n", substr($$0, 5) } /^[a-z0-9-]+:.*## / { printf "  %-17s %s\n", $$1, $$2 } \
	  sub(/^### /, "") { printf "    %-15s %s\n", substr($$0, 1, index($$0, ":") - 1), substr($$0, index($$0, ":") + 2) }' $(MAKEFILE_LIST)

##@ Run and build

# make build, the targets that run its binary, and the CHECKS below compile with the same flags and without cgo. They
# therefore share Go's build cache, whereas any other flags compile all dependencies again. Debug information is left
# out because it slows the compiler and the linker; stack traces and profiles do not need it.
CHECK_FLAGS := $(shell $(GO) env GOFLAGS) -trimpath -ldflags=-w -gcflags=all=-dwarf=false

demo: build ## start a node in memory with sample data, and say how to connect
	@bin/fasti demo

run: build ## start a node on disk with defaults
	bin/fasti start --data $(DATA)

cluster: build ## start five nodes on this machine, with their data in fasti-cluster/
	@bash e2e/local-cluster.sh bin/fasti fasti-cluster

build: ## the binary, into bin/
	GOFLAGS='$(CHECK_FLAGS)' CGO_ENABLED=0 $(GO) build -o bin/ ./cmd/fasti

# GOFLAGS is emptied in case the shell has exported CHECK_FLAGS, as CONTRIBUTING.md suggests.
.PHONY: build-debug
build-debug: ## a binary for a debugger, into bin/debug/; compiles all dependencies again
	GOFLAGS= CGO_ENABLED=0 $(GO) build -gcflags='all=-N -l' -o bin/debug/ ./cmd/fasti

.PHONY: dist
PLATFORMS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64
dist: ## archives for PLATFORMS, Debian packages and their checksums, into dist/
	rm -rf dist
	GO=$(GO) FASTI_BINARY= bash cmd/fasti/deploy/dist.sh dist $(PLATFORMS)

# A node that was started in bin/ or dist/ has its data there, which the file FASTI marks.
# LINKED can name any folder, so only the files of e2e/link-once.sh are removed from it.
.PHONY: clean
clean: ## remove bin/, dist/ and the linked test binaries, but no data
	@if find bin dist -name FASTI 2>/dev/null | grep .; then echo 'move this data directory away first' >&2; exit 1; fi
	rm -rf bin dist
	$(if $(LINKED),rm -f '$(LINKED)'/github.com_dejaq_fasti*@*)

##@ Test and lint (PKG=./kv/... selects packages)

# Lint and the tests compile everything only twice: with the race detector, and without cgo as the binary is shipped.
# GOGC lets the Go tools and the tests trade memory for time. fastitest.Main removes it for the servers, whose memory is measured.
CHECKS = lint test test-slow test-console test-binary test-race test-rest test-deferred test-oracle sql-histories hidden-rows promql mutants rollback previous test-arm64 vet-darwin
$(CHECKS): export GOFLAGS := $(CHECK_FLAGS)
$(CHECKS): export CGO_ENABLED = 0
$(CHECKS): export GOGC = 400
# Property tests get a fixed seed, so that make test cannot fail by chance. make histories draws fresh ones.
$(CHECKS): export RAPID_SEED ?= 1
$(CHECKS): export FASTI_BINARY ?= $(CURDIR)/bin/test/fasti
# Linking the test binaries takes a fifth of make test, so they are kept in Go's build cache. LINKED= turns that off.
LINKED ?= $(shell $(GO) env GOCACHE)/fasti-test-binaries
LINK_ONCE = $(if $(LINKED),-toolexec 'bash "$(CURDIR)/e2e/link-once.sh" "$(LINKED)"')
# -count 1 turns off Go's cache of test results, which would not notice a change to the server's binary.
GOTEST = $(GO) test -vet=off -count 1 -timeout 20m $(LINK_ONCE)
# The race detector needs cgo. The tag gives Pebble the zstd library that it ships with, instead of compiling one in C.
# Property tests have tried all their cases without the race detector, and repeat the first 15 with it.
GOTEST_RACE = GOGC=100 RAPID_CHECKS=15 CGO_ENABLED=1 GORACE=atexit_sleep_ms=0 $(GOTEST) -race -tags pebblegozstd

# The packages that take longest start first, so that none of them is left to run alone at the end. Those that
# mostly wait come next, while the first ones keep the processors busy. Those that mostly compute come last.
LONGEST = %/e2e/recovery %/e2e/cluster %/kv/txn %/e2e/logictest %/e2e/clients %/meta/etcd %/e2e/ingest %/e2e/isolation \
	%/kv/replica %/server/node %/kv/store %/cmd/broker %/server/embedded %/kv/rpc %/e2e/backup %/e2e/rollup %/kv/sim %/e2e/databases
longest_first = $(foreach p,$(LONGEST),$(filter $p,$1)) $(filter-out $(LONGEST),$1)
PACKAGES = $(call longest_first,$(shell $(GO) list $(PKG)))
# The end-to-end suites are clients of separate server processes, so the race detector would see only the tests' own code.
E2E = github.com/dejaq/fasti/e2e/%
# make test and make test-slow list here the end-to-end tests that they leave to make test-rest; see fastitest.Need.
DEFERRED = bin/test/deferred-quick bin/test/deferred-slow
# packages_with returns patterns for the packages outside e2e whose tests contain a text.
packages_with = $(addprefix %/,$(shell grep -rl --include='*_test.go' '$1' meta kv sql planner executor server cmd | sed 's,/[^/]*$$,,'))
ORACLES = $(filter $(call packages_with,FASTI_PG),$(PACKAGES))
# The race detector has nothing to find in the SQL front end and the file readers, unless a package or its tests mention concurrency.
CONCURRENT = ^[[:space:]]*go |\.Go\b|\.Parallel\b|"sync|"unsafe"|kv/invariants|meta/etcd|server/embedded
SEQUENTIAL = $(shell for d in $$(find sql planner cmd/internal -type d); do grep -qsE '$(CONCURRENT)' $$d/*.go || echo %/$$d; done)

# These tests measure how soon a statement stops, so they run after the others.
TIMED = TestCancelWithin
# Tests that the race detector makes ten times as long run in full only without it. So do TestMutants and
# TestRowStoreHidesItsCaches, which check source code and would have to compile the server once more, with cgo.
NO_RACE = ^$(TIMED)|^TestMutants$$|^TestRowStoreHidesItsCaches$$|^TestLargeRegularTableAwaitsScans$$|^TestManyTopics$$|^TestInterrupted(Moves|Merges)$$|^TestLedgers$$|^TestPickSeriesFromParts$$|^TestRelease$$/^(no_order|order|partitions)$$|$(MODELS)
# These property tests also run with the race detector, on fewer cases.
MODELS = ^TestModel(OfHotShards)?$$|^TestReadAt$$

# A Go process that is not quite idle polls its scheduler every 20 µs, which took a tenth of a test cluster's processor time.
# This lets Linux delay the timers of the tests and their servers by up to a millisecond, so that they wake less often.
COARSE_TIMERS = { echo 1000000 >/proc/self/timerslack_ns; } 2>/dev/null;

# run_half runs the quick or the slow tests of some packages. e2e/slow-tests.txt says which test is which.
# Five packages run at once, because many tests wait more than they compute. fastitest.Parallel overlaps further ones.
run_half = : >bin/test/deferred-$1; set -- $2; $(COARSE_TIMERS) [ $$\# = 0 ] || TEST_DEFERRED='$(CURDIR)/bin/test/deferred-$1' \
	$(GOTEST) -p 5 -skip '^$(TIMED)' -exec 'bash "$(CURDIR)/e2e/select-tests.sh" $1' "$$@"
SLOW_PACKAGES = $(filter $(addprefix github.com/dejaq/fasti/,$(shell awk '/^[a-z]/ { print $$1 }' e2e/slow-tests.txt)),$(PACKAGES))

test: test-binary ## the quick tests of all packages; needs only Go, and installs nothing
	@$(call run_half,quick,$(PACKAGES))
	@set -- $(filter $(call packages_with,^func.$(TIMED)),$(PACKAGES)); [ $$# = 0 ] || $(GOTEST) -run '^$(TIMED)' "$$@"

test-slow: test-binary ## the long tests: models, crashes, storms and upgrades; needs only Go too
	@$(call run_half,slow,$(SLOW_PACKAGES))

# An earlier name.
test-short: test

test-all: ## make test and make test-slow, then the race detector, PostgreSQL 15, real clients, the browser, S3 and the packages; installs them
	@echo 'make test-all installs the programs that are missing, with apt-get (as root) and npm; e2e/deps.sh lists them.'
	@$(MAKE) --no-print-directory deps
	@$(MAKE) --no-print-directory test
	@$(MAKE) --no-print-directory test-slow
	@$(MAKE) --no-print-directory test-rest

test-rest: deps test-binary ## the last part of test-all, after make test and make test-slow
	@$(MAKE) --no-print-directory --keep-going --jobs 2 test-race test-deferred test-oracle $(if $(filter ./... ./server/... ./server/console,$(PKG)),test-console)

# RACE_HALF=quick or slow limits the race detector to the tests of make test or of make test-slow.
RACE_PACKAGES = $(filter-out $(SEQUENTIAL) $(E2E),$(if $(filter slow,$(RACE_HALF)),$(SLOW_PACKAGES),$(PACKAGES)))
test-race: test-binary
	@set -- $(RACE_PACKAGES); [ $$# = 0 ] || $(GOTEST_RACE) -p 2 -skip '$(NO_RACE)' \
	  $(if $(RACE_HALF),-exec 'bash "$(CURDIR)/e2e/select-tests.sh" $(RACE_HALF)') "$$@"
	@set -- $(if $(filter quick,$(RACE_HALF)),,$(filter %/kv/txn,$(PACKAGES))); [ $$# = 0 ] || $(GOTEST_RACE) "$$@" -run '$(MODELS)' -rapid.checks 8 # with it Pebble notes a stack for each iterator

# e2e/clients gets the race detector, because it also embeds a node. Some programs, such as ip, are in /usr/sbin.
test-deferred: test-binary
	@ls $(DEFERRED) >/dev/null || { echo 'run make test and make test-slow first, which list the tests that they leave out' >&2; exit 1; }
	@PATH="$$PATH:/usr/sbin"; status=0; for p in $$(cut -d ' ' -f 1 $(DEFERRED) | sort -u); do \
	  tests="^($$(sed -n "s,^$$p ,,p" $(DEFERRED) | sort -u | paste -s -d '|' -))\$$"; \
	  if [ $$p = ./e2e/clients ]; then $(GOTEST_RACE) $$p -run "$$tests"; else $(GOTEST) $$p -run "$$tests"; fi || status=1; \
	done; exit $$status

test-oracle: ## compare the grammar, values and COPY with a temporary PostgreSQL 15
	@set -- $(ORACLES); [ $$# = 0 ] || bash e2e/with-postgres.sh $(GOTEST) -p 1 -run '^TestOracle' "$$@"

# The server of the end-to-end suites, built once for all of them. It checks its plans; see planner/barriers.go.
CHECKS_PLANS = -ldflags '-w -X github.com/dejaq/fasti/planner.checksPlans=on'
test-binary:
	$(GO) build $(CHECKS_PLANS) -o bin/test/fasti ./cmd/fasti

check: lint test-all ## what a push needs

lint: ## formatting, go vet and staticcheck on all code, golangci-lint on new code
	@unformatted=$$($(GO) tool gofumpt -l .); if [ -n "$$unformatted" ]; then echo "not formatted (make fmt):"; echo "$$unformatted"; exit 1; fi
	$(GO) vet $(PKG)
	$(GO) tool staticcheck $(PKG)
	GO=$(GO) .ci/golangci-lint $(PKG)

# The web console's sources. Its bundle is committed, so building Fasti needs no Node.js.
WEB = server/console/web
WEB_MODULES = $(WEB)/node_modules/.package-lock.json
.PHONY: console lint-console test-console

$(WEB_MODULES): $(WEB)/package-lock.json
	@command -v npm >/dev/null || bash e2e/deps.sh
	cd $(WEB) && npm ci --ignore-scripts

console: $(WEB_MODULES) ## format the web console's sources and rebuild its bundle in server/console/dist
	cd $(WEB) && npm run --silent format && npm run --silent build

lint: lint-console
lint-console: $(WEB_MODULES) ## type-check and lint the web console, and check that its bundle is current
	cd $(WEB) && npm run --silent lint

# The frameworks that e2e/clients runs. The console's linter checks their test programs too.
CLIENTS = e2e/clients/testdata
CLIENT_MODULES = $(CLIENTS)/node/node_modules/.package-lock.json
.PHONY: lint-clients

$(CLIENT_MODULES): $(CLIENTS)/node/package-lock.json
	@command -v npm >/dev/null || bash e2e/deps.sh
	cd $(CLIENTS)/node && npm ci --ignore-scripts

deps: $(CLIENT_MODULES)
lint: lint-clients
lint-clients: deps
	cd $(CLIENTS)/node && $(CURDIR)/$(WEB)/node_modules/.bin/biome ci --colors=off --error-on-warnings
	/usr/bin/python3 -m pyflakes $(CLIENTS)/django

test-console: deps test-binary ## the web console's tests, in headless Chromium
	cd $(WEB) && npm test --silent

fmt: ## format
	$(GO) tool gofumpt -w .

##@ Longer tests

# Without a limit, the fuzzer can spend all of FUZZTIME on shortening its first new input.
fuzz: ## each fuzz target for FUZZTIME
	@for p in $$($(GO) list $(PKG)); do \
	  for f in $$($(GO) test -list '^Fuzz' $$p | grep ^Fuzz); do \
	    echo "$$p $$f"; $(GO) test $$p -run '^$$' -fuzz "^$$f$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 50x || exit 1; done; done

crashes: ## 1,000 cuts of the power each, of the log files, of replication groups and of tables
	$(GO) test ./kv/raftlog ./kv/replica ./kv/txn -run '^TestCrash$$' -crashes 1000 -timeout 60m

HISTORIES ?= 300
histories: ## HISTORIES fresh random histories of tables against a model, some over 2,000 slices
	$(GO) test ./kv/txn -run '^TestModel$$' -rapid.checks $(HISTORIES) -slices 2000 -count 1 -timeout 60m

.PHONY: sql-histories
NODES ?= 1
# The servers keep their files in memory where that is possible. Without SEED, the clock chooses the first seed.
sql-histories: deps test-binary ## HISTORIES fresh random histories across features on NODES nodes, against PostgreSQL 15 and through backups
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
	$(GO) test ./kv/sim -run TestSeeds -count 1 -v -timeout 24h -seeds $(SEEDS) -seed $(SEED)

.PHONY: merges
merges: ## SEEDS simulated clusters merge and close shards under faults, and under late and duplicate writes
	$(GO) test ./kv/sim -run TestLedgers -count 1 -v -timeout 24h -ledgers $(SEEDS)

mutants: ## the simulation catches each broken rule within SEEDS clusters
	$(GO) test -vet=off ./kv/sim -run 'TestMutants/$(ONLY)' -count 1 -v -timeout 24h -mutants $(SEEDS)

storm: ## each test that kills the server while clients work, for LENGTH: nothing lost, snapshots whole, one order
	$(GO) test ./e2e/recovery -run 'Transfers|Rivals|Linearizable|Isolation|Serializable|Inserts|Migrations|Variety' -storm $(LENGTH) -storm-clocks -count 1 -v -timeout 24h

cluster-growth: ## 100 queues and a year of slices spread from one node to five, and busy tables spread by their load
	$(GO) test ./e2e/cluster -run Growth -growth -count 1 -v -timeout 1h

SCALE ?= 1
ABSENCE ?= 1m
large-data: ## three nodes with SCALE times 3 GB are upgraded from OLD_BINARY, restarted, backed up and replaced: a queue hardly pauses
	$(GO) test ./e2e/cluster -run TestLargeDatabase -large $(SCALE) -large-old '$(abspath $(OLD_BINARY))' -large-absence $(ABSENCE) -count 1 -v -timeout 6h

# The previous release is built from the history, with the flags of the tests so that its dependencies are cached.
.PHONY: rollback
PREVIOUS_RELEASE = 6d28bf27
bin/fasti-%:
	rm -rf $@.src && mkdir -p $@.src && git archive $* | tar -x -C $@.src
	$(GO) build -C $@.src -buildvcs=false -o '$(abspath $@)' ./cmd/fasti
	rm -rf $@.src

.PHONY: previous
RELEASES ?= acabede d92d46a8 b78e1b5f 23a4e031 169bd909 42e0a24a $(PREVIOUS_RELEASE)
BUILT_RELEASES ?= 169bd909 42e0a24a $(PREVIOUS_RELEASE)
previous: test-binary $(addprefix bin/fasti-,$(BUILT_RELEASES)) ## the logic tests and examples of RELEASES still pass, and generated statements do as well as on BUILT_RELEASES; needs psql
	@status=0; for release in $(RELEASES); do \
	  echo "the files of $$release"; sources=$$(mktemp -d); git archive $$release | tar -x -C "$$sources"; \
	  TEST_EARLIER_SOURCES=$$sources $(GOTEST) ./e2e/logictest ./e2e/manual -run '^TestEarlier' || status=1; rm -rf "$$sources"; \
	done; for release in $(BUILT_RELEASES); do \
	  echo "the binary of $$release"; \
	  TEST_EARLIER_BINARY='$(CURDIR)'/bin/fasti-$$release $(GOTEST) ./e2e/differential -run '^TestEarlier' -seed $(SEED) || status=1; \
	done; exit $$status

rollback: test-binary $(if $(OLD_BINARY),,bin/fasti-$(PREVIOUS_RELEASE)) ## under load, one node and three go from the previous release (or OLD_BINARY) to this one and back
	$(GO) test -vet=off ./e2e/cluster -run 'TestRollBack/$(ONLY)' -previous '$(abspath $(or $(OLD_BINARY),bin/fasti-$(PREVIOUS_RELEASE)))' -count 1 -v -timeout 1h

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
ARM64_UNITS ?= ./kv/portable ./kv/decimal ./kv/vector ./kv/nested ./kv/encoding ./kv/keys ./kv/segment ./kv/mvcc ./kv/wal ./kv/raftlog ./meta/schema \
	./sql/value ./sql/summary ./sql/pghash ./sql/tochar ./sql/textsearch ./planner/physical \
	./executor/sketch ./executor/builtin/... ./executor/compute ./executor/hash ./executor/agg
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
	GOARCH=arm64 $(ARM64_TEST) -exec qemu-aarch64-static -short $(ARM64_UNITS)
	$(ON_ARM64) -short ./e2e/logictest -run '^TestFiles$$' -files '$(ARM64_FILES)'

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

slt-record: deps ## write the results of PostgreSQL 15 into the sqllogictest files
	$(GO) test ./e2e/logictest -count 1 -run TestRecord -record

sql-cluster: deps ## the logic, isolation, differential and aging tests on three data nodes and a gateway, with pushdown on and off
	for pushdown in on off; do TEST_NODES=3 TEST_PUSHDOWN=$$pushdown $(GO) test ./e2e/logictest ./e2e/isolation ./e2e/differential ./e2e/aging -p 1 -count 1 -timeout 60m || exit 1; done

differential: deps ## QUERIES random queries on Fasti and PostgreSQL 15, SEED chooses them
	$(GO) test ./e2e/differential -count 1 -v -timeout 60m -queries $(QUERIES) -traps $(QUERIES) -bucket-queries $(QUERIES) -seed $(SEED)

.PHONY: hidden-rows
# Without SEED, the clock chooses it.
hidden-rows: test-binary ## QUERIES fresh statements of a role give the same outcome in two databases that differ only in hidden rows
	$(GO) test -vet=off -count 1 -v -timeout 24h ./e2e/hiddenrows -statements $(QUERIES) -seed $(if $(filter file,$(origin SEED)),$(shell date +%s),$(SEED))

.PHONY: doubled-costs
doubled-costs: deps ## short statements still examine few rows with any one of the planner's costs doubled
	e2e/differential/doubled-costs.sh -seed $(SEED)

##@ Benchmarks

NAME     = all
SERIES  ?= 100000
SCRAPES ?= 240
CACHE   ?= 1GiB
BACKLOG ?= 1000000
SPAN    ?= 8s
MILLIONS ?= 10
VICTORIA_METRICS ?= victoria-metrics

# The benchmarks measure the binary as it is shipped. Most compare it with PostgreSQL, which deps installs.
bench: $(if $(filter jobs prometheus operators idle-topics many-slices,$(NAME)),,deps) ## one benchmark, as in make bench NAME=queue (FLIGHTS=path of the full csv.gz). The names:
	$(if $(bench.$(NAME)),,$(error no benchmark has the name $(NAME); make help lists them))
	FASTI_BUILD=release FLIGHTS="$(FLIGHTS)" $(GO) test $(bench.$(NAME)) -v -count 1 -timeout 24h
	$(if $(filter all,$(NAME)),$(GO) test -run '^$$' -bench . -benchtime 0.5s ./kv/... ./sql/... ./executor/... ./server/...)

# bench.NAME has the arguments of go test, and the line above it is its help.
report = ./e2e/bench -bench-report
### all: the default: loads, queries and transactions beside PostgreSQL 15, and the package benchmarks
bench.all = $(report)
### flights: load and query the FLIGHTS
bench.flights = $(report) -run '^TestBench$$'
### writes: small transactions, TPC-B, and large statements on a table with a primary key
bench.writes = $(report) -run 'TestTransactions|TestTPCB|TestKeyedWrites'
### planner-costs: the constants of planner/path/cost.go
bench.planner-costs = ./e2e/bench -run '^$$' -bench PlannerCosts
### beside: small commits beside queries, backups and loads of the FLIGHTS
bench.beside = $(report) -run TestCommitsBesideLongWork
### jobs: the speed of background jobs beside 200 commits a second
bench.jobs = $(report) -run TestJobsBesideCommits
### prometheus: dashboards and alerts among ended series, and remote write and PromQL for SERIES and SCRAPES, beside the binaries PROMETHEUS and VICTORIA_METRICS (empty to leave one out); HISTORY has further flags
bench.prometheus = ./e2e/bench -run 'TestPrometheus(Rates|Dashboards)' -fleet-series $(SERIES) -fleet-scrapes $(SCRAPES) -fleet-cache $(CACHE) \
	-prometheus '$(PROMETHEUS)' -victoria-metrics '$(VICTORIA_METRICS)' $(HISTORY)
### queue: a broker's statements on BACKLOG messages, each workload for SPAN
bench.queue = $(report) -run 'TestBroker|TestQueueCliffs|TestReplicatedQueue' -queue-cliffs -queue-rows $(BACKLOG) -queue-span $(SPAN)
### cycle: Fasti alone produces, leases and deletes messages for LENGTH; prints each minute's rate, memory and disk
bench.cycle = ./e2e/bench -run TestLongCycle -queue-rows $(BACKLOG) -queue-cycle $(LENGTH)
### timeline: a broker with MILLIONS of messages that wait for a month: rates, lateness, memory and a restart; TIMELINE has further flags
bench.timeline = ./e2e/bench -run '^TestTimeline$$' -timeline $(MILLIONS) -queue-span $(SPAN) $(TIMELINE)
bench.due = $(bench.timeline)
### workday: the waits of a broker and a dashboard during large chores, on one node and three; WORKDAY has further flags
bench.workday = ./e2e/bench -run TestWorkday -workday $(WORKDAY)
### crowds: hundreds of consumers, patient or not, beside 16, on one node and three, each for SPAN; CROWDS has further flags
bench.crowds = ./e2e/bench -run '^TestCrowds$$' -crowds -queue-span $(SPAN) $(CROWDS)
### river: the job queue River inserts and works 100,000 jobs
bench.river = $(report) -run TestRiverRate
### fresh: a one-host query during a load and on the idle server
bench.fresh = $(report) -run TestFreshRows
### rollup: a dashboard's queries over a continuous aggregate and over its source; a load with and without one (READINGS)
bench.rollup = $(report) -run TestRollup $(if $(READINGS),-rollup-rows $(READINGS))
### backup: backup and restore beside pg_dump and pg_restore, a second backup's size, memory for ten times the FLIGHTS
bench.backup = $(report) -run TestBackupRate
### import: fasti import beside psql's \copy, and the importer's peak memory (FLIGHTS)
bench.import = $(report) -run TestImportRate
### operators: windows, percentiles and large joins beside DuckDB, whose command must be installed (READINGS=3072000)
bench.operators = ./e2e/bench -run TestOperators -operator-readings $(or $(READINGS),3072000)
### follow: fasti migrate --follow beside pgbench's rate, and --finish with ten times the rows
bench.follow = $(report) -run TestFollowRate
### slices: cost against slices: one row a day, and ten times the FLIGHTS
bench.slices = $(report) -run 'DailySeries|TenTimes'
### year: short statements on one year and on three; the usual schemas; changes in DAYS of dense rows (365 are a billion rows)
bench.year = $(report) -run TestYear $(if $(DAYS),-dense-days $(DAYS))
### footprint: the disk space of an empty node, and of idle nodes that hold the FLIGHTS
bench.footprint = ./e2e/bench -run Footprint -footprint
### scale: five data nodes and a gateway query the FLIGHTS, with bytes and shares of CPU time; latency with three and five replicas
bench.scale = ./e2e/bench -run 'TestScale|TestReplicationCost' -scale
### idle-topics: the CPU time that 10,000 idle tables with due rows cost each of three nodes
bench.idle-topics = ./e2e/cluster -run TestIdleTopicsCost -topics 10000
### many-slices: the memory of a data node and a gateway with 100 tables and 30 days of slices
bench.many-slices = ./e2e/cluster -run TestManySlicesCost -slice-tables 100

# The benchmarks' earlier targets.
.PHONY: footprint scale idle-topics many-slices
footprint scale idle-topics many-slices: %: bench-%
bench-%:
	@$(MAKE) --no-print-directory bench NAME=$*

deps:
	@bash e2e/deps.sh
	@$(MAKE) --silent $(WEB_MODULES)
