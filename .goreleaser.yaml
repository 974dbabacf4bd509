# .ci/release runs GoReleaser, and adds the images, the test packages, the chart, the manual's site and the checksums.
version: 2
project_name: seedlog

builds:
  - main: ./cmd/seedlog
    env: [CGO_ENABLED=0]
    flags: [-trimpath, -pgo=cmd/seedlog/release.pgo]
    ldflags: ["-s -w -X main.version={{ .Version }}"]
    goos: [linux, darwin, windows]
    goarch: [amd64, arm64]

# The manual names the workflows as examples.
archives:
  - wrap_in_directory: true
    format_overrides:
      - goos: windows
        formats: [zip]
    files: [LICENSE, THIRD_PARTY_NOTICES, README.md, CHANGELOG.md, CONTRIBUTING.md, SECURITY.md, docs, deploy, .github/workflows]

nfpms:
  - formats: [deb]
    maintainer: Seedlog maintainers
    description: Kafka-compatible broker in one static binary
    license: Apache-2.0
    section: net
    dependencies: [passwd]
    contents:
      - src: deploy/debian/seedlog.service
        dst: /usr/lib/systemd/system/seedlog.service
      - src: deploy/debian/server.properties
        dst: /etc/seedlog/server.properties
        type: config|noreplace
      - src: LICENSE
        dst: /usr/share/doc/seedlog/copyright
      - src: THIRD_PARTY_NOTICES
        dst: /usr/share/doc/seedlog/THIRD_PARTY_NOTICES
    scripts:
      postinstall: deploy/debian/postinst
      preremove: deploy/debian/prerm
      postremove: deploy/debian/postrm

changelog:
  disable: true

checksum:
  disable: true

release:
  disable: true
