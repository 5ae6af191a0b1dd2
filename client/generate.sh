#!/bin/bash
# Writes the descriptor file from which the libraries for Python, Ruby and Node make their messages.
#
#   client/generate.sh [--check | --descriptors]
#
# Generated code would tie a library to few versions of protobuf. Run this after a change of the
# protos. Without an option it also runs the generate.sh of each library that has one. With --check
# it changes nothing, and fails if a descriptor file is out of date.
set -euo pipefail
cd "$(dirname "$(realpath "${BASH_SOURCE[0]}")")"
# Another version of protoc would write other bytes.
# shellcheck source=third_party/test_tools.sh
source "../third_party/test_tools.sh"

copies=(python/src/rasputin/api.binpb ruby/lib/rasputin/api.binpb node/api.binpb)
fresh="$(mktemp)"
trap 'rm -f "$fresh"' EXIT
(cd ../api && protoc --include_imports -o "$fresh" google/rpc/status.proto \
  rasputin/{kv,txn,change,lease,lock,log,object,timeseries,admin}/v1/*.proto)

for copy in "${copies[@]}"; do
  if [[ "${1:-}" != --check ]]; then
    install -D -m 0644 "$fresh" "$copy"
  elif ! cmp -s "$fresh" "$copy"; then
    echo "client/$copy is out of date; run client/generate.sh" >&2
    exit 1
  fi
done
[[ $# -eq 0 ]] || exit 0
shopt -s nullglob
for script in */generate.sh; do "./$script"; done
