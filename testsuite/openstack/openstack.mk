# The real OpenStack. The Makefile includes this file; paths are relative to the root. It needs root on Debian 12 for amd64.

$(BIN)/local-openstack: FORCE
	$(call build-command,./testsuite/openstack/cmd/local-openstack)

# with_openstack runs a command beside a new OpenStack, whose logs stay in bin/openstack, or beside the one that ICHOR_TEST_OPENSTACK names.
OPENSTACK      := $(if $(ICHOR_TEST_OPENSTACK),,openstack-system $(BIN)/local-openstack)
with_openstack := $(if $(ICHOR_TEST_OPENSTACK),,$(BIN)/local-openstack -dir $(BIN)/openstack)

.PHONY: openstack-system openstack test-openstack
openstack-system: # Download Debian's OpenStack and unpack it into the user's cache folder; needs root on Debian 12
	@testsuite/openstack/assemble

openstack: openstack-system $(BIN)/local-openstack # Run that OpenStack until Ctrl-C, so that tests need not start their own
	@$(BIN)/local-openstack -dir $(BIN)/openstack

# One package at a time, since some tests break the database or pause a service.
ON_OPENSTACK ?= openstack/... e2e/openstack
test-openstack: $(if $(filter e2e/%,$(ON_OPENSTACK)),$(PROGRAMS))
test-openstack: $(if $(filter openstack/... openstack/realcloud,$(ON_OPENSTACK)),$(SYSTEM) $(DEMO_TOOLS) $(BIN)/real-cloud)
test-openstack: $(OPENSTACK) $(RUNNER) # The provider on the real OpenStack, or some suites as ON_OPENSTACK=openstack/live
	$(call suite,-count=1 -p 1 $(call below,$(ON_OPENSTACK)),$(with_openstack))

# Pages have the size that Nova has by default.
.PHONY: bench-openstack
bench-openstack: $(OPENSTACK) $(SYSTEM) $(DEMO_TOOLS) $(TOOLBIN)/talosctl $(TOOLBIN)/tofu $(OPENSTACK_PROVIDER)
	$(with_openstack) $(if $(with_openstack),-page-size 1000) $(bench) -only openstack -providers $(abspath $(dir $(OPENSTACK_PROVIDER)))
