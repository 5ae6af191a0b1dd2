# shellcheck shell=bash
# Chooses the Go, the flags and the caches for generate.sh and the tests, which source this file.
# Programs that use the library do not need it.

cache="${RASPUTIN_CLIENT_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/rasputin-tools/clients/go}"
# The newest gRPC needs this Go. Debian 12 has 1.19, which cannot switch to another one by itself.
go_needed=1.26
go_release=1.26.8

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

# Prints the root of the Go release. Go's makers publish it as a module, which any Go can download.
fetch_go() {
  local module root
  module="golang.org/toolchain@v0.0.1-go$go_release.linux-$(go env GOARCH)"
  root="$GOMODCACHE/$module"
  (cd / && GOFLAGS=-modcacherw go mod download "$module") >&2 || return
  # A module has no executable files, and no go.mod below its top.
  chmod +x "$root"/bin/* "$root"/pkg/tool/*/*
  find "$root" -name _go.mod -execdir cp --no-clobber _go.mod go.mod ';'
  echo "$root"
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

  local found
  found="$(go env GOVERSION)"
  printf 'go%s\n%s\n' "$go_needed" "$found" | sort -CV && return
  GOROOT="$(fetch_go)" || { echo "Install Go $go_needed from https://go.dev/dl/." >&2; exit 1; }
  export GOROOT PATH="$GOROOT/bin:$PATH"
}
