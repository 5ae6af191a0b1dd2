#!/bin/bash
# Tests the client libraries. See tests/clients/README.md, or pass --help.
#
# It installs the tools and builds the servers, unless RASPUTIN_BIN names a folder that has
# server/rasputind and client/rasputin.
set -euo pipefail
[[ -z "${RASPUTIN_BIN:-}" ]] || RASPUTIN_BIN="$(realpath "$RASPUTIN_BIN")"
cd "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/.."

if [[ -z "${RASPUTIN_BIN:-}" && " $* " != *" --help "* ]]; then
  third_party/install.sh test deploy stubs go clients
  third_party/bazel.sh build //server:rasputind //client:rasputin \
    //tests/harness/linearizability:judge_history
  RASPUTIN_BIN="$PWD/bazel-bin"
  [[ -n "${RASPUTIN_KEEP_BAZEL:-}" ]] || trap 'third_party/bazel.sh shutdown' EXIT
fi
export RASPUTIN_BIN
PYTHONPATH=tests/bench /usr/bin/python3 -B -m tests.clients.suite "$@"
