# Runs one command as root in a container, and keeps its logs and packages.
name: Script

"on":
  workflow_call:
    inputs:
      name: {type: string, required: true}
      command: {type: string, required: true}
      image: {type: string, default: "debian:12"}
      runner: {type: string, default: ubuntu-24.04}
      cache: {type: boolean, default: false}

jobs:
  run:
    name: ${{ inputs.name }}
    runs-on: ${{ inputs.runner }}
    container:
      image: ${{ inputs.image }}
      # The tests make network namespaces and loop devices, and servers leave orphans to reap.
      options: --privileged --init --shm-size=1g
    env:
      DUNLIN_CACHE_GB: "2"
      SETUP_TOOLCHAINS: install  # each script installs the toolchains that it needs
    steps:
      - run: |
          apt-get update
          apt-get install -y --no-install-recommends bzip2 ca-certificates git zstd
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v7
        with: {fetch-depth: 0}  # the linters and tests compare with the last release
      - if: inputs.cache
        uses: actions/cache@v6
        with:
          path: ~/.cache/dunlin
          key: ${{ inputs.name }}-${{ github.sha }}
          restore-keys: ${{ inputs.name }}-
      - uses: mamba-org/setup-micromamba@v3
        with: {init-shell: none}
      - name: ${{ inputs.command }}
        run: bash -c "$COMMAND"
        env:
          COMMAND: ${{ inputs.command }}
      - if: failure()
        uses: actions/upload-artifact@v7
        with: {name: "logs-${{ inputs.name }}", path: .run/logs, include-hidden-files: true}
      - if: hashFiles('packages/*') != ''
        uses: actions/upload-artifact@v7
        with: {name: "${{ inputs.name }}", path: packages}
