---
# All unit and contract tests, once a week, with a report of the lines that none of them runs. There is no threshold.
name: Coverage
"on":
  schedule:
    - cron: 17 3 * * 1
  workflow_dispatch:
permissions:
  contents: read
jobs:
  unit-and-contract-tests:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    # The contract tests need Debian's packages, and namespaces for their servers.
    container:
      image: debian:12
      options: --privileged --init
    steps:
      - name: Install Git, so that the checkout has the releases
        run: apt-get update && apt-get install --yes --no-install-recommends ca-certificates git pipx
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          fetch-depth: 0
          persist-credentials: false
      - name: Install the Python of .python-version, where the user postgres can run it
        run: UV_PYTHON_INSTALL_DIR=/opt/python UV_PYTHON_BIN_DIR=/usr/local/bin pipx run uv python install
      - name: Run the tests
        run: git config --global --add safe.directory "$PWD" && CI=false ./run test coverage
      - name: Show the report on the run's page
        if: ${{ !cancelled() }}
        run: .venv/bin/coverage report --format=markdown >>"$GITHUB_STEP_SUMMARY"
