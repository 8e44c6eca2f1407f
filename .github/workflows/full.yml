---
# `./run test full`, once a week, divided among eight machines.
name: Full
"on":
  schedule:
    - cron: 43 1 * * 6
  workflow_dispatch:
permissions:
  contents: read
jobs:
  shard:
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4, 5, 6, 7, 8]
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    # The lab needs Debian, namespaces, loop devices and cgroups. Its overlays cannot lie on the container's own.
    container:
      image: debian:12
      options: --privileged --init --cgroupns=host
      volumes:
        - /dev:/dev
        - /mnt/ec2-lab:/var/lib/ec2-lab
        - /mnt/primacy-tests:/var/cache/primacy-tests
    steps:
      - name: Install Git, so that the checkout has the releases
        run: apt-get update && apt-get install --yes --no-install-recommends ca-certificates git pipx
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          fetch-depth: 0
          persist-credentials: false
      - name: Install the Python of .python-version, where the user postgres can run it
        env: {UV_PYTHON_INSTALL_DIR: /opt/python, UV_PYTHON_BIN_DIR: /usr/local/bin}
        run: pipx run --spec "uv==$(sed -n 's/^UV_VERSION=//p' run)" uv python install
      - uses: actions/setup-node@a0853c24544627f65ddf259abe73b1d18a591444 # v5.0.0
        with: {node-version: 26, package-manager-cache: false}
      # The checkout belongs to the runner's user, and some tests run Git with another HOME.
      - name: Let Git trust the checkout
        run: git config --system --add safe.directory "$PWD"
      - name: Run the shard, and stop in time to report what is left
        env:
          SHARD: ${{ matrix.shard }}/${{ strategy.job-total }}
        run: ./run test full --shard "$SHARD" --minutes 335
      - name: Show the failures on the run's page
        if: ${{ failure() }}
        run: test ! -e .cache/tests/failures.log || tail -c 500000 .cache/tests/failures.log | sed 's/^/    /' >>"$GITHUB_STEP_SUMMARY"
