#!/bin/bash
# Builds a folder that serves the Go library as a module proxy, for GOPROXY=file://FOLDER.
#
#   client/go/package.sh FOLDER
#
# The module has the same files as one that Go fetches with git, and so the same checksum.
set -euo pipefail
if [[ $# -ne 1 ]]; then
  echo "usage: package.sh FOLDER" >&2
  exit 2
fi
folder="$(realpath -m "$1")"
cd "$(dirname "$(realpath "${BASH_SOURCE[0]}")")"
module="$(<../../ADDRESS)/client/go"
version="v$(<../../VERSION)"

# A proxy writes each capital letter of a path as an exclamation mark and the small letter.
# shellcheck disable=SC2001
versions="$folder/$(sed 's/[A-Z]/!\L&/g' <<<"$module")/@v"
mkdir -p "$versions"
echo "$version" >"$versions/list"
echo "{\"Version\": \"$version\"}" >"$versions/$version.info"
cp go.mod "$versions/$version.mod"
python3 - "$versions/$version.zip" "$module@$version" <<'PYTHON'
import pathlib, sys, zipfile

files = sorted(path for path in pathlib.Path().rglob("*") if path.is_file())
with zipfile.ZipFile(sys.argv[1], "w") as archive:
    for path in files:
        archive.writestr(zipfile.ZipInfo(f"{sys.argv[2]}/{path}"), path.read_bytes(),
                         zipfile.ZIP_DEFLATED)
PYTHON
