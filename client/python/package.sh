#!/bin/bash
# Builds the wheel and the source distribution of the Python library.
#
#   client/python/package.sh FOLDER
set -euo pipefail
here="$(dirname "$(realpath "${BASH_SOURCE[0]}")")"
mkdir -p "${1:?usage: package.sh FOLDER}"
folder="$(realpath "$1")"
tools="$("$here/../../tests/clients/python/run.sh" tools)"
cd "$here"
"$tools/python" -B -c '
import sys
from flit_core import buildapi
print(buildapi.build_wheel(sys.argv[1]), buildapi.build_sdist(sys.argv[1]))' "$folder"
