#!/bin/bash
# Tags HEAD as the release that the file VERSION names, so that all libraries install from git.
#
# Go needs a tag with the folder of its module. npm cannot install a folder of a repository, so its
# tag names a commit that holds client/node alone. Publish them with `git push --tags`.
set -euo pipefail
cd "$(dirname "$(realpath "${BASH_SOURCE[0]}")")/.."

version="v$(git show HEAD:VERSION)"
git tag "$version"
git tag "client/go/$version"
node="$(git commit-tree -m "Release client/node $version" HEAD:client/node)"
git tag "client-node-$version" "$node"
git tag --list "*$version"
