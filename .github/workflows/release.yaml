# Publishes the archives, the images and the chart of a tag. docs/development/releasing.md has the steps before and after.
name: Release

on:
  push:
    tags: ['v*']

permissions:
  contents: read

jobs:
  gate:
    uses: ./.github/workflows/suites.yaml
    with:
      command: .ci/run

  build:
    runs-on: ubuntu-24.04
    container:
      image: golang:1.26-bookworm
      volumes:
        - /usr/local/lib/android:/unused/android
        - /usr/share/dotnet:/unused/dotnet
    # It compiles for four platforms, and restores no cache that another run has written.
    timeout-minutes: 120
    env:
      GOTOOLCHAIN: auto
    outputs:
      version: ${{ steps.tag.outputs.version }}
    steps:
      - uses: actions/checkout@fbc6f3992d24b796d5a048ff273f7fcc4a7b6c09 # v5.1.0
        with:
          persist-credentials: false
      - id: tag
        name: Refuse a tag that differs from the version of the source
        run: |
          version=$(tools/version "$GITHUB_REF_NAME")
          echo "version=$version" >>"$GITHUB_OUTPUT"
      - name: Prepare the machine
        run: |
          find /unused -mindepth 2 -delete
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: Build
        env:
          VERSION: ${{ steps.tag.outputs.version }}
        run: make dist image chart-archive
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: release
          path: |
            bin/dist/
            bin/image/*.tar
            bin/charts/
            bin/tools/ichor-image
            bin/tools/helm
          if-no-files-found: error
          retention-days: 7

  # Only this job may write. Two builds of a commit make the same images, so it is safe to repeat.
  publish:
    needs: [build, gate]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    env:
      VERSION: ${{ needs.build.outputs.version }}
    defaults:
      run:
        shell: bash # with pipefail
    steps:
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with:
          name: release
      - name: Push the images and the chart
        env:
          TOKEN: ${{ github.token }}
        run: |
          chmod +x tools/*
          registry=ghcr.io/${GITHUB_REPOSITORY_OWNER,,}
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          tools/helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          for archive in image/*.tar; do
            tools/ichor-image push "$archive" "$registry/$(basename "$archive" .tar):$VERSION"
          done | tee dist/images.txt
          tools/helm push "charts/ichor-$VERSION.tgz" "oci://$registry/charts"
      - name: Create the release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          cd dist
          sha256sum --check SHA256SUMS
          cp "../charts/ichor-$VERSION.tgz" .
          sha256sum "ichor-$VERSION.tgz" images.txt >>SHA256SUMS
          page=$GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME/CHANGELOG.md
          gh release create "$GITHUB_REF_NAME" --verify-tag --title "Ichor $VERSION" \
            --notes "Read [the changelog]($page#${VERSION//./}) before you update. images.txt has the digests of the images." ./*
