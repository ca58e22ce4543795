# Targets for developers and for .ci/run. `make` alone lists them.

SHELL       := /bin/bash
.SHELLFLAGS := -euo pipefail -c

# The version comes from cmd/tandem/version.go and the commit. `make VERSION=1.2.3` replaces it.
VERSION     :=
COMMIT      := $(shell git describe --always --exclude='*' --abbrev=12 --dirty=.dirty 2>/dev/null)
GO_BUILD    := go build -buildvcs=false -ldflags '-s -w -X main.version=$(VERSION) -X main.commit=$(COMMIT)'
STATICCHECK := bin/tools/staticcheck-v0.8.2
DEADCODE    := bin/tools/deadcode-v0.54.0
GOVULNCHECK := bin/tools/govulncheck-v1.11.0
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
PREVIOUS    ?= 1fece94b
OLD         := 508b8565

# All targets use the same build flags, so that each package is compiled only once. The flags leave out file paths,
# debug information and cgo, which only the race detector needs. They also turn off vet, which `make check` runs.
# The compiler and the linker collect garbage less often, which saves a quarter of their time and changes no output.
TOOL_GOGC          ?= 400
export GOFLAGS     := -trimpath -vet=off -gcflags=tandem/...=-dwarf=false '-toolexec=env GOGC=$(TOOL_GOGC) GOMEMLIMIT=1536MiB'
export CGO_ENABLED := 0
export E2E

.PHONY: help
help: ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## / { printf "%-12s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

.PHONY: build
build: ## build the static binary bin/tandem and its bill of materials
	$(GO_BUILD) -o bin/tandem ./cmd/tandem
	@bin/tandem version --sbom >bin/tandem.cdx.json

.PHONY: generate
generate: ## regenerate the API client's types, openapi.json and the console's bundle
	go generate ./node/client ./node/api/console
	go test ./node/api -run TestExamples -update
	go test ./node/api -run TestDocument -update

include deploy/package/package.mk

.PHONY: demo
demo: $(if $(PLANT),planted,build) ## run three local nodes with calls, kill the leader and check the result; KEEP=1 keeps a cluster running for the console
	$(if $(PLANT),TANDEM_PLANT=$(PLANT) bin/planted/tandem,bin/tandem) demo $(if $(KEEP),--keep,--assert)

# This build contains the bugs of chaos/plant. `make demo PLANT=lost-voice` shows that the demo finds one.
.PHONY: planted
planted:
	@go build -tags plants -ldflags '-s -w' -o bin/planted/tandem ./cmd/tandem

# To change a version, edit package.json and run `npm install` in its folder. The folder's .npmrc keeps the registry's
# address out of the lock file.
%/node_modules: %/package.json %/package-lock.json
	@.ci/need npm npm
	@cd $* && npm ci --loglevel error --no-audit --no-fund --ignore-scripts >/dev/null && touch node_modules

.PHONY: console
console: node/api/console/node_modules ## check the types and the formatting of the console's sources
	@.ci/timed console npm --prefix node/api/console --silent run check

.PHONY: shellcheck
shellcheck: ## check all shell scripts
	@.ci/need shellcheck shellcheck
	@.ci/scripts | .ci/timed shellcheck xargs -d '\n' shellcheck

# The three test tiers are check, test and acceptance. CONTRIBUTING.md describes them, and .ci/run runs them all.
.PHONY: check
check: shellcheck console $(STATICCHECK) $(DEADCODE) ## check the shell scripts, the console, the Go files of all build tags, the style rules and go.mod
	@bad=$$(git ls-files -z '*.go' | xargs -0r gofmt -l); [[ -z $$bad ]] || { echo "gofmt -w these: $$bad"; exit 1; }
	@GOGC=300 .ci/timed lint .ci/lint $(STATICCHECK)
	@GOGC=300 .ci/timed deadcode .ci/silent $(DEADCODE) -test -tags e2e,networks,counterparts,upgrade,plants,simexact ./...
	@.ci/timed tidy go test -count=1 ./cmd/tidy
	@.ci/timed go.mod go mod tidy -diff

# The result depends on the day's vulnerability database, which the tool downloads, so .ci/run leaves this target out.
.PHONY: vulncheck
vulncheck: $(GOVULNCHECK) ## look for known vulnerabilities in the Go code that Tandem calls; needs the Internet
	@.ci/timed vulncheck $(GOVULNCHECK) ./...

# These tests collect garbage half as often as a node does, which saves up to a seventh of their time. With the race
# detector, each test program would also sleep for a second before it exits.
test race long-real long-virtual: export GOGC := 200
race: export GORACE := atexit_sleep_ms=50

.PHONY: test
test: ## run the tests of all packages, with long tests shortened; needs only Go
	@.ci/timed test .ci/alone go test -short -timeout 20m ./...

# The large builds and the installations come first, two at a time because several use only one thread. The end-to-end
# tests mostly wait, so the tests that do not depend on real time run beside them, on the CPU time that nothing else wants.
# Each of these two groups runs its targets in order. Those that can use both cores come last.
.PHONY: acceptance real-time virtual-time
acceptance: ## run the race detector, simulations, fuzzing and end-to-end tests; as root, it installs missing programs
	@$(MAKE) --no-print-directory -j 2 -O race e2e-programs exact planted fuzz long-real oracles FUZZTIME=2000x FUZZ='./sip ./sip/h323/internal/per ./sip/h323/pdu ./media ./media/sdp ./media/webrtc ./node/call/stream ./media/codec ./media/codec/internal/g729'
	@$(MAKE) --no-print-directory race-node
	@$(MAKE) --no-print-directory -j 2 real-time virtual-time
real-time:
	@MAKEFLAGS= make --no-print-directory demo-plants e2e
virtual-time:
	@MAKEFLAGS= chrt --idle 0 make --no-print-directory -o exact long-virtual repeat swarm plants alone SEEDS=24 RUNS=120

# The long tests of these packages never look at the real clock.
VIRTUAL_TIME := chaos/sim|fsm|node/call
.PHONY: long long-real long-virtual
long: long-real long-virtual ## run in full the failure scenarios and other tests that `make test` shortens, except the swarms
long-real:
	@.ci/timed long-real .ci/long -v '$(VIRTUAL_TIME)'
long-virtual:
	@.ci/timed long-virtual .ci/long '$(VIRTUAL_TIME)'

.PHONY: gcc
gcc:
	@.ci/need gcc gcc libc6-dev

# Two packages run at a time, each on one core.
# The race detector slows some tests down too much. The first two run on a single goroutine. The third fills the audit
# trail of three nodes, which then miss their heartbeats.
SLOW_IN_RACE := ManualCommands|NoLeaseAfterDeath|AuditTrailCannotBePushedOut
# When a follower's address changes, hashicorp/raft 1.8.0 overwrites the follower's name with the same name, while its
# function updateLastAppended reads the name without the lock.
RACE_IN_RAFT := AllNodesMove
# These tests use only the state machine, so they have no goroutines that could race.
NO_GOROUTINES := (Alone|ExtremeValues|ExtremeTexts|SkippedSteps)Swarm
# The package export starts no goroutine, and the tests of node/api and node/data/recovery run it beside those of a node.
.PHONY: race
race: gcc ## run `make test` under the race detector, except for the simulator, the packages node, export and billing, the codecs and most of fsm
	@CGO_ENABLED=1 GOMAXPROCS=1 .ci/timed race .ci/alone go test -race -short -p 2 -timeout 20m -skip '$(SLOW_IN_RACE)|$(RACE_IN_RAFT)|$(NO_GOROUTINES)' $$(go list ./... | grep -vE '/(chaos/sim|node|node/data/export|cmd/tidy|billing|media/codec.*|fsm.*)$$')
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
e2e: e2e-programs ## test real nodes against sipp, baresip, linphone and sipvicious; E2E=regexp selects tests
	@duckdb=$$(.ci/conda $(DUCKDB)); PATH=$$PATH:$$duckdb .ci/timed e2e .ci/e2e '$(E2E)'

.PHONY: e2e-programs
e2e-programs: $(NFPM) node/api/console/node_modules cmd/tandem/e2e/testdata/openapi/node_modules cmd/tandem/e2e/testdata/phones/node_modules cmd/tandem/e2e/testdata/agent/node_modules
	@.ci/need tshark tshark
	@.ci/need chromium chromium
	@.ci/need certutil libnss3-tools
	@.ci/need rpm rpm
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
	@.ci/need bird bird2
	@.ci/need sngrep sngrep
	@.ci/need pebble pebble
	@.ci/need mariadbd mariadb-server
	@.ci/need pg_ctlcluster postgresql
	@.ci/need clickhouse-server clickhouse-server
	@.ci/need ffmpeg ffmpeg
	@.ci/need gcc gcc libc6-dev
	@.ci/need /usr/include/bcg729/decoder.h libbcg729-dev
	@.ci/need /usr/share/asterisk/sounds/en_US_f_Allison/demo-congrats.wav asterisk-core-sounds-en-wav
	@.ci/need /usr/share/asterisk/sounds/en_US_f_Allison/demo-congrats.g722 asterisk-core-sounds-en-g722
	@.ci/conda $(DUCKDB) >/dev/null

# The first run downloads the ASN.1 modules, so these tests cannot run in a network namespace like the target e2e. They
# send no other traffic. The compiled modules are kept in the user's cache directory.
.PHONY: oracles
oracles: decoders ## compare the H.323 codec with Erlang's ASN.1 decoder and with tshark, and ISUP with tshark
	@.ci/timed oracles go test -tags e2e -count=1 -run 'Erlang|Tshark' ./sip/h323/pdu ./node/call/internal/isup

.PHONY: decoders
decoders:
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

# CI runs the same tests shortened, and asserts only their outcomes. At full length they also assert elapsed times, so
# they need an idle machine. TestSoak runs for SOAK.
.PHONY: full
full: export TANDEM_E2E_FULL := 1
full: ## run the end-to-end tests and the large simulations at full length, which takes hours; E2E=regexp selects tests
	@.ci/need nats-server nats-server
	@.ci/need freeradius freeradius
	@.ci/timed simulated go test -count=1 -v -timeout 2h -run "$$E2E" -skip 'Swarm$$' ./chaos/sim
	@SOAK=$(SOAK) $(MAKE) --no-print-directory e2e

# PREVIOUS is the commit of the previous minor release, so this target needs the git history.
.PHONY: upgrade
upgrade: build planted bin/$(PREVIOUS)/tandem ## upgrade three nodes of the previous release under calls, go back once, and raise the feature level
	@.ci/need ip iproute2
	@TANDEM_OLD=$(CURDIR)/bin/$(PREVIOUS)/tandem TANDEM_E2E_BIN=$(CURDIR)/bin/tandem TANDEM_PLANTED=$(CURDIR)/bin/planted/tandem \
		.ci/timed upgrade .ci/alone go test -tags e2e,upgrade -count=1 -v -timeout 30m -run '^TestUpgrade$$' ./cmd/tandem/e2e

# $(call checkout,COMMIT) continues a recipe's line in a temporary checkout of a commit.
checkout = source=$$(mktemp -d); trap 'rm -rf "$$source"' EXIT; git archive $(1) | tar -x -C "$$source"; cd "$$source"

bin/$(PREVIOUS)/tandem bin/$(OLD)/tandem: bin/%/tandem:
	$(call checkout,$*); go build -ldflags '-s -w -X main.version=$*' -o $(CURDIR)/$@ ./cmd/tandem

# The files in deploy/old-export/testdata compile only as a part of the commit OLD.
OLD_CHECKOUT = $(call checkout,$(OLD)); cp -r $(CURDIR)/deploy/old-export/testdata/. .
.PHONY: old-exporter
old-exporter: ## build bin/tandem-export, which exports the data of build 508b8565; needs the git history
	$(OLD_CHECKOUT); go build -ldflags '-s -w' -o $(CURDIR)/bin/tandem-export ./cmd/tandem-export

.PHONY: old-data
old-data: build old-exporter bin/$(OLD)/tandem $(STATICCHECK) ## lint the exporter, and move a cluster and random states of build 508b8565 to this version
	@.ci/need sipp sip-tester
	$(OLD_CHECKOUT); go vet ./cmd/tandem-export ./chaos; $(CURDIR)/$(STATICCHECK) ./cmd/tandem-export; \
		go test ./cmd/tandem-export; go test -c -o $(CURDIR)/bin/$(OLD)/chaos.test ./chaos
	@TANDEM_OLD=$(CURDIR)/bin/$(OLD)/tandem TANDEM_EXPORTER=$(CURDIR)/bin/tandem-export TANDEM_E2E_BIN=$(CURDIR)/bin/tandem \
		.ci/timed old-data .ci/alone go test -tags e2e,upgrade -count=1 -v -timeout 20m -run '^TestOld' ./cmd/tandem/e2e

DUCKDB := duckdb-cli=1.5.1
DAYS   ?= 400
PER_DAY ?= 25000
.PHONY: history
history: ## measure the size and speed of DAYS=400 days of history with PER_DAY=25000 CDRs each, and compare searches with DuckDB
	@bin=$$(.ci/conda $(DUCKDB)); go test -run '^$$' -bench History -benchtime 1x -timeout 2h ./node/data/cdr -days $(DAYS) -per-day $(PER_DAY) -duckdb $$bin/duckdb

.PHONY: engines
engines: ## check that DuckDB, and two Trino nodes that read from SeaweedFS, compute the revenue of our report
	@.ci/need sipp sip-tester
	@duckdb=$$(.ci/conda $(DUCKDB)); weed=$$(.ci/conda seaweedfs=4.18); trino=$$(.ci/conda trino-server=434); \
		PATH=$$PATH:$$duckdb TANDEM_WEED=$$weed/weed TANDEM_TRINO=$$trino .ci/timed engines .ci/alone go test -tags e2e -count=1 -v -timeout 20m -run 'TestHistory$$' ./cmd/tandem/e2e

.PHONY: networks
networks: ## measure failovers on Ethernet, BGP and simulated clouds over UDP, TCP and TLS; CELL=bgp/drain selects cells
	@.ci/need ip iproute2
	@.ci/need nft nftables
	@.ci/need bird bird2
	@.ci/need /usr/share/doc/kamailio-tls-modules/copyright kamailio kamailio-tls-modules
	@moto=$$(.ci/conda moto=5.1.22); TANDEM_MOTO=$$moto/moto_server .ci/timed networks \
		.ci/alone go test -tags e2e,networks -count=1 -v -timeout 20m -run 'TestNetworks/$(CELL)' ./cmd/tandem/e2e

# Each test runs in its own network namespace.
.PHONY: counterparts
counterparts: build ## test against Postfix, Unbound, FRR and MySQL 5.7; needs root
	@.ci/need ip iproute2
	@.ci/need nft nftables
	@.ci/need postfix postfix
	@.ci/need saslpasswd2 sasl2-bin
	@.ci/need /usr/share/doc/libsasl2-modules/copyright libsasl2-modules
	@.ci/need unbound unbound
	@.ci/need bird bird2
	@.ci/need /usr/lib/frr/bgpd frr
	@go test -c -tags e2e,counterparts -o bin/counterparts.test ./cmd/tandem/e2e
	@mysql=$$(.ci/conda mysql=5.7.20); cd cmd/tandem/e2e; \
		for test in CounterpartPostfix CounterpartUnbound CounterpartFRR Migration; do \
			TANDEM_E2E_BIN=$(CURDIR)/bin/tandem TANDEM_MYSQL=$$mysql $(CURDIR)/.ci/timed $${test#Counterpart} \
				$(CURDIR)/.ci/alone $(CURDIR)/bin/counterparts.test -test.timeout 15m -test.run "^Test$$test"; \
		done

.PHONY: arm64
arm64: ## check under qemu-user that an arm64 build replays the recorded logs to the same state hashes
	@.ci/need qemu-aarch64 qemu-user
	@GOARCH=arm64 .ci/timed arm64 go test -exec qemu-aarch64 -count=1 -run Earlier ./fsm

LARGE ?= 1000
.PHONY: large
large: ## measure pauses, memory and snapshots with LARGE=1000 thousand accounts and ten times as many rates
	@.ci/timed large go test -count=1 -v -timeout 40m -run TestLarge ./chaos/workload -size $(LARGE)

ACCOUNTS ?= 100000
REQUESTS ?= .
.PHONY: requests
requests: ## measure the API's requests with 1,000 and with ACCOUNTS=100000 accounts; REQUESTS=regexp selects requests
	@go test -run '^$$' -bench Requests -benchtime 1x -timeout 40m ./node/api -accounts $(ACCOUNTS) -requests '$(REQUESTS)'

.PHONY: s3
s3: ## run the tests of S3 storage against SeaweedFS, which micromamba installs from conda-forge
	@.ci/need sipp sip-tester
	@bin=$$(.ci/conda seaweedfs=4.18); TANDEM_WEED=$$bin/weed .ci/timed s3 .ci/alone go test -tags e2e -p 1 -count=1 -v -run TestStorage ./node/data/bucket ./node/data/recording ./cmd/tandem/e2e

.PHONY: overload
overload: build ## benchmark a dialler at 0.5, 1, 2 and 4 times CAPACITY=600 calls per second
	.ci/alone bin/tandem lab bench --dialler --split-cores --each 15s --rounds 4 --cps $$(($(CAPACITY) / 2)),$(CAPACITY),$$(($(CAPACITY) * 2)),$$(($(CAPACITY) * 4))

# The defaults take about 45 minutes. TALK=0, an empty RATES, COUNTS=false, PACKETS=false, BROWSERS=0 and HELD=0 each skip
# one part.
TALK   ?= 60s
RATES  ?= 200,500,1000,2000
EACH   ?= 10s
ROUNDS ?= 3
VOICES ?= 250
HELD   ?= 10000
COUNTS ?= true
PACKETS ?= true
BROWSERS ?= 300
.PHONY: compare
compare: build ## compare CPU time and latency with Kamailio and rtpengine on an idle machine; writes bin/compare.md and bin/compare.svg
	@.ci/need sipp sip-tester
	@.ci/need kamailio kamailio
	@.ci/need rtpengine rtpengine-daemon
	@.ci/need perf linux-perf
	@.ci/need ip iproute2
	go build -o bin/compare ./cmd/compare
	@.ci/alone bin/compare -talk $(TALK) -rates '$(RATES)' -each $(EACH) -rounds $(ROUNDS) -voices $(VOICES) -held $(HELD) \
		-counts=$(COUNTS) -packets=$(PACKETS) -browsers $(BROWSERS) | tee bin/compare.md

.PHONY: dialler
dialler: build ## kill a node during 1,200 dialler attempts per second and 5,000 calls, 500 with voice; prints PASS or FAIL
	@.ci/alone bin/tandem lab bench --kill --cps 1200 --each 30s --held 5000 --voices 500 && echo PASS || { echo FAIL; exit 1; }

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
	@.ci/timed build bash -c 'for p in chaos chaos/sim cluster fsm; do go test -c -tags "simexact plants" -ldflags "-s -w -checklinkname=0" -overlay bin/.exact/overlay.json -o bin/.exact/$$(basename $$p).plants ./$$p; done'

.PHONY: swarm
swarm: exact ## simulate SEEDS=300 clusters with random faults, starting at seed FROM=1; each seed is exactly repeatable
	@.ci/timed swarm .ci/swarm bin/.exact/sim.plants $(FROM) $(SEEDS)

.PHONY: repeat
repeat: exact ## check that the seed FROM=1 gives the same run on an idle and on a busy machine
	@GOMAXPROCS=1 .ci/timed repeat bin/.exact/sim.plants -test.run TestSeedRepeats -from $(FROM)

.PHONY: alone
alone: ## test the state machine alone with RUNS=1000 sequences of random commands
	@go test -c -o bin/alone.test ./chaos
	@.ci/timed alone bash -c 'cd chaos; for i in 0 1; do ../bin/alone.test -test.run AloneSwarm -seeds $$(($(RUNS) / 2)) -from $$((1 + i * $(RUNS) / 2)) & pids="$$pids $$!"; done; for p in $$pids; do wait $$p || exit 1; done'

.PHONY: plants
plants: exact ## check that the simulator finds each planted bug within HUNT=200 seeds
	@.ci/timed plants .ci/plants bin/.exact $(HUNT)

.PHONY: demo-plants
demo-plants: planted ## check that each check of the demo's verdict finds its planted bug
	@.ci/timed demo-plants .ci/demo-plants bin/planted/tandem

# The linters are built once per version and stay out of go.mod.
$(STATICCHECK):
	@mkdir -p $(@D)
	GOBIN=$(CURDIR)/$(@D) go install honnef.co/go/tools/cmd/staticcheck@v0.8.2
	@mv $(@D)/staticcheck $@

$(DEADCODE):
	@mkdir -p $(@D)
	GOBIN=$(CURDIR)/$(@D) go install golang.org/x/tools/cmd/deadcode@v0.54.0
	@mv $(@D)/deadcode $@

$(GOVULNCHECK):
	@mkdir -p $(@D)
	GOBIN=$(CURDIR)/$(@D) go install golang.org/x/vuln/cmd/govulncheck@v1.11.0
	@mv $(@D)/govulncheck $@

.PHONY: clean
clean: ## remove the build output in bin
	rm -rf bin
