#!/bin/bash
# Builds librasputin0.deb and librasputin-dev.deb for Debian 12: client/c/package.sh FOLDER.
#
# It needs the groups build and clients-long of third_party/install.sh.
set -euo pipefail
umask 022
if [[ $# -ne 1 || "$1" == -* ]]; then
  echo "usage: $0 FOLDER" >&2
  exit 2
fi
if [[ "${RASPUTIN_TEST_TOOLS:-}" == locked ]]; then
  echo "package.sh: the debs of librasputin need Debian's packages; run this there as root" >&2
  exit 77
fi
here="$(dirname "$(realpath "${BASH_SOURCE[0]}")")"
root="$(realpath "$here/../..")"
version="$(cat "$root/VERSION")"
address="$(cat "$root/ADDRESS")"
# All files get this date, so that the same library gives the same packages.
: "${SOURCE_DATE_EPOCH:=$(git -C "$root" log -1 --format=%ct 2>/dev/null ||
  stat -c %Y "$root/VERSION")}"
export SOURCE_DATE_EPOCH
scratch="$(mktemp -d)"
trap 'rm -rf "$scratch"' EXIT
tree="$scratch/tree"

build_date() { date --utc --date="@$SOURCE_DATE_EPOCH" "$1"; }

fill_in() {  # TEMPLATE: prints it with its @NAMES@ replaced.
  sed -e "s|@VERSION@|$version|g; s|@ADDRESS@|$address|g" \
    -e "s|@DATE@|$(build_date -R)|; s|@YEAR@|$(build_date +%Y)|" \
    -e "s|@MAINTAINER@|Rasputin maintainers <maintainers@${address%%/*}>|" "$1"
}

build="$("$here/build.sh")"
mkdir -p "$tree" "$1"
cp -r "$here/debian" "$here/README.md" "$tree"
for template in "$here/debian/control" "$root"/deploy/debian/{changelog,copyright}; do
  fill_in "$template" >"$tree/debian/${template##*/}"
done
if ! (cd "$tree" && DEB_RULES_REQUIRES_ROOT=no debian/rules binary "LIBRARY_BUILD=$build") \
  >"$scratch/log" 2>&1; then
  cat "$scratch/log" >&2
  echo "package.sh: debhelper failed; see above" >&2
  exit 1
fi
for name in librasputin0 librasputin-dev; do
  install -m 0644 "$scratch/$name"_*.deb "$1/$name.deb"
  echo "$1/$name.deb"
done
