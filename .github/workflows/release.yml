# Tests each change on amd64 and arm64, and builds the artefacts. A tag such as v0.3.0 also publishes them.
# The scripts do the work; CONTRIBUTING.md, "Make a release", says what has been tried of this file.
name: release

on:
  pull_request:
  push:
    branches: [main]
    tags: ["v*"]

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  test:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 100
    container:
      image: swift:6.3.1-bookworm
      # Tests wait for the end of processes that have no parent, which needs an init process.
      options: --init
    steps:
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$PWD" && .ci/run

  build:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 100
    container:
      image: swift:6.3.1-bookworm
      # The image is built by mmdebstrap and buildah, which mount file systems.
      options: --privileged
    env:
      # The container's own file system is an overlay already.
      STORAGE_DRIVER: vfs
    steps:
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$PWD"
      - if: github.ref_type != 'tag'
        run: deploy/release --draft
      - if: github.ref_type == 'tag'
        run: deploy/release && test -d ".build-release/${GITHUB_REF_NAME#v}"
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.runner }}
          path: .build-release/*/triolet*
          include-hidden-files: true
          if-no-files-found: error

  publish:
    if: github.ref_type == 'tag'
    needs: [test, build]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/download-artifact@v4
        with:
          path: parts
      - name: Join the files of both architectures
        run: |
          mkdir files
          find parts -type f -exec cp {} files \;
          cd files && sha256sum triolet* >SHA256SUMS
      - name: Push one image for both
        run: |
          podman manifest create triolet
          for image in files/*-image-*.tar.zst; do
            zstd -d "$image" -o "$(basename "$image" .zst)"
            podman manifest add triolet "docker-archive:$PWD/$(basename "$image" .zst)"
          done
          podman login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          podman manifest push --all --format v2s2 triolet "docker://ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}"
      - run: gh release create "$GITHUB_REF_NAME" files/* --repo "$GITHUB_REPOSITORY" --verify-tag --notes "See CHANGELOG.md."
