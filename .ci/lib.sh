# shellcheck shell=bash
# Functions and settings that the scripts in .ci share. Source it from the repository root.
# With -trimpath, clones in different directories share the build cache.
export GOFLAGS="${GOFLAGS:-} -buildvcs=false -trimpath"

export LAST_RELEASE=10b03ac603ba70a4d65afed078f62d38ce165951 # 0.4.0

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

# as_root COMMAND... runs a command as root, with this user's PATH.
as_root() { if [ "$(id -u)" = 0 ]; then "$@"; else sudo env PATH="$PATH" "$@"; fi; }

# need COMMAND [PACKAGE] installs a Debian package, by default of the command's name, unless the command exists.
need() {
  if command -v "$1" >/dev/null; then return 0; fi
  retry as_root apt-get update -qq
  retry as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq "${2:-$1}"
}

# need_conda NAME PACKAGE... installs conda-forge packages with micromamba, in a cached environment, and adds them to PATH.
need_conda() {
  local prefix=${XDG_CACHE_HOME:-$HOME/.cache}/seedlog/$1
  if ! grep -qsxF "${*:2}" "$prefix/installed"; then
    if ! command -v micromamba >/dev/null; then echo "install micromamba, which is needed for ${*:2}" >&2 && return 1; fi
    retry micromamba create -q -y -p "$prefix" -c conda-forge "${@:2}"
    echo "${*:2}" >"$prefix/installed"
  fi
  PATH=$prefix/bin:$PATH
}

# need_unpacked NAME PACKAGE... unpacks Debian packages into a cache, and adds their programs to PATH. Installing them would
# start daemons or register binary formats.
need_unpacked() {
  local prefix=${XDG_CACHE_HOME:-$HOME/.cache}/seedlog/$1 file
  if ! grep -qsxF "${*:2}" "$prefix/installed"; then
    mkdir -p "$prefix"
    retry as_root apt-get update -qq
    (cd "$prefix" && retry apt-get download -qq "${@:2}")
    for file in "$prefix"/*.deb; do dpkg -x "$file" "$prefix" && rm "$file"; done
    echo "${*:2}" >"$prefix/installed"
  fi
  PATH=$prefix/usr/bin:$prefix/usr/sbin:$prefix/bin:$PATH
}

# await COMMAND... repeats a command until it succeeds. After a minute, await shows the command's output and fails.
await() {
  local end=$((SECONDS + 60)) output
  until output=$("$@" 2>&1); do
    if [ "$SECONDS" -ge "$end" ]; then echo "timed out: $*: $output" >&2 && return 1; fi
    sleep 0.3
  done
}

# prints TEXT COMMAND... fails unless the command succeeds and prints exactly the text.
prints() {
  local output
  output=$("${@:2}") || return
  if [ "$output" != "$1" ]; then echo "${*:2}: printed '$output', want '$1'" >&2 && return 1; fi
}
