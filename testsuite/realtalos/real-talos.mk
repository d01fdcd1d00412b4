# Talos in virtual machines. The Makefile includes this file; paths are relative to the root.

# Talos' own system, for the two suites here alone. The versions are those of talosctl, so
# that both share what was compiled.
MACHINED := github.com/siderolabs/talos/internal/app/machined
$(TOOLBIN)/machined: tools/talos/go.mod
	$(call build-tool,talos,$(MACHINED),-X golang.zx2c4.com/wireguard/ipc.socketDirectory=/system/wireguard-sock)

$(TOOLBIN)/talos-init: tools/talos/go.mod
	$(call build-tool,talos,github.com/siderolabs/talos/internal/app/init)

# Needs Debian or a derivative on amd64, from whose packages the machine is assembled.
REAL_TALOS := $(BIN)/real-talos/initramfs
$(REAL_TALOS): testsuite/realtalos/assemble testsuite/realtalos/system.sh $(TOOLBIN)/machined $(TOOLBIN)/talos-init
	@printf '%s\n' '  system  Talos'
	@testsuite/realtalos/assemble $(TOOLBIN) $(@D)

.PHONY: real-talos
real-talos: V = 1
real-talos: $(REAL_TALOS) $(ETCDS) $(RUNNER) ## The worker's activities on a real Talos in an emulated machine; its simulator must answer alike
	$(call suite,./testsuite/realtalos/...)

# What runs in the machines of make real-cluster, beside machined and etcd.
$(TOOLBIN)/talos-installer: tools/talos/go.mod tools/talos/installer/main.go
	$(call build-tool,talos,./installer)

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

$(REAL_CLUSTER)/assembled: testsuite/realtalos/system.sh $(addprefix testsuite/realcluster/,assemble images.sh standin/flannel) \
		$(addprefix $(TOOLBIN)/,machined talos-init talos-installer etcd coredns flanneld standin) $(REAL_CLUSTER)/kubernetes/checked
	@printf '%s\n' '  system  Talos with Kubernetes'
	@testsuite/realcluster/assemble $(TOOLBIN) $(@D)

# SCENARIO is the name of a test without "Test", or several with | between them. It is checked before anything is built.
scenarios = $(shell sed -n 's/^func Test\([A-Za-z]*\)(t \*testing.T).*/\1/p' testsuite/realcluster/*_test.go)
ifneq ($(filter real-cluster,$(MAKECMDGOALS)),)
ifneq ($(if $(SCENARIO),$(filter-out $(scenarios),$(subst |, ,$(SCENARIO))),none),)
$(error $(if $(SCENARIO),there is no scenario $(SCENARIO),name a scenario): make real-cluster SCENARIO=NAME, with one of \
	$(sort $(scenarios)). testsuite/realcluster/README.md says what each covers and how long it takes)
endif
endif

# Not by the runner, which shows the lines of a test only at its end.
.PHONY: real-cluster
real-cluster: $(REAL_CLUSTER)/assembled $(addprefix $(BIN)/,ichor ichor-worker devcloud) $(TOOLBIN)/temporal ## The commands on real Talos nodes with Kubernetes, in one scenario: SCENARIO=Scale
	$(GO) test -vet=off -count=1 -v -timeout 12h -run '^Test($(SCENARIO))$$' ./testsuite/realcluster
