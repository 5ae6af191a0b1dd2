#!/bin/bash
# Measures Rasputin beside etcd and the limits of this machine. See README.md, or pass --help.
set -euo pipefail
here="$(dirname "${BASH_SOURCE[0]}")"
# shellcheck source=third_party/test_tools.sh
source "$here/../../third_party/test_tools.sh"
exec "$RASPUTIN_TEST_PYTHON" -B "$here/compare.py" "$@"
