#!/bin/bash
# Builds the packages of the client libraries, each into dist/clients/LANGUAGE.
#
#   client/package.sh [python] [go] [java] [node] [ruby] [c]       # default: all
#
# It installs the tools that are missing. The package for C needs Debian 12 or 13.
set -euo pipefail
self="$(realpath "${BASH_SOURCE[0]}")"
cd "$(dirname "$self")/.."

case "${1:-}" in -h | --help) sed -n '2,/^[^#]/s/^# \{0,1\}//p' "$self"; exit 0 ;; esac
[[ $# -gt 0 ]] || set -- python go java node ruby c
for language; do
  [[ -x "client/$language/package.sh" ]] ||
    { echo "package.sh: there is no package for '$language'; see --help" >&2; exit 2; }
done
source third_party/test_tools.sh
install_test_tools test deploy stubs go clients clients-long
for language; do
  mkdir -p "dist/clients/$language"
  "client/$language/package.sh" "$PWD/dist/clients/$language"
done
find dist/clients -type f
