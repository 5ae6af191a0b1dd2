#!/bin/bash
# Writes the messages and stubs of the Go library into gen/.
#
#   client/go/generate.sh [--check]
#
# Run it after a change of the protos. With --check it changes nothing, and fails if gen/ is out of
# date. It needs protoc and Go, and builds the two generators into the cache.
#
# The repository's address appears only in plain import paths, so replacing it there is enough.
set -euo pipefail
cd "$(dirname "$(realpath "${BASH_SOURCE[0]}")")"
# shellcheck source=third_party/test_tools.sh
source "../../third_party/test_tools.sh"
# shellcheck source=client/go/toolchain.sh
source toolchain.sh
use_go
(cd ../../tests/clients/go && go build -modfile=oldest.mod -o "$cache/bin/" tool)

work="$(mktemp -d)"
trap 'rm -rf "$work"' EXIT
mkdir "$work/gen"
# The descriptors would hold go_package as encoded bytes, so M options take its place. They name a
# stand-in that sorts behind all other imports.
stand_in=zzz.invalid
options=paths=source_relative
folders=(../../api/rasputin/{v1,{type,kv,txn,change,lease,lock,log,object,timeseries,admin}/v1})
protos=()
for source in $(find "${folders[@]}" -name '*.proto' | sort); do
  proto="${source#../../api/}"
  protos+=("$proto")
  options+=",M$proto=$stand_in/$(grep -oP '/client/go/gen/\K[^"]+;\w+(?=";)' "$source")"
  sed -z 's/option go_package =[^"]*"[^"]*";//' "$source" | install -D /dev/stdin "$work/api/$proto"
done
protoc -I "$work/api" --plugin="$cache/bin/protoc-gen-go" --plugin="$cache/bin/protoc-gen-go-grpc" \
  --go_out="$options:$work/gen" --go-grpc_out="$options:$work/gen" "${protos[@]}"
# The version of protoc has no effect on the code, and differs between machines. The library's own
# imports become a group, so that their order among the others does not depend on the address.
find "$work/gen" -name '*.go' -exec sed -i -E -e '/^\/\/ (\t|- )protoc +v/d' \
  -e "0,/\"$stand_in\//s/^.*\"$stand_in\//\n&/" \
  -e "s|\"$stand_in/|\"$(<../../ADDRESS)/client/go/gen/|" {} +

if [[ "${1:-}" != --check ]]; then
  rm -rf gen
  cp -r "$work/gen" gen
elif ! diff -rq "$work/gen" gen >&2; then
  echo "client/go/gen is out of date; run client/go/generate.sh" >&2
  exit 1
fi
