# Tidemill: `make demo` shows it at work, `make test` runs the Rust tests. `make help` lists the rest.
#
# Every target installs what it needs first (scripts/setup says what it does) and works twice in a row.

SHELL := /usr/bin/env bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
TOOLS := $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/tidemill/bin
export PATH := $(HOME)/.cargo/bin:$(PATH):$(TOOLS)
CARGO_TARGET_DIR ?= $(CURDIR)/target
export CARGO_TARGET_DIR
TIDEMILL := $(CARGO_TARGET_DIR)/debug/tidemill
RELEASE := $(CARGO_TARGET_DIR)/release/tidemill
# A release build compiles RocksDB in. Setting RUSTFLAGS, even to nothing, drops the cfg of development builds.
RELEASE_ENV := ROCKSDB_COMPILE=1 RUSTFLAGS='$(strip $(subst --cfg tokio_unstable,,$(RUSTFLAGS)))'
PREFIX ?= $(HOME)/.local
DIST ?= dist
# The external cases of `make conformance-cases`. `make test-system` includes them if they exist.
CASES ?= ../shared/conformance
# Rounds of the fault tests; the acceptance figure is the default.
ROUNDS ?= 200
SEEDS ?= 10000
STAGE := scripts/stage
SYSTEM_TESTS := tests/system/run
# The suites of `make test-slow`. Each is also a target, by default test-SUITE.
SLOW_SUITES := clients cluster conformance debezium faults fuzz kafka libraries registry security servers simulate views
SLOW_TARGET_conformance := conformance
SLOW_TARGET_debezium := compare-debezium
SLOW_TARGET_faults := faults
SLOW_TARGET_fuzz := fuzz
SLOW_TARGET_simulate := simulate
STREAMS_FEATURES := avro aws-lc-rs cdc cdc,avro json-schema key-stores oauth protobuf query-server rocksdb scram tls
UNPUBLISHED := $(addprefix tidemill-,benches fuzz history protocol-generator testkit tidy) cdc-enrichment order-service
# The last release of Kafka Streams whose tests have StreamsEosTest.
EOS_TEST := 4.2.0

.PHONY: help
help: ## Lists the targets
	@grep -E '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sed -E 's/:.*## /\t/' | expand -t 20

.PHONY: demo
demo: build ## Real flights through a connector, a topology and a SQL view, verified against a batch computation
	@$(patsubst $(CURDIR)/%,%,$(TIDEMILL)) demo

.PHONY: demo-cdc
demo-cdc: build ## Postgres to SQL to Postgres and Elasticsearch, verified against Postgres
	@scripts/setup cdc
	@examples/cdc/run $(TIDEMILL)

.PHONY: setup-build
setup-build:
	@scripts/setup build
	@scripts/rocksdb
	@scripts/console-pages --optional

.PHONY: setup-lint
setup-lint: setup-build
	@scripts/setup lint
	@scripts/console-pages
	@scripts/lint-scripts --install

.PHONY: setup-test
setup-test: setup-build
	@scripts/setup postgres test kafka jdk
	@scripts/console-pages

# The programs that `make test-system` needs, so that a missing one is reported before the first test. Some stages then
# download client libraries.
.PHONY: setup-system
setup-system:
	@scripts/setup conda conformance
	@$(MAKE) --no-print-directory setup-test
	@tests/system/run --install
	@TIDEMILL_TEST_POSTGRES_VERSION=18 scripts/postgres bindir >/dev/null

.PHONY: build
build: setup-build ## Compiles the unoptimised development binary
	@[ -x $(TIDEMILL) ] || echo "Compiling Tidemill: the first build takes six to twelve minutes on two cores."
	@cargo build -p tidemill

.PHONY: release
release: ## Compiles the optimised, stripped binary
	@scripts/setup build
	@scripts/console-pages
	@[ -x $(RELEASE) ] || echo "Compiling the optimised binary: the first build takes 25 to 60 minutes on two cores."
	@$(RELEASE_ENV) cargo build --release --locked -p tidemill

.PHONY: install
install: release ## Installs the optimised binary in PREFIX/bin (default ~/.local/bin)
	@install -Dm755 $(RELEASE) "$(DESTDIR)$(PREFIX)/bin/tidemill"
	@echo "installed $(DESTDIR)$(PREFIX)/bin/tidemill"

.PHONY: dist
dist: release ## Writes a tarball of the optimised binary to DIST (default dist/)
	@scripts/dist $(RELEASE) "$(DIST)"

.PHONY: package
package: setup-build ## Packages every published crate and checks that each package compiles (VERIFY=0 only packages)
	@scripts/console-pages
	@# Cargo counts the console's built pages as uncommitted changes, so git checks for real ones.
	@[ '$(VERIFY)' = 0 ] || [ -z "$$(git status --porcelain)" ] || { echo "Commit or stash the changes in the working tree first." >&2; exit 1; }
	@CARGO_PROFILE_DEV_DEBUG=false cargo package --workspace --locked --allow-dirty \
	  $(addprefix --exclude ,$(UNPUBLISHED)) $(if $(filter 0,$(VERIFY)),--no-verify --quiet)

# Selecting `tidemill` as well keeps the dependency features of the whole workspace, so nothing is compiled twice.
.PHONY: check
check: setup-build ## Inner loop: formatting, unit tests and house rules (PACKAGE=tidemill-sql for one package's unit tests)
	@cargo fmt --all --check
	@cargo test --quiet $(if $(PACKAGE),-p tidemill -p $(PACKAGE) $(if $(filter tidemill tidemill-benches,$(PACKAGE)),--bins,--lib),--workspace --lib --bins) \
	  -- $(addprefix --skip simulation::,seeds_are_clean a_seed_repeats_exactly planted_bugs_are_found)
	@cargo test --quiet -p tidemill-tidy --test tidy

.PHONY: test
test: setup-build ## The Rust unit, integration and doc tests, with a real Postgres
	@scripts/setup postgres
	@scripts/test rust

.PHONY: test-system
test-system: $(if $(STAGES),setup-test,setup-system) ## Kill loops, other projects' clients and servers, the console and the deployment files (STAGES=regex, JOBS=, SAMPLE=1)
	@[ -d '$(CASES)' ] || echo "=== external cases: NOT RUN, because they are not in $(CASES) (set CASES to their directory)"
	@scripts/test system $(if $(wildcard $(CASES)),--cases '$(CASES)') $(if $(STAGES),--only '$(STAGES)') $(if $(JOBS),--jobs $(JOBS)) \
	  $(if $(filter 1,$(SAMPLE)),--sample)

.PHONY: test-slow
test-slow: ## Long runs: SUITE= one or more of clients, cluster, conformance, debezium, faults, fuzz, kafka, libraries, registry, security, servers, simulate, views
	@$(if $(and $(SUITE),$(if $(filter-out $(SLOW_SUITES),$(SUITE)),,known)),,$(error set SUITE to one or more of: $(SLOW_SUITES)))
	@$(MAKE) --no-print-directory $(foreach suite,$(SUITE),$(or $(SLOW_TARGET_$(suite)),test-$(suite)))

.PHONY: test-servers
test-servers: build setup-test ## Connector tests and the CDC model test against Elasticsearch 7, 8 and 9, OpenSearch, and Postgres 15 and 18
	@scripts/test-servers $(TIDEMILL)

.PHONY: lint
lint: setup-lint ## Formatting, shellcheck, ruff, mypy, ESLint, svelte-check, clippy and the house rules
	@cargo fmt --all --check
	@scripts/lint-scripts
	@scripts/console-pages lint
	@scripts/console-pages check
	@cargo clippy --workspace --all-targets --quiet -- -D warnings
	@cargo clippy -p tidemill-streams --no-default-features --quiet -- -D warnings
	@cargo test --quiet -p tidemill-tidy --test tidy

.PHONY: lint-release
lint-release: setup-lint ## Rustdoc warnings, and the licences and sources of dependencies
	@RUSTDOCFLAGS="-D warnings" cargo doc --workspace --no-deps --quiet
	@# The crates of all platforms, of which a build fetches its own only.
	@cargo fetch --locked --quiet
	@cargo deny --offline --log-level error check bans licenses sources

.PHONY: interop
interop: build setup-test ## Clients of other languages against the broker and the SQL server: prints a matrix
	@interop/run $(TIDEMILL)

.PHONY: conformance
conformance: build ## Other projects' test suites against the broker: librdkafka, kafka-python, Java, sarama, kafka-go; writes docs/conformance.md
	@scripts/setup build conformance jdk
	@conformance/run $(TIDEMILL)

.PHONY: compare-debezium
compare-debezium: build setup-test ## Debezium's connector for Postgres beside ours on the same changes, every record field by field
	@scripts/setup jdk
	@python3 conformance/debezium/compare.py $(TIDEMILL)

.PHONY: conformance-cases
conformance-cases: setup-build ## Expectations of other projects' tests, read from CASES= (joins of Kafka Streams, ksqlDB, schema compatibility)
	@scripts/test cases --cases '$(CASES)'

.PHONY: test-kafka
test-kafka: build ## Client, console and Streams tests against Apache Kafka; Streams, SQL and Connect on three nodes, under faults and with TLS, SASL and ACLs
	@scripts/setup kafka jdk
	@broker/client/kafka/run.sh
	@scripts/kafka libs >/dev/null
	@scripts/setup test
	@TIDEMILL=$(TIDEMILL) scripts/console-pages test --project=apache-kafka
	@TIDEMILL_TEST_KAFKA=$(CURDIR)/scripts/kafka cargo test --workspace --test streams -- --test-threads=2 \
	  applications:: async_values:: bad_input:: cdc_joins:: exactly_once:: expired_changelogs:: globals:: queries:: redeploys:: \
	  outdated_state:: sources:: threads:: topology_changes::
	@libs=$$(scripts/kafka libs); classes=$$(mktemp -d); trap 'rm -r $$classes' EXIT; \
	  javac -d $$classes -cp "$$libs/*" streams/tests/takeover/Visits.java streams/tests/smoke/Relations.java; \
	  mvn -q -B dependency:copy -Dartifact=org.apache.kafka:kafka-streams:$(EOS_TEST):jar:test -DoutputDirectory=$$classes; \
	  TIDEMILL_KAFKA_CLASSPATH="$$classes:$$libs/*:$$classes/*" cargo test --workspace --test takeover --test smoke
	@cargo build --workspace --example word_count
	@scripts/setup cdc
	@$(SYSTEM_TESTS) kafka/security cluster/java_client/slow_comparison.py
	@$(SYSTEM_TESTS) --slow kafka
	@$(SYSTEM_TESTS) deploy/slow_migration.py

.PHONY: test-cluster
test-cluster: build ## Clusters of real processes: scaling, recovery, security and Kafka's tools; Streams, SQL and Connect on three nodes
	@scripts/setup kafka jdk cdc gcc
	@$(SYSTEM_TESTS) cluster cluster/slow_kafka_tools.py cluster/slow_protocol_change.py cluster/slow_rolling_upgrade.py
	@cargo build --workspace --example word_count
	@$(SYSTEM_TESTS) --slow kafka -- --brokers tidemill
	@$(SYSTEM_TESTS) deploy/slow_rollout.py

.PHONY: test-libraries
test-libraries: build setup-test ## Each Cargo feature alone, and the example crates built outside the clone from its last commit
	@for feature in $(STREAMS_FEATURES); do \
	  $(STAGE) "feature $$feature" cargo clippy -p tidemill-streams --no-default-features --features $$feature --quiet -- -D warnings; \
	done
	@$(SYSTEM_TESTS) streams/slow_outside.py

.PHONY: test-clients
test-clients: build setup-test ## Postgres drivers and tools against Postgres, including JDBC, pgx, sqlx and dbt
	@scripts/setup kafka
	@$(SYSTEM_TESTS) --slow clients
	@ROUNDS=1000 $(SYSTEM_TESTS) clients

.PHONY: test-views
test-views: build setup-test ## Materialized views against Postgres: 2,000 generated queries, TPC-H and Nexmark; the JDBC driver
	@scripts/setup jdk
	@cargo build --quiet --workspace --example tpch
	@$(SYSTEM_TESTS) --slow views
	@ROUNDS=80 $(SYSTEM_TESTS) views

.PHONY: test-security
test-security: build ## The secured broker and REST APIs with other projects' clients; authorization compared with Apache Kafka
	@scripts/setup kafka jdk
	@$(SYSTEM_TESTS) security

.PHONY: test-registry
test-registry: build setup-test ## Avro compatibility against Apache Avro's Java library, and 50 kills of one of two registries
	@scripts/setup jdk
	@cargo build --quiet --workspace --example orders --example decode_records
	@ROUNDS=50 $(SYSTEM_TESTS) --slow registry registry/test_instances.py

.PHONY: faults
faults: build setup-test ## Kills, power loss, torn writes, transactions and connectors under faults, the CDC model test (ROUNDS=, SEEDS=)
	@scripts/setup kafka
	@$(STAGE) "full disk" scripts/full-disk-test $(TIDEMILL)
	@SEEDS=$(SEEDS) $(STAGE) "cluster simulation" scripts/simulate
	@ROUNDS=$(ROUNDS) SEEDS=$(SEEDS) scripts/faults

.PHONY: simulate
simulate: setup-build ## Whole clusters under faults in a seeded simulation (SEEDS=; SEED= replays one)
	@SEEDS=$(SEEDS) scripts/simulate

.PHONY: fuzz
fuzz: setup-build ## Fuzzes each parser of untrusted input for five minutes (FUZZ_SECONDS=, FUZZ_TARGETS=, FUZZ_JOBS=)
	@tests/fuzz/run $(FUZZ_TARGETS)

.PHONY: bench
bench: ## Tidemill beside its peers (BENCH_ROWS=, BENCH_RUNS=); writes the figures of docs/performance.md
	@scripts/setup build bench kafka jdk conda
	@$(RELEASE_ENV) scripts/bench

.PHONY: clean
clean: ## Removes what was compiled
	@cargo clean
