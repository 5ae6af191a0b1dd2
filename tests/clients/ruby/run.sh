#!/bin/bash
# Checks, installs and measures the Ruby library. tests/clients/README.md describes the verbs.
#
# All gems are Debian's, so there is one driver and nothing to download.
set -euo pipefail
here="$(dirname "$(realpath "${BASH_SOURCE[0]}")")"
root="$(realpath "$here/../../..")"
library="$root/client/ruby"
cache="${RASPUTIN_CLIENT_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/rasputin-tools/clients/ruby}"
# shellcheck source=third_party/test_tools.sh
source "$root/third_party/test_tools.sh"

lint() {
  require_tool RuboCop command -v rubocop
  cd "$library"
  rubocop --config .rubocop.yml --cache-root "$cache" --format simple . "$here"
  rake signatures
}

install_git() {
  cd "$1"
  cat >Gemfile <<EOF
gem "rasputin-client", git: "https://$(cat "$root/ADDRESS")", tag: "v$(cat "$root/VERSION")",
                       glob: "client/ruby/*.gemspec"
EOF
  in_project "$1" bundle install
}

# Gems and Bundler's copies of repositories stay in the project, so no earlier run can show through.
in_project() {
  GEM_HOME="$1/gems" BUNDLE_USER_HOME="$1/bundle" "${@:2}"
}

sample() {
  cd "$1"
  local ruby=(ruby)
  [[ ! -f Gemfile ]] || ruby=(bundle exec ruby)
  in_project "$1" "${ruby[@]}" "$2"
}

case "${1:-} ${2:-}" in
  "prepare ")
    require_tool "Ruby with the gem grpc" ruby -e 'gem "grpc"'
    ruby -I "$library/lib" -e 'require "rasputin"'
    echo "driver ruby"
    ;;
  "driver ruby") exec ruby -I "$library/lib" "$here/driver.rb" ;;
  "lint ") lint ;;
  "unit ") cd "$library" && rake test ;;
  "install file") in_project "$3" gem install --local --no-document "$4"/rasputin-client-*.gem ;;
  "install line") cd "$3" && in_project "$3" bash -ec "$4" ;;
  "install git") install_git "$3" ;;
  "sample "*) sample "$2" "$3" ;;
  "bench prepare")
    mkdir -p "$cache/stubs"
    protoc -I "$root/third_party" --ruby_out="$cache/stubs" etcd/mvcc.proto etcd/rpc.proto
    ;;
  "bench "*) exec ruby -I "$library/lib" -I "$cache/stubs" "$here/bench.rb" "${@:2}" ;;
  *)
    echo "run.sh: unknown verb '$*'; see tests/clients/README.md" >&2
    exit 2
    ;;
esac
