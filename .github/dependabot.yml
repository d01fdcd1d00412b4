# CONTRIBUTING.md, under Dependencies, says which versions belong together. testsuite/ci fails for a module that is missing here.
version: 2

updates:
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
    groups:
      actions:
        patterns: ['*']

  # These share the root's versions, so one pull request changes all of them.
  - package-ecosystem: gomod
    directories:
      - /
      - /tools/aws-cloud-controller-manager
      - /tools/dex
      - /tools/helm
      - /tools/kubernetes
      - /tools/temporal
    schedule:
      interval: weekly
    # The modules of tools name their dependencies as indirect.
    allow:
      - dependency-type: all
    groups:
      product:
        patterns: ['*']
    ignore:
      # A new minor version of Kubernetes or Talos is a feature. tools/kubernetes pins its libraries by replace, which Dependabot leaves alone.
      - dependency-name: k8s.io/*
      - dependency-name: github.com/siderolabs/talos*
        update-types: ['version-update:semver-minor', 'version-update:semver-major']
      # go.work replaces it.
      - dependency-name: github.com/cosi-project/runtime
      # Its tags are no module versions.
      - dependency-name: github.com/dexidp/dex*

  # Before you merge a new kine, compare its table with internal/clients/postgres, and run .ci/full datastore.
  - package-ecosystem: gomod
    directories:
      - /cmd/ichor-kine
      - /tools/kine
      - /tools/kine/etcdserver
    schedule:
      interval: weekly
    groups:
      kine:
        patterns: ['*']

  - package-ecosystem: gomod
    directories:
      - /deploy/image
      - /tools/actionlint
      - /tools/crds
      - /tools/gofumpt
      - /tools/golangci-lint
      - /tools/openstack-provider
      - /tools/opentofu
      - /tools/protoc
      - /tools/workflowcheck
    schedule:
      interval: monthly
    allow:
      - dependency-type: all
    groups:
      tools:
        patterns: ['*']

  # These stand for the versions that Ichor meets, such as the etcd of a Talos. They get security updates only.
  - package-ecosystem: gomod
    directories:
      - /tools/accepted
      - /tools/cluster-autoscaler
      - /tools/coredns
      - /tools/etcd
      - /tools/etcd-newest
      - /tools/talos
      - /tools/talos-newest
      - /tools/talosctl
      - /tools/tctl
    schedule:
      interval: monthly
    open-pull-requests-limit: 0
    groups:
      pinned:
        applies-to: security-updates
        patterns: ['*']
