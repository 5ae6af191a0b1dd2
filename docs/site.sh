#!/bin/bash
# Builds the manual into a searchable site in _rasputin_site/html. A dead link or anchor fails it.
#
#   docs/site.sh
#
# The site has the same files as the manual in the packages, including those outside docs/ that the
# manual links to. So it needs no other host, and any web server can serve it under any path.
# The first run installs the generator Zensical (third_party/site.txt) into
# ${XDG_CACHE_HOME:-$HOME/.cache}. That needs Python's venv (third_party/install.sh test).
set -euo pipefail
self="$(realpath "${BASH_SOURCE[0]}")"
cd "$(dirname "$self")/.."

case "${1:-}" in -h | --help) sed -n '2,/^[^#]/s/^# \{0,1\}//p' "$self"; exit 0 ;; esac
if [[ $# -ne 0 ]]; then
  echo "site.sh: this script takes no arguments; see --help" >&2
  exit 2
fi
# shellcheck source=third_party/test_tools.sh
source third_party/test_tools.sh
pins="$(realpath "$RASPUTIN_TEST_PYTHON" | cat - third_party/site.txt | sha256sum | cut -c1-12)"
tools="${XDG_CACHE_HOME:-$HOME/.cache}/rasputin-tools/site-$pins"

mkdir -p "$tools"
exec {turn}>"$tools.lock"
flock "$turn"
if [[ ! -e "$tools/installed" ]]; then
  "$RASPUTIN_TEST_PYTHON" -m venv --clear "$tools"
  "$tools/bin/python" -m pip install --quiet --disable-pip-version-check --no-compile --no-deps \
    --only-binary :all: --requirement third_party/site.txt
  touch "$tools/installed"
fi

rm -rf _rasputin_site
"$tools/bin/python" deploy/copy_manual.py _rasputin_site/pages
"$tools/bin/python" docs/site/indent_lists.py _rasputin_site/pages
cp docs/site/settings.yml _rasputin_site/mkdocs.yml
cp docs/site/navigation.yml _rasputin_site/pages/.nav.yml
cp docs/site/site.css _rasputin_site/pages
cd _rasputin_site
"$tools/bin/zensical" build --strict
echo "The site is built. To read it at http://127.0.0.1:8000, run:"
printf '  python3 -m http.server --bind 127.0.0.1 --directory %q\n' "$PWD/html"
