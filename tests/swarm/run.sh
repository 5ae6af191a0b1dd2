#!/bin/bash
# Runs swarm.py, whose --help says what it does. Without $RASPUTIN_BIN, it builds the programs.
set -euo pipefail
root="$(realpath "$(dirname "${BASH_SOURCE[0]}")/../..")"
if [[ -z "${RASPUTIN_BIN:-}" ]]; then
  (cd "$root" && third_party/bazel.sh build //tests/swarm:programs)
  export RASPUTIN_BIN="$root/bazel-bin"
fi
PYTHONPATH="$root" exec /usr/bin/python3 -B -m tests.swarm.swarm "$@"
