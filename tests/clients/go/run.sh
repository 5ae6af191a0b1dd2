#!/bin/bash
# Builds, checks and runs the Go library for the suite. ../README.md defines the verbs.
#
# gRPC is compiled in three versions. The driver go-oldest has that of oldest.mod. The driver
# go-newest and the linters have that of go.mod. The unit tests and both installs have the one that
# the library requires. Outside of the long tier only that of go.mod is compiled, and the unit tests
# use it too. With RASPUTIN_GO_RACE=true the unit tests run under the race detector, for which Go
# compiles everything once more.
set -euo pipefail
here="$(dirname "$(realpath "${BASH_SOURCE[0]}")")"
root="$(realpath "$here/../../..")"
library="$root/client/go"
module="$(<"$root/ADDRESS")/client/go"
long="${RASPUTIN_CLIENT_LONG:-false}"
# shellcheck source=third_party/test_tools.sh
source "$root/third_party/test_tools.sh"
# shellcheck source=client/go/toolchain.sh
source "$library/toolchain.sh"

prepare() {
  cd "$here"
  go build -o "$cache/bin/go-newest" ./driver
  echo "driver go-newest"
  if $long; then
    go build -modfile=oldest.mod -o "$cache/bin/go-oldest" ./driver
    echo "driver go-oldest"
  else
    echo "long the driver go-oldest"
  fi
}

# Building the linter takes longer than all else, so a built one of the same release is preferred.
use_staticcheck() {
  local programs="$cache/tools/staticcheck@v0.7.0"
  if command -v micromamba >/dev/null; then
    programs="$(from_conda staticcheck=2026.1 --no-deps)"
  elif [[ ! -x "$programs/staticcheck" ]]; then
    GOBIN="$programs" go install honnef.co/go/tools/cmd/staticcheck@v0.7.0
  fi
  export PATH="$programs:$PATH" STATICCHECK_CACHE="$cache/staticcheck"
}

lint() {
  local unformatted
  unformatted="$(gofmt -l "$library" "$here")"
  if [[ -n "$unformatted" ]]; then
    echo "run gofmt -w on: $unformatted" >&2
    exit 1
  fi
  "$library/generate.sh" --check
  use_staticcheck
  # The benchmark is vetted when it is built, because it alone needs etcd's client.
  cd "$here"
  go vet "$module"{,/rasputintest} ./driver
  staticcheck -checks inherit,ST1000,ST1020,ST1021,ST1022 "$module"{,/rasputintest}
}

unit() {
  RASPUTIND="$(PYTHONPATH="$root" "$RASPUTIN_TEST_PYTHON" -B -c \
    'from tests.harness.programs import RASPUTIND; print(RASPUTIND)')"
  RASPUTIND="$(realpath "$RASPUTIND")"
  export RASPUTIND
  if $long; then cd "$library"; else cd "$here"; fi
  if [[ "${RASPUTIN_GO_RACE:-}" == true ]]; then
    CGO_ENABLED=1 go test -count=1 -vet=off -race "$module"{,/rasputintest}
  else
    go test -count=1 -vet=off "$module"{,/rasputintest}
  fi
}

# Each project has its own module cache, so that no former content of the version can hide the
# present one. All other modules come from the shared cache, which go.sum has vouched for.
enter_project() {
  export GOPROXY="file://$GOMODCACHE/cache/download" GOSUMDB=off GOMODCACHE="$1/.modules"
  cd "$1"
}

# install_library HOW PROJECT [PACKAGES or LINE]
install_library() {
  local packages release
  release="$module@v$(<"$root/VERSION")"
  [[ "$1" != file ]] || packages="$(realpath "$3")"
  (cd "$library" && go mod download)
  enter_project "$(realpath "$2")"
  go mod init example.com/app
  case "$1" in
    file) GOPROXY="file://$packages,$GOPROXY" GONOSUMDB="$module" go get "$release" ;;
    git) GOPRIVATE="${module%/client/go}" go get "$release" ;;
    line) bash -ec "$3" ;;
    *) exit 2 ;;
  esac
}

case "${1:-}" in
  driver) exec "$cache/bin/$2" ;;
  prepare) use_go; prepare ;;
  lint) use_go; lint ;;
  unit) use_go; unit ;;
  install) use_go; install_library "$2" "$3" "${4:-}" ;;
  try) use_go; cd "$here"; go run "$2" ;;
  sample)
    use_go
    cp "$3" "$2/main.go"
    enter_project "$(realpath "$2")"
    go run .
    ;;
  bench | crowd | failover)
    [[ "$2" == prepare ]] || exec "$cache/bin/$1" "${@:2}"
    use_go
    cd "$here"
    go vet "./$1"
    go build -o "$cache/bin/$1" "./$1"
    ;;
  speed)
    [[ "$2" == prepare ]] || exec "$cache/bin/speed" "${@:2}"
    # The other libraries are compared with this program, so it is optimised.
    RASPUTIN_CLIENT_LONG=true use_go
    cd "$here"
    go build -o "$cache/bin/speed" ./speed
    ;;
  writer) use_go; cd "$here"; go vet ./writer; go build -o "$2" ./writer ;;
  *)
    echo "usage: run.sh prepare|driver|lint|unit|install|sample|bench|crowd|failover|speed|writer" \
      "..." >&2
    exit 2
    ;;
esac
