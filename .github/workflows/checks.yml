# The long checks of `make checks`, except those that need files of other projects. tests/testutil/lint checks that none is missing.
name: Long checks

on:
  schedule:
    - cron: "41 1 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  check:
    name: ${{ matrix.check }}
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ matrix.minutes }}
    # Checks mount small disks and create network namespaces.
    container:
      image: golang:1.26-bookworm
      options: --privileged --init
    strategy:
      fail-fast: false
      max-parallel: 8
      matrix:
        include:
          - { check: acl-diff, minutes: 75 }
          - { check: alerts, minutes: 30 }
          - { check: archive, minutes: 90 }
          - { check: arm64, minutes: 120 }
          - { check: arrays, minutes: 30 }
          - { check: chaos, minutes: 135 }
          - { check: chaos-shards, minutes: 60 }
          - { check: clients, minutes: 30 }
          - { check: clients-cluster, minutes: 30 }
          - { check: clients-connections, minutes: 30 }
          - { check: clients-shards, minutes: 45 }
          - { check: console, minutes: 45 }
          - { check: crash, minutes: 135 }
          - { check: crash-clone, minutes: 135 }
          - { check: diff, minutes: 75 }
          - { check: disk, minutes: 255 }
          - { check: faults, minutes: 355 }
          - { check: fuzz-smoke, minutes: 45 }
          - { check: install-test, minutes: 30 }
          - { check: io-threads, minutes: 60 }
          - { check: json-model, minutes: 75 }
          - { check: large-values, minutes: 45 }
          - { check: large-modules, minutes: 75 }
          - { check: live, minutes: 135 }
          - { check: lua-compiled, minutes: 120 }
          - { check: lua-conformance, minutes: 30 }
          - { check: lua-diff, minutes: 355 }
          - { check: lua-hostile, minutes: 30 }
          - { check: lua-poisoned, minutes: 75 }
          - { check: library-graphs, minutes: 75 }
          - { check: metamorphic, minutes: 135 }
          - { check: models, minutes: 105 }
          - { check: monkey, minutes: 75 }
          - { check: monkey-race, minutes: 75 }
          - { check: mutations, minutes: 135 }
          - { check: scaling, minutes: 135 }
          - { check: partitions, minutes: 90 }
          - { check: patterns, minutes: 90 }
          - { check: patterns-models, minutes: 75 }
          - { check: race, minutes: 60 }
          - { check: reload, minutes: 135 }
          - { check: replication, minutes: 45 }
          - { check: restart-memory, minutes: 35 }
          - { check: rollback, minutes: 75 }
          - { check: script-kill, minutes: 35 }
          - { check: script-memory, minutes: 35 }
          - { check: search-model, minutes: 75 }
          - { check: serial, minutes: 195 }
          - { check: shard-topology, minutes: 30 }
          - { check: simulate, minutes: 255 }
          - { check: simulate-servers, minutes: 45 }
          - { check: simulate-shards, minutes: 45 }
          - { check: soak, minutes: 135 }
          - { check: topology-traffic, minutes: 30 }
          - { check: triggers, minutes: 75 }
          - { check: upgrade, minutes: 60 }
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # make upgrade builds the last release
          persist-credentials: false
      - uses: ./.github/actions/setup
      - name: Install dependencies
        env:
          DEBIAN_FRONTEND: noninteractive
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends prometheus qemu-user python3-pip python3-venv
          .ci/install
      - run: make ${{ matrix.check }}
