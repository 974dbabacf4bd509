# shellcheck shell=bash
# Functions and settings that the scripts in .ci share. Source it from the repository root.
# With -trimpath, clones in different directories share the build cache.
export GOFLAGS="${GOFLAGS:-} -buildvcs=false -trimpath"

# step NAME COMMAND... runs a command and reports how long it took.
step() {
  local name=$1 began=$SECONDS
  shift
  echo "== $name"
  "$@"
  echo "== $name: ok in $((SECONDS - began)) s (at $SECONDS s)"
}

# retry COMMAND... repeats a command that downloads something.
retry() {
  local n
  for n in 1 2 3 4 5; do
    if "$@"; then return 0; fi
    echo "-- attempt $n failed: $*"
    sleep $((n * 3))
  done
  return 1
}

# need PACKAGE installs a Debian package unless a command of that name exists.
need() {
  local sudo=()
  if command -v "$1" >/dev/null; then return 0; fi
  if [ "$(id -u)" != 0 ]; then sudo=(sudo); fi
  retry "${sudo[@]}" apt-get update -qq
  retry "${sudo[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq "$1"
}
