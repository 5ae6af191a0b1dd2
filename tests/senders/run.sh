#!/bin/bash
# Runs shops.py with a Go that is new enough. Its --help says what it does.
# With --vet, it only runs go vet.
set -euo pipefail
here="$(dirname "$(realpath "${BASH_SOURCE[0]}")")"
cd "$here/../.."
source third_party/test_tools.sh
if command -v go >/dev/null && ! (cd "$here" && go list -m >/dev/null 2>&1); then
  # shellcheck source=client/go/toolchain.sh
  source client/go/toolchain.sh
  use_go
fi
if [[ "${1:-}" == --vet ]]; then cd "$here" && exec go vet .; fi
exec "$RASPUTIN_TEST_PYTHON" -B -m tests.senders.shops "$@"
