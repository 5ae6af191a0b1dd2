#!/bin/bash
# Writes the messages and stubs of the Go library into gen/.
#
#   client/go/generate.sh [--check]
#
# Run it after a change of the protos or of the address. With --check it changes nothing, and fails
# if gen/ is out of date. It needs protoc and Go, and builds the two generators into the cache.
set -euo pipefail
cd "$(dirname "$(realpath "${BASH_SOURCE[0]}")")"

# Generated code works with the runtime of its generator and with later ones. So the first version
# is that of go.mod, and the second one asks for no more than the gRPC of go.mod.
generators=(
  google.golang.org/protobuf/cmd/protoc-gen-go@v1.30.0
  google.golang.org/grpc/cmd/protoc-gen-go-grpc@v1.3.0
)
cache="${RASPUTIN_CLIENT_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/rasputin-tools/clients/go}"
plugins=()
for generator in "${generators[@]}"; do
  folder="$cache/tools/${generator##*/}"
  program="$folder/$(basename "${generator%@*}")"
  [[ -x "$program" ]] || GOBIN="$folder" go install "$generator"
  plugins+=("--plugin=$program")
done

fresh="$(mktemp -d)"
trap 'rm -rf "$fresh"' EXIT
(cd ../../api && protoc "${plugins[@]}" \
  --go_out="paths=source_relative:$fresh" --go-grpc_out="paths=source_relative:$fresh" \
  rasputin/{v1,{type,kv,txn,change,lease,log,object,timeseries,admin}/v1}/*.proto)
# The version of protoc has no effect on the code, and differs between machines.
find "$fresh" -name '*.go' -exec sed -i -E '/^\/\/ (\t|- )protoc +v/d' {} +

if [[ "${1:-}" != --check ]]; then
  rm -rf gen
  mkdir gen
  cp -r "$fresh/rasputin" gen
elif ! diff -rq "$fresh" gen >&2; then
  echo "client/go/gen is out of date; run client/go/generate.sh" >&2
  exit 1
fi
