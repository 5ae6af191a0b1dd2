#!/bin/bash
# Plays the last release's own scenarios with its own drivers against today's server.
#
#   tests/released/libraries.sh released|today [LANGUAGE...] [--only REGEX] [--driver REGEX]
#
#   released  the drivers use the libraries of that release
#   today     the drivers are built with today's libraries
#
# RASPUTIN_BIN names the folder with today's programs (default: bazel-bin). Without further
# arguments, all languages with a package play. That of C contains the C++ client.
set -euo pipefail
self="$(realpath "${BASH_SOURCE[0]}")"
if [[ ! "${1:-}" =~ ^(released|today)$ ]]; then
  sed -n '2,/^[^#]/s/^# \{0,1\}//p' "$self" >&2
  exit 2
fi
commit=4447a99 libraries="$1"
shift
[[ $# -gt 0 ]] || set -- python go java node ruby c
root="$(realpath "$(dirname "$self")/../..")"
RASPUTIN_BIN="$(realpath "${RASPUTIN_BIN:-$root/bazel-bin}")"
cd "$root"
tests/released/buildable.sh
third_party/install.sh test go clients clients-long

# The tree keeps its path and the dates of its files, so that a second run compiles nothing again.
folder="${XDG_CACHE_HOME:-$HOME/.cache}/rasputin-released/$commit"
tree="$folder/with-$libraries-libraries"
mkdir -p "$folder"
exec 9>"$folder/libraries.lock"
flock 9
rm -rf "$tree"
mkdir "$tree"
git archive "$commit" | tar -x -C "$tree"
# The suite asks git for the files of a library.
git init -q "$tree"
chosen=()
if [[ "$libraries" == today ]]; then
  rm -r "$tree"/{api,client}
  git ls-files -z --cached --others --exclude-standard api client VERSION |
    tar -c --null --files-from=- --ignore-failed-read | tar -x -C "$tree"
  git archive "$commit" client/test.sh | tar -x -C "$tree"
  # Released drivers cannot reach new fields.
  left_out=each_call_and_field_is_reachable_or_excused
  # These scenarios demand what only nodes before 0.5.0 needed.
  left_out+='|a_list_has_all_pages_or_the_first_of_an_older_node'
  left_out+='|a_run_sees_one_state_on_older_nodes_too'
  left_out+='|a_recorder_gives_an_older_node_its_buckets_under_the_same_id'
  left_out+='|a_leader_is_checked_again_after_a_reconnect'
  left_out+='|a_released_node_in_a_leaders_place_executes_nothing'
  left_out+='|a_released_leader_is_used_if_it_is_an_endpoint'
  left_out+='|only_leaders_among_the_endpoints_are_called_by_default'
  # A subscription now takes a position as `after`, and refuses responses without one.
  left_out+='|a_subscription_continues_a_snapshot'
  left_out+='|a_subscription_delivers_whole_transactions'
  left_out+='|a_rising_mark_is_progress_even_in_partial_responses'
  left_out+='|a_position_of_another_cluster_is_not_continued'
  left_out+='|waiting_calls_work_at_a_distance'
  # These script the scans and batches with which a library counted and deleted keys.
  left_out+='|keys_are_counted_and_deleted_page_by_page'
  left_out+='|deleting_an_interval_needs_a_bound_and_reports_a_refusal'
  echo "left out: ${left_out//|/, }"
  chosen=(--only "^(?!$left_out)")
  # In Java the old name does not compile, and CHANGELOG.md says to use this one.
  sed -i 's/SubscribeOptions\.after(/SubscribeOptions.afterVersion(/' \
    "$tree/tests/clients/java/driver/KeyCommands.java"
  # Today's BUILD files need today's rules, so the C library is built with CMake, as it ships.
  sed -i 's/^long=.*/long=true/' "$tree/tests/clients/c/run.sh"
fi

# Both kinds of libraries then get the same flags of Go, and share a cache that is not today's.
export RASPUTIN_BIN RASPUTIN_CLIENT_LONG=true XDG_CACHE_HOME="$folder/cache"
"$tree/client/test.sh" --steps scenarios "${chosen[@]}" "$@" 9>&-
