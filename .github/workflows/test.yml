---
# Lint and unit tests, as an ordinary user. The tests on hosts need root and a virtual machine: see .ci/run.
name: Test
"on":
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
jobs:
  lint-and-unit-tests:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - uses: actions/setup-python@e797f83bcb11b83ae66e0230d6156d7c80228e7c # v6.0.0
        with: {python-version-file: .python-version}
      - name: Install the versions of requirements.lock
        run: ./run setup
      # With CI=true, the few unit tests that need root would fail the run.
      - name: Lint, and run the unit tests and a short simulation
        run: CI=false ./run test quick
