#!/bin/bash
# Tells Bazel the commit for commit.h. Bazel runs this in the root before every build (.bazelrc).
#
# It prints nothing if the commit is not known. Sources that merely lie inside another project's
# repository do not take that project's commit.
set -euo pipefail

# shellcheck disable=SC2016  # `git archive` replaces this text by the commit; see .gitattributes.
archived='$Format:%H$'
if [[ "$archived" =~ ^[0-9a-f]+$ ]]; then
  echo "STABLE_RASPUTIN_COMMIT ${archived:0:12}"
elif [[ -e .git ]] && commit="$(git rev-parse --verify HEAD 2>/dev/null)"; then
  changes="$(git --no-optional-locks status --porcelain --untracked-files=no)"
  echo "STABLE_RASPUTIN_COMMIT ${commit:0:12}${changes:+-modified}"
fi
