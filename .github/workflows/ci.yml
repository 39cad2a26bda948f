# Every job calls a script that also runs on a developer's machine.
name: CI

"on":
  pull_request:
  push:
    branches: [main]
    tags: ["v*"]
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    if: github.event_name == 'pull_request' || github.event_name == 'push'
    strategy:
      fail-fast: false
      matrix:
        include:  # together, the parts of ./test.sh --all
          - {name: unit, parts: unit simulations}
          - {name: lint, parts: lint load fuzz}
          - {name: features, parts: mqtt features clients packaging faults}
          - {name: backends, parts: main-job backends}
    uses: ./.github/workflows/script.yml
    with:
      name: ${{ matrix.name }}
      command: ./test.sh ${{ matrix.parts }}
      cache: true

  nightly:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    strategy:
      fail-fast: false
      matrix:
        include:
          - {name: address-sanitizer, command: ./test.sh --sanitize}
          - {name: thread-sanitizer, command: ./test.sh --sanitize-threads}
          - {name: new-seeds, command: ./test.sh --long seeds model node history unsettled admission contract}
          - {name: long-parts, command: ./test.sh --long no-database combinations more-backends fuzz-asan}
          - {name: latency, command: ./test.sh --long latency}
          - {name: separate-files, command: ./test.sh --long separate && tools/setup.sh lint && tools/lint.py --afresh}
          - {name: newest-postgresql, command: ./test.sh --long newest}
          - {name: rocketmq-5.4, command: ./test.sh --long rocketmq-5.4}
          - {name: debian-13, command: ./test.sh --all, image: "debian:13"}
          # Only the first tier: apt on Ubuntu offers no Chromium.
          - {name: ubuntu-24.04, command: ./test.sh, image: "ubuntu:24.04"}
          - {name: ubuntu-26.04, command: ./test.sh, image: "ubuntu:26.04"}
          - {name: arm64, command: ./test.sh --all, runner: ubuntu-24.04-arm}
    uses: ./.github/workflows/script.yml
    with:
      name: ${{ matrix.name }}
      command: ${{ matrix.command }}
      image: ${{ matrix.image || 'debian:12' }}
      runner: ${{ matrix.runner || 'ubuntu-24.04' }}

  packages:
    if: startsWith(github.ref, 'refs/tags/')
    needs: test
    uses: ./.github/workflows/script.yml
    with:
      name: packages
      command: >-
        echo 'build --config=lines' >>user.bazelrc &&
        tools/package.sh packages && tools/image.sh --to packages/dunlin-image.tar

  # The release does not wait for arm64, whose files are added to the draft if they pass.
  packages-arm64:
    if: startsWith(github.ref, 'refs/tags/')
    needs: test
    uses: ./.github/workflows/script.yml
    with:
      name: packages-arm64
      runner: ubuntu-24.04-arm
      command: >-
        echo 'build --config=lines' >>user.bazelrc &&
        ./test.sh unit mqtt && tools/package.sh packages &&
        tools/image.sh --to packages/dunlin-image-arm64.tar

  release:
    needs: packages
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with: {name: packages, path: packages}
      - run: helm package k8s/chart --destination packages
      - run: gh release create "$GITHUB_REF_NAME" --draft --notes "See CHANGELOG.md." packages/*
        env:
          GH_TOKEN: ${{ github.token }}

  release-arm64:
    needs: [release, packages-arm64]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with: {name: packages-arm64, path: packages}
      - run: gh release upload "$GITHUB_REF_NAME" packages/*
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
