# Ichor's build. Needs Go, make and git, nothing else: every other program is
# built from a pinned module under tools/. `make help` lists the main targets.

SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
.DELETE_ON_ERROR:
MAKEFLAGS += --no-builtin-rules

# One set of flags for builds, tests and linters, whatever the caller's environment
# holds: the build cache is keyed by them, so a second set would compile every
# dependency twice. Version control stamping is off because it fails in a checkout
# of another user; VERSION carries the commit instead.
export GOFLAGS := -mod=readonly -trimpath -buildvcs=false
# go.work is for the module of this folder; others below it are built without.
export GOWORK :=
export CGO_ENABLED := 0

GO      ?= go
MODULE  := github.com/ichor-project/ichor
BIN     := bin
TOOLBIN := $(BIN)/tools
VERSION ?= $(shell tools/version)

## ---------------------------------------------------------------- commands

# How a command learns its version.
STAMP = -ldflags '-s -w -X $(MODULE)/internal/base/build.stamped=$(VERSION)'

# build-command PACKAGE: Go decides whether the program is out of date. VERBOSE=-v names each package that is compiled.
define build-command
@mkdir -p $(@D)
@printf '%s\n' '  build   $(@F)'
@$(GO) build $(VERBOSE) $(STAMP) -o $@ $(1)
endef

# The commands of a demo and of the suites, and all commands.
SYSTEM   := $(addprefix $(BIN)/,ichor ichor-worker devcloud ichor-demo)
COMMANDS := $(SYSTEM) $(BIN)/ichor-grpcprovider

.PHONY: build lint fmt generate ci clean help FORCE
build: $(COMMANDS) ## Build the commands into bin
FORCE:

$(addprefix $(BIN)/,ichor ichor-worker ichor-grpcprovider): FORCE
	$(call build-command,./cmd/$(@F))

$(BIN)/devcloud: FORCE
	$(call build-command,./testsuite/devcloud/cmd/devcloud)

include tools/tools.mk testsuite/suites.mk testsuite/openstack/openstack.mk tools/deps.mk testsuite/realtalos/real-talos.mk testsuite/demo/demo.mk deploy/release.mk testsuite/realcloud/real-cloud.mk

## ---------------------------------------------------------------- checks

# Packages below bin bring Go files of their own.
sources := $(filter-out bin/,$(wildcard */))

lint_module = GOWORK=off $(CURDIR)/$(TOOLBIN)/golangci-lint run --config $(CURDIR)/.golangci.yml ./...

lint: $(RUNNER) $(LINT_TOOLS) ## Import rules, determinism, format, vet and the usual mistakes
	$(TOOLBIN)/golangci-lint run ./...
	cd deploy/image && $(lint_module)
	cd cmd/ichor-kine && $(lint_module)
	timeout --foreground 30m $(TOOLBIN)/workflowcheck ./workflows/...
	$(TOOLBIN)/actionlint -shellcheck= -pyflakes= .github/workflows/*.yaml
	$(call suite,./testsuite/layers)
	$(call protoc,-check)
	@bad=$$($(TOOLBIN)/gofumpt -l $(sources)); if [[ -n $$bad ]]; then printf 'run make fmt:\n%s\n' "$$bad"; exit 1; fi

# One at a time: two contracts may declare the same names.
PROTOS := $(wildcard internal/externalgrpc/*.proto testsuite/autoscaler/wire/*.proto)
protoc  = for p in $(PROTOS); do $(TOOLBIN)/protoc -plugins $(TOOLBIN) $(1) $$p; done
generate: $(PROTO_TOOLS) ## Generate the Go code of the .proto files
	$(call protoc)

fmt: $(TOOLBIN)/gofumpt ## Format the Go code
	$(TOOLBIN)/gofumpt -l -w $(sources)

ci: ## The gate of continuous integration; .ci/full runs its other suites
	.ci/run

clean: ## Remove everything that was built
	rm -rf $(BIN) .demo

help: # List the targets that a contributor needs; the makefiles have more
	@awk 'BEGIN {FS = ":.*## "} /^[a-z0-9-]+:.*## / {printf "  %-14s %s\n", $$1, $$2}' $(MAKEFILE_LIST)
