// See the header.

#include "server/loop/turn/arrival.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace rasputin::server {

Arrival::Arrival(consensus::StoreId self, consensus::Instant opened, Ports ports)
    : self_(self),
      opened_(opened),
      ports_(std::move(ports)),
      text_("the store was opened a moment ago") {}

bool Arrival::Look(consensus::Instant now) {
  std::string text = WaitsFor(now);
  const std::lock_guard<std::mutex> lock(mutex_);
  text_ = std::move(text);
  return text_.empty();
}

std::string Arrival::Text() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return text_;
}

std::string Arrival::WaitsFor(consensus::Instant now) {
  const std::optional<View> view = ports_.view();
  if (!view.has_value()) return "the store is busy";
  if (view->predecessor != 0) {
    return absl::StrCat("this node has lost its store ", view->predecessor,
                        ", which still holds replicas: restart no other node; mount its disk, or "
                        "wait while it is replaced, which `rasputin store replace ",
                        view->predecessor, " ", self_.value(), "` starts");
  }
  const uint64_t progress = view->snapshot_bytes_staged + view->damaged_values_found;
  if (progress > std::exchange(progress_, progress)) copied_at_ = now;
  if (now - copied_at_ >= kWaitMax) return "";
  std::string text = WaitsForPeers(now, view->peers);
  if (text.empty()) text = WaitsForRanges(*view);
  if (!text.empty() || view->peers.empty()) return text;
  if (view->unread_directory.has_value() && !HasNoMajority(*view->unread_directory))
    return "the directory has not said yet which replicas this store ought to have";
  return view->lacks_values ? "the store lacks large values, and fetches them from the others" : "";
}

std::string Arrival::WaitsForPeers(consensus::Instant now, const std::vector<PeerContact>& peers) {
  const auto there = static_cast<size_t>(std::count_if(
      peers.begin(), peers.end(), [](const PeerContact& peer) { return peer.reaches_us; }));
  const bool most_are_there = 2 * (there + 1) > peers.size() + 1;
  std::vector<uint64_t> missing;
  away_.clear();
  for (const PeerContact& peer : peers) {
    if (peer.reaches_us) continue;
    const bool is_silent = !peer.is_reached && most_are_there && now - opened_ >= kSilenceMax;
    if (is_silent || peer.is_known_down) {
      away_.insert(peer.store.value());
    } else {
      missing.push_back(peer.store.value());
    }
  }
  if (missing.empty()) return "";
  return absl::StrCat("not reached yet by the stores ", absl::StrJoin(missing, ","),
                      ": they look up this node's --advertise-host again every second");
}

std::string Arrival::WaitsForRanges(const View& view) {
  const consensus::Instant ends = ports_.now() + kLookMax;
  bool asks = true;
  size_t behind = 0;
  for (const type::v1::RangeDescriptor& range : view.ranges) {
    if (caught_up_.count(range.range_id()) > 0 || HasNoMajority(range)) continue;
    if (!asks) {
      ++behind;
      continue;
    }
    const std::optional<admin::v1::DescribeRangeResponse> report =
        ports_.describe(range.range_id());
    if (!report.has_value() || !HasCaughtUp(range.range_id(), view, *report)) ++behind;
    // After no answer, each of the others may take as long to say nothing.
    asks = report.has_value() && behind < kLaggingPerLookMax && ports_.now() < ends;
  }
  if (behind == 0) return "";
  return absl::StrCat(kCatchingUp, behind, behind == 1 ? " range is left" : " ranges are left");
}

bool Arrival::HasNoMajority(const type::v1::RangeDescriptor& range) const {
  const auto& replicas = range.replicas();
  const auto down = std::count_if(replicas.begin(), replicas.end(), [this](const auto& replica) {
    return away_.count(replica.store_id()) > 0;
  });
  return 2 * (replicas.size() - down) <= replicas.size();
}

// By what its leader knows: under load the end moves on, so what counts is where it was.
// The entries must be applied too. A split among them makes a range that the view lacks until then.
bool Arrival::HasCaughtUp(uint64_t range_id, const View& view,
                          const admin::v1::DescribeRangeResponse& report) {
  if (!report.serving()) return false;
  const uint64_t target = targets_.try_emplace(range_id, report.committed_index()).first->second;
  const auto& members = report.members();
  const auto own = std::find_if(members.begin(), members.end(), [this](const auto& member) {
    return member.store_id() == self_.value();
  });
  const auto applied = view.applied.find(range_id);
  const bool has_applied = applied != view.applied.end() && applied->second >= target;
  // It leads the range by now, or is no member any more.
  const bool done = own == members.end() || (own->supported() && !own->needs_snapshot() &&
                                             own->match_index() >= target && has_applied);
  if (done) caught_up_.insert(range_id);
  return done;
}

}  // namespace rasputin::server
