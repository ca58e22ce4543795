# Targets for developers and for .ci/run. `make` alone lists them.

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

# All targets use the same build flags, so that each package is compiled only once. The flags leave out file paths,
# debug information and cgo, which only the race detector needs. They also turn off vet, which `make check` runs.
export GOFLAGS     := -trimpath -vet=off -gcflags=tandem/...=-dwarf=false
export CGO_ENABLED := 0

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "%-12s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

.PHONY: build
build: ## build the static binary bin/tandem and its bill of materials
	go build -ldflags '-s -w -X main.version=$(VERSION)' -o bin/tandem ./cmd/tandem
	@bin/tandem version --sbom >bin/tandem.cdx.json

.PHONY: generate
generate: ## regenerate the API client's types, openapi.json and the console's bundle
	go generate ./node/client ./node/api/console
	go test ./node/api -run TestDocument -update

.PHONY: deb
deb: build ## build the Debian package bin/tandem.deb
	@deploy/debian/build bin/tandem $(VERSION) bin/tandem.deb

.PHONY: demo
demo: build ## run three local nodes with calls, kill the leader and check the result; KEEP=1 keeps a cluster running for the console
	bin/tandem demo $(if $(KEEP),--keep)

%/node_modules: %/package.json
	@.ci/need npm npm
	@cd $* && npm install --silent --no-package-lock --ignore-scripts && touch node_modules

.PHONY: money
money: ## test the import of a million prefixes during calls, and a price change during 5,000 calls
	@TANDEM_E2E_FULL=1 $(MAKE) --no-print-directory e2e E2E=LargeDecks
	@TANDEM_E2E_FULL=1 $(MAKE) --no-print-directory e2e E2E=PricesChange

.PHONY: console-full
console-full: ## test the console at all screen widths, and its speed with 20,000 live calls
	@TANDEM_E2E_FULL=1 $(MAKE) --no-print-directory e2e E2E=ConsoleScreens
	@TANDEM_E2E_FULL=1 $(MAKE) --no-print-directory e2e E2E=ConsoleBudgets

.PHONY: console
console: node/api/console/node_modules ## check the types and the formatting of the console's sources
	@.ci/timed console npm --prefix node/api/console --silent run check

# The three test tiers are check, test and acceptance. CONTRIBUTING.md describes them, and .ci/run runs them all.
.PHONY: check
check: $(STATICCHECK) $(DEADCODE) ## run gofmt, vet, staticcheck, deadcode and the style rules, and check go.mod
	@bad=$$(git ls-files -z '*.go' | xargs -0r gofmt -l); [[ -z $$bad ]] || { echo "gofmt -w these: $$bad"; exit 1; }
	@.ci/timed vet go vet -tags e2e ./...
	@.ci/timed staticcheck $(STATICCHECK) -tags e2e ./...
	@.ci/timed deadcode .ci/silent $(DEADCODE) -test -tags e2e,plants,simexact ./...
	@.ci/timed tidy go test -count=1 ./cmd/tidy
	@.ci/timed go.mod go mod tidy -diff

.PHONY: test
test: ## run the tests of all packages, with long tests shortened; needs only Go
	@.ci/timed test .ci/alone go test -short -timeout 20m ./...

# The CPU-bound targets run first, two at a time because several use only one thread. The longest start first.
# The targets race-node and e2e depend on real time, so they run afterwards on an idle machine.
.PHONY: acceptance
acceptance: ## run the race detector, simulations, fuzzing and end-to-end tests; as root, it installs missing programs
	@$(MAKE) --no-print-directory -j 2 -O race swarm alone plants fuzz oracles SEEDS=50 LONG=5 RUNS=120 FUZZTIME=2000x FUZZ='./sip ./sip/h323/per ./sip/h323/pdu ./media ./media/codec ./media/codec/g729'
	@$(MAKE) --no-print-directory race-node e2e

# These tests do not fit into the 45 minutes of .ci/run. Run them before a release, and after a change to call control,
# the cluster or the state machine.
.PHONY: thorough
thorough: ## run the long tests, and the simulator under the race detector
	@$(MAKE) --no-print-directory -j 2 -O long race-sim

.PHONY: long
long: ## run the tests that `make test` shortens at full length, except those of the targets swarm and alone
	@.ci/timed long .ci/alone go test -timeout 20m -skip 'Swarm$$' $$(grep -rlF --include='*_test.go' 'testing.Short()' . | xargs dirname | sort -u)

.PHONY: gcc
gcc:
	@.ci/need gcc gcc libc6-dev

# GOMAXPROCS=1: before Go 1.27 the race detector can crash inside a
# testing/synctest bubble when a timer runs on another thread (go.dev/issue/76691).
# The race detector slows some tests down too much. The first two run on a single goroutine. The third fills the audit
# trail of three nodes, which then miss their heartbeats.
SLOW_IN_RACE := ManualCommands|NoLeaseAfterDeath|AuditTrailCannotBePushedOut
.PHONY: race
race: gcc ## run `make test` under the race detector, except for the simulator, the package node, billing, the codecs and most of fsm
	@CGO_ENABLED=1 GOMAXPROCS=1 .ci/timed race .ci/alone go test -race -short -p 2 -timeout 10m -skip '$(SLOW_IN_RACE)' $$(go list ./... | grep -vE '/(chaos/sim|node|cmd/tidy|billing|media/codec.*|fsm.*)$$')
	@CGO_ENABLED=1 .ci/timed race-fsm go test -race -run BesideApply ./fsm

# The tests of the package node run three nodes in real time. Under the race detector they need both cores, or the nodes
# miss their heartbeats.
.PHONY: race-node
race-node: gcc ## run the package node under the race detector; needs an idle machine
	@CGO_ENABLED=1 .ci/timed race-node .ci/alone go test -race -short -skip '$(SLOW_IN_RACE)' ./node

# The race detector makes the simulator ten times slower, so by default it runs one scenario for each part of a node.
RACE_SIM ?= ^Test(Alarms|SilentGateway|DiskOfAll|NoMajority|HomeOneByOne|AnswerWhileAddressMoves|ProductSwarm|Blacklist|Recording|TransferByPhone|Forwarding$$|Voicemail|ChangesAre|KillInEachState|TranscodedTakeover|Drain|ClusterSwarm|CallsInTheBubble)
.PHONY: race-sim
race-sim: gcc ## run simulator scenarios under the race detector; RACE_SIM=. runs all of them, which takes half an hour
	@CGO_ENABLED=1 GOMAXPROCS=1 .ci/timed race-sim .ci/alone go test -race -short -timeout 1h ./chaos/sim -run '$(RACE_SIM)'

.PHONY: e2e
e2e: console cmd/tandem/e2e/testdata/openapi/node_modules ## test real nodes against sipp, baresip, linphone and sipvicious; E2E=regexp selects tests
	@.ci/need chromium chromium
	@.ci/need certutil libnss3-tools
	@.ci/need sipp sip-tester
	@.ci/need secsipidx secsipidx
	@.ci/need baresip baresip-core
	@.ci/need linphonec linphone-cli
	@.ci/need python3 python3 tzdata
	@.ci/need pdftotext poppler-utils
	@.ci/need svmap sipvicious
	@.ci/need ip iproute2
	@.ci/need promtool prometheus
	@.ci/need nft nftables
	@.ci/need sngrep sngrep
	@.ci/need pebble pebble
	@.ci/need pg_ctlcluster postgresql
	@.ci/need ffmpeg ffmpeg
	@.ci/need gcc gcc libc6-dev
	@.ci/need /usr/include/bcg729/decoder.h libbcg729-dev
	@.ci/need /usr/share/asterisk/sounds/en_US_f_Allison/demo-congrats.wav asterisk-core-sounds-en-wav
	@.ci/need /usr/share/asterisk/sounds/en_US_f_Allison/demo-congrats.g722 asterisk-core-sounds-en-g722
	@.ci/timed e2e .ci/e2e '$(E2E)'

# The first run downloads the ASN.1 modules, so these tests cannot run in a network namespace like the target e2e. They
# send no other traffic. The compiled modules are kept in the user's cache directory.
.PHONY: oracles
oracles: decoders ## compare the H.323 codec with Erlang's ASN.1 decoder and with tshark, and ISUP with tshark
	@.ci/timed oracles go test -tags e2e -count=1 -run 'Erlang|Tshark' ./sip/h323/pdu ./node/call/isup

# This target waits for the target gcc, because two parallel targets cannot install packages at the same time.
.PHONY: decoders
decoders: gcc
	@.ci/need escript erlang-base
	@ls /usr/lib/erlang/lib/asn1-*/ebin/asn1ct.beam >/dev/null 2>&1 || .ci/need /usr/share/doc/erlang-asn1/copyright erlang-asn1
	@.ci/need bzip2 bzip2
	@.ci/need tshark tshark

.PHONY: moments
moments: ## kill a call's node after each message and commit in turn, and print what was lost
	@go test -count=1 -v -run 'TestEachMoment($$|OfReg|OfControl)' ./node/call ./chaos/sim | sed -n 's/^ *[a-z_]*_test.go:[0-9]*: \( *[0-9]* .* lost: \)/\1/p; s/^=== RUN  *TestEachMoment[A-Za-z]*\/\([^/]*\)$$/\n\1/p; s/^=== RUN .*OfRegistration$$/\nregistration/p; /^FAIL/p'

.PHONY: matrix
matrix: ## test SIP signalling over UDP and TCP (part of e2e); ROW=hold selects the cases whose names start with hold
	@.ci/need sipp sip-tester
	go test -tags e2e -count=1 -run 'TestMatrix/row/^$(ROW)' ./cmd/tandem/e2e

# These targets take the full-length measurements, which is slow. CI runs the same tests for half a minute each.
.PHONY: survive
survive: build ## kill nodes 20 times during 1,000 calls, with and without the watchdog
	@.ci/timed survive env TANDEM_E2E_FULL=1 go test -tags e2e -count=1 -v -timeout 40m -run 'TestSurvive' ./cmd/tandem/e2e

LARGE ?= 1000
.PHONY: large
large: ## measure pauses, memory and snapshots with LARGE=1000 thousand accounts and ten times as many rates
	@.ci/timed large go test -count=1 -v -timeout 40m -run TestLarge ./chaos/workload -size $(LARGE)

.PHONY: routing
routing: ## test least-cost routing, a failing carrier, toll fraud and ten million ported numbers
	@.ci/timed routing env TANDEM_E2E_FULL=1 go test -count=1 -v -timeout 20m -run 'TestLeastCost|TestPoorCarrier|TestTollFraud' ./chaos/sim
	@.ci/timed porting env TANDEM_E2E_FULL=1 .ci/alone go test -tags e2e -count=1 -v -run TestRouting ./cmd/tandem/e2e

.PHONY: reports
reports: ## compare the reports of 200,000 calls with an independent count, and benchmark 10 million calls a day
	@TANDEM_E2E_FULL=1 $(MAKE) --no-print-directory e2e E2E=TestReports
	go test -run '^$$' -bench . -benchtime 1x -timeout 30m ./node/data/stats

.PHONY: roll
roll: build ## test a rolling upgrade from ROLL_FROM=TAG (default: this build), the downgrade, and a restart of all nodes
	@.ci/timed roll env TANDEM_E2E_FROM=$(ROLL_FROM) TANDEM_E2E_FULL=1 go test -tags e2e -count=1 -v -timeout 20m -run 'TestRoll' ./cmd/tandem/e2e

.PHONY: wiped
wiped: build ## test that a node that lost its disk fetches 100,000 accounts and 1,000,000 CDRs within a minute
	@.ci/timed wiped env TANDEM_E2E_FULL=1 go test -tags e2e -count=1 -v -timeout 20m -run 'TestWipedNode' ./cmd/tandem/e2e

.PHONY: network
network: build ## kill and restart hosts on one Ethernet, with and without floating addresses
	@.ci/timed network env TANDEM_E2E_FULL=1 .ci/alone go test -tags e2e -count=1 -v -timeout 20m -run "TestAddressesMove|TestAddressesStay" ./cmd/tandem/e2e

.PHONY: nodes
nodes: build ## test 25 simulated and 9 real nodes with non-voters, and measure what grows with the number of nodes; needs root
	@.ci/timed simulated env TANDEM_E2E_FULL=1 go test -count=1 -v -timeout 20m -run 'TestZoneIsLost|TestTrafficGrowsLinearly' ./chaos/sim
	@.ci/timed nodes env TANDEM_E2E_FULL=1 .ci/alone go test -tags e2e -count=1 -v -timeout 20m -run TestMoreNodes ./cmd/tandem/e2e

.PHONY: siege
siege: ## test attacks, floods during a leader failure, and key rotation at full length; needs root
	@.ci/timed siege env TANDEM_E2E_FULL=1 .ci/alone go test -tags e2e -count=1 -v -run 'TestIntrusions|TestFloods|TestRotation' ./cmd/tandem/e2e

.PHONY: sinks
sinks: ## send CDRs to PostgreSQL, ClickHouse, NATS and FreeRADIUS while servers and nodes are killed
	@.ci/need sipp sip-tester
	@.ci/need sngrep sngrep
	@.ci/need pg_ctlcluster postgresql
	@.ci/need clickhouse-server clickhouse-server
	@.ci/need nats-server nats-server
	@.ci/need freeradius freeradius
	@.ci/timed sinks env TANDEM_E2E_FULL=1 .ci/alone go test -tags e2e -count=1 -v -run TestSink ./cmd/tandem/e2e

WEED ?= weed
.PHONY: s3
s3: ## store recordings in SeaweedFS; WEED=PATH names its program
	@command -v $(WEED) >/dev/null || { echo "SeaweedFS is not installed: run 'micromamba create -y -p /tmp/seaweedfs -c conda-forge seaweedfs', then 'make s3 WEED=/tmp/seaweedfs/bin/weed'" >&2; exit 1; }
	@.ci/timed s3 env TANDEM_WEED=$(WEED) .ci/alone go test -count=1 -v -run TestStorage ./node/data/recording

.PHONY: office
office: build ## run five phones behind one NAT for ten minutes, two of them without a valid password
	@.ci/timed office env TANDEM_E2E_FULL=1 .ci/alone go test -tags e2e -count=1 -v -timeout 20m -run TestOffice ./cmd/tandem/e2e

.PHONY: overload
overload: build ## benchmark a dialler at 0.5, 1, 2 and 4 times CAPACITY=600 calls per second
	.ci/alone bin/tandem lab bench --dialler --split-cores --each 15s --rounds 4 --cps $$(($(CAPACITY) / 2)),$(CAPACITY),$$(($(CAPACITY) * 2)),$$(($(CAPACITY) * 4))

# The defaults take about 11 minutes. ROUNDS=1 EACH=5s takes less than 4 minutes. An empty RATES, VOICES=0 and HELD=0
# each skip one part.
RATES  ?= 200,500,1000,2000
EACH   ?= 10s
ROUNDS ?= 3
VOICES ?= 250
HELD   ?= 10000
.PHONY: compare
compare: build ## compare CPU time and latency with Kamailio and rtpengine on an idle machine; writes bin/compare.md and bin/compare.svg
	@.ci/need sipp sip-tester
	@.ci/need kamailio kamailio
	@.ci/need rtpengine rtpengine-daemon
	@.ci/need ip iproute2
	go build -o bin/compare ./cmd/compare
	@.ci/alone bin/compare -rates '$(RATES)' -each $(EACH) -rounds $(ROUNDS) -voices $(VOICES) -held $(HELD) | tee bin/compare.md

.PHONY: dialler
dialler: build ## kill a node during 1,200 dialler attempts per second and 5,000 calls, 500 with voice; prints PASS or FAIL
	@.ci/alone bin/tandem lab bench --kill --cps 1200 --each 30s --held 5000 --voices 500 && echo PASS || { echo FAIL; exit 1; }

.PHONY: soak
soak: build ## place calls for SOAK=2h with a fault every 20 s, and check for lost calls and resource leaks
	@.ci/timed soak env TANDEM_E2E_FULL=1 SOAK=$(SOAK) go test -tags e2e -count=1 -v -timeout 4h -run 'TestSoak' ./cmd/tandem/e2e

.PHONY: bench
bench: ## run the Go benchmarks; BENCH=regexp BENCHTIME=1s
	go test -run '^$$' -bench '$(BENCH)' -benchtime $(BENCHTIME) -benchmem ./...

.PHONY: fuzz
fuzz: ## run each fuzz target in the packages FUZZ=./... for FUZZTIME=10s
	@.ci/timed fuzz .ci/fuzz $(FUZZTIME) $(FUZZ)

# The simulator is built with a patched Go runtime that makes runs exactly repeatable. Its planted bugs are inactive
# unless TANDEM_PLANT names one of them, so the targets swarm and plants can share this build.
.PHONY: exact
exact:
	@go run ./chaos/sim/exact -out bin/.exact
	@.ci/timed build bash -c 'for p in chaos chaos/sim; do go test -c -tags "simexact plants" -overlay bin/.exact/overlay.json -o bin/.exact/$$(basename $$p).plants ./$$p; done'

.PHONY: swarm
swarm: exact ## simulate SEEDS=300 clusters with random faults, starting at seed FROM=1; each seed is exactly repeatable
	@.ci/timed swarm .ci/swarm bin/.exact/sim.plants $(FROM) $(SEEDS)

.PHONY: alone
alone: ## test the state machine alone with RUNS=1000 sequences of random commands
	@go test -c -o bin/alone.test ./chaos
	@.ci/timed alone bash -c 'cd chaos; for i in 0 1; do ../bin/alone.test -test.run AloneSwarm -seeds $$(($(RUNS) / 2)) -from $$((1 + i * $(RUNS) / 2)) & pids="$$pids $$!"; done; for p in $$pids; do wait $$p || exit 1; done'

.PHONY: plants
plants: exact ## check that the simulator finds each planted bug within HUNT=200 seeds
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
clean: ## remove the build output in bin
	rm -rf bin
