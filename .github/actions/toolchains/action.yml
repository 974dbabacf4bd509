name: Toolchains
description: Installs the languages that the scripts in .ci need.
runs:
  using: composite
  steps:
    - uses: actions/setup-go@v6
      with:
        go-version-file: go.mod
    - uses: actions/setup-java@v5
      with:
        distribution: temurin
        java-version: "21"
    - uses: actions/setup-python@v6
      with:
        python-version: "3.11"
