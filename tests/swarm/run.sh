#!/bin/bash
# Runs swarm.py, whose --help says what it does. Without $RASPUTIN_BIN, it builds the programs.
set -euo pipefail
root="$(realpath "$(dirname "${BASH_SOURCE[0]}")/../..")"
# shellcheck source=third_party/test_tools.sh
source "$root/third_party/test_tools.sh"
if [[ -z "${RASPUTIN_BIN:-}" ]]; then
  (cd "$root" && third_party/bazel.sh build //tests/swarm:programs)
  export RASPUTIN_BIN="$root/bazel-bin"
fi
module=swarm
if [[ "${1:-}" == --careless ]]; then
  module=careless.shift
  shift
fi
PYTHONPATH="$root" exec "$RASPUTIN_TEST_PYTHON" -B -m "tests.swarm.$module" "$@"
