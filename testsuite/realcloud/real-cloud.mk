# A run in a real cloud account. The Makefile includes this file; paths are relative to the root.

$(BIN)/real-cloud: FORCE
	$(call build-command,./testsuite/realcloud)

systems: $(if $(filter realcloud,$(SUITES)),$(BIN)/real-cloud)
soak: $(if $(filter %/realcloud,$(PACKAGES)),$(BIN)/real-cloud)

# What is missing is reported before anything is built. The default of CLOUD is for the simulated clouds, and does not count.
ifneq ($(filter real-cloud,$(MAKECMDGOALS)),)
real_guide := See docs/guides/first-real-run.md
ifeq ($(origin CLOUD),file)
$(error Name the cloud: make real-cloud CLOUD=cloudscale, CLOUD=aws or CLOUD=openstack. $(real_guide))
else ifeq ($(CLOUD),cloudscale)
real_missing := $(if $(value CLOUDSCALE_API_TOKEN),,CLOUDSCALE_API_TOKEN=…)
else ifeq ($(CLOUD),aws)
real_missing := $(if $(value AWS_PROFILE),,$(foreach v,AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY,$(if $(value $(v)),,$(v)=…))) \
	$(if $(AWS_REGION)$(AWS_DEFAULT_REGION)$(ZONE),,AWS_REGION=…)
else ifeq ($(CLOUD),openstack)
real_missing := $(if $(OS_CLOUD)$(OS_CLIENT_CONFIG_FILE)$(OS_AUTH_URL),,OS_CLIENT_CONFIG_FILE=…/clouds.yaml)
else
$(error CLOUD must be cloudscale, aws or openstack, not "$(CLOUD)". $(real_guide))
endif
ifneq ($(strip $(real_missing)),)
$(error CLOUD=$(CLOUD) needs your account's settings. Run: export $(strip $(real_missing)). $(real_guide))
endif
endif

# Only the command line confirms, not a variable that the shell happens to have.
real_confirmed = $(and $(filter command,$(origin CONFIRM)),$(filter yes,$(CONFIRM)))

# After Ctrl-C make waits for its child. With exec that is the program, not a shell that would end before the clean-up.
.PHONY: real-cloud
real-cloud: $(addprefix $(BIN)/,ichor ichor-worker real-cloud) $(TOOLBIN)/temporal # Test Ichor in your account, which costs money; CLOUD=cloudscale, aws or openstack
	@exec $(BIN)/real-cloud -cloud $(CLOUD) -zone '$(ZONE)' -flavor '$(FLAVOR)' -admin-cidrs '$(ADMIN_CIDRS)' -init '$(INIT)' -only '$(ONLY)' $(if $(real_confirmed),-yes)
