name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      image: debian:12
      # The lab creates network, mount and PID namespaces. Its overlay mounts cannot be stored on another overlay.
      options: --privileged --init
      volumes: [/tmp]
    steps:
      - name: Install git
        run: apt-get update -qq && apt-get install -qq -y git ca-certificates
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # compatibility tests build the released commits
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - name: Restore the rotation of long tests
        uses: actions/cache@v4
        with:
          path: ~/.local/state/pacekeeper
          key: long-tests-${{ github.run_id }}
          restore-keys: long-tests-
      - name: Run the tests
        run: |
          git config --global --add safe.directory "$PWD"
          .ci/run
