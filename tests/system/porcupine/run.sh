#!/bin/bash
# Makes Go stubs of api, builds the checker and runs it with the given arguments (../README.md).
#
# Needs protoc and Go 1.19 or newer. Modules come through Go's own proxy and are kept in its cache.
# Exit code 77, and a line that says what is missing, where that cannot be had; else the checker's.
# That is 1 for a violation, and the last line then names a drawing of the history. It is 3 if a
# search gave up or there were too few kills.
#
# Each response of a scan must be an atomic read of all keys that it covers. So a history cannot be
# checked key by key, and the search grows quickly. The test therefore records many short histories,
# each on six keys of its own in six ranges. A write of unknown outcome may take effect at any later
# time, or never.
set -euo pipefail
here="$(cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")" && pwd)"
caller="$PWD"
cd "$here"
# shellcheck source=third_party/test_tools.sh
source "../../../third_party/test_tools.sh"

skip() {
  echo "SKIPPED: $*"
  exit 77
}

command -v go >/dev/null || skip "there is no Go compiler: install golang-go, or a newer Go"
command -v protoc >/dev/null || skip "there is no protoc: run third_party/install.sh"
export GOFLAGS="-mod=readonly -buildvcs=false" GOBIN="$here/bin"
if ! output="$(go mod download 2>&1)"; then
  skip "Go's module proxy ($(go env GOPROXY)) does not answer: $(tail -n 1 <<<"$output")"
fi
go install google.golang.org/protobuf/cmd/protoc-gen-go \
  google.golang.org/grpc/cmd/protoc-gen-go-grpc

module=rasputin.test/porcupine
api="$here/../../../api"
mapfile -t protos < <(cd "$api" && ls rasputin/{v1,kv/v1,admin/v1,type/v1}/*.proto)
options=()
for proto in "${protos[@]}"; do
  folder="$(dirname "$proto")"
  # The last two parts of the folder name the package: rasputin/kv/v1 is kvv1.
  options+=("M$proto=$module/stubs/$folder;$(basename "$(dirname "$folder")")$(basename "$folder")")
done
joined="$(IFS=,; echo "${options[*]}")"
rm -rf stubs
protoc -I"$api" --plugin="$GOBIN/protoc-gen-go" --plugin="$GOBIN/protoc-gen-go-grpc" \
  --go_out=. --go_opt="module=$module,$joined" \
  --go-grpc_out=. --go-grpc_opt="module=$module,$joined" "${protos[@]}"

[[ "${1:-}" == --vet ]] && exec go vet ./...
[[ "${1:-}" == --test ]] && exec go test ./...
go build -o bin/porcupine .
cd "$caller"
exec "$here/bin/porcupine" "$@"
