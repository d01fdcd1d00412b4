# The test suites. The Makefile includes this file; paths are relative to the root.

# The cloud of suites and demos.
CLOUD ?= cloudscale
export ICHOR_TEST_CLOUD ?= $(CLOUD)
cloud_tools := $(if $(filter aws,$(CLOUD)),$(AWS_TOOLS))

RUNNER := $(BIN)/runner
$(RUNNER): FORCE
	$(call build-command,./testsuite/runner)

# suite ARGUMENTS [ENVIRONMENT] runs go test on packages; make lint does the vetting. RUN=pattern selects tests, SKIP=pattern leaves
# some out, and V=1 shows their output.
# The pool of testsuite/stack bounds the load, so go test may start many tests. TIMEOUT is that of each package, and includes
# its waits for the pool.
TIMEOUT ?= 60m
tags = -tags systems
suite = @$(2) $(RUNNER) -name $@ $(if $(V),-v) $(runner_flags) -- $(tags) -vet=off -timeout $(TIMEOUT) -p 4 -parallel 64 $(if $(RUN),-run '$(RUN)') $(if $(SKIP),-skip '$(SKIP)') $(1)
below = $(addprefix ./testsuite/,$(1))

# CI names a folder in which failed tests of whole systems are noted, and runs them once more.
runner_flags = $(if $(ICHOR_RERUNS),-reruns '$(ICHOR_RERUNS)' -systems '$(call below,$(SYSTEMS) chaos/matrix autoscaler deploy realtalos)')

# Property tests draw the same cases in every run, and leave no file that changes the next one. make soak has new seeds.
export RAPID_SEED := 1
export RAPID_NOFAILFILE := true

## ---------------------------------------------------------------- without a whole system

# The longest begin first, so that no core is idle at the end.
LONGEST := ./starter $(call below,lives $(addprefix lives/,upgrades changes pools datastores fleets recovery operations)) ./workflows

.PHONY: test race test-slow plans
test race: tags =
test: $(RUNNER) $(TOOLBIN)/temporal ## go test ./... with a fixed seed: unit, workflow, contract and replay tests, and simulated lives
	$(call suite,-parallel 4 $(LONGEST) ./...)

race: $(RUNNER) $(TOOLBIN)/temporal ## The same under the race detector; needs a C compiler
	$(call suite,-p 2 -parallel 2 -race $(LONGEST) ./...,CGO_ENABLED=1)

# Without AWS, Git and SQLite, the worker of a first demo must refuse what needs them. Go's cache of results does not see the page that
# the test of kine reads outside its module.
test-slow: $(RUNNER) $(DEMO_TOOLS) # The Kubernetes client with a real API server, CI's scripts, the runner, the slim worker, and kine
	$(call suite,-parallel 4 ./internal/clients/kube/... $(call below,runner ci))
	$(call suite,-tags slim -run '^TestWithout' ./internal/cloud/registry ./internal/clients/gitsource ./worker/adapter)
	GOWORK=off $(GO) test -C tools/kine -vet=off -count=1 .

CASES ?= 1000000
plans: $(RUNNER) # The property test of the upgrade planner, with CASES=1000000
	$(call suite,-run '^TestMakePlanCarriedOut$$' ./internal/model/plan/upgradeplan,RAPID_CHECKS=$(CASES))

# The change is all that differs from BASE. PACKAGES names packages instead, also of whole systems. Each test binary is
# stopped for PAUSE every few seconds.
BASE   ?= $(shell git rev-parse --abbrev-ref '@{upstream}' 2>/dev/null || echo HEAD)
ROUNDS ?= 10
PAUSE  ?= 3s
# $(shell) does not see exported variables before make 4.4, so the flags are named.
packages = $(or $(patsubst $(MODULE)/%,./%,$(shell GOFLAGS= GOWORK= $(GO) list ./...)),$(error go list found no packages))
.PHONY: soak
soak: tags = $(if $(PACKAGES),-tags systems)
# Seeds of testsuite/lives in each round.
soak: export LIVES ?= 20
soak: runner_flags = -soak $(ROUNDS) -pause $(PAUSE) $(if $(SEED),-seed $(SEED)) $(if $(PACKAGES),,-since '$(BASE)')
soak: $(RUNNER) $(DEMO_TOOLS) ## The packages of a change, ROUNDS=10 times under load and with new seeds; BASE=commit or PACKAGES=./folder
	$(call suite,-parallel 4 $(or $(PACKAGES),$(LONGEST) $(filter-out $(LONGEST),$(packages))))

## ---------------------------------------------------------------- whole systems

# The packages below testsuite that can share one pool. Those that cannot keep two cores busy begin early, and
# short ones come last.
E2E     := $(addprefix e2e/,smoke apply upgrade rotate nodegroup cloud pool roles images addons gitops backup lifecycle repair alerts buttons console datastore sqlite kine)
SYSTEMS := realcloud peers-aws install peers $(E2E) e2e/guides e2e/released peers-talos standalone provider programs kine devcloud/machines browser
# Those that depend most on the cloud. make systems CLOUD=aws runs all.
ON_AWS  := e2e/cloud e2e/released

PROGRAMS := $(RUNNER) $(COMMANDS) $(TEST_TOOLS) $(TOOLBIN)/cluster-autoscaler
suite_targets := systems systems-aws matrix matrix-short chaos chaos-upgrade never-lost autoscaler e2e-long test-presets \
	autoscaler-templates test-tctl test-drain buttons guides
.PHONY: $(suite_targets)
$(suite_targets): $(PROGRAMS)

# A failing seed is run again by SEED=number, or several by SEED=41-60, which overrides SEEDS.
SEEDS      ?= 20
OPERATIONS ?= 300
export ICHOR_CHAOS_SEEDS = $(SEEDS)
export ICHOR_CHAOS_SEED = $(SEED)
export ICHOR_SCALE_SEED = $(SEED)
export ICHOR_SCALE_OPERATIONS = $(OPERATIONS)

# The last released commit, whose programs tests run. testsuite/replay/stored has what the earlier ones stored.
RELEASE := 677e4566
export ICHOR_TEST_RELEASE = $(RELEASE)
released      := $(BIN)/released/$(RELEASE)/ichor-worker
released_kine := $(BIN)/released/$(RELEASE)/ichor-kine
kine_tools    := $(TOOLBIN)/weed $(TOOLBIN)/newest/etcdutl $(released_kine)

soak: $(if $(shell grep -ls '^//go:build systems' /dev/null $(addsuffix /*_test.go,$(filter ./testsuite/%,$(PACKAGES)))),$(PROGRAMS) $(AUTOSCALERS) $(released) $(kine_tools))

# with-dex SUITES is Dex if one of the suites signs in.
with-dex = $(if $(filter %browser %e2e/console %programs,$(1)),$(TOOLBIN)/dex)
soak: $(call with-dex,$(PACKAGES))

# The unit tests of this module run where it is compiled anyway, so that make test does not need it.
test_ichor_kine = GOWORK=off $(GO) test -C cmd/ichor-kine -vet=off .

SUITES ?= $(SYSTEMS)
systems: $(if $(filter e2e/released install,$(SUITES)),$(released))
systems: $(if $(filter e2e/datastore,$(SUITES)),$(released) $(released_kine))
systems: $(if $(filter e2e/sqlite install,$(SUITES)),$(TOOLBIN)/weed)
systems: $(if $(filter kine,$(SUITES)),$(kine_tools))
systems: $(if $(filter programs,$(SUITES)),$(ETCDS))
systems: $(call with-dex,$(SUITES))
systems: $(if $(filter install,$(SUITES)),$(TOOLBIN)/cluster-autoscaler-newwire)
systems: ## Suites of whole systems: all of the pool, or some as SUITES='e2e/smoke peers'; CLOUD=aws
	$(if $(filter %kine,$(SUITES)),$(test_ichor_kine))
	$(call suite,$(call below,$(SUITES)))

systems-aws: ICHOR_TEST_CLOUD = aws
systems-aws: $(released)
systems-aws: # The suites that depend most on the cloud, on the simulated AWS
	$(call suite,$(call below,$(ON_AWS)))

guides: export ICHOR_TEST_UPDATE = $(UPDATE)
guides: # The commands of the tutorial and the main guides print what the pages show; UPDATE=1 writes their output into the pages
	$(call suite,-count=1 ./testsuite/e2e/guides)

# These print what they did: counts of kills, wall time, seeds.
matrix chaos chaos-upgrade never-lost: V = 1
chaos chaos-upgrade: TIMEOUT = 300m

# A pool has tests of its own, which need no cloud.
on_pool := $(filter machines,$(CLOUD))
matrix: # Kill the worker before and after every step; CLOUD=aws or machines
	$(call suite,$(if $(on_pool),$(if $(RUN),,-run '^TestKillMatrix(Pool|Import)$$')) ./testsuite/chaos/matrix,$(if $(on_pool),ICHOR_TEST_CLOUD=))

matrix-short: export ICHOR_ONE_MOMENT = yes
matrix-short: # Kill it after every step that creates or deletes a cluster
	$(call suite,-run '^TestKillMatrix(Pool|RowsAreTheRegistry)?$$' ./testsuite/chaos/matrix)

chaos: # Random faults and kills while clusters are created and deleted: SEEDS=200, or one SEED=number
	$(call suite,./testsuite/chaos/random)

chaos-upgrade: # The same while a cluster is upgraded or follows edited specs
	$(call suite,./testsuite/chaos/upgrade)

.PHONY: robustness
robustness: export ICHOR_KINE_SEEDS = $(or $(SEED),1-$(SEEDS))
robustness: $(RUNNER) $(TOOLBIN)/weed $(TOOLBIN)/ichor-kine # Writes, lists and watches through ichor-kine under random faults: SEEDS=100, or one SEED=number
	$(call suite,-count=1 -run '^TestRobustness(OfSQLite)?$$' ./testsuite/kine)

buttons: export ICHOR_TEST_BUTTONS = all
buttons: # Every button of the Temporal UI on every type of workflow; RUN=TestButtons/SYSTEM/TYPE for one
	$(call suite,./testsuite/e2e/buttons)

never-lost: # Kill provider, worker and Temporal while a group is scaled; OPERATIONS=n requests
	$(call suite,./testsuite/chaos/scale)

# The autoscaler decides by time, so fewer systems run at once, and no other suite should.
autoscaler: export ICHOR_TEST_SYSTEMS ?= 3
autoscaler: $(AUTOSCALERS) # The real Cluster Autoscaler drives the provider
	$(call suite,-skip '^TestTemplates$$$(if $(SKIP),|$(SKIP))' ./testsuite/autoscaler)

autoscaler-templates: $(AUTOSCALERS) # Templates equal their nodes, and the real autoscaler decides by them; on both clouds
	$(call suite,-run '^TestTemplates$$' ./testsuite/autoscaler,ICHOR_TEST_CLOUD=cloudscale)
	$(call suite,-run '^TestTemplates$$' ./testsuite/autoscaler,ICHOR_TEST_CLOUD=aws)

e2e-long: $(TOOLBIN)/weed
e2e-long: export ICHOR_OUTAGE = 10m
e2e-long: $(AUTOSCALERS) # Outages of ten minutes, under the real autoscaler, of a Git server and of a database
	$(call suite,-run '^Test(Outages|Git|DatabaseOutage|BucketOutage)$$' ./testsuite/autoscaler $(call below,e2e/gitops e2e/datastore e2e/sqlite))

# build-released PROGRAMS builds programs of a released commit, as that commit says.
define build-released
@git rev-parse --quiet --verify '$*^{commit}' >/dev/null || { \
	echo 'This clone lacks the released commit $*. Fetch the whole history: git fetch --unshallow' >&2; exit 1; }
@printf '%s\n' '  release $*'
@rm -rf $@.source && mkdir -p $@.source
@git archive $* | tar --extract --directory=$@.source
+@$(MAKE) --no-print-directory -C $@.source BIN=$(abspath $(@D)) VERSION=$* $(abspath $(addprefix $(@D)/,$(1)))
@rm -rf $@.source
endef

$(BIN)/released/%/ichor $(BIN)/released/%/ichor-worker:
	$(call build-released,ichor ichor-worker)

$(BIN)/released/%/ichor-kine:
	$(call build-released,tools/ichor-kine)
	@mv $(@D)/tools/ichor-kine $@

test-presets: export ICHOR_TEST_CHARTS = $(abspath $(CHARTS))
test-presets: # Apply the presets of addons, and check their pods, drains and ports on each provider; CHARTS=folder has the archives of their charts
	$(call suite,./testsuite/e2e/presets)

.PHONY: test-releases
test-releases: export ICHOR_TEST_CHARTS = $(abspath $(CHARTS))
test-releases: $(RUNNER) $(DEMO_TOOLS) $(TOOLBIN)/helm $(TOOLBIN)/kubectl # Compare the releases of addons with helm's, and interrupt them; CHARTS=folder has real charts
	$(call suite,-parallel 4 ./testsuite/releases)

CLUSTERS ?= 200
.PHONY: test-fleet
test-fleet: $(RUNNER) # A commit goes through the waves of CLUSTERS=200 simulated clusters; make test has four
	$(call suite,-run '^TestLargeFleet$$' ./testsuite/lives/fleets,CLUSTERS=$(CLUSTERS))

.PHONY: test-fields
test-fields: $(RUNNER) # Change each field of the spec on each simulated provider, and undo it; make test has five cases
	$(call suite,-run '^TestFields$$' ./testsuite/lives/changes,FIELDS=all)

# Each half has a process of its own, since the tests of one take turns.
.PHONY: test-faults test-faults-14 test-faults-23
test-faults: test-faults-14 test-faults-23 # Each fault of the simulated world, on each provider and occasion; with -j2. make test has a few cells
test-faults-14 test-faults-23: TIMEOUT = 120m
test-faults-14 test-faults-23: test-faults-%: $(RUNNER)
	$(call suite,./testsuite/lives/faults,FAULTS=$*)

.PHONY: test-talosctl
test-talosctl: $(RUNNER) $(TOOLBIN)/talosctl # Generate the configs of exports again with the real talosctl
	$(call suite,-tags talosctl -run '^Test(Export|AnExport|TranslatedAddresses|DerivedCommands)' $(call below,lives/pools lives/datastores) ./internal/clients/talos/derive)

test-drain: export ICHOR_TEST_DRAINS = all
test-drain: # The same pods and budgets, drained by Ichor and by kubectl with the real Kubernetes
	$(call suite,-run 'TestRealAPI/like_kubectl' ./internal/clients/kube)

test-tctl: # The documented commands for tctl work
	$(call suite,-tags tctl -run Tctl ./starter)

## ---------------------------------------------------------------- recordings and measurements

.PHONY: histories bench
histories: build $(TEST_TOOLS) # Record the histories that the replay test keeps, after a version gate
	$(GO) run ./testsuite/replay/record

bench = $(GO) run ./testsuite/bench $(BENCH_FLAGS)

# The real OpenStack comes last, since it needs root on Debian 12.
bench: $(TOOLBIN)/weed
bench: $(COMMANDS) $(TEST_TOOLS) $(TOOLBIN)/newest/etcdutl $(TOOLBIN)/ichor-kine # Print the figures that docs/reference/benchmarks.md quotes; ONLY=section, BENCH_FLAGS='-runs 1'
	$(if $(ONLY),,$(MAKE) bench-console)
	$(if $(filter openstack,$(ONLY)),,$(bench) $(if $(ONLY),-only $(ONLY)))
	$(if $(filter-out openstack,$(ONLY)),,$(MAKE) bench-openstack)

.PHONY: bench-console
bench-console: # Measure the console's overview of 200 clusters; fails above 200 ms
	$(GO) test ./internal/service/server -run '^$$' -bench Overview -benchtime 50x

# tofu init installs the providers of cloudscale.ch and Talos from OpenTofu's registry.
# PROVIDERS names a folder that has them, for a machine without access to it.
PROVIDERS ?=
.PHONY: bench-peers
bench-peers: $(SYSTEM) $(DEMO_TOOLS) $(TOOLBIN)/tofu # Create, grow and destroy a cluster with Ichor and with OpenTofu; PROVIDERS=folder
	$(bench) -only peers $(if $(PROVIDERS),-providers $(PROVIDERS))
