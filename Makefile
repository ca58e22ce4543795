# Targets for people and for .ci/run. `make` alone lists them.

SHELL       := /bin/bash
.SHELLFLAGS := -euo pipefail -c

VERSION     := $(shell git describe --tags --always --dirty 2>/dev/null || echo unknown)
STATICCHECK := bin/tools/staticcheck-v0.8.2
DEADCODE    := bin/tools/deadcode-v0.50.0
BENCH       ?= .
BENCHTIME   ?= 1s
FUZZTIME    ?= 10s
FUZZ        ?= ./...
SEEDS       ?= 300
HUNT        ?= 200
RUNS        ?= 1000
CAPACITY    ?= 600
SOAK        ?= 2h
FROM        ?= 1
E2E         ?= .
ROW         ?=
ROLL_FROM   ?=

# Every target builds packages alike, so that each is compiled once: without paths and debug data,
# and without cgo, which only the race detector needs. `make check` vets them.
export GOFLAGS     := -trimpath -vet=off -gcflags=tandem/...=-dwarf=false
export CGO_ENABLED := 0

.PHONY: help
help: ## this list
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "%-12s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

.PHONY: build
build: ## static bin/tandem with its version in it, and its bill of materials
	go build -ldflags '-s -w -X main.version=$(VERSION)' -o bin/tandem ./cmd/tandem
	@bin/tandem version --sbom >bin/tandem.cdx.json

.PHONY: generate
generate: ## what follows from the descriptions of settings: the client's types, openapi.json; and the console's bundle
	go generate ./node/client ./node/api/console
	go test ./node/api -run TestDocument -update

.PHONY: deb
deb: build ## bin/tandem.deb: binary, unit, user, man pages, completions
	@deploy/debian/build bin/tandem $(VERSION) bin/tandem.deb

.PHONY: demo
demo: build ## three nodes on loopback, traffic, the leader killed, a verdict; KEEP=1: stays up for the console
	bin/tandem demo $(if $(KEEP),--keep)

%/node_modules: %/package.json
	@.ci/need npm npm
	@cd $* && npm install --silent --no-package-lock --ignore-scripts && touch node_modules

.PHONY: money
money: ## a million codes imported beside calls, and a price change in 5,000 calls
	@TANDEM_E2E_FULL=1 $(MAKE) --no-print-directory e2e E2E=LargeDecks
	@TANDEM_E2E_FULL=1 $(MAKE) --no-print-directory e2e E2E=PricesChange

.PHONY: console-full
console-full: ## the console at all widths, and its budgets with 20,000 live calls
	@TANDEM_E2E_FULL=1 $(MAKE) --no-print-directory e2e E2E=ConsoleScreens
	@TANDEM_E2E_FULL=1 $(MAKE) --no-print-directory e2e E2E=ConsoleBudgets

.PHONY: console
console: node/api/console/node_modules ## the sources of the console: types, against those of the API, and format
	@.ci/timed console npm --prefix node/api/console --silent run check

# The three test tiers are check, test and acceptance. CONTRIBUTING.md describes them, and .ci/run runs them all.
.PHONY: check
check: $(STATICCHECK) $(DEADCODE) ## gofmt, vet, staticcheck, dead code, the house rules, go.mod
	@bad=$$(git ls-files -z '*.go' | xargs -0r gofmt -l); [[ -z $$bad ]] || { echo "gofmt -w these: $$bad"; exit 1; }
	@.ci/timed vet go vet -tags e2e ./...
	@.ci/timed staticcheck $(STATICCHECK) -tags e2e ./...
	@.ci/timed deadcode .ci/silent $(DEADCODE) -test -tags e2e,plants,simexact ./...
	@.ci/timed tidy go test -count=1 ./cmd/tidy
	@.ci/timed go.mod go mod tidy -diff

.PHONY: test
test: ## the tests of all packages, with long sweeps shortened; needs only Go
	@.ci/timed test .ci/alone go test -short ./...

# The CPU-bound targets run first, two at a time because several use only one thread. The longest start first.
# The end-to-end tests depend on real time, so they run afterwards on an idle machine.
.PHONY: acceptance
acceptance: ## race detector, long tests, swarms, fuzzing and real programs; installs what it needs when run as root
	@$(MAKE) --no-print-directory -j 2 -O race-sim race long swarm alone plants fuzz SEEDS=50 LONG=5 RUNS=120 HUNT=0 FUZZTIME=2000x FUZZ='./sip ./media'
	@$(MAKE) --no-print-directory e2e

.PHONY: long
long: ## the packages whose tests `make test` shortens, at full length; swarm and alone run the swarms
	@.ci/timed long .ci/alone go test -timeout 20m -skip 'Swarm$$' $$(grep -rlF --include='*_test.go' 'testing.Short()' . | xargs dirname | sort -u)

.PHONY: gcc
gcc:
	@.ci/need gcc gcc libc6-dev

# GOMAXPROCS=1: before Go 1.27 the race detector can crash inside a
# testing/synctest bubble when a timer runs on another thread (go.dev/issue/76691).
.PHONY: race
race: gcc ## `make test` under the race detector, without the simulator and the pure packages
	@CGO_ENABLED=1 GOMAXPROCS=1 .ci/timed race .ci/alone go test -race -short -p 2 -timeout 10m $$(go list ./... | grep -vE '/(chaos/sim|billing|fsm.*)$$')
	@CGO_ENABLED=1 .ci/timed race-fsm go test -race -run BesideApply ./fsm

.PHONY: race-sim
race-sim: gcc ## a part of the simulator under the race detector
	@CGO_ENABLED=1 GOMAXPROCS=1 .ci/timed race-sim .ci/alone go test -race -short -timeout 20m ./chaos/sim -skip 'Stories|Rejoin|TopUps|MoneyRunsOut|EachMoment|PowerCuts|LeastCost|PoorCarrier|AtNight|AreMailed|TollFraud|ResellerRace|ProductCoverage|RollingUpgrade|Takeover/follower|DiskOfOne/fulldisk|DiskOfOne/12.1s'

.PHONY: e2e
e2e: console cmd/tandem/e2e/testdata/openapi/node_modules ## real processes, with sipp, baresip, linphone and sipvicious around them; E2E=regexp
	@.ci/need chromium chromium
	@.ci/need certutil libnss3-tools
	@.ci/need sipp sip-tester
	@.ci/need baresip baresip-core
	@.ci/need linphonec linphone-cli
	@.ci/need python3 python3 tzdata
	@.ci/need pdftotext poppler-utils
	@.ci/need svmap sipvicious
	@.ci/need ip iproute2
	@.ci/need promtool prometheus
	@.ci/need nft nftables
	@.ci/need sngrep sngrep
	@.ci/need pg_ctlcluster postgresql
	@.ci/timed e2e .ci/e2e '$(E2E)'

.PHONY: moments
moments: ## the owner of a call dies behind each message and commit: a table of what was lost
	@go test -count=1 -v -run 'TestEachMoment($$|OfReg|OfControl)' ./node/call ./chaos/sim | sed -n 's/^ *[a-z_]*_test.go:[0-9]*: \( *[0-9]* .* lost: \)/\1/p; s/^=== RUN  *TestEachMoment[A-Za-z]*\/\([^/]*\)$$/\n\1/p; s/^=== RUN .*OfRegistration$$/\nregistration/p; /^FAIL/p'

.PHONY: matrix
matrix: ## the rules of signalling over UDP and TCP, part of e2e; ROW=hold: the rows that begin so
	@.ci/need sipp sip-tester
	go test -tags e2e -count=1 -run 'TestMatrix/row/^$(ROW)' ./cmd/tandem/e2e

# The acceptance figures take long; CI runs the same tests for half a minute each.
.PHONY: survive
survive: build ## 1,000 calls, 20 kills of nodes that own them, with the watchdog and without
	@.ci/timed survive env TANDEM_E2E_FULL=1 go test -tags e2e -count=1 -v -timeout 40m -run 'TestSurvive' ./cmd/tandem/e2e

.PHONY: routing
routing: ## ten simulated minutes of least-cost routing against a model; a carrier that turns bad; toll fraud; ten million ported numbers
	@.ci/timed routing env TANDEM_E2E_FULL=1 go test -count=1 -v -timeout 20m -run 'TestLeastCost|TestPoorCarrier|TestTollFraud' ./chaos/sim
	@.ci/timed porting env TANDEM_E2E_FULL=1 .ci/alone go test -tags e2e -count=1 -v -run TestRouting ./cmd/tandem/e2e

.PHONY: reports
reports: ## all reports of a week of 200,000 calls against a recount; size and speed at 10 million calls a day
	@TANDEM_E2E_FULL=1 $(MAKE) --no-print-directory e2e E2E=TestReports
	go test -run '^$$' -bench . -benchtime 1x -timeout 30m ./node/data/stats

.PHONY: roll
roll: build ## roll a live cluster from ROLL_FROM=TAG (default: this program) and back, restart all nodes
	@.ci/timed roll env TANDEM_E2E_FROM=$(ROLL_FROM) TANDEM_E2E_FULL=1 go test -tags e2e -count=1 -v -timeout 20m -run 'TestRoll' ./cmd/tandem/e2e

.PHONY: wiped
wiped: build ## a node with 100,000 accounts and 1,000,000 records that has lost its disk is back within a minute
	@.ci/timed wiped env TANDEM_E2E_FULL=1 go test -tags e2e -count=1 -v -timeout 20m -run 'TestWipedNode' ./cmd/tandem/e2e

.PHONY: network
network: build ## hosts on one Ethernet as init sets them up, each killed and restarted twice, with and without service addresses
	@.ci/timed network env TANDEM_E2E_FULL=1 .ci/alone go test -tags e2e -count=1 -v -timeout 20m -run "TestAddressesMove|TestAddressesStay" ./cmd/tandem/e2e

.PHONY: siege
siege: ## attacks, all floods at once with the leader killed, and rotation of keys, at full length; needs root
	@.ci/timed siege env TANDEM_E2E_FULL=1 .ci/alone go test -tags e2e -count=1 -v -run 'TestIntrusions|TestFloods|TestRotation' ./cmd/tandem/e2e

.PHONY: sinks
sinks: ## CDRs to PostgreSQL, ClickHouse, NATS and FreeRADIUS at 50 calls a second, while servers and nodes are killed
	@.ci/need sipp sip-tester
	@.ci/need sngrep sngrep
	@.ci/need pg_ctlcluster postgresql
	@.ci/need clickhouse-server clickhouse-server
	@.ci/need nats-server nats-server
	@.ci/need freeradius freeradius
	@.ci/timed sinks env TANDEM_E2E_FULL=1 .ci/alone go test -tags e2e -count=1 -v -run TestSink ./cmd/tandem/e2e

.PHONY: office
office: build ## five phones behind one NAT for ten minutes, two of them without a good password
	@.ci/timed office env TANDEM_E2E_FULL=1 .ci/alone go test -tags e2e -count=1 -v -timeout 20m -run TestOffice ./cmd/tandem/e2e

.PHONY: overload
overload: build ## half, once, twice and four times CAPACITY=600 calls a second
	bin/tandem bench --split-cores --held 0 --each 15s --rounds 4 --cps $$(($(CAPACITY) / 2)),$(CAPACITY),$$(($(CAPACITY) * 2)),$$(($(CAPACITY) * 4))

.PHONY: soak
soak: build ## SOAK=2h of calls with a fault every 20 s: nothing is lost, nothing piles up
	@.ci/timed soak env TANDEM_E2E_FULL=1 SOAK=$(SOAK) go test -tags e2e -count=1 -v -timeout 4h -run 'TestSoak' ./cmd/tandem/e2e

.PHONY: bench
bench: ## benchmarks beside the code; BENCH=regexp BENCHTIME=1s
	go test -run '^$$' -bench '$(BENCH)' -benchtime $(BENCHTIME) -benchmem ./...

.PHONY: fuzz
fuzz: ## every fuzz target of the packages FUZZ=./... for FUZZTIME=10s
	@.ci/timed fuzz .ci/fuzz $(FUZZTIME) $(FUZZ)

# The simulator on a runtime with which a run can be repeated exactly. Its planted bugs
# sleep unless TANDEM_PLANT names one, so swarm and plants share the build.
.PHONY: exact
exact:
	@go run ./chaos/sim/exact -out bin/.exact
	@.ci/timed build bash -c 'for p in chaos chaos/sim; do go test -c -tags "simexact plants" -overlay bin/.exact/overlay.json -o bin/.exact/$$(basename $$p).plants ./$$p; done'

.PHONY: swarm
swarm: exact ## SEEDS=300 whole clusters in virtual time, from seed FROM=1, each exactly repeatable
	@.ci/timed swarm .ci/swarm bin/.exact/sim.plants $(FROM) $(SEEDS)

.PHONY: alone
alone: ## the state machine by itself: RUNS=1000 stories of random commands
	@go test -c -o bin/alone.test ./chaos
	@.ci/timed alone bash -c 'cd chaos; for i in 0 1; do ../bin/alone.test -test.run AloneSwarm -seeds $$(($(RUNS) / 2)) -from $$((1 + i * $(RUNS) / 2)) & pids="$$pids $$!"; done; for p in $$pids; do wait $$p || exit 1; done'

.PHONY: plants
plants: exact ## hunt each planted bug within HUNT=200 seeds; HUNT=0: only its recorded seed
	@.ci/timed plants .ci/plants bin/.exact $(HUNT)

# The linters are built once per version and stay out of go.mod.
$(STATICCHECK):
	@mkdir -p $(@D)
	GOBIN=$(CURDIR)/$(@D) go install honnef.co/go/tools/cmd/staticcheck@v0.8.2
	@mv $(@D)/staticcheck $@

$(DEADCODE):
	@mkdir -p $(@D)
	GOBIN=$(CURDIR)/$(@D) go install golang.org/x/tools/cmd/deadcode@v0.50.0
	@mv $(@D)/deadcode $@

.PHONY: clean
clean: ## remove what was built
	rm -rf bin
