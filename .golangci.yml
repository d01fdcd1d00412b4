# Lint rules. The depguard section is the import table of CONTRIBUTING.md;
# testsuite/layers proves that each of its rules fires and checks the transitive side
# that a linter of single files cannot see.
version: "2"

run:
  # This only ends a hang: with empty caches the linters compile every dependency.
  timeout: 30m
  relative-path-mode: cfg
  allow-parallel-runners: true
  build-tags: [systems]

issues:
  max-issues-per-linter: 0
  max-same-issues: 0

formatters:
  enable:
    - gofumpt
  settings:
    gofumpt:
      module-path: github.com/ichor-project/ichor
  exclusions:
    generated: strict

linters:
  default: none
  enable:
    - asciicheck
    - bidichk
    - bodyclose
    - copyloopvar
    - depguard
    - durationcheck
    - errcheck
    - errorlint
    - forbidigo
    - funlen
    - gocyclo
    - godox
    - gosec
    - govet
    - ineffassign
    - lll
    - makezero
    - misspell
    - nilerr
    - noctx
    - nolintlint
    - revive
    - staticcheck
    - unconvert
    - unused
    - usestdlibvars
    - wastedassign

  settings:
    errcheck:
      exclude-functions:
        # Terminal and HTTP output: a reader that went away is not our failure.
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
        # A body that was read has nothing left to report at close.
        - (io.ReadCloser).Close
        - (net/http.ResponseWriter).Write
    # A function fits on a screen, and its branches in a head.
    funlen:
      lines: 80
      statements: 50
      ignore-comments: true
    gocyclo:
      min-complexity: 21
    lll:
      line-length: 160
      tab-width: 4
    nolintlint:
      require-explanation: true
      require-specific: true
    godox:
      keywords: [TODO, FIXME, HACK, XXX]
    gosec:
      excludes:
        - G104 # errcheck does this
        - G115 # integer conversions: noise on sizes that the spec's limits bound
        - G304 # paths are what the operator names on the command line
        - G703 # the same, by taint analysis
    govet:
      enable:
        - nilness
        - unusedwrite
        - waitgroup
    staticcheck:
      checks:
        - all
        - -ST1000 # revive checks comments
        - -ST1003
        - -ST1016
        - -ST1020
        - -ST1021
        - -ST1022
        - -QF1012 # workflowcheck cannot follow fmt.Fprintf into a writer
    revive:
      rules:
        - name: blank-imports
        - name: context-as-argument
        - name: context-keys-type
        - name: dot-imports
        - name: error-naming
        - name: error-return
        - name: error-strings
        - name: errorf
        - name: exported
          arguments: ["disableStutteringCheck", "sayRepetitiveInsteadOfStutters"]
        - name: increment-decrement
        - name: indent-error-flow
        - name: package-comments
        - name: range
        - name: receiver-naming
        - name: superfluous-else
        - name: time-naming
        - name: unexported-return
        - name: unreachable-code
        - name: unused-parameter
        - name: var-declaration
        - name: var-naming
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^time\.(Now|Since|Until|Sleep|After|AfterFunc|Tick|NewTimer|NewTicker)$
          pkg: ^time$
          msg: "deterministic code: time comes from workflow.Now and workflow.NewTimer, or as an argument"
        - pattern: ^os\..*$
          pkg: ^os$
          msg: "deterministic code: no environment, no files"
        - pattern: ^rand\..*$
          pkg: ^(math/rand|math/rand/v2|crypto/rand)$
          msg: "deterministic code: randomness comes from a side effect, or as an argument"
        - pattern: ^(fmt\.Print|fmt\.Printf|fmt\.Println|print|println)$
          msg: "print: log through workflow.GetLogger, activity.GetLogger or slog; commands write to their writer"
        - pattern: ^(slog|log)\..*$
          pkg: ^(log/slog|log)$
          msg: "deterministic code: workflow.GetLogger keeps quiet during replay"
        - pattern: ^uuid\.New.*$
          msg: "deterministic code: ids come from a side effect, or as an argument"

    depguard:
      rules:
        # Level 0: words that everything shares.
        cluster:
          list-mode: strict
          files: ["${config-path}/internal/model/cluster/**", "!$test"]
          allow: [$gostd, github.com/blang/semver/v4, sigs.k8s.io/yaml, go.yaml.in/yaml/, github.com/ichor-project/ichor/internal/base/remedy$, github.com/ichor-project/ichor/internal/model/cluster$]
        fault:
          list-mode: strict
          files: ["${config-path}/internal/base/fault/**", "!$test"]
          allow: [$gostd, github.com/ichor-project/ichor/internal/base/remedy$]
        build:
          list-mode: strict
          files: ["${config-path}/internal/base/build/**", "${config-path}/internal/base/download/**", "${config-path}/internal/base/phrase/**", "${config-path}/internal/base/remedy/**", "!$test"]
          allow: [$gostd]
        docs:
          list-mode: strict
          files: ["${config-path}/docs/**", "!$test"]
          allow: [$gostd]

        # Level 1: the cloud contract, decisions, secret references.
        secrets:
          list-mode: strict
          files: ["${config-path}/internal/secrets/*.go", "!$test"]
          allow: [$gostd, github.com/ichor-project/ichor/internal/model/cluster$, github.com/ichor-project/ichor/internal/base/fault$]
        plan:
          list-mode: strict
          files: ["${config-path}/internal/model/gitops/**", "${config-path}/internal/model/plan/**", "${config-path}/internal/model/preview/**", "!$test"]
          allow:
            - $gostd
            - github.com/ichor-project/ichor/internal/model/cluster
            - github.com/ichor-project/ichor/internal/base/fault$
            - github.com/ichor-project/ichor/internal/model/plan
            - github.com/ichor-project/ichor/internal/model/catalog$
            - github.com/ichor-project/ichor/internal/model/gitops$
            - github.com/ichor-project/ichor/internal/base/phrase$
            - github.com/ichor-project/ichor/internal/base/remedy$
        access:
          list-mode: strict
          files: ["${config-path}/internal/people/access/**", "!$test"]
          allow:
            - $gostd
            - github.com/ichor-project/ichor/internal/model/cluster
            - github.com/ichor-project/ichor/internal/base/fault$
            - github.com/ichor-project/ichor/internal/base/phrase$
            - github.com/ichor-project/ichor/internal/base/remedy$
        audit:
          list-mode: strict
          files: ["${config-path}/internal/people/audit/**", "!$test"]
          allow:
            - $gostd
            - github.com/ichor-project/ichor/internal/people/access$
            - github.com/ichor-project/ichor/internal/model/cluster
            - github.com/ichor-project/ichor/internal/base/fault$
            - github.com/ichor-project/ichor/internal/base/phrase$
            - github.com/ichor-project/ichor/internal/base/remedy$
            - github.com/ichor-project/ichor/internal/secrets$
        catalog:
          list-mode: strict
          files: ["${config-path}/internal/model/catalog/**", "${config-path}/internal/model/preset/**", "${config-path}/internal/model/program/**", "!$test"]
          allow:
            - $gostd
            - github.com/ichor-project/ichor/internal/model/cluster
            - github.com/ichor-project/ichor/internal/base/phrase$
            - github.com/ichor-project/ichor/internal/base/remedy$
        cloud:
          list-mode: strict
          files: ["${config-path}/internal/cloud/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/ichor-project/ichor/internal/model/cluster
            - github.com/ichor-project/ichor/internal/base/fault$
            - github.com/ichor-project/ichor/internal/base/phrase$
            - github.com/ichor-project/ichor/internal/base/remedy$
            - github.com/ichor-project/ichor/internal/secrets$

        # Level 2: one outside system each; none knows another, none knows Temporal.
        cloud-provider:
          list-mode: lax
          files:
            - "${config-path}/internal/cloud/*/**"
            - "!${config-path}/internal/cloud/cloudtest/**"
            - "!${config-path}/internal/cloud/registry/**"
            - "!$test"
          allow:
            - github.com/ichor-project/ichor/internal/model/catalog$
            - github.com/ichor-project/ichor/internal/cloud$
            - github.com/ichor-project/ichor/internal/cloud/httpcall$
            - github.com/ichor-project/ichor/internal/cloud/inventory$
            - github.com/ichor-project/ichor/internal/cloud/openstack/credentials$
            - github.com/ichor-project/ichor/internal/model/cluster
            - github.com/ichor-project/ichor/internal/base/fault$
            - github.com/ichor-project/ichor/internal/model/plan
            - github.com/ichor-project/ichor/internal/base/phrase$
            - github.com/ichor-project/ichor/internal/base/remedy$
            - github.com/ichor-project/ichor/internal/secrets$
          deny:
            - {pkg: github.com/ichor-project/ichor, desc: "a cloud knows the contract and the levels below it, no other package"}
            - {pkg: go.temporal.io, desc: "only activities and workflows know Temporal"}
            - {pkg: github.com/siderolabs, desc: "a cloud knows nothing of Talos"}
            - {pkg: k8s.io, desc: "a cloud knows nothing of Kubernetes"}
        cloud-registry:
          list-mode: lax
          files: ["${config-path}/internal/cloud/registry/**", "!$test"]
          allow:
            - github.com/ichor-project/ichor/internal/model/catalog$
            - github.com/ichor-project/ichor/internal/cloud
            - github.com/ichor-project/ichor/internal/model/cluster
            - github.com/ichor-project/ichor/internal/base/fault$
            - github.com/ichor-project/ichor/internal/base/settings$
            - github.com/ichor-project/ichor/internal/base/phrase$
            - github.com/ichor-project/ichor/internal/base/remedy$
            - github.com/ichor-project/ichor/internal/secrets$
          deny:
            - {pkg: github.com/ichor-project/ichor, desc: "the registry knows the clouds and the levels below them"}
            - {pkg: go.temporal.io, desc: "only activities and workflows know Temporal"}
        cloud-cloudtest:
          list-mode: lax
          files: ["${config-path}/internal/cloud/cloudtest/**", "!$test"]
          allow: &below
            - github.com/ichor-project/ichor/internal/model/catalog$
            - github.com/ichor-project/ichor/internal/cloud$
            - github.com/ichor-project/ichor/internal/model/cluster
            - github.com/ichor-project/ichor/internal/model/gatecel$
            - github.com/ichor-project/ichor/internal/base/download$
            - github.com/ichor-project/ichor/internal/base/fault$
            - github.com/ichor-project/ichor/internal/model/plan
            - github.com/ichor-project/ichor/internal/model/program$
            - github.com/ichor-project/ichor/internal/model/gitops$
            - github.com/ichor-project/ichor/internal/base/phrase$
            - github.com/ichor-project/ichor/internal/base/remedy$
            - github.com/ichor-project/ichor/internal/secrets$
          deny:
            - {pkg: github.com/ichor-project/ichor, desc: "the conformance suite judges any cloud, so it knows none"}
        talos:
          list-mode: lax
          files: ["${config-path}/internal/clients/talos/**", "!$test"]
          allow:
            - github.com/ichor-project/ichor/internal/base/fault$
            - github.com/ichor-project/ichor/internal/base/remedy$
            - github.com/ichor-project/ichor/internal/clients/talos/
            - github.com/ichor-project/ichor/internal/model/catalog$
            - github.com/ichor-project/ichor/internal/model/cluster
            - github.com/ichor-project/ichor/internal/model/plan
            - github.com/ichor-project/ichor/internal/model/program$
            - github.com/ichor-project/ichor/internal/secrets$
          deny: &outside
            - {pkg: github.com/ichor-project/ichor, desc: "packages of one level do not know each other; worker wires them together"}
            - {pkg: go.temporal.io, desc: "only activities and workflows know Temporal"}
            - {pkg: github.com/aws/aws-sdk-go-v2, desc: "cloud SDKs stay in internal/cloud/NAME"}
            - {pkg: github.com/cloudscale-ch, desc: "cloud SDKs stay in internal/cloud/NAME"}
            - {pkg: github.com/gophercloud, desc: "cloud SDKs stay in internal/cloud/NAME"}
        signin:
          list-mode: strict
          files: ["${config-path}/internal/people/signin/**", "!$test"]
          allow:
            - $gostd
            - github.com/coreos/go-oidc/v3/oidc
            - github.com/go-jose/go-jose/v4
            - golang.org/x/oauth2
            - github.com/ichor-project/ichor/internal/people/access$
            - github.com/ichor-project/ichor/internal/people/audit$
            - github.com/ichor-project/ichor/internal/model/cluster
            - github.com/ichor-project/ichor/internal/base/fault$
            - github.com/ichor-project/ichor/internal/base/phrase$
            - github.com/ichor-project/ichor/internal/base/remedy$
            - github.com/ichor-project/ichor/internal/secrets$
        kube:
          list-mode: lax
          files: ["${config-path}/internal/clients/kube/**", "!$test"]
          allow: *below
          deny: *outside
        helm:
          list-mode: lax
          files: ["${config-path}/internal/clients/helm/**", "!$test"]
          allow:
            - github.com/ichor-project/ichor/internal/model/cluster
            - github.com/ichor-project/ichor/internal/base/fault$
            - github.com/ichor-project/ichor/internal/clients/kube$
            - github.com/ichor-project/ichor/internal/base/phrase$
            - github.com/ichor-project/ichor/internal/base/remedy$
            - github.com/ichor-project/ichor/internal/secrets$
          deny: *outside
        gitsource:
          list-mode: lax
          files:
            - "${config-path}/internal/clients/etcd/**"
            - "${config-path}/internal/clients/postgres/**"
            - "${config-path}/internal/clients/gitsource/**"
            - "${config-path}/internal/clients/chart/**"
            - "!$test"
          allow: *below
          deny: *outside
        sqlite:
          list-mode: lax
          files: ["${config-path}/internal/clients/sqlite/**", "${config-path}/internal/clients/replica/**", "!$test"]
          allow:
            - github.com/aws/aws-sdk-go-v2/aws
            - github.com/aws/aws-sdk-go-v2/feature/s3
            - github.com/aws/aws-sdk-go-v2/service/s3
            - github.com/ichor-project/ichor/internal/model/cluster
            - github.com/ichor-project/ichor/internal/base/fault$
            - github.com/ichor-project/ichor/internal/clients/replica$
            - github.com/ichor-project/ichor/internal/secrets$
          deny: *outside
        check:
          list-mode: lax
          files: ["${config-path}/internal/specs/check/**", "${config-path}/internal/model/gatecel/**", "!$test"]
          allow: *below
          deny: *outside
        compare:
          list-mode: lax
          files: ["${config-path}/internal/specs/compare/**", "${config-path}/internal/specs/specfile/**", "!$test"]
          allow:
            - github.com/ichor-project/ichor/internal/model/catalog$
            - github.com/ichor-project/ichor/internal/specs/check$
            - github.com/ichor-project/ichor/internal/model/cluster
            - github.com/ichor-project/ichor/internal/base/download$
            - github.com/ichor-project/ichor/internal/base/fault$
            - github.com/ichor-project/ichor/internal/model/plan
            - github.com/ichor-project/ichor/internal/model/preset$
            - github.com/ichor-project/ichor/internal/model/preview$
            - github.com/ichor-project/ichor/internal/model/gitops$
            - github.com/ichor-project/ichor/internal/base/phrase$
            - github.com/ichor-project/ichor/internal/base/remedy$
            - github.com/ichor-project/ichor/internal/secrets$
            - github.com/ichor-project/ichor/internal/clients/talos
          deny: *outside
        credentials:
          list-mode: lax
          files: ["${config-path}/internal/people/credentials/**", "!$test"]
          allow:
            - github.com/ichor-project/ichor/internal/model/cluster
            - github.com/ichor-project/ichor/internal/base/fault$
            - github.com/ichor-project/ichor/internal/model/plan
            - github.com/ichor-project/ichor/internal/base/phrase$
            - github.com/ichor-project/ichor/internal/base/remedy$
            - github.com/ichor-project/ichor/internal/secrets$
            - github.com/ichor-project/ichor/internal/secrets/store$
            - github.com/ichor-project/ichor/internal/clients/talos
          deny: *outside
        importer:
          list-mode: lax
          files: ["${config-path}/internal/specs/importer/**", "!$test"]
          allow:
            - github.com/ichor-project/ichor/internal/model/catalog$
            - github.com/ichor-project/ichor/internal/specs/check$
            - github.com/ichor-project/ichor/internal/model/cluster
            - github.com/ichor-project/ichor/internal/specs/compare$
            - github.com/ichor-project/ichor/internal/base/fault$
            - github.com/ichor-project/ichor/internal/clients/kube$
            - github.com/ichor-project/ichor/internal/model/plan
            - github.com/ichor-project/ichor/internal/base/phrase$
            - github.com/ichor-project/ichor/internal/base/remedy$
            - github.com/ichor-project/ichor/internal/secrets$
            - github.com/ichor-project/ichor/internal/specs/specfile$
            - github.com/ichor-project/ichor/internal/clients/talos
          deny: *outside
        secrets-backends:
          list-mode: lax
          files: ["${config-path}/internal/secrets/*/**", "!$test"]
          allow: *below
          deny:
            - {pkg: github.com/ichor-project/ichor, desc: "packages of one level do not know each other; worker wires them together"}
            - {pkg: go.temporal.io, desc: "only activities and workflows know Temporal"}
            - {pkg: github.com/aws/aws-sdk-go-v2/service/ec2, desc: "of the SDK the store needs what object storage needs"}
            - {pkg: github.com/aws/aws-sdk-go-v2/service/ebs, desc: "of the SDK the store needs what object storage needs"}
            - {pkg: github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing, desc: "of the SDK the store needs what object storage needs"}
            - {pkg: github.com/cloudscale-ch, desc: "cloud SDKs stay in internal/cloud/NAME"}
            - {pkg: github.com/gophercloud, desc: "cloud SDKs stay in internal/cloud/NAME"}
        codec-telemetry:
          list-mode: lax
          files: ["${config-path}/internal/process/codec/**", "${config-path}/internal/process/connect/**", "${config-path}/internal/process/owner/**", "${config-path}/internal/base/settings/**", "${config-path}/internal/process/telemetry/**", "!$test"]
          allow:
            - github.com/ichor-project/ichor/internal/base/fault$
            - github.com/ichor-project/ichor/internal/base/phrase$
            - github.com/ichor-project/ichor/internal/base/remedy$
            - github.com/ichor-project/ichor/internal/process/owner$
            - github.com/ichor-project/ichor/internal/secrets$
          deny:
            - {pkg: github.com/ichor-project/ichor, desc: "plumbing of a command: knows error kinds and secret values only"}
            - {pkg: github.com/cloudscale-ch, desc: "cloud SDKs stay in internal/cloud/NAME"}
            - {pkg: github.com/gophercloud, desc: "cloud SDKs stay in internal/cloud/NAME"}
            - {pkg: k8s.io, desc: "Kubernetes stays in internal/clients/kube"}
            - {pkg: github.com/siderolabs, desc: "Talos stays in internal/clients/talos"}
        installation:
          list-mode: lax
          files: ["${config-path}/internal/process/installation/**", "!$test"]
          allow:
            - github.com/ichor-project/ichor/internal/base/build$
            - github.com/ichor-project/ichor/internal/process/connect$
            - github.com/ichor-project/ichor/internal/base/fault$
            - github.com/ichor-project/ichor/internal/base/phrase$
            - github.com/ichor-project/ichor/internal/base/remedy$
            - github.com/ichor-project/ichor/internal/secrets/store$
          deny:
            - {pkg: github.com/ichor-project/ichor, desc: "plumbing of a command: asks Temporal whether a store is in use, and opens one"}
            - {pkg: github.com/aws/aws-sdk-go-v2, desc: "cloud SDKs stay in internal/cloud/NAME"}
            - {pkg: github.com/cloudscale-ch, desc: "cloud SDKs stay in internal/cloud/NAME"}
            - {pkg: github.com/gophercloud, desc: "cloud SDKs stay in internal/cloud/NAME"}
            - {pkg: k8s.io, desc: "Kubernetes stays in internal/clients/kube"}
            - {pkg: github.com/siderolabs, desc: "Talos stays in internal/clients/talos"}
        local:
          list-mode: strict
          files: ["${config-path}/internal/process/local/**", "!$test"]
          allow:
            - $gostd
            - go.temporal.io/
            - github.com/blang/semver/v4
            - golang.org/x/sys/unix
            - github.com/ichor-project/ichor/internal/process/owner$
            - github.com/ichor-project/ichor/internal/base/download$
            - github.com/ichor-project/ichor/internal/base/fault$
            - github.com/ichor-project/ichor/internal/model/catalog$
            - github.com/ichor-project/ichor/internal/base/phrase$
            - github.com/ichor-project/ichor/internal/base/remedy$
        externalgrpc:
          list-mode: lax
          files: ["${config-path}/internal/externalgrpc/**", "!$test"]
          deny:
            - {pkg: github.com/ichor-project/ichor, desc: "the wire format knows nothing of Ichor"}
            - {pkg: go.temporal.io, desc: "only activities and workflows know Temporal"}
        activities:
          list-mode: strict
          files: ["${config-path}/activities/**", "!$test"]
          allow:
            - $gostd
            - go.temporal.io/
            - github.com/ichor-project/ichor/activities
            - github.com/ichor-project/ichor/internal/model/catalog$
            - github.com/ichor-project/ichor/internal/cloud$
            - github.com/ichor-project/ichor/internal/model/cluster
            - github.com/ichor-project/ichor/internal/base/fault$
            - github.com/ichor-project/ichor/internal/model/plan
            - github.com/ichor-project/ichor/internal/model/preset$
            - github.com/ichor-project/ichor/internal/model/preview$
            - github.com/ichor-project/ichor/internal/model/gitops$
            - github.com/ichor-project/ichor/internal/base/phrase$
            - github.com/ichor-project/ichor/internal/base/remedy$
            - github.com/ichor-project/ichor/internal/secrets$
        activities-wire:
          list-mode: lax
          files: ["${config-path}/activities/wire/**", "!$test"]
          deny:
            - {pkg: github.com/ichor-project/ichor/activities, desc: "commands read these types, and link no activity"}
            - {pkg: go.temporal.io, desc: "these types know nothing of Temporal"}

        # Level 3: decide and wait.
        workflows:
          list-mode: strict
          files: ["${config-path}/workflows/**", "!$test"]
          allow:
            - $gostd
            - go.temporal.io/
            - github.com/ichor-project/ichor/activities
            - github.com/ichor-project/ichor/internal/cloud$
            - github.com/ichor-project/ichor/internal/model/cluster
            - github.com/ichor-project/ichor/internal/base/fault$
            - github.com/ichor-project/ichor/internal/model/plan
            - github.com/ichor-project/ichor/internal/model/catalog$
            - github.com/ichor-project/ichor/internal/model/gitops$
            - github.com/ichor-project/ichor/internal/base/phrase$
            - github.com/ichor-project/ichor/internal/base/remedy$
            - github.com/ichor-project/ichor/workflows/

        # Level 4: the commands. worker wires everything, so it needs no rule of its own.
        ops:
          list-mode: lax
          files: ["${config-path}/internal/service/ops/**", "!$test"]
          allow:
            - github.com/ichor-project/ichor/internal/cloud$
            - github.com/ichor-project/ichor/internal/model/cluster
            - github.com/ichor-project/ichor/internal/process/codec$
            - github.com/ichor-project/ichor/internal/process/connect$
            - github.com/ichor-project/ichor/internal/base/fault$
            - github.com/ichor-project/ichor/internal/process/installation$
            - github.com/ichor-project/ichor/internal/model/plan
            - github.com/ichor-project/ichor/internal/model/preview$
            - github.com/ichor-project/ichor/internal/model/catalog$
            - github.com/ichor-project/ichor/internal/model/gitops$
            - github.com/ichor-project/ichor/internal/service/ops/
            - github.com/ichor-project/ichor/internal/base/phrase$
            - github.com/ichor-project/ichor/internal/base/remedy$
            - github.com/ichor-project/ichor/internal/secrets/store$
            - github.com/ichor-project/ichor/workflows/api$
          deny:
            - {pkg: github.com/ichor-project/ichor, desc: "operations talk to workflows and the store"}
            - {pkg: github.com/spf13, desc: "flags belong to starter"}
            - {pkg: golang.org/x/term, desc: "the terminal belongs to starter"}
            - {pkg: os/user, desc: "the author of a request is its Caller"}
        inspect:
          list-mode: lax
          files: ["${config-path}/internal/service/inspect/**", "!$test"]
          allow:
            - github.com/ichor-project/ichor/internal/model/cluster
            - github.com/ichor-project/ichor/internal/secrets$
            - github.com/ichor-project/ichor/internal/secrets/store$
            - github.com/ichor-project/ichor/internal/clients/kube$
            - github.com/ichor-project/ichor/internal/clients/talos
          deny: *outside
        remote:
          list-mode: strict
          files: ["${config-path}/internal/service/remote/**", "!$test"]
          allow:
            - $gostd
            - github.com/ichor-project/ichor/internal/people/access$
            - github.com/ichor-project/ichor/internal/people/audit$
            - github.com/ichor-project/ichor/internal/base/build$
            - github.com/ichor-project/ichor/internal/model/cluster
            - github.com/ichor-project/ichor/internal/people/credentials$
            - github.com/ichor-project/ichor/internal/base/fault$
            - github.com/ichor-project/ichor/internal/service/ops
            - github.com/ichor-project/ichor/internal/base/phrase$
            - github.com/ichor-project/ichor/internal/base/remedy$
        server:
          list-mode: lax
          files: ["${config-path}/internal/service/server/**", "!$test"]
          allow:
            - github.com/ichor-project/ichor/internal/people/access$
            - github.com/ichor-project/ichor/internal/people/audit$
            - github.com/ichor-project/ichor/internal/base/build$
            - github.com/ichor-project/ichor/internal/model/cluster
            - github.com/ichor-project/ichor/internal/process/connect$
            - github.com/ichor-project/ichor/internal/people/credentials$
            - github.com/ichor-project/ichor/internal/base/fault$
            - github.com/ichor-project/ichor/internal/service/ops
            - github.com/ichor-project/ichor/internal/model/plan
            - github.com/ichor-project/ichor/internal/model/preview$
            - github.com/ichor-project/ichor/internal/model/gitops$
            - github.com/ichor-project/ichor/internal/base/phrase$
            - github.com/ichor-project/ichor/internal/base/remedy$
            - github.com/ichor-project/ichor/internal/service/remote$
            - github.com/ichor-project/ichor/internal/secrets$
            - github.com/ichor-project/ichor/internal/secrets/store$
            - github.com/ichor-project/ichor/internal/service/server/
            - github.com/ichor-project/ichor/internal/people/signin$
            - github.com/ichor-project/ichor/workflows/api$
          deny:
            - {pkg: github.com/ichor-project/ichor, desc: "the server decides who may call operations, and has no logic of its own"}
            - {pkg: github.com/spf13, desc: "flags belong to starter"}
        starter:
          list-mode: lax
          files: ["${config-path}/starter/**", "!$test"]
          allow:
            - github.com/ichor-project/ichor/internal/cloud$
          deny: &no-cloud
            - {pkg: github.com/ichor-project/ichor/activities, desc: "commands talk to workflows, not to activities"}
            - {pkg: github.com/ichor-project/ichor/worker, desc: "a command is not imported"}
            - {pkg: github.com/ichor-project/ichor/internal/cloud, desc: "the command line holds no cloud credentials and calls no cloud"}
            - {pkg: github.com/ichor-project/ichor/internal/clients/kube, desc: "the command line asks workflows, not clusters"}
            - {pkg: github.com/ichor-project/ichor/internal/externalgrpc, desc: "belongs to grpcprovider"}
            - {pkg: github.com/aws/aws-sdk-go-v2, desc: "no cloud SDK in the command line"}
            - {pkg: github.com/cloudscale-ch, desc: "no cloud SDK in the command line"}
            - {pkg: github.com/gophercloud, desc: "no cloud SDK in the command line"}
        grpcprovider:
          list-mode: lax
          files:
            - "${config-path}/grpcprovider/**"
            # What the command wires together, a file per outside system.
            - "!${config-path}/grpcprovider/main.go"
            - "!${config-path}/grpcprovider/clouds.go"
            - "!${config-path}/grpcprovider/start.go"
            - "!${config-path}/grpcprovider/standalone/**"
            - "!$test"
          allow:
            - github.com/ichor-project/ichor/grpcprovider/
            - github.com/ichor-project/ichor/internal/model/catalog$
            - github.com/ichor-project/ichor/internal/cloud$
            - github.com/ichor-project/ichor/internal/model/cluster
            - github.com/ichor-project/ichor/internal/process/codec$
            - github.com/ichor-project/ichor/internal/externalgrpc
            - github.com/ichor-project/ichor/internal/base/fault$
            - github.com/ichor-project/ichor/internal/model/plan
            - github.com/ichor-project/ichor/internal/base/phrase$
            - github.com/ichor-project/ichor/internal/base/remedy$
            - github.com/ichor-project/ichor/internal/secrets$
            - github.com/ichor-project/ichor/internal/base/settings$
            - github.com/ichor-project/ichor/internal/process/owner$
            - github.com/ichor-project/ichor/internal/process/telemetry$
            - github.com/ichor-project/ichor/workflows/api$
            - k8s.io/api
            - k8s.io/apimachinery
          deny: &provider
            - {pkg: github.com/ichor-project/ichor, desc: "the autoscaler's server translates; only its main wires a cloud in"}
            - {pkg: k8s.io, desc: "the autoscaler's server needs the Node type, not a client"}
            - {pkg: github.com/siderolabs, desc: "the autoscaler's server knows nothing of Talos"}
            - {pkg: github.com/aws/aws-sdk-go-v2, desc: "cloud SDKs stay in internal/cloud/NAME"}
            - {pkg: github.com/cloudscale-ch, desc: "cloud SDKs stay in internal/cloud/NAME"}
            - {pkg: github.com/gophercloud, desc: "cloud SDKs stay in internal/cloud/NAME"}
        grpcprovider-standalone:
          list-mode: lax
          files: ["${config-path}/grpcprovider/standalone/**", "!$test"]
          allow:
            - github.com/ichor-project/ichor/activities/wire$
            - github.com/ichor-project/ichor/internal/model/catalog$
            - github.com/ichor-project/ichor/internal/model/cluster
            - github.com/ichor-project/ichor/internal/process/connect$
            - github.com/ichor-project/ichor/internal/base/fault$
            - github.com/ichor-project/ichor/internal/base/phrase$
            - github.com/ichor-project/ichor/internal/base/remedy$
            - github.com/ichor-project/ichor/internal/secrets
            - github.com/ichor-project/ichor/workflows/api$
          deny: *provider

        cmd:
          list-mode: strict
          files: ["${config-path}/cmd/**", "!${config-path}/cmd/ichor-kine/**", "!$test"]
          allow:
            - github.com/ichor-project/ichor/grpcprovider$
            - github.com/ichor-project/ichor/starter$
            - github.com/ichor-project/ichor/worker$
        # A module of its own, which runs on control planes and imports only the replica and the remedies of Ichor.
        ichor-kine:
          list-mode: strict
          files: ["${config-path}/cmd/ichor-kine/**", "!$test"]
          allow:
            - $gostd
            - github.com/benbjohnson/litestream$
            - github.com/ichor-project/ichor/internal/base/remedy$
            - github.com/ichor-project/ichor/internal/clients/replica$
            - github.com/jackc/pgx/v5
            - github.com/k3s-io/kine/pkg/
            - github.com/sirupsen/logrus
            - github.com/superfly/ltx
            - go.etcd.io/etcd/api/v3
            - google.golang.org/grpc
            - modernc.org/sqlite

        # Level 5 is above everything: no product code knows the test suite or a fake.
        no-simulation:
          list-mode: lax
          files:
            - "!${config-path}/testsuite/**"
            - "!${config-path}/internal/cloud/cloudtest/**"
            - "!$test"
          deny:
            - {pkg: github.com/ichor-project/ichor/testsuite, desc: "product code holds no simulation"}
            - {pkg: testing, desc: "product code holds no test hooks"}
            - {pkg: github.com/johannesboyne/gofakes3, desc: "product code holds no simulation"}
            - {pkg: go.temporal.io/sdk/testsuite, desc: "product code holds no test hooks"}
        outdated:
          list-mode: lax
          files: ["$all"]
          deny:
            - {pkg: io/ioutil, desc: "use io and os"}
            - {pkg: math/rand$, desc: "use math/rand/v2"}
            - {pkg: github.com/pkg/errors, desc: "use errors and fmt"}
            - {pkg: gopkg.in/yaml, desc: "use sigs.k8s.io/yaml or go.yaml.in/yaml"}

  exclusions:
    generated: strict
    warn-unused: false
    rules:
      # Determinism binds workflows and the pure decisions they call.
      - path-except: ^(workflows|internal/model/(gitops|plan|preview))/
        text: "deterministic code"
        linters: [forbidigo]
      - path: _test\.go$
        linters: [forbidigo, gosec, noctx, bodyclose]
      # A table of cases makes a test long, not hard to read.
      - path: _test\.go$
        linters: [funlen, gocyclo]
      # Raw strings cannot be broken: their first line, and those that are no indented code.
      - source: '`'
        linters: [lll]
      - source: '^[ <{]'
        linters: [lll]
      # The suite runs programs, binds loopback and builds weak keys on purpose.
      - path: ^(testsuite|internal/cloud/cloudtest)/
        linters: [forbidigo, gosec, noctx]
      # The stand-in serves what old clients still read.
      - path: ^testsuite/(devcloud/talosnode/|lives/world/config\.go)
        text: SA1019
        linters: [staticcheck]
      # Configs of the contract v1.13 have these settings in their older form.
      - path: ^internal/clients/talos/machineconfig/machine_settings\.go$
        text: SA1019
        linters: [staticcheck]
      # A command's main may print.
      - path: ^(starter|worker|grpcprovider)/main\.go$
        text: "print: log through"
        linters: [forbidigo]
