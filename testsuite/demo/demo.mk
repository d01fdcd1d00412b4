# Demonstrations. The Makefile includes this file; paths are relative to the root.

$(BIN)/ichor-demo: FORCE
	$(call build-command,./testsuite/demo)

# For a demo without AWS: the SDK of EC2 takes longer to compile than the rest. Git is left out, too.
$(BIN)/demo/ichor-worker: FORCE
	$(call build-command,-tags slim ./cmd/ichor-worker)

demo_worker := $(if $(filter-out cloudscale machines,$(CLOUD))$(wildcard $(BIN)/ichor-worker),$(BIN)/ichor-worker,$(BIN)/demo/ichor-worker)
# What shows the first machines of the cluster, and what runs on them.
demo_first := $(TOOLBIN)/temporal $(demo_worker) $(filter-out $(BIN)/ichor-worker,$(SYSTEM))
demo_rest  := $(cloud_tools) $(TOOLBIN)/kine $(KUBE)
demo_up     = $(BIN)/ichor-demo up --cloud $(CLOUD) --worker $(demo_worker) $(if $(SPEED),--speed $(SPEED))

.PHONY: demo demo-down screenshots screenshots-console
demo: ## A cluster from nothing on this machine; CLOUD=aws, machines or openstack, SPEED=n times real time
demo: $(if $(filter openstack,$(CLOUD)),$(filter openstack-system,$(OPENSTACK)))
ifeq ($(filter-out $(wildcard $(demo_first) $(demo_rest)),$(demo_first) $(demo_rest)),)
demo: $(demo_first) $(demo_rest)
	$(demo_up)
else
# The first time takes minutes: the cluster begins before everything is compiled.
# The compiler collects garbage less often: a tenth less processor time, but the SDK of EC2 would take too much
# memory. The build cache does not depend on it.
demo: $(TOOLBIN)/firstbuild
	+@$(TOOLBIN)/firstbuild $(if $(filter $(BIN)/demo/%,$(demo_worker)),-gogc 400) -first '$(demo_first)' -rest '$(demo_rest)' $(demo_up) --building
endif

$(TOOLBIN)/firstbuild: $(wildcard testsuite/firstbuild/*.go)
	@mkdir -p $(@D)
	@printf '%s\n' '  tool    $(@F)'
	@GOWORK=off $(GO) build -o $@ ./testsuite/firstbuild

# For firstbuild: the packages of a demo that are not in the build cache.
list_missing = list -deps -f '{{if .StaleReason}}{{printf "%s\t%s\t%s\t%s" .Name .ImportPath .Dir (join .GoFiles " ")}}{{end}}' $(light)
.PHONY: missing-packages
missing-packages:
	@$(GO) $(list_missing) $(if $(filter $(BIN)/demo/%,$(demo_worker)),-tags slim) \
		./cmd/ichor ./cmd/ichor-worker ./testsuite/devcloud/cmd/devcloud ./testsuite/demo
	@export GOWORK=off; $(if $(filter source,$(SERVERS)),$(GO) -C tools/temporal $(list_missing) $(temporal))
	@export GOWORK=off; $(GO) -C tools/kine $(list_missing) .
	@export GOWORK=off; $(if $(KUBERNETES_URL)$(filter conda,$(SERVERS)),,$(GO) -C tools/kubernetes $(list_missing) $(KUBE:$(TOOLBIN)/%=k8s.io/kubernetes/cmd/%))

.PHONY: demo-autoscale
demo-autoscale: $(SYSTEM) $(BIN)/ichor-grpcprovider $(DEMO_TOOLS) $(cloud_tools) $(TOOLBIN)/cluster-autoscaler # The real autoscaler grows and shrinks a group; CLOUD=aws, SPEED=n
	$(BIN)/ichor-demo autoscale --cloud $(CLOUD) $(if $(SPEED),--speed $(SPEED))

.PHONY: demo-upgrade
demo-upgrade: $(SYSTEM) $(BIN)/ichor-grpcprovider $(DEMO_TOOLS) $(cloud_tools) $(TOOLBIN)/cluster-autoscaler # Talos and Kubernetes go up under a disruption budget; CLOUD=aws, SPEED=n
	$(BIN)/ichor-demo upgrade --cloud $(CLOUD) $(if $(SPEED),--speed $(SPEED))

.PHONY: demo-apply
demo-apply: $(SYSTEM) $(DEMO_TOOLS) $(cloud_tools) # A cluster follows the edits of its file under a disruption budget; CLOUD=aws, SPEED=n
	$(BIN)/ichor-demo apply --cloud $(CLOUD) $(if $(SPEED),--speed $(SPEED))

.PHONY: demo-disaster
demo-disaster: $(SYSTEM) $(DEMO_TOOLS) $(cloud_tools) # All machines, Temporal and the worker are destroyed, and one command recovers; CLOUD=aws, SPEED=n
	$(BIN)/ichor-demo disaster --cloud $(CLOUD) $(if $(SPEED),--speed $(SPEED))

.PHONY: demo-fleet
demo-fleet: $(SYSTEM) $(DEMO_TOOLS) $(AWS_TOOLS) # Six clusters on all providers: a good change goes through three waves, a bad one stops at the canary; SPEED=n
	$(BIN)/ichor-demo fleet $(if $(SPEED),--speed $(SPEED))

demo-down: $(BIN)/ichor-demo ## Stop the demo and remove its state
	$(BIN)/ichor-demo down

screenshots: screenshots-console $(SYSTEM) $(DEMO_TOOLS) # Pictures of a demo run and of the console for the README (needs Chromium)
	$(GO) run ./testsuite/screenshots -out docs/images

screenshots-console: $(PROGRAMS) $(TOOLBIN)/dex # Pictures of every page of the console into bin/screenshots, and that of the README
	$(call suite,-count=1 -run '^TestConsoleSituations$$' ./testsuite/e2e/console,ICHOR_TEST_SCREENSHOTS=$(abspath $(BIN)/screenshots))
	$(GO) run ./testsuite/screenshots -out docs/images -console $(BIN)/screenshots/readme.png
