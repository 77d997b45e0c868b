name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  linux:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    # `.ci/run` installs Debian's packages as root, and some tests create network namespaces and mounts. An init process
    # must reap the detached peers that tests kill.
    container:
      image: node:26-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          # The tests of upgrades extract earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - name: Let root read the history of the runner's checkout
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - name: Install Python's venv
        run: apt-get update -qq && apt-get install -qq --no-install-recommends python3-venv
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: .ci/run

  macos:
    runs-on: macos-15
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: npm ci
      - run: npm test

  package:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: npm ci && npm pack && mv shoal-*.tgz shoal.tgz
      - uses: actions/upload-artifact@v4
        with:
          name: package
          path: shoal.tgz

  # The client runs on Windows itself, and its peer in WSL.
  windows-client:
    needs: package
    runs-on: windows-2025
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: actions/download-artifact@v5
        with:
          name: package
      - name: Install the client
        run: npm install --global --prefix client ./shoal.tgz
      - uses: Vampire/setup-wsl@v6
        with:
          distribution: Ubuntu-24.04
          additional-packages: npm
      - name: Keep WSL running between steps
        run: Start-Process wsl -ArgumentList 'sleep', 'infinity'
      - name: Start a peer, and invite the client
        shell: wsl-bash {0}
        run: |
          npm install --prefix /opt/peer node@26 ./shoal.tgz
          export PATH="/opt/peer/node_modules/.bin:$PATH"
          shoal up --dir /opt/peer --listen 0.0.0.0
          (cd /opt/peer && shoal invite --address 127.0.0.1:4001 --json) > invitation.json
      - name: Check the client
        run: node scripts/test/check-client.ts (Get-Content -Raw invitation.json | ConvertFrom-Json).code client/node_modules/shoal
