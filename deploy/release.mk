# Archives, images and the Helm chart. The Makefile includes this file; paths are relative to the root.

# PLATFORMS are those of the archives. dist_pack makes the same archive of a folder in every build of a
# commit.
PLATFORMS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64
DIST      := $(BIN)/dist
dist_pack  = tar --create --directory=$(DIST) --format=ustar --sort=name --owner=0 --group=0 --numeric-owner \
	--mode=u=rwX,go=rX --mtime=@$$(git log -1 --format=%ct)

.PHONY: dist
dist: $(BIN)/ichor # Archives for Linux and macOS with checksums in bin/dist; PLATFORMS=linux/amd64 for one
	@rm -rf $(DIST) && mkdir -p $(DIST)/completion
	@for shell in bash zsh fish; do $(BIN)/ichor completion $$shell >$(DIST)/completion/ichor.$$shell; done
	@for platform in $(PLATFORMS); do \
		name=ichor_$(VERSION)_$${platform/\//_}; \
		printf '  archive %s\n' "$$name"; \
		mkdir $(DIST)/$$name; \
		GOOS=$${platform%/*} GOARCH=$${platform#*/} $(GO) build $(STAMP) -o $(DIST)/$$name/ ./cmd/...; \
		cp -r LICENSE README.md $(DIST)/completion $(DIST)/$$name/; \
		$(dist_pack) $$name | gzip --no-name >$(DIST)/$$name.tar.gz; \
		rm -r $(DIST)/$$name; \
	done
	@rm -r $(DIST)/completion
	@cd $(DIST) && sha256sum *.tar.gz >SHA256SUMS

comma      := ,
IMAGES     := ichor-worker ichor-grpcprovider ichor
IMAGE_ARCH ?= amd64 arm64
# Only clusters with kine need this one, which has a module of its own.
ALL_IMAGES := $(IMAGES) ichor-kine
image_program = $(if $(filter ichor-kine,$(1)),GOWORK=off $(GO) build -C cmd/ichor-kine -ldflags '-s -w -X main.version=$(VERSION)' -o $(2) .,$(GO) build $(STAMP) -o $(2) ./cmd/$(1))
image_description = $(if $(filter ichor,$(1)),Command line of Ichor,Ichor: $(patsubst ichor-%,%,$(1)))

# The time of the commit, not of the build, so that two builds make one image.
.PHONY: image $(ALL_IMAGES:%=image-%)
image: $(ALL_IMAGES:%=image-%) # OCI archives for amd64 and arm64 in bin/image, without a container engine

$(ALL_IMAGES:%=image-%): image-%: $(TOOLBIN)/ichor-image
	@for arch in $(IMAGE_ARCH); do \
		printf '  build   %s\n' "linux-$$arch/$*"; \
		GOOS=linux GOARCH=$$arch $(call image_program,$*,$(abspath $(BIN))/image/linux-$$arch/$*); \
		$(if $(filter ichor-worker,$*),GOWORK=off GOOS=linux GOARCH=$$arch $(GO) build -C tools/etcd-newest -ldflags '-s -w' \
			-o $(CURDIR)/$(BIN)/image/linux-$$arch/etcd .;) \
	done
	@$(TOOLBIN)/ichor-image build --name $* --description '$(call image_description,$*)' \
		--version $(VERSION) --revision "$$(git rev-parse HEAD)" --created "$$(git log -1 --format=%ct)" \
		$(foreach a,$(IMAGE_ARCH),--program linux/$(a)=$(BIN)/image/linux-$(a)/$* \
			$(if $(filter ichor-worker,$*),--tool linux/$(a)=$(BIN)/image/linux-$(a)/etcd$(comma)etcdutl)) --out $(BIN)/image/$*.tar

.PHONY: charts chart-archive
chart-archive: $(TOOLBIN)/helm # Package the Helm chart into bin/charts
	$(TOOLBIN)/helm package deploy/charts/ichor --version $(VERSION) --app-version $(VERSION) --destination $(BIN)/charts

charts: chart-archive $(RUNNER) $(IMAGES:%=$(BIN)/%) $(DEPLOY_TOOLS) # Check the Helm chart by a real kube-apiserver, and package it into bin/charts
	GOWORK=off $(GO) test -C deploy/image -count=1 ./...
	$(call suite,./testsuite/deploy)
