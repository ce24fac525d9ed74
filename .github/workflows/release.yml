# Builds, tests and publishes the release of a tag such as v1.2.3. packaging/publisher.env names the publisher and the image's
# repository. The environment "release" needs the secrets REGISTRY_USER and REGISTRY_PASSWORD, which may push to that repository.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions: {}

defaults:
  run:
    shell: bash

jobs:
  ci:
    permissions:
      contents: read
    uses: ./.github/workflows/ci.yml

  full:
    permissions:
      contents: read
    uses: ./.github/workflows/full.yml

  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    permissions:
      contents: read
    # The tests of the image and of the Debian package need root and mounts.
    container:
      image: golang:1.26-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
      - name: Check that the tag is the version of the source
        run: grep -Fx "const Release = \"${GITHUB_REF_NAME#v}\"" internal/version/version.go
      - run: make release-check vulncheck
      - run: make dist image-test deb-test # one call, so that dist is built once
      - uses: actions/upload-artifact@v6
        with:
          name: dist
          path: dist
          if-no-files-found: error

  # Only this job may write, and it builds nothing.
  publish:
    needs: [ci, full, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    environment: release
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v6
        with:
          sparse-checkout: packaging
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          name: dist
          path: dist
      - run: sha256sum --check SHA256SUMS
        working-directory: dist
      - name: Push the image
        env:
          REGISTRY_USER: ${{ secrets.REGISTRY_USER }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
        run: |
          . packaging/publisher.env
          version=${GITHUB_REF_NAME#v}
          skopeo login --username "$REGISTRY_USER" --password-stdin "${IMAGE_REPOSITORY%%/*}" <<<"$REGISTRY_PASSWORD"
          skopeo copy --all --preserve-digests "oci-archive:dist/evald-$version.oci.tar" "docker://$IMAGE_REPOSITORY:$version"
      - name: Create the release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          awk -v heading="## ${GITHUB_REF_NAME#v}" '/^## / { inside = $0 == heading; next } inside' CHANGELOG.md >"$RUNNER_TEMP/notes.md"
          gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file "$RUNNER_TEMP/notes.md" dist/*
