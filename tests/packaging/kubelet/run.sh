#!/bin/bash
# Types the manual's page on Kubernetes in an emulated machine with a real kubelet.
#
#   tests/packaging/kubelet/run.sh [--programs FOLDER] [TEST...]
#
#   --programs  takes rasputind and rasputin from this folder instead of building them as
#               deploy/package.sh does
#   TEST        a class or a case, such as manual_test.Laptop
#
# Needs root and micromamba (exit code 77 without), Debian's package archive, 10 GB of disk and two
# idle cores. The probes and timeouts are those of the manifests, so compile nothing meanwhile.
# The machine has no network card, and no part of Kubernetes runs outside of it.
set -euo pipefail
self="$(realpath "${BASH_SOURCE[0]}")"

programs=()
case "${1:-}" in
  --programs) programs=(--programs "$(realpath "${2:?give a folder after --programs}")"); shift 2 ;;
  -h | --help) sed -n '2,/^[^#]/s/^# \{0,1\}//p' "$self"; exit 0 ;;
esac
[[ $# -gt 0 ]] || set -- manual_test
if ! unshare --mount true 2>/dev/null; then
  echo "SKIPPED: this test builds images; run it as root"
  exit 77
fi

here="$(dirname "$self")"
cd "$here/../../.."
third_party/install.sh test go deploy kubelet
folder="$(mktemp -d)"
trap 'rm -rf "$folder"' EXIT
"$here/prepare.sh" "$folder" "${programs[@]}"
RASPUTIN_MACHINE="$folder" PYTHONPATH="$here:$PWD" /usr/bin/python3 -B -m unittest --verbose "$@"
