#!/bin/bash
# Installs every package on a bare system, and builds a client in another Bazel workspace.
#
#   tests/packaging/install/run.sh [--programs FOLDER] [TEST...]
#
#   --programs  takes rasputind and rasputin from this folder instead of building them as
#               deploy/package.sh does
#   TEST        debian_test, container_test, workspace_test.FullTest, or a class or case in them;
#               also packages_test, which otherwise runs under Bazel
#
# Needs root (exit code 77 without) and Debian's package archive; DEBIAN_MIRROR names a mirror.
# RASPUTIN_PACKAGES=$PWD/dist tests the packages in that folder instead of building new ones.
# RASPUTIN_SYSTEMS names a folder, by its absolute path, that keeps the bare systems for later runs.
set -euo pipefail
self="$(realpath "${BASH_SOURCE[0]}")"

programs=""
case "${1:-}" in
  --programs) programs="$(realpath "${2:?give a folder after --programs}")"; shift 2 ;;
  -h | --help) sed -n '2,/^[^#]/s/^# \{0,1\}//p' "$self"; exit 0 ;;
esac
[[ $# -gt 0 ]] || set -- debian_test container_test workspace_test.FullTest
if ! unshare --net --mount true 2>/dev/null; then
  echo "SKIPPED: these tests make namespaces; run them as root"
  exit 77
fi

cd "$(dirname "$self")/../../.."
third_party/install.sh build deploy install
if [[ -z "$programs" ]]; then
  programs="$(mktemp -d)"
  trap 'rm -rf "$programs"' EXIT
  # shellcheck source=deploy/programs.sh
  source deploy/programs.sh
  build_programs "$programs"
fi
cd tests/packaging/install
# Whatever the container tools mount ends with this namespace.
RASPUTIN_PROGRAMS="$programs" unshare --mount /usr/bin/python3 -B -m unittest --verbose "$@"
