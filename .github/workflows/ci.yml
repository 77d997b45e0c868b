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
    runs-on: ubuntu-26.04
    timeout-minutes: 90
    # `.ci/run` installs Debian's packages as root, and some tests create network namespaces and mounts. An init process
    # must reap the detached peers that tests kill.
    container:
      image: node:26-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          # The tests of upgrades extract earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - name: Let root read the history of the runner's checkout
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - name: Install Python, Java and Maven, which are older in Debian
        run: |
          micromamba create --quiet --yes --prefix /opt/tools --override-channels --channel conda-forge python=3.15 openjdk=25 maven
          echo /opt/tools/bin >> "$GITHUB_PATH"
      - run: .ci/run

  macos:
    runs-on: macos-26
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: npm ci
      - run: npm test

  package:
    runs-on: ubuntu-26.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: npm ci && npm pack && mv shoal-*.tgz shoal.tgz
      - uses: actions/upload-artifact@v7
        with:
          name: package
          path: shoal.tgz

  # The client runs on Windows itself, and its peer in WSL.
  windows-client:
    needs: package
    runs-on: windows-2025
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: actions/download-artifact@v8
        with:
          name: package
      - name: Install the client
        run: npm install --global --prefix client ./shoal.tgz
      - uses: Vampire/setup-wsl@v7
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
