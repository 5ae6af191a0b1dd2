// See the header.

#include "server/loop/turn/arrival.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "api/text/reason.h"

namespace rasputin::server {
namespace {

constexpr char kStoreIsBusy[] = "the store is busy";
// Listing the ranges holds up the event loop, so it rests for this many times as long.
constexpr int kRestPerListing = 20;

}  // namespace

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
  std::optional<View> view = ports_.view();
  if (!view.has_value()) return kStoreIsBusy;
  if (view->predecessor != 0) {
    return absl::StrCat("this node has lost its store ", view->predecessor,
                        ", which still holds replicas: restart no other node; mount its disk, or "
                        "wait while it is replaced, which `rasputin store replace ",
                        view->predecessor, " ", self_.value(), "` starts");
  }
  const uint64_t progress = view->snapshot_bytes_staged + view->damaged_values_found;
  if (progress > std::exchange(progress_, progress)) copied_at_ = now;
  const bool is_late = now - copied_at_ >= kWaitMax;
  std::string text = is_late ? "" : WaitsForPeers(now, view->peers);
  if (!text.empty()) return text;
  if (!ports_.is_in_contact()) {
    return "this node is cut off from most of the others, or they are down; start them or check "
           "the network, and run `rasputin doctor` at this node's own address";
  }
  if (is_late) return "";
  // Stores that were away may have come back during that question.
  view = ports_.view();
  if (!view.has_value()) return kStoreIsBusy;
  text = WaitsForPeers(now, view->peers);
  if (text.empty()) text = WaitsForRanges();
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

// Only a new list shows that nothing is left, because applied entries may have split ranges.
std::string Arrival::WaitsForRanges() {
  const consensus::Instant ends = ports_.now() + kLookMax;
  for (size_t count = kAskedAtFirst;; count = std::min(2 * count, kAskedAtOnceMax)) {
    if (unasked_.empty()) {
      if (lagging_ > 0 && ports_.now() < rests_until_) break;
      if (!BeginRound()) return kStoreIsBusy;
      if (unasked_.empty()) return "";
    }
    const bool goes_on = AskNext(count) && ports_.now() < ends;
    if (!goes_on && unasked_.size() + lagging_ > 0) break;
  }
  const size_t left = unasked_.size() + lagging_;
  return absl::StrCat(api::PhraseOf(api::Reason::kCatchingUp), left,
                      left == 1 ? " range is left" : " ranges are left");
}

bool Arrival::BeginRound() {
  const consensus::Instant began = ports_.now();
  std::optional<Ranges> ranges = ports_.list();
  if (!ranges.has_value()) return false;
  rests_until_ = began + (ports_.now() - began) * kRestPerListing;
  lagging_ = 0;
  for (type::v1::RangeDescriptor& range : *ranges) {
    if (!caught_up_.contains(range.range_id()) && !HasNoMajority(range))
      unasked_.push_back(std::move(range));
  }
  return true;
}

bool Arrival::AskNext(size_t count) {
  const auto end = unasked_.begin() + static_cast<ptrdiff_t>(std::min(count, unasked_.size()));
  const Ranges ranges(std::make_move_iterator(unasked_.begin()), std::make_move_iterator(end));
  unasked_.erase(unasked_.begin(), end);
  const std::vector<Answer> answers = ports_.ask(ranges);
  size_t news = 0;
  for (size_t i = 0; i < ranges.size(); ++i) {
    const uint64_t id = ranges[i].range_id();
    const Answer& answer = answers.at(i);
    if (answer.report.serving()) {
      // Under load the end moves on, so what counts is where it was.
      const auto [target, is_new] = targets_.try_emplace(id, answer.report.committed_index());
      if (HasCaughtUp(answer, target->second)) caught_up_.insert(id);
      if (is_new || caught_up_.contains(id)) ++news;
    }
    if (!caught_up_.contains(id)) ++lagging_;
  }
  return 2 * news > ranges.size();
}

bool Arrival::HasNoMajority(const type::v1::RangeDescriptor& range) const {
  const auto& replicas = range.replicas();
  const auto down = std::count_if(replicas.begin(), replicas.end(), [this](const auto& replica) {
    return away_.count(replica.store_id()) > 0;
  });
  return 2 * (replicas.size() - down) <= replicas.size();
}

bool Arrival::HasCaughtUp(const Answer& answer, uint64_t target) const {
  const auto& members = answer.report.members();
  const auto own = std::find_if(members.begin(), members.end(), [this](const auto& member) {
    return member.store_id() == self_.value();
  });
  if (own == members.end()) return true;  // It leads the range by now, or is no member any more.
  return own->supported() && !own->needs_snapshot() && own->match_index() >= target &&
         answer.applied.has_value() && *answer.applied >= target;
}

}  // namespace rasputin::server
