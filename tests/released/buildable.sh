#!/bin/bash
# Exits with 77 and says why, unless the releases can be built here.
set -euo pipefail
if ! grep -qsx VERSION_CODENAME=bookworm /etc/os-release ||
  ! "$(dirname "${BASH_SOURCE[0]}")/../../third_party/install.sh" --possible build; then
  echo "SKIPPED: the released versions build only with Debian 12's packages; run this there," \
    "as root or with sudo" >&2
  exit 77
fi
