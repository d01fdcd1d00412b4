# Runs one command of .ci on a machine of its own.
name: Suites

on:
  workflow_call:
    inputs:
      command:
        required: true
        type: string

permissions:
  contents: read

jobs:
  suites:
    name: ${{ inputs.command }}
    runs-on: ubuntu-24.04
    # The suites need Debian's packages, and create namespaces. --init reaps the processes whose parents they kill.
    container:
      image: golang:1.26-bookworm
      options: --privileged --init
      volumes:
        - /usr/local/lib/android:/unused/android
        - /usr/share/dotnet:/unused/dotnet
    # With empty caches, compiling takes longer than the tests.
    timeout-minutes: 120
    env:
      # go.mod may name a newer patch than the image has.
      GOTOOLCHAIN: auto
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          # The programs of released commits are built from the history.
          fetch-depth: 0
          persist-credentials: false
      # Modules, caches and programs need more than the 14 GB that GitHub guarantees. The checkout belongs to the runner's user.
      - id: prepare
        name: Prepare the machine
        run: |
          find /unused -mindepth 2 -delete
          apt-get update
          apt-get install --yes --no-install-recommends zstd
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          echo "go=$(go env GOVERSION)" >>"$GITHUB_OUTPUT"
      # With micromamba, Temporal and Kubernetes are downloaded instead of compiled.
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
      # All jobs share one cache, since a repository may keep 10 GB. The gate on main writes it.
      - id: cache
        uses: actions/cache/restore@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: ~/.cache/go-build
          key: ${{ steps.prepare.outputs.go }}-${{ hashFiles('go.sum', 'tools/*/go.sum') }}
      - name: Keep Go from deleting the restored entries that are older than five days
        run: mkdir -p ~/.cache/go-build && date +%s >~/.cache/go-build/trim.txt
      - name: Run the suites
        env:
          COMMAND: ${{ inputs.command }}
        run: $COMMAND
      - if: github.event_name == 'push' && inputs.command == '.ci/run' && steps.cache.outputs.cache-hit != 'true'
        uses: actions/cache/save@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: ~/.cache/go-build
          key: ${{ steps.cache.outputs.cache-primary-key }}
