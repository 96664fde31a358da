name: Scheduled tests

on:
  schedule:
    - cron: "17 1 * * *" # --full, every night
    - cron: "17 5 * * 6" # --bulk, every Saturday
  workflow_dispatch:
    inputs:
      suite:
        description: Test suite
        type: choice
        options: [full, bulk]

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        # The bulk suite is divided, because a job may run for only six hours.
        options: >-
          ${{ fromJSON((inputs.suite == 'bulk' || github.event.schedule == '17 5 * * 6')
          && '["--bulk --only slow", "--bulk --only simulation", "--bulk --only lab --only inputs"]'
          || '["--full"]') }}
    runs-on: ubuntu-latest
    timeout-minutes: 360
    container:
      image: debian:12
      # The lab creates network, mount and PID namespaces. Its overlay mounts cannot be stored on another overlay.
      options: --privileged --init
      volumes: [/tmp]
    env:
      PROGRESS: progress-${{ github.run_id }}-${{ strategy.job-index }}-
    steps:
      - name: Install git
        run: apt-get update -qq && apt-get install -qq -y git ca-certificates zstd
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # compatibility tests build the released commits
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - name: Restore the progress of the previous attempt
        uses: actions/cache/restore@v4
        with:
          path: build/unfinished-tests
          key: ${{ env.PROGRESS }}${{ github.run_attempt }}
          restore-keys: ${{ env.PROGRESS }}
      - name: Run the tests
        timeout-minutes: 340
        run: |
          git config --global --add safe.directory "$PWD"
          .ci/run ${{ matrix.options }}
      - name: Save the progress
        if: failure()
        uses: actions/cache/save@v4
        with:
          path: build/unfinished-tests
          key: ${{ env.PROGRESS }}${{ github.run_attempt }}
      - name: Publish the results and durations
        if: always()
        uses: actions/upload-artifact@v4
        with:
          name: results-${{ strategy.job-index }}-${{ github.run_attempt }}
          path: build/test-results
