#!/bin/bash
# Builds the gem rasputin-client into a folder.
#
#   client/ruby/package.sh FOLDER
set -euo pipefail
mkdir -p "${1:?usage: package.sh FOLDER}"
folder="$(realpath "$1")"
cd "$(dirname "$(realpath "${BASH_SOURCE[0]}")")"

version="$(ruby -r ./lib/rasputin/version -e 'print Rasputin::VERSION')"
gem build rasputin-client.gemspec --output "$folder/rasputin-client-$version.gem"
