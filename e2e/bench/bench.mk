# The benchmarks, which docs/benchmarks.md describes. The Makefile includes this file after e2e/checks.mk,
# which sets LENGTH and PROMETHEUS. Paths start at the repository's root.
# the 3,000,000 flights, one gzipped csv; without it benchmarks use the 100,000 in testdata
FLIGHTS  ?=

.PHONY: bench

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
bench: $(if $(filter jobs machines prometheus panels operators lease-requests moving-queue idle-topics many-slices,$(NAME)),,deps) ## one benchmark, as in make bench NAME=queue (FLIGHTS=path of the full csv.gz). The names:
	$(if $(bench.$(NAME)),,$(error no benchmark has the name $(NAME); make help lists them))
	FASTI_BUILD=release FLIGHTS="$(FLIGHTS)" $(GO) test $(bench.$(NAME)) -v -count 1 -timeout 24h
	$(if $(filter all,$(NAME)),$(GO) test -run '^$$' -bench . -benchtime 0.5s ./kv/... ./sql/... ./executor/... ./server/...)

# bench.NAME has the arguments of go test, and the line above it is its help.
report = ./e2e/bench -bench-report
### all: the default: loads, queries and transactions beside PostgreSQL 18, and the package benchmarks
bench.all = $(report)
### flights: load and query the FLIGHTS
bench.flights = $(report) -run '^TestBench$$'
### writes: small transactions, TPC-B, and large statements on a table with a primary key
bench.writes = $(report) -run 'TestTransactions|TestTPCB|TestKeyedWrites'
### planner-costs: the constants of planner/path/cost.go
bench.planner-costs = ./e2e/bench -run '^$$' -bench PlannerCosts
### optimizations: the statements of each optimization, with it and without; ONLY selects names
bench.optimizations = ./e2e/histories -run 'TestGainsOfOptimizations/$(ONLY)' -gains
### beside: small commits beside queries, backups and loads of the FLIGHTS
bench.beside = $(report) -run TestCommitsBesideLongWork
### jobs: the speed of background jobs beside 200 commits a second
bench.jobs = $(report) -run TestJobsBesideCommits
### prometheus: dashboards and alerts among ended series, and remote write and PromQL for SERIES and SCRAPES, beside the binaries PROMETHEUS and VICTORIA_METRICS (empty to leave one out); HISTORY has further flags
bench.prometheus = ./e2e/bench -run 'TestPrometheus(Rates|Dashboards)' -fleet-series $(SERIES) -fleet-scrapes $(SCRAPES) -fleet-cache $(CACHE) \
	-prometheus '$(PROMETHEUS)' -victoria-metrics '$(VICTORIA_METRICS)' $(HISTORY)
### panels: PromQL with regular expressions, irate and subqueries, for one host and 150 series, beside the binary PROMETHEUS
bench.panels = ./e2e/bench -run TestPrometheusPanels -fleet-cache $(CACHE) -prometheus '$(PROMETHEUS)'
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
### machines: the rates of three and five nodes beside one, each node on its own 0.3 of a core; needs root; MACHINES has further flags
bench.machines = ./e2e/bench -run '^TestMachines$$' -machines -queue-span $(SPAN) $(MACHINES)
### embedded: jobs and reads by key inside the program's process, beside PostgreSQL over TCP, each three times for SPAN
bench.embedded = ./e2e/bench -run '^TestEmbedded$$' -embedded -queue-span $(SPAN)
### tenants: the recipes for queues with 1,000 tenants, and beside one tenant's flood, on one node and three, three times for SPAN; TENANTS has further flags
bench.tenants = ./e2e/bench -run '^TestTenants$$' -tenants -queue-span $(SPAN) $(TENANTS)
### lease-requests: the requests among three nodes for a lease from overflowing slices, and for a fair lease
bench.lease-requests = ./e2e/cluster -run '^TestRequestsOfWideLeases$$'
### moving-queue: the rate of a queue of 500,000 messages on three nodes while it moves to another group
bench.moving-queue = ./e2e/bench -run '^TestTimeline$$' -timeline 0.5 -timeline-nodes 3 -timeline-move -timeline-postgres=false -queue-span $(SPAN)
### devices: single inserts, and one device's latest value or last hour, each for SPAN; DEVICES has further flags
bench.devices = ./e2e/bench -run '^TestDevices$$' -devices -queue-span $(SPAN) $(DEVICES)
### river: the job queue River inserts and works 100,000 jobs
bench.river = $(report) -run TestRiverRate
### libraries: the CPU time of a job with five queue libraries, each for at most SPAN; needs Node.js 26; LIBRARIES has further flags
bench.libraries = ./e2e/bench -run '^TestLibraries$$' -libraries -queue-span $(SPAN) $(LIBRARIES)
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
### archive: the elapsed and the CPU time of archiving READINGS (3072000) beside DuckDB's COPY to Parquet, and the time of read_parquet in both
bench.archive = ./e2e/bench -run TestArchiveRate -archive-readings $(or $(READINGS),3072000)
### series: ASOF JOIN beside LATERAL and DuckDB, and time_weight beside avg, over MILLIONS of quotes on NODES (1)
bench.series = ./e2e/bench -run TestSeriesQuestions -series-quotes $(MILLIONS)000000 -series-nodes $(or $(NODES),1)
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

bench-%:
	@$(MAKE) --no-print-directory bench NAME=$*
