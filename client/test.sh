#!/bin/bash
# Tests the client libraries. See tests/clients/README.md, or pass --help.
#
# It installs the tools. It builds the servers too, unless RASPUTIN_BIN names a folder that has
# server/rasputind and client/rasputin, and for the kills also judge_history. Whoever has just built
# //tests/clients:programs names bazel-bin in RASPUTIN_CLIENT_BUILT, by its absolute path. Bazel is
# then not called for the drivers of C and C++ either.
set -euo pipefail
[[ -z "${RASPUTIN_BIN:-}" ]] || RASPUTIN_BIN="$(realpath "$RASPUTIN_BIN")"
cd "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/.."

source third_party/test_tools.sh
groups=(test go clients)
targets=(//server:rasputind //client:rasputin)
if [[ " $* " =~ \ --long\ |--steps[=\ ][a-z,]*(kills|bench) ]]; then
  groups+=(clients-long)
  targets+=(//tests/harness/linearizability:judge_history)
fi
if [[ " $* " != *" --help "* ]]; then
  third_party/toolchain.sh install
  install_test_tools "${groups[@]}"
  if [[ -z "${RASPUTIN_BIN:-}" ]]; then
    third_party/bazel.sh build "${targets[@]}"
    RASPUTIN_BIN="$PWD/bazel-bin"
    [[ -n "${RASPUTIN_KEEP_BAZEL:-}" ]] || trap 'third_party/bazel.sh shutdown' EXIT
  fi
fi
export RASPUTIN_BIN
PYTHONPATH=tests/bench "$RASPUTIN_TEST_PYTHON" -B -m tests.clients.suite "$@"
