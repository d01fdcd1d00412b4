# Talos in virtual machines. The Makefile includes this file; paths are relative to the root.

# talos-programs MODULE FOLDER: Talos' own system, for the two suites here alone. tools/talos has the versions of talosctl, so that
# both share what was compiled.
define talos-programs
$(2)/machined: tools/$(1)/go.mod
	$$(call build-tool,$(1),github.com/siderolabs/talos/internal/app/machined,-X golang.zx2c4.com/wireguard/ipc.socketDirectory=/system/wireguard-sock)

$(2)/talos-init: tools/$(1)/go.mod
	$$(call build-tool,$(1),github.com/siderolabs/talos/internal/app/init)

$(2)/talos-installer: tools/$(1)/go.mod tools/$(1)/installer/main.go
	$$(call build-tool,$(1),./installer)
endef
$(eval $(call talos-programs,talos,$(TOOLBIN)))
$(eval $(call talos-programs,talos-newest,$(TOOLBIN)/newest))

# Needs Debian or a derivative on amd64, from whose packages the machine is assembled.
REAL_TALOS := $(BIN)/real-talos/initramfs
$(REAL_TALOS): testsuite/realtalos/assemble testsuite/realtalos/system.sh $(TOOLBIN)/machined $(TOOLBIN)/talos-init
	@printf '%s\n' '  system  Talos'
	@testsuite/realtalos/assemble $(TOOLBIN) $(@D)

.PHONY: real-talos
real-talos: V = 1
real-talos: $(REAL_TALOS) $(ETCDS) $(RUNNER) # The worker's activities on a real Talos in an emulated machine; its simulator must answer alike
	$(call suite,./testsuite/realtalos/...)

# What runs in the machines of make real-cluster, beside Talos and etcd.

# A module of its own, since Talos replaces CoreDNS by a fork that cannot serve.
$(TOOLBIN)/coredns: tools/coredns/go.mod tools/coredns/main.go
	$(call build-tool,coredns,.)

# flannel's own main.go, without backends that Talos does not use: one needs a C compiler, others a cloud's SDK.
FLANNEL := github.com/flannel-io/flannel
$(TOOLBIN)/flanneld: tools/talos/go.mod
	@mkdir -p $(@D)
	@export GOWORK=off; $(GO) -C tools/talos mod download $(FLANNEL); \
	grep -vE 'backend/(udp|tencentvpc|ipsec|wireguard)"' "$$($(GO) -C tools/talos list -m -f '{{.Dir}}' $(FLANNEL))/main.go" >$(BIN)/flanneld.go
	$(call build-tool,talos,$(abspath $(BIN))/flanneld.go)
	@rm $(BIN)/flanneld.go

$(TOOLBIN)/standin: $(wildcard testsuite/realcluster/standin/*.go)
	@mkdir -p $(@D)
	@printf '%s\n' '  tool    $(@F)'
	@$(GO) build -ldflags '-s -w' -o $@ ./testsuite/realcluster/standin
	@touch $@

REAL_CLUSTER := $(BIN)/real-cluster

# Two minor versions of Kubernetes, with the kubelet.
$(REAL_CLUSTER)/kubernetes/checked: testsuite/realcluster/kubernetes.sha256
	@command -v micromamba >/dev/null || { echo 'make real-cluster needs micromamba, to fetch Kubernetes from conda-forge' >&2; exit 1; }
	@printf '%s\n' '  fetch   Kubernetes'
	@rm -rf $(@D)
	@for build in 1.33.4=hc050d84_0 1.34.3=h6950dcc_0; do \
		micromamba create --yes --quiet --root-prefix $(REAL_CLUSTER)/conda --prefix $(abspath $(@D))/v$${build%=*} \
			--override-channels --channel conda-forge kubernetes-server=$$build >/dev/null; \
	done
	@cd $(@D) && sha256sum --check --quiet $(CURDIR)/$< && touch $(@F)

# For each minor version of Talos its module, the folder of its programs, and the two versions that machines can boot.
talos_1.13 := talos $(TOOLBIN) v1.13.5 v1.13.7
talos_1.14 := talos-newest $(TOOLBIN)/newest v1.14.0 v1.14.1
# That of the scenarios that stay within one.
TALOS ?= 1.14

# One system has all parts, and each is assembled when a scenario first needs it.
talos_files := machined talos-init talos-installer etcd
assembled    = $(addprefix $(REAL_CLUSTER)/assembled-,$(1))
$(call assembled,1.13): $(addprefix $(TOOLBIN)/,$(talos_files))
$(call assembled,1.14): $(addprefix $(TOOLBIN)/newest/,$(talos_files))
$(call assembled,kubernetes): $(addprefix $(TOOLBIN)/,coredns flanneld) $(REAL_CLUSTER)/kubernetes/checked
$(call assembled,1.13 1.14 kubernetes): $(call assembled,%): testsuite/realtalos/system.sh $(TOOLBIN)/standin \
		$(addprefix testsuite/realcluster/,assemble images.sh standin/cryptsetup standin/flannel standin/kubelet)
	@printf '%s\n' '  system  $*'
	@testsuite/realcluster/assemble $(TOOLBIN) $(@D) $* $(talos_$*)

# SCENARIO is the name of a test without "Test", or several with | between them. It is checked before anything is built.
scenarios = $(shell sed -n 's/^func Test\([A-Za-z]*\)(t \*testing.T).*/\1/p' testsuite/realcluster/*_test.go)
chosen    = $(subst |, ,$(SCENARIO))
ifneq ($(filter real-cluster,$(MAKECMDGOALS)),)
ifeq ($(talos_$(TALOS)),)
$(error there is no Talos $(TALOS) for real machines: use TALOS=1.14 or TALOS=1.13)
endif
ifneq ($(if $(SCENARIO),$(filter-out $(scenarios),$(chosen)),none),)
$(error $(if $(SCENARIO),there is no scenario $(SCENARIO),name a scenario): make real-cluster SCENARIO=NAME, with one of \
	$(sort $(scenarios)). testsuite/realcluster/README.md says what each covers and how long it takes)
endif
endif

# The image of the product is built for each run that needs it, and is no reason to assemble the system again.
.PHONY: real-cluster-images
real-cluster-images: IMAGE_ARCH = amd64
real-cluster-images: $(call assembled,kubernetes) image-ichor-kine
	@testsuite/realcluster/add-image $(BIN)/image/ichor-kine.tar $(REAL_CLUSTER)/images

real-cluster: $(if $(filter SQLite,$(chosen)),$(TOOLBIN)/weed)
real-cluster: $(if $(filter Kine SQLite,$(chosen)),real-cluster-images)

# Control planes without Kubernetes find each other only by a discovery service. Talos' own client tests it.
$(TOOLBIN)/discovery: tools/talos/go.mod tools/talos/discovery/main.go
	$(call build-tool,talos,./discovery)

.PHONY: real-cluster-discovery
real-cluster-discovery: $(TOOLBIN)/discovery
	GOWORK=off $(GO) test -C tools/talos -vet=off ./discovery

real-cluster: $(if $(filter %Members,$(chosen)),real-cluster-discovery)
real-cluster: $(if $(filter UpgradeMinor UpgradeMembers,$(chosen)),$(call assembled,1.13 1.14))
real-cluster: $(if $(filter-out %Members,$(chosen)),$(call assembled,kubernetes) $(addprefix $(BIN)/,ichor ichor-worker devcloud) $(TOOLBIN)/temporal)
real-cluster: $(if $(filter Import OwnMachines Reinstall,$(chosen)),$(TOOLBIN)/talosctl)

# Not by the runner, which shows the lines of a test only at its end.
.PHONY: real-cluster
real-cluster: $(call assembled,$(TALOS)) # The commands on real Talos nodes with Kubernetes, in one scenario: SCENARIO=Scale TALOS=1.14
	ICHOR_TEST_TALOS=$(TALOS) $(GO) test $(tags) -vet=off -count=1 -v -timeout 12h -run '^Test($(SCENARIO))$$' ./testsuite/realcluster
