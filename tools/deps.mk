# What make test and CI download, with the targets that need it. The Makefile includes this file; paths are relative
# to the root. tools/download explains the lines, and testsuite/ci compares them with the recipes.

system_targets := guides test-tctl autoscaler systems systems-aws matrix-short test-openstack
server_targets := demo test-slow charts test-releases $(system_targets)

# Where conda-forge does not deliver a server, it is compiled, so that its modules are needed instead.
server = $(if $(and $(filter conda,$(SERVERS)),$(shell test -e $(TOOLBIN)/conda/$(1)/checked && echo yes)),,$(server_targets) $(3): modules $(2))

define deps
$(server_targets) test lint image real-talos test-talosctl: modules . -tags systems -test ./...
$(call server,temporalio-cli,tools/temporal $(temporal),test)
$(call server,kubernetes-server,tools/kubernetes tool)
$(call server,kubernetes-client,tools/kubernetes tool)
$(server_targets): modules tools/kine -test .
$(system_targets): modules tools/aws-cloud-controller-manager tool
$(system_targets) test-talosctl: modules tools/talosctl tool
$(system_targets): modules tools/tctl tool
$(system_targets) charts: modules tools/cluster-autoscaler -tags externalgrpc ./oldwire
autoscaler: modules tools/cluster-autoscaler -tags civo ./newwire
lint: modules tools/golangci-lint tool
lint: modules tools/workflowcheck tool
lint: modules tools/actionlint tool
lint: modules tools/gofumpt tool
lint: modules tools/protoc tool .
$(system_targets) charts test-releases: modules tools/helm helm.sh/helm/v4/cmd/helm
$(system_targets) image lint: modules cmd/ichor-kine .
charts: files tools/crds
charts image lint: modules deploy/image -test ./...
systems image real-talos: modules tools/etcd-newest .
systems: modules tools/dex tool
systems real-talos: modules tools/etcd .
real-talos: modules tools/talos tool
real-talos: package qemu-and-kernel testsuite/realtalos/download $(BIN)/real-talos
systems: modules . -tags integration -test github.com/cloudscale-ch/cloudscale-go-sdk/v8/test/integration
systems: release $(RELEASE)
systems: package awscli-chromium-prometheus-alertmanager-postgresql-and-pgbouncer .ci/packages
endef

.PHONY: deps
deps: $(if $(filter conda,$(SERVERS)),$(conda_packages)) # Download all that make test and CI need, and list what cannot be had
	@printf '%s\n' '$(subst $(newline),' ',$(deps))' | GO='$(GO)' tools/download

define newline


endef
