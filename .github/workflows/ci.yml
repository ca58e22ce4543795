name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  ci:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    # The acceptance tests install Debian packages and create network namespaces, so they run as root in a privileged
    # Debian container. Its init process reaps the nodes that the tests kill.
    container:
      image: golang:1.27-bookworm
      options: --privileged --init --shm-size=2g
    env:
      GOCACHE: /cache/go-build
      GOMODCACHE: /cache/go-mod
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the upgrade test builds an earlier commit, and the version comes from the tags
      - name: Trust the checkout
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      # A cache entry cannot be updated, so each commit saves a new one and starts from the most recent.
      - uses: actions/cache@v4
        with:
          path: /cache
          key: go-1.27-${{ hashFiles('go.sum') }}-${{ github.sha }}
          restore-keys: go-1.27-${{ hashFiles('go.sum') }}-
      - run: .ci/run
      - name: Keep the histories of failed simulator runs
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: swarm
          path: bin/swarm
          if-no-files-found: ignore
