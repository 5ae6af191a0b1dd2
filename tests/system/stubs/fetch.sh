#!/bin/bash
# Downloads the Go modules and npm packages of docs/reference/grpc.md, so that stubs_test needs no
# network. Prints the folder that holds them, which lies in the user's cache.
#
# It needs Go and npm (third_party/install.sh test stubs go). A second run downloads nothing.
set -euo pipefail

readme="$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../../../docs/reference/grpc.md"
export HOME="${HOME:-$(getent passwd "$(id -u)" | cut -d: -f6)}"
folder="${XDG_CACHE_HOME:-$HOME/.cache}/rasputin-tools/stubs"

# Bazel hides the user's PATH from tests, so the test finds these programs through links.
mkdir -p "$folder/bin"
for program in go node npm npx; do
  if ! path="$(command -v "$program")"; then
    echo "fetch.sh: there is no $program; run third_party/install.sh test stubs go" >&2
    exit 1
  fi
  ln -sf "$path" "$folder/bin/$program"
done

commands="$(grep -E '^(go get|npm install) ' "$readme")"
wanted="$commands $(go version) $(npm --version)"
if [[ ! -f "$folder/fetched" || "$(cat "$folder/fetched")" != "$wanted" ]]; then
  scratch="$(mktemp -d)"
  trap 'rm -rf "$scratch"' EXIT
  cd "$scratch"
  echo '{}' >package.json
  export GOMODCACHE="$folder/go-modules" GOFLAGS=-modcacherw npm_config_cache="$folder/npm"
  export npm_config_audit=false npm_config_ignore_scripts=true npm_config_update_notifier=false
  # Node trusts the system's certificates only when it is told to.
  export NODE_EXTRA_CA_CERTS="${NODE_EXTRA_CA_CERTS:-/etc/ssl/certs/ca-certificates.crt}"
  if ! bash -ec "go mod init example.com/app; $commands" >log 2>&1 </dev/null; then
    tail -n 20 log >&2
    echo "fetch.sh: a download failed; check that Go and npm reach their registries" >&2
    exit 1
  fi
  # npm finds a package in its cache only under the address that it came from.
  echo "registry=$(npm config get registry)" >"$folder/npmrc"
  echo "$wanted" >"$folder/fetched"
fi
echo "$folder"
