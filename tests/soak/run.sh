#!/bin/bash
# Runs soak.py with the Python library of this tree. Its --help says what it does.
set -euo pipefail
root="$(realpath "$(dirname "${BASH_SOURCE[0]}")/../..")"
export PYTHONPATH="$root:$root/client/python/src:$root/tests/system/examples/stand_ins"
export GRPC_ENABLE_FORK_SUPPORT=0
# shellcheck source=third_party/test_tools.sh
source "$root/third_party/test_tools.sh"
exec "$RASPUTIN_TEST_PYTHON" -B -m tests.soak.soak "$@"
