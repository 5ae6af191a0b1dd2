# shellcheck shell=bash
# Chooses the Go, the flags and the caches for generate.sh and the tests, which source this file.
# Programs that use the library do not need it.

cache="${RASPUTIN_CLIENT_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/rasputin-tools/clients/go}"
# The newest gRPC needs this Go. Debian 12 has 1.19, which cannot fetch another one by itself.
go_needed=1.26
go_package=go-nocgo=1.26.3

# Prints the folder that has the programs of a package of conda-forge, which it installs once.
from_conda() {
  local prefix="$cache/tools/${1/=/-}"
  if [[ ! -e "$prefix/complete" ]]; then
    rm -rf "$prefix"
    micromamba create --quiet --yes --root-prefix "$cache/conda" --prefix "$prefix" \
      --override-channels --channel conda-forge "$@" >&2 || return
    touch "$prefix/complete"
  fi
  echo "$prefix/bin"
}

use_go() {
  export GOMODCACHE="$cache/modules" GOCACHE="$cache/build" GOWORK=off GOTOOLCHAIN=local
  # All builds have the same flags, so that they share what is compiled. With -trimpath, that also
  # holds for a project with a module cache of its own.
  local compiler="-dwarf=false"
  # Only the long tier, which has the benchmark, pays for optimisation and inlining.
  "${RASPUTIN_CLIENT_LONG:-false}" || compiler+=" -N -l"
  export GOFLAGS="-trimpath -modcacherw -buildvcs=false '-gcflags=all=$compiler' -ldflags=-w"
  export CGO_ENABLED=0
  export GOGC=400 # The compiler and the linter then spend much less time collecting garbage.

  local found programs
  found="$(go env GOVERSION 2>/dev/null || true)"
  if [[ -n "$found" ]] && printf 'go%s\n%s\n' "$go_needed" "$found" | sort -CV; then
    return
  elif command -v micromamba >/dev/null; then
    programs="$(from_conda "$go_package")" || exit 1
    unset GOROOT
    PATH="$programs:$PATH"
  else
    echo "The tests and generate.sh of the Go library need Go $go_needed, but PATH has" \
      "${found:-no Go}. Install a later one from https://go.dev/dl/, or install micromamba," \
      "with which they take it from conda-forge." >&2
    exit 77 # The suite reports the language as skipped.
  fi
}
