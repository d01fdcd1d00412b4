# The gate for pull requests; on main, the gate and each part of the full run. testsuite/README.md says what they contain.
name: CI

on:
  pull_request:
  push:
    branches: [main]

permissions:
  contents: read

# A newer commit of a pull request cancels its run. Every commit on main gets a result.
concurrency:
  group: ${{ github.event.pull_request.number || github.sha }}
  cancel-in-progress: true

jobs:
  gate:
    uses: ./.github/workflows/suites.yaml
    with:
      command: .ci/run

  full:
    if: github.event_name == 'push'
    strategy:
      fail-fast: false
      matrix:
        part: [autoscaler, changes, clouds, console, datastore, guides, openstack, openstack-clusters, packaging]
    uses: ./.github/workflows/suites.yaml
    with:
      command: .ci/full ${{ matrix.part }}
