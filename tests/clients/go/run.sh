#!/bin/bash
# Builds, checks and runs the Go library for the suite. ../README.md defines the verbs.
#
# oldest.mod has the runtime that the library declares, and go.mod the newest one. With
# RASPUTIN_GO_RACE=true the unit tests run under the race detector, for which Go compiles everything
# once more.
set -euo pipefail
here="$(dirname "$(realpath "${BASH_SOURCE[0]}")")"
root="$(realpath "$here/../../..")"
library="$root/client/go"
module="$(<"$root/ADDRESS")/client/go"
staticcheck=honnef.co/go/tools/cmd/staticcheck@v0.8.2

cache="${RASPUTIN_CLIENT_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/rasputin-tools/clients/go}"
export RASPUTIN_CLIENT_CACHE="$cache" GOMODCACHE="$cache/modules" GOCACHE="$cache/build"
export STATICCHECK_CACHE="$cache/staticcheck" GOWORK=off GOTOOLCHAIN=local
# With -trimpath, a project with a module cache of its own reuses what is already compiled.
export GOFLAGS="-trimpath -modcacherw -buildvcs=false -gcflags=all=-dwarf=false -ldflags=-w"

need_go() {
  local found needed
  export GOGC=400 # The compiler and the linter then spend much less time collecting garbage.
  needed="$(sed -n 's/^go //p' "$here/go.mod")"
  found="$(go env GOVERSION 2>/dev/null || true)"
  if [[ -z "$found" ]] || ! printf 'go%s\n%s\n' "$needed" "$found" | sort -CV; then
    echo "run.sh: the library needs Go 1.23, and the newest gRPC and the linter need Go $needed;" \
      "PATH has ${found:-no Go}. Install a later one from https://go.dev/dl/." >&2
    exit 1
  fi
}

prepare() {
  cd "$here"
  go build -modfile=oldest.mod -o "$cache/bin/go-oldest" ./driver
  go build -o "$cache/bin/go-newest" ./driver
  printf 'driver %s\n' go-oldest go-newest
}

lint() {
  local tools="$cache/tools/${staticcheck##*/}" unformatted
  unformatted="$(gofmt -l "$library" "$here")"
  if [[ -n "$unformatted" ]]; then
    echo "run gofmt -w on: $unformatted" >&2
    exit 1
  fi
  "$library/generate.sh" --check
  [[ -x "$tools/staticcheck" ]] || GOBIN="$tools" go install "$staticcheck"
  cd "$library"
  go vet .
  "$tools/staticcheck" -checks inherit,ST1000,ST1020,ST1021,ST1022 .
  # The benchmark is vetted when it is built, because it alone needs etcd's client.
  cd "$here"
  go vet -modfile=oldest.mod ./driver
}

# Each project has its own module cache, so that no former content of the version can hide the
# present one. All other modules come from the shared cache, which go.sum has vouched for.
enter_project() {
  export GOPROXY="file://$GOMODCACHE/cache/download" GOSUMDB=off GOMODCACHE="$1/.modules"
  cd "$1"
}

install_library() {
  (cd "$library" && go mod download)
  enter_project "$(realpath "$2")"
  go mod init example.com/app
  case "$1" in
    file) GOPROXY="file://$3,$GOPROXY" GONOSUMDB="$module" go get "$module@v$(<"$root/VERSION")" ;;
    git) GOPRIVATE="${module%/client/go}" go get "$module@v$(<"$root/VERSION")" ;;
    *) exit 2 ;;
  esac
}

case "${1:-}" in
  driver) exec "$cache/bin/$2" ;;
  prepare) need_go && prepare ;;
  lint) need_go && lint ;;
  unit) need_go && cd "$library" && go test -race="${RASPUTIN_GO_RACE:-false}" . ;;
  install) need_go && install_library "$2" "$3" "$(realpath "${4:-.}")" ;;
  sample)
    cp "$3" "$2/main.go"
    enter_project "$(realpath "$2")"
    go run .
    ;;
  bench)
    [[ "$2" == prepare ]] || exec "$cache/bin/bench" "${@:2}"
    need_go && cd "$here" && go vet ./bench && go build -o "$cache/bin/bench" ./bench
    ;;
  *)
    echo "usage: run.sh prepare|driver|lint|unit|install|sample|bench; see ../README.md" >&2
    exit 2
    ;;
esac
