#!/bin/bash
# Runs soak.py with the Python library of this tree. Its --help says what it does.
set -euo pipefail
root="$(realpath "$(dirname "${BASH_SOURCE[0]}")/../..")"
export PYTHONPATH="$root:$root/client/python/src:$root/tests/system/examples/stand_ins"
export GRPC_ENABLE_FORK_SUPPORT=0
exec /usr/bin/python3 -B -m tests.soak.soak "$@"
