#!/bin/bash
# Builds the npm package into a folder. It needs no network, and nothing is compiled.
#
#   client/node/package.sh FOLDER
set -euo pipefail
mkdir -p "${1:?usage: package.sh FOLDER}"
folder="$(realpath "$1")"
cd "$(dirname "$(realpath "${BASH_SOURCE[0]}")")"
npm pack --silent --pack-destination "$folder"
