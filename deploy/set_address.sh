#!/bin/bash
# Changes the public address of the repository in every tracked file that names it.
#
#   deploy/set_address.sh HOST/PATH        for example: git.example.org/shop/rasputin.git
#
# The address stands in ADDRESS, the protos and their baseline, the client libraries and documents.
# Packages read it from ADDRESS when they are built. Go programs that import stubs by the old
# address must change their imports. Review the result with `git diff` and commit it.
set -euo pipefail
self="$(realpath "${BASH_SOURCE[0]}")"
cd "$(dirname "$self")/.."

case "${1:-}" in -h | --help) sed -n '2,/^[^#]/s/^# \{0,1\}//p' "$self"; exit 0 ;; esac
if [[ $# -ne 1 || ! "$1" =~ ^[a-z0-9-]+(\.[a-z0-9-]+)+(/[A-Za-z0-9._-]+)+$ ]]; then
  echo "set_address.sh: give one address without scheme or port, like git.example.org/a/b.git" >&2
  exit 2
fi
RASPUTIN_BUF="${RASPUTIN_BUF:-$(third_party/buf.sh)}"
export RASPUTIN_BUF

old="$(cat ADDRESS)"
git grep -IlzF "$old" -- . ':!tests/released' | xargs -0 -r sed -i "s|${old//./\\.}|$1|g"
api/buf_test.sh --update-baseline FILE_SAME_GO_PACKAGE
client/generate.sh --descriptors
echo "The address is now $1; it was $old."
