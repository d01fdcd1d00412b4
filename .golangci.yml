# Lint rules. Those for imports are in testsuite/layers/table_test.go.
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
      # The harness of the stories is test code, too. It exports names only because they are several packages.
      - path: ^testsuite/lives/[^/]+\.go$
        linters: [funlen, gocyclo, bodyclose]
      - path: ^testsuite/lives/[^/]+\.go$
        text: "should have comment"
        linters: [revive]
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
