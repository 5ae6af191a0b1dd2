// Implements isolation.h.

#include "server/status/health/isolation.h"

#include <glog/logging.h>

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace rasputin::server {

bool Isolation::Look(consensus::Instant now) {
  const std::optional<View> view = ports_.view();
  if (!view.has_value()) return !in_doubt_since_.has_value() && has_looked_;
  has_looked_ = true;
  const std::vector<uint64_t> silent = ListSilent(*view);
  std::set<consensus::StoreId> other_nodes;
  std::set<consensus::StoreId> silent_nodes;
  for (const PeerContact& peer : view->peers) {
    if (!view->siblings.IsLocal(peer.store)) other_nodes.insert(view->siblings.NodeOf(peer.store));
  }
  for (const uint64_t id : silent)
    silent_nodes.insert(view->siblings.NodeOf(consensus::StoreId(id)));
  const bool most_are_silent = 2 * silent_nodes.size() > other_nodes.size() + 1;
  if (!most_are_silent || ports_.reaches_meta_range()) {
    // Stores that no longer share a range with this one would otherwise seem silent for ever.
    if (most_are_silent) partners_.clear();
    in_doubt_since_.reset();
    SetText("");
    return true;
  }
  if (!in_doubt_since_.has_value()) in_doubt_since_ = now;
  if (now - *in_doubt_since_ < kPatience) return false;
  SetText(absl::StrCat("this node is cut off from the stores ", absl::StrJoin(silent, ","),
                       ", which are down or may be serving without it; start them or check the "
                       "network, and run `rasputin doctor` at this node's own address"));
  return false;
}

std::vector<uint64_t> Isolation::ListSilent(const View& view) {
  partners_.insert(view.supporting.begin(), view.supporting.end());
  std::vector<uint64_t> silent;
  for (const PeerContact& peer : view.peers) {
    if (view.siblings.IsLocal(peer.store)) continue;
    const bool is_heard =
        partners_.count(peer.store) > 0
            ? std::binary_search(view.supporting.begin(), view.supporting.end(), peer.store)
            : peer.is_reached && peer.reaches_us;
    if (!is_heard) silent.push_back(peer.store.value());
  }
  return silent;
}

void Isolation::SetText(std::string text) {
  const bool is_cut_off = !text.empty();
  if (is_cut_off == Text().empty()) {
    LOG_IF(WARNING, is_cut_off) << "The node is not ready: " << text << ". event=node-cut-off";
    LOG_IF(INFO, !is_cut_off) << "The node is no longer cut off. event=node-reconnected";
  }
  const std::lock_guard<std::mutex> lock(mutex_);
  text_ = std::move(text);
}

std::string Isolation::Text() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return text_;
}

}  // namespace rasputin::server
