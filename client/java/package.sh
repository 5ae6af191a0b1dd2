#!/bin/bash
# Builds the library with its sources and documentation into FOLDER, which then serves as a Maven
# repository.
#
#   client/java/package.sh FOLDER
set -euo pipefail
[[ $# -eq 1 ]] || { echo "usage: $0 FOLDER" >&2; exit 2; }
here="$(dirname "$(realpath "${BASH_SOURCE[0]}")")"
cache="${RASPUTIN_CLIENT_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/rasputin-tools/clients/java}"
mkdir -p "$1" "$cache"

# Maven would take the classes of another clone for up to date, so each has its own build folder.
build="$cache/build-$(cksum <<<"$here" | cut -d' ' -f1)"
MAVEN_OPTS="-XX:TieredStopAtLevel=1 -XX:+UseSerialGC ${MAVEN_OPTS:-}" flock "$cache/lock" \
  mvn -q -B -f "$here" -P release deploy -Dmaven.test.skip -Dmaven.install.skip \
  -Dmaven.repo.local="$cache/repository" -Dbuild.folder="$build" \
  -DaltDeploymentRepository="folder::file://$(realpath "$1")"
