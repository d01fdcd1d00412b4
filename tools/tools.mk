# The programs in bin/tools, each from a pinned module in this folder. The Makefile includes this file; paths are
# relative to the root.

# kubernetes_version is the version that the kube binaries report, the one in tools/kubernetes.
kubernetes_version := 1.36.3
kube_stamp := k8s.io/component-base/version
kube_ldflags := -X $(kube_stamp).gitVersion=v$(kubernetes_version) \
	-X $(kube_stamp).gitMajor=$(word 1,$(subst ., ,$(kubernetes_version))) \
	-X $(kube_stamp).gitMinor=$(word 2,$(subst ., ,$(kubernetes_version))) \
	-X $(kube_stamp).gitTreeState=clean

# Packages that only tools use, and whose speed matters less than the time to compile them: without inlining
# and debug information that is a third less.
light := $(foreach module,k8s.io/kubernetes k8s.io/apiserver k8s.io/apiextensions-apiserver k8s.io/kube-aggregator \
	go.temporal.io/server,-gcflags='$(module)/...=-l -dwarf=false')

# Modules with versions of their own share no compiled package of Kubernetes with the product, so that holds for more of theirs.
own_versions := talos-newest cluster-autoscaler tctl
lighter      := -gcflags='github.com/...=-dwarf=false' \
	$(foreach module,k8s.io sigs.k8s.io go.temporal.io github.com/aws,-gcflags='$(module)/...=-l -dwarf=false')

# build-tool MODULE PACKAGE [LDFLAGS]: a binary from the module tools/MODULE. Unlike go build, go run keeps what it has linked in
# the build cache, so another clone only copies it. install replaces a symbolic link, and does not write through it.
define build-tool
@mkdir -p $(@D)
@printf '%s\n' '  tool    $(@F)$(if $(wildcard $@),,: the first time takes minutes)'
@GOWORK=off $(GO) run -C tools/$(1) $(VERBOSE) $(if $(filter $(1),$(own_versions)),$(lighter),$(light)) -ldflags '-s -w $(3)' -exec install $(2) $(abspath $@)
endef

## ---------------------------------------------------------------- Temporal and Kubernetes

KUBE := $(addprefix $(TOOLBIN)/,kube-apiserver kube-controller-manager kube-scheduler)

# Compiling these takes minutes, so where micromamba is installed they are links to conda-forge's builds, unless they are in
# bin/tools already. Its Kubernetes is older than the one pinned here. SERVERS=source replaces the links by the pinned ones.
export SERVERS ?= $(if $(and $(filter x86_64,$(shell uname -m)),$(shell command -v micromamba)),conda,source)
linked = $(if $(shell test -L $(1) && echo yes),FORCE)

# Builds of conda-forge, and pairs of a SHA-256 and a program.
conda_temporalio-cli  := 1.7.0=h643be8f_0
sha256_temporalio-cli := 6f50bfc7e0de99f61d117af39d261cab9ae7bb8a900f629ef354de79854c0060 temporal
# The newest Kubernetes of conda-forge. Its API server serves what it can of a newer version (testsuite/devcloud/kube).
conda_kubernetes-server  := 1.34.3=h6950dcc_0
sha256_kubernetes-server := 05062aeefc3ba1cd7cf8cbd5c8a69f03655f3b034c35a61f3e2fddc20993e5bb kube-apiserver \
	ad5d27036dbfc02ba7b512ff7e3b924e38702a2366ca0dc2628de195ef8d77d9 kube-controller-manager \
	2a1ceda5d5bb23ff2c63c7a0fbd955bb5d4efa7446a0bf7170fbd07db63d86fa kube-scheduler
conda_kubernetes-client  := 1.34.3=h6950dcc_0
sha256_kubernetes-client := 2b517868691cbf8eb1d628969c6233f8d82ea30397e9ccac92d5cf680e8ea83a kubectl
conda_seaweedfs  := 4.18=hfc2019e_0
sha256_seaweedfs := a2493e2560472d9ff5db5b1f46f6ce1ebbd3ac6fd9341a4e541b5da903ca4817 weed
conda_opentofu  := 1.11.5=ha770c72_0
sha256_opentofu := 3134ad6622c0075c5b2a85f1a329b55c843a21c7f7686b5f05aec829e8cf741a tofu

# The file is missing afterwards if the package could not be had.
conda_packages := $(patsubst %,$(TOOLBIN)/conda/%/checked,temporalio-cli kubernetes-server kubernetes-client)
$(conda_packages) $(patsubst %,$(TOOLBIN)/conda/%/checked,seaweedfs opentofu): $(TOOLBIN)/conda/%/checked: tools/tools.mk
	@mkdir -p $(TOOLBIN) && rm -f $@
	@printf '%s\n' '  fetch   $*'
	@timeout 300 micromamba create --yes --quiet --root-prefix $(TOOLBIN)/conda --prefix $(@D) \
			--override-channels --channel conda-forge $*=$(conda_$*) >/dev/null 2>&1 && \
		printf '%s  $(@D)/bin/%s\n' $(sha256_$*) | sha256sum --check --status && touch $@ || \
		echo 'conda-forge did not deliver $*=$(conda_$*)$(if $(filter $@,$(conda_packages)),; it is compiled instead).'

# conda-for PACKAGE PROGRAMS is the prerequisite of programs that are not there yet.
conda-for = $(if $(filter-out $(wildcard $(2)),$(2)),$(TOOLBIN)/conda/$(1)/checked)

# from-conda PACKAGE PROGRAMS links to the programs of a package, or else compiles them.
define from-conda
@if [[ -e $(TOOLBIN)/conda/$(1)/checked ]]; then ln -sf $(2:$(TOOLBIN)/%=conda/$(1)/bin/%) $(TOOLBIN); \
else $(MAKE) --no-print-directory SERVERS=source $(2); \
fi
endef

# Temporal's archive on Google's storage works without the parts that the tag leaves out.
temporal := -tags disable_grpc_modules github.com/temporalio/cli/cmd/temporal
ifeq ($(SERVERS),conda)
$(TOOLBIN)/temporal: $(call conda-for,temporalio-cli,$(TOOLBIN)/temporal)
	$(call from-conda,temporalio-cli,$@)
else
$(TOOLBIN)/temporal: tools/temporal/go.mod $(call linked,$(TOOLBIN)/temporal)
	$(call build-tool,temporal,$(temporal),-X github.com/temporalio/cli/temporalcli.Version=1.5.1)
endif

# With KUBERNETES_URL=https://dl.k8s.io the released programs are downloaded instead of compiled. The digests are those
# of the release's changelog.
KUBERNETES_URL ?=
kube_arch   := $(if $(filter aarch64,$(shell uname -m)),arm64,amd64)
kube_sha512  = $(kube_sha512_$(kube_arch))
kube_sha512_amd64 := b0fc15554233d9dcf7284bca259bc238aa89003dc2d821f7074f385f3825dead854ae175482ccb5632a0930ffc1d3c0eff1cda2ada972fba9a5d46033a8b1e52
kube_sha512_arm64 := 65c78d6893d683fc5e7f232f8638243886c8b1b7dbe055746ae7d38fdf8016456b1710ce4fc1133127880a65aed9492f737995694462baad13495a7f3d9ef0c5
ifneq ($(KUBERNETES_URL),)
$(KUBE) &: tools/kubernetes/go.mod $(call linked,$(firstword $(KUBE)))
	@mkdir -p $(TOOLBIN)
	@printf '%s\n' '  tool    Kubernetes'
	@archive=$(TOOLBIN)/kubernetes.tar.gz; trap 'rm -f $$archive' EXIT; \
	if curl --fail --silent --location --connect-timeout 5 --speed-time 15 --speed-limit 500000 --output $$archive \
			$(KUBERNETES_URL)/v$(kubernetes_version)/kubernetes-server-linux-$(kube_arch).tar.gz && \
		sha512sum --check --status <<<"$(kube_sha512)  $$archive"; \
	then tar --extract --touch --file=$$archive --directory=$(TOOLBIN) --strip-components=3 $(KUBE:$(TOOLBIN)/%=kubernetes/server/bin/%); \
	else echo 'The released Kubernetes cannot be had there, so it is compiled.'; $(MAKE) --no-print-directory KUBERNETES_URL= SERVERS=source $(KUBE); \
	fi
else ifeq ($(SERVERS),conda)
$(KUBE) &: $(call conda-for,kubernetes-server,$(KUBE))
	$(call from-conda,kubernetes-server,$(KUBE))
else
$(foreach program,$(KUBE),$(eval $(program): $(call linked,$(program))))
$(KUBE): tools/kubernetes/go.mod
	$(call build-tool,kubernetes,k8s.io/kubernetes/cmd/$(@F),$(kube_ldflags))
endif

ifeq ($(SERVERS),conda)
$(TOOLBIN)/kubectl: $(call conda-for,kubernetes-client,$(TOOLBIN)/kubectl)
	$(call from-conda,kubernetes-client,$@)
else
$(TOOLBIN)/kubectl: tools/kubernetes/go.mod $(call linked,$(TOOLBIN)/kubectl)
	$(call build-tool,kubernetes,k8s.io/kubernetes/cmd/kubectl,$(kube_ldflags))
endif

$(TOOLBIN)/kine: tools/kine/go.mod tools/kine/main.go
	$(call build-tool,kine,.)

## ---------------------------------------------------------------- others

# The datastore's program, which devcloud runs for a cluster with kine.
$(TOOLBIN)/ichor-kine: $(wildcard cmd/ichor-kine/*.go cmd/ichor-kine/go.* $(patsubst %,internal/%/*.go,clients/replica base/remedy base/fault))
	@mkdir -p $(TOOLBIN)
	@printf '%s\n' '  tool    $(@F)'
	@GOWORK=off $(GO) build -C cmd/ichor-kine -ldflags '-s -w' -o $(abspath $@) .

# The S3 server of the tests with SQLite. Its module has no releases, so it is never compiled.
$(TOOLBIN)/weed: $(call conda-for,seaweedfs,$(TOOLBIN)/weed)
	@test -e $(TOOLBIN)/conda/seaweedfs/checked || { echo "Install micromamba, or copy SeaweedFS's program weed to $@." >&2; exit 1; }
	@ln -sf conda/seaweedfs/bin/weed $@

$(TOOLBIN)/talosctl: tools/talosctl/go.mod
	$(call build-tool,talosctl,github.com/siderolabs/talos/cmd/talosctl)

$(TOOLBIN)/tctl: tools/tctl/go.mod
	$(call build-tool,tctl,github.com/temporalio/tctl/cmd/tctl)

$(TOOLBIN)/golangci-lint: tools/golangci-lint/go.mod
	$(call build-tool,golangci-lint,github.com/golangci/golangci-lint/v2/cmd/golangci-lint)

$(TOOLBIN)/workflowcheck: tools/workflowcheck/go.mod
	$(call build-tool,workflowcheck,go.temporal.io/sdk/contrib/tools/workflowcheck)

$(TOOLBIN)/actionlint: tools/actionlint/go.mod
	$(call build-tool,actionlint,github.com/rhysd/actionlint/cmd/actionlint)

$(TOOLBIN)/gofumpt: tools/gofumpt/go.mod
	$(call build-tool,gofumpt,mvdan.cc/gofumpt)

$(TOOLBIN)/protoc-gen-go: tools/protoc/go.mod
	$(call build-tool,protoc,google.golang.org/protobuf/cmd/protoc-gen-go)

$(TOOLBIN)/protoc-gen-go-grpc: tools/protoc/go.mod
	$(call build-tool,protoc,google.golang.org/grpc/cmd/protoc-gen-go-grpc)

$(TOOLBIN)/protoc: tools/protoc/go.mod tools/protoc/main.go
	$(call build-tool,protoc,.)

# The real autoscaler's core, once for each generation of the wire. The core links
# the provider that a tag names; the newer one brings its own, with the generated code of
# testsuite/autoscaler/wire: a symbolic link, since its module cannot import this one.
AUTOSCALERS := $(addprefix $(TOOLBIN)/,cluster-autoscaler cluster-autoscaler-newwire)
$(AUTOSCALERS): tools/cluster-autoscaler/go.mod $(wildcard tools/cluster-autoscaler/*/*.go tools/cluster-autoscaler/newwire/wire/*.go)

$(TOOLBIN)/cluster-autoscaler:
	$(call build-tool,cluster-autoscaler,-tags externalgrpc ./oldwire)

$(TOOLBIN)/cluster-autoscaler-newwire:
	$(call build-tool,cluster-autoscaler,-tags civo ./newwire)

$(TOOLBIN)/helm: tools/helm/go.mod
	$(call build-tool,helm,helm.sh/helm/v4/cmd/helm)

# The OpenID Connect provider at which people sign in to the console. Only the suites with a browser build it.
$(TOOLBIN)/dex: tools/dex/go.mod
	$(call build-tool,dex,github.com/dexidp/dex/cmd/dex)

# AWS' own cloud controller, which runs in clusters on AWS.
$(TOOLBIN)/aws-cloud-controller-manager: tools/aws-cloud-controller-manager/go.mod
	$(call build-tool,aws-cloud-controller-manager,k8s.io/cloud-provider-aws/cmd/aws-cloud-controller-manager)

# One program with two names. It is the etcd of the Talos in virtual machines.
$(TOOLBIN)/etcd: tools/etcd/go.mod tools/etcd/main.go
	$(call build-tool,etcd,.)

# The same program with the etcd of the newest Talos, which reads older data, too. The image of the worker has it.
$(TOOLBIN)/newest/etcd: tools/etcd-newest/go.mod tools/etcd/main.go
	$(call build-tool,etcd-newest,.)

ETCDS := $(TOOLBIN)/etcdutl $(TOOLBIN)/newest/etcdutl
$(ETCDS): %utl: %
	@ln -sf etcd $@

# It downloads the source of each version, about 1 GB.
.PHONY: accepted
accepted: # Generate the flags and feature gates that etcd and Kubernetes accept, from their source
	@GOWORK=off $(GO) run -C tools/accepted . $(CURDIR)/internal/model/program/accepted.txt

# OpenTofu and its provider of OpenStack, for the benchmarks alone. OpenTofu finds a provider's version in its name.
ifeq ($(SERVERS),conda)
$(TOOLBIN)/tofu: $(call conda-for,opentofu,$(TOOLBIN)/tofu)
	$(call from-conda,opentofu,$@)
else
$(TOOLBIN)/tofu: tools/opentofu/go.mod $(call linked,$(TOOLBIN)/tofu)
	$(call build-tool,opentofu,github.com/opentofu/opentofu/cmd/tofu,-X github.com/opentofu/opentofu/version.dev=no)
endif

openstack_provider := github.com/terraform-provider-openstack/terraform-provider-openstack/v3
OPENSTACK_PROVIDER := $(TOOLBIN)/providers/terraform-provider-openstack_$(shell awk '$$1 == "$(openstack_provider)" { print $$2 }' tools/openstack-provider/go.mod)
$(OPENSTACK_PROVIDER): tools/openstack-provider/go.mod
	@rm -rf $(@D)
	$(call build-tool,openstack-provider,$(openstack_provider))

# A module of its own, with dependencies that the product does not have.
$(TOOLBIN)/ichor-image: $(wildcard deploy/image/*.go deploy/image/go.*)
	@mkdir -p $(TOOLBIN)
	@printf '%s\n' '  tool    $(@F)'
	@GOWORK=off $(GO) build -C deploy/image -o $(CURDIR)/$@ .

# The tools of a demo, those that further suites add, and those that check source code.
DEMO_TOOLS   := $(addprefix $(TOOLBIN)/,temporal kine) $(KUBE)
AWS_TOOLS    := $(TOOLBIN)/aws-cloud-controller-manager
TEST_TOOLS   := $(DEMO_TOOLS) $(AWS_TOOLS) $(addprefix $(TOOLBIN)/,talosctl tctl helm kubectl ichor-kine)
PROTO_TOOLS  := $(addprefix $(TOOLBIN)/,protoc protoc-gen-go protoc-gen-go-grpc)
LINT_TOOLS   := $(addprefix $(TOOLBIN)/,golangci-lint workflowcheck actionlint gofumpt) $(PROTO_TOOLS)
DEPLOY_TOOLS := $(addprefix $(TOOLBIN)/,helm ichor-image kine kube-apiserver temporal cluster-autoscaler)
TOOLS        := $(sort $(TEST_TOOLS) $(LINT_TOOLS) $(AUTOSCALERS) $(DEPLOY_TOOLS))

.PHONY: tools every-tool
tools: # Build every tool into bin/tools (only what changed)
	@# Two at a time: one fetches its modules or is linked while the other compiles.
	+@$(MAKE) --no-print-directory -j2 --output-sync=line every-tool
every-tool: $(TOOLS)
	@:
