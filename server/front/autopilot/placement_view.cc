// See placement_view.h.
//
// If two stores claim to lead a range, the later report is believed, because the lease has moved
// between the two.

#include "server/front/autopilot/placement_view.h"

#include <algorithm>
#include <utility>

#include "kv/types/survey.h"
#include "range/placement/demands.h"
#include "range/types/descriptor.h"
#include "range/types/headroom.h"

namespace rasputin::server {

using range::PlacementRange;
using range::PlacementSnapshot;
using range::PlacementStore;
using range::RangeDescriptor;
using type::v1::ReplicaDescriptor;

namespace {

constexpr uint64_t kSlowCopyBytesPerSecond = 4 << 20;
// The colocation requests of a silent store count for this long.
constexpr Duration kColocationSilenceMax = std::chrono::seconds(30);
// Balancing does not undo a move within this time, so that short swings of load move nothing back.
constexpr Duration kReturnPause = std::chrono::minutes(10);
// A new leader measures its range from zero. For this long the previous load counts if it is
// higher.
constexpr Duration kPreviousLoadDuration = std::chrono::seconds(10);
// The halves of a split are measured from zero, too. Without an estimate their stores would look
// idle, and attract other ranges.
constexpr Duration kSplitLoadDuration = std::chrono::seconds(5);
constexpr Duration kLastingLoadTime = std::chrono::seconds(30);
// By then the parts of a split have been reported without that estimate.
constexpr Duration kUnmeasuredFor = kSplitLoadDuration + std::chrono::seconds(2);
// This outlasts the election of a leader, which then reports the copy. A copy that keeps
// beginning anew makes no progress.
constexpr Duration kCopyAdvancesFor = std::chrono::seconds(30);
constexpr int kCopyRestartsMax = 3;
// A store counts as away after this long without an answer, because others then lead its ranges. A
// store that has just joined answers sooner, by the second request at the latest.
constexpr Duration kAwayAfter = std::chrono::seconds(3);
// These bound the pause between two returns of a leadership to a preferred store. It doubles
// until the range has needed none for twice the longest pause.
constexpr Duration kPreferencePauseMin = std::chrono::seconds(15);
constexpr Duration kPreferencePauseMax = std::chrono::minutes(4);

bool HasLearner(const RangeDescriptor& range) {
  return std::any_of(range.replicas().begin(), range.replicas().end(), range::IsLearner);
}

bool IsBlocked(const RangeDescriptor& range) {
  return range::IsJoint(range) || range.has_merge() || range.has_frozen_by();
}

// The meta range is left out, because the nodes read it even while the cluster is idle.
bool ServesClients(const type::v1::StoreLoad& load) {
  return std::any_of(load.ranges().begin(), load.ranges().end(), [](const auto& range) {
    return range.range_id() != range::kMetaRangeId &&
           range.reads_per_second() + range.writes_per_second() >= 1;
  });
}

bool LiesInACut(const auto& cuts, const RangeDescriptor& range) {
  return std::ranges::any_of(cuts,
                             [&](const auto& cut) { return range::Overlaps(cut.whole, range); });
}

}  // namespace

void PlacementView::PutRange(const ClockReading& now, const RangeDescriptor& range) {
  RangeDescriptor& known = ranges_[range.range_id()];
  if (known.range_id() != 0 && known.generation() >= range.generation()) return;
  const bool shrank = known.range_id() != 0 && !range.end_key().empty() &&
                      (known.end_key().empty() || range.end_key() < known.end_key());
  if (shrank) NoteSplit(now, known, range);
  known = range;
  changed_ = true;
  if (HasLearner(range)) {
    learners_[range.range_id()] = {now.boot};
  } else {
    learners_.erase(range.range_id());
  }
}

void PlacementView::NoteSplit(const ClockReading& now, const RangeDescriptor& whole,
                              const RangeDescriptor& left) {
  const PlacementRange before = RangeOf(now, whole);
  // Its parts may differ much in load and size, and a wrong copy would take minutes.
  if (before.size_bytes > range::kSmallRangeBytes && before.requests_per_second > 0) {
    cuts_.push_back({whole, now.boot + kUnmeasuredFor});
  }
  if (const auto it = lasting_loads_.find(whole.start_key()); it != lasting_loads_.end()) {
    it->second.load.requests_per_second /= 2;
    it->second.load.cpu_cores /= 2;
    lasting_loads_[left.end_key()] = it->second;
  }
  if (before.requests_per_second <= 0) return;
  split_loads_[left.start_key()] = split_loads_[left.end_key()] = {
      before.requests_per_second / 2, before.cpu_cores / 2, now.boot + kSplitLoadDuration};
}

void PlacementView::FollowLoad(const ClockReading& now, uint64_t range) {
  const auto known = ranges_.find(range);
  if (known == ranges_.end()) return;
  const std::string& key = known->second.start_key();
  if (!range_loads_.contains(range) && !lasting_loads_.contains(key)) return;
  const PlacementRange present = RangeOf(now, known->second);
  const auto [entry, is_new] = lasting_loads_.try_emplace(key, MeanLoad{{}, now.boot});
  const std::chrono::duration<double> passed = now.boot - std::exchange(entry->second.at, now.boot);
  // The mean of a large range's part begins with the first report after its guesses.
  const bool is_guess = LiesInACut(cuts_, known->second);
  const bool begins = std::exchange(entry->second.is_guess, is_guess) || is_guess || is_new;
  const double weight = begins ? 1 : std::min(1.0, passed / kLastingLoadTime);
  range::LastingLoad& mean = entry->second.load;
  mean.requests_per_second += weight * (present.requests_per_second - mean.requests_per_second);
  mean.cpu_cores += weight * (present.cpu_cores - mean.cpu_cores);
  if (mean.requests_per_second < 1) lasting_loads_.erase(entry);
}

void PlacementView::OnChanges(const ClockReading& now,
                              const storage::v1::MetaQueryResult& changes) {
  std::erase_if(split_loads_, [&now](const auto& half) { return now.boot >= half.second.until; });
  std::erase_if(cuts_, [&now](const Cut& cut) { return now.boot >= cut.until; });
  if (changes.everything()) {
    ranges_.clear();
    lasting_loads_.clear();
  }
  for (const auto& range : changes.ranges()) PutRange(now, range);
  changed_ |=
      changes.stores_size() + changes.collections_size() + changes.gone_range_ids_size() > 0;
  for (const uint64_t gone : changes.gone_range_ids()) {
    if (const auto it = ranges_.find(gone); it != ranges_.end()) {
      lasting_loads_.erase(it->second.start_key());
    }
    ranges_.erase(gone);
    leaders_.erase(gone);
    keyspace_leaders_.erase(gone);
    bytes_.erase(gone);
    range_loads_.erase(gone);
    learners_.erase(gone);
    moved_at_.erase(gone);
    lease_departures_.erase(gone);
    replica_departures_.erase(gone);
    previous_loads_.erase(gone);
    lagging_.erase(gone);
    returns_.erase(gone);
    backoff_until_.erase(gone);
  }
}

void PlacementView::OnRanges(const ClockReading& now, const storage::v1::MetaQueryResult& page) {
  for (const auto& range : page.ranges()) PutRange(now, range);
}

void PlacementView::OnStores(const ClockReading& now,
                             const std::vector<type::v1::StoreDescriptor>& stores) {
  stores_.clear();
  for (const auto& store : stores) {
    stores_[store.store_id()] = store;
    heard_at_.emplace(store.store_id(), now.boot);
    answered_at_.emplace(store.store_id(), now.boot);
  }
  for (auto it = loads_.begin(); it != loads_.end();) {
    it = stores_.count(it->first) != 0 ? std::next(it) : loads_.erase(it);
  }
}

void PlacementView::OnCollections(const std::vector<type::v1::Collection>& collections) {
  collections_.clear();
  for (const auto& collection : collections) collections_[collection.id()] = collection;
}

void PlacementView::PutLeader(const ClockReading& now, uint64_t range, StoreId leader) {
  StoreId& known = leaders_[range];
  const auto load = range_loads_.find(range);
  if (known != leader && load != range_loads_.end()) {
    previous_loads_[range] = {load->second.reads_per_second() + load->second.writes_per_second(),
                              load->second.cpu_cores(), now.boot + kPreviousLoadDuration};
  }
  known = leader;
}

void PlacementView::NoteKeyspaceLeader(const ClockReading& now, uint64_t range, StoreId leader) {
  const auto known = ranges_.find(range);
  if (known == ranges_.end() || known->second.collection_type() != type::v1::COLLECTION_TYPE_ETCD) {
    return;
  }
  const StoreId before = std::exchange(keyspace_leaders_[range], leader);
  if (!before.IsSet() || before == leader) return;
  moved_at_[range] = now.boot;
  lease_departures_[range] = {before, now.boot};
}

void PlacementView::NoteReturn(const ClockReading& now, const range::PlacementMove& move) {
  if (move.kind != range::MoveKind::kTransferLease || move.cause != range::MoveCause::kPreference) {
    // The controller itself may have taken the leadership away, which says nothing of the store.
    if (move.cause != range::MoveCause::kBalance) returns_.erase(move.range.value());
    return;
  }
  Return& last = returns_[move.range.value()];
  const bool repeats = last.store == move.to && now.boot < last.at + 2 * kPreferencePauseMax;
  last = {move.to, now.boot,
          repeats ? std::min(2 * last.pause, kPreferencePauseMax) : kPreferencePauseMin};
}

void PlacementView::OnMoved(const ClockReading& now, const range::PlacementMove& move) {
  const uint64_t range = move.range.value();
  moved_at_[range] = now.boot;
  const bool hands_over = move.kind == range::MoveKind::kTransferLease;
  if (hands_over) NoteKeyspaceLeader(now, range, move.to);
  std::map<uint64_t, Departure>& left = hands_over ? lease_departures_ : replica_departures_;
  left.erase(range);
  if (move.cause == range::MoveCause::kBalance) left[range] = {move.from, now.boot};
  if (hands_over) PutLeader(now, range, move.to);
  NoteReturn(now, move);
}

void PlacementView::LearnMoves(const ClockReading& now, const type::v1::StoreLoad& load) {
  for (const type::v1::Decision& one : load.decisions()) {
    const bool moved = one.outcome() == type::v1::DECISION_OUTCOME_DONE && one.range_id() != 0 &&
                       (one.kind() == type::v1::DECISION_KIND_LEASE ||
                        one.kind() == type::v1::DECISION_KIND_REPLICAS);
    if (!moved) continue;
    const int64_t ago_ms = now.wall_us / 1000 - static_cast<int64_t>(one.at_ms());
    const Instant at = now.boot - std::chrono::milliseconds(std::max<int64_t>(ago_ms, 0));
    const auto [known, added] = moved_at_.emplace(one.range_id(), at);
    if (!added) known->second = std::max(known->second, at);
  }
}

void PlacementView::OnNoAnswer(const ClockReading& now, uint64_t store) {
  changed_ |= unresponsive_.insert(store).second;
  const bool away = now.boot >= answered_at_.emplace(store, now.boot).first->second + kAwayAfter;
  if (away) back_at_[store] = Instant::max();
}

void PlacementView::FollowCopy(const ClockReading& now, const type::v1::CopyProgress& copy) {
  const auto found = learners_.find(copy.range_id());
  const auto known = ranges_.find(copy.range_id());
  if (found == learners_.end() || known == ranges_.end()) return;
  const ReplicaDescriptor* member = range::FindStore(known->second, StoreId(copy.store_id()));
  if (member == nullptr || !range::IsLearner(*member)) return;
  Learners& learners = found->second;
  if (copy.copied_bytes() != 0) {
    uint64_t& copied = learners.copied_bytes[copy.store_id()];
    if (std::exchange(copied, copy.copied_bytes()) > copy.copied_bytes()) ++learners.restarts;
  }
  if (learners.restarts <= kCopyRestartsMax) learners.advanced_at = now.boot;
}

void PlacementView::FollowStore(const ClockReading& now, const type::v1::StoreLoad& load) {
  for (const type::v1::CopyProgress& copy : load.copies()) FollowCopy(now, copy);
  changed_ |= load.refused_range_ids_size() > 0;
  if (range::IsNearLimit(load.processor())) {
    near_limit_since_.emplace(load.store_id(), now.boot);
  } else {
    near_limit_since_.erase(load.store_id());
  }
}

bool PlacementView::CopyAdvances(const ClockReading& now, RangeId range) const {
  const auto found = learners_.find(range.value());
  return found != learners_.end() && found->second.advanced_at.has_value() &&
         now.boot < *found->second.advanced_at + kCopyAdvancesFor;
}

bool PlacementView::HasRefused(StoreId store, RangeId range) const {
  const auto load = loads_.find(store.value());
  return load != loads_.end() &&
         std::ranges::count(load->second.refused_range_ids(), range.value()) > 0;
}

void PlacementView::OnLoad(const ClockReading& now, const type::v1::StoreLoad& load) {
  const StoreId store(load.store_id());
  heard_at_[store.value()] = now.boot;
  answered_at_[store.value()] = now.boot;
  changed_ |= unresponsive_.erase(store.value()) != 0;
  if (const auto back = back_at_.find(store.value()); back != back_at_.end()) {
    back->second = std::min(back->second, now.boot);
  }
  const auto before = loads_.find(store.value());
  if (before == loads_.end()) LearnMoves(now, load);
  changed_ |=
      before == loads_.end() || ServesClients(load) || load.merge_wishes_size() > 0 ||
      before->second.merge_wishes_size() > 0 || ServesClients(before->second) ||
      !std::equal(load.led_range_ids().begin(), load.led_range_ids().end(),
                  before->second.led_range_ids().begin(), before->second.led_range_ids().end()) ||
      load.lagging_range_ids_size() > 0 || before->second.lagging_range_ids_size() > 0;
  if (before != loads_.end()) {
    changed_ |= before->second.sick() || before->second.recovering();
    for (const uint64_t range : before->second.led_range_ids()) {
      const auto leader = leaders_.find(range);
      if (leader == leaders_.end() || leader->second != store) continue;
      const auto& led = load.led_range_ids();
      if (std::binary_search(led.begin(), led.end(), range)) continue;
      PutLeader(now, range, StoreId());
      leaders_.erase(range);
      range_loads_.erase(range);
      lagging_.erase(range);  // The new leader reports which members lag.
    }
  }
  for (int i = 0; i < load.led_range_ids_size(); ++i) {
    PutLeader(now, load.led_range_ids(i), store);
    NoteKeyspaceLeader(now, load.led_range_ids(i), store);
    if (i < load.led_bytes_size()) bytes_[load.led_range_ids(i)] = load.led_bytes(i);
    range_loads_.erase(load.led_range_ids(i));
    if (!lagging_.empty()) lagging_.erase(load.led_range_ids(i));
  }
  for (const auto& range : load.ranges()) range_loads_[range.range_id()] = range;
  for (const uint64_t range : load.led_range_ids()) FollowLoad(now, range);
  for (int i = 0; i < std::min(load.lagging_range_ids_size(), load.lagging_store_ids_size()); ++i) {
    lagging_[load.lagging_range_ids(i)].emplace_back(load.lagging_store_ids(i));
  }
  for (const uint64_t other : load.supporting_store_ids()) {
    if (stores_.count(other) != 0) heard_at_[other] = now.boot;
  }
  FollowStore(now, load);
  loads_[store.value()] = load;
}

size_t PlacementView::CountVoters(RangeId range) const {
  const auto at = ranges_.find(range.value());
  return at == ranges_.end() ? 0 : range::CountFutureVoters(at->second);
}

bool PlacementView::IsVoter(RangeId range, StoreId store) const {
  const auto at = ranges_.find(range.value());
  if (at == ranges_.end()) return false;
  const ReplicaDescriptor* replica = range::FindStore(at->second, store);
  return replica != nullptr && range::WillVote(*replica);
}

bool PlacementView::IsVacant(RangeId range) const {
  const auto at = ranges_.find(range.value());
  return at != ranges_.end() && at->second.vacant();
}

const RangeDescriptor* PlacementView::FindExposedEnd(uint32_t default_factor) const {
  // A range whose split the directory has heard only half of also seems to reach to the end.
  const RangeDescriptor* last = nullptr;
  for (const auto& [id, range] : ranges_) {
    if (last == nullptr || range.start_key() > last->start_key()) last = &range;
  }
  if (last == nullptr || !last->end_key().empty() || last->vacant()) return nullptr;
  range::PlacementCollection demands;
  if (const auto it = collections_.find(last->collection_id()); it != collections_.end()) {
    demands = range::ToPlacementCollection(it->second);
  }
  return range::MayFailAlone(demands, default_factor, stores_.size()) ? last : nullptr;
}

Duration PlacementView::SilentFor(const ClockReading& now, uint64_t store) const {
  const auto heard = heard_at_.find(store);
  return heard == heard_at_.end() ? Duration::zero() : now.boot - heard->second;
}

bool PlacementView::CanRelieveAStore() const {
  for (const auto& [id, from] : loads_) {
    if (!range::IsNearLimit(from.processor())) continue;
    for (const auto& [other, to] : loads_) {
      if (range::Relieves(from.processor(), to.processor())) return true;
    }
  }
  return false;
}

StoreId PlacementView::Leader(RangeId range) const {
  const auto leader = leaders_.find(range.value());
  return leader == leaders_.end() ? StoreId() : leader->second;
}

StoreId PlacementView::RecentlyLeftStore(const ClockReading& now,
                                         const std::map<uint64_t, Departure>& left,
                                         uint64_t range) const {
  const auto at = left.find(range);
  if (at == left.end() || now.boot >= at->second.at + kReturnPause) return StoreId();
  // A store that has been away since then leads nothing, which is a good reason to move back.
  const auto back = back_at_.find(at->second.store.value());
  const bool was_away = back != back_at_.end() && back->second > at->second.at;
  return was_away ? StoreId() : at->second.store;
}

PlacementStore PlacementView::StoreOf(const ClockReading& now,
                                      const type::v1::StoreDescriptor& descriptor) const {
  const uint64_t id = descriptor.store_id();
  PlacementStore store = range::ToPlacementStore(descriptor);
  store.silent = SilentFor(now, id);
  store.answers = Answered(id) && !IsUnresponsive(id);
  if (const auto back = back_at_.find(id); back != back_at_.end()) {
    store.back_for = back->second == Instant::max() ? Duration::zero() : now.boot - back->second;
  }
  if (const auto since = near_limit_since_.find(id); since != near_limit_since_.end()) {
    store.near_limit_for = now.boot - since->second;
  }
  if (const auto load = loads_.find(id); load != loads_.end()) {
    store.sick = load->second.sick();
    store.recovering = load->second.recovering();
    store.capacity_bytes = load->second.capacity_bytes();
    store.available_bytes = load->second.available_bytes();
    if (load->second.has_processor()) store.processor = load->second.processor();
    store.peak_requests_per_second =
        std::max(load->second.requests_per_second(), load->second.peak_requests_per_second());
  }
  return store;
}

PlacementRange PlacementView::RangeOf(const ClockReading& now,
                                      const RangeDescriptor& descriptor) const {
  const uint64_t id = descriptor.range_id();
  PlacementRange range;
  range.id = RangeId(id);
  range.collection_id = descriptor.collection_id();
  for (const auto& replica : descriptor.replicas()) {
    range.members.push_back({StoreId(replica.store_id()), range::IsVoter(replica)});
  }
  range.blocked = IsBlocked(descriptor);
  range.follows_meta = range::IsVacantEnd(descriptor);
  range.is_never_split = kv::IsNeverSplit(descriptor.collection_type());
  if (const auto it = collections_.find(range.collection_id); it != collections_.end()) {
    const type::v1::SplitThresholds& split = it->second.options().split();
    range.spreads_load = split.requests_per_second() != 0 || split.cpu_millicores() != 0 ||
                         split.read_bytes_per_second() != 0 ||
                         split.written_bytes_per_second() != 0;
  }
  if (const auto it = leaders_.find(id); it != leaders_.end()) range.leader = it->second;
  if (const auto it = bytes_.find(id); it != bytes_.end()) range.size_bytes = it->second;
  if (const auto it = range_loads_.find(id); it != range_loads_.end()) {
    range.requests_per_second = it->second.reads_per_second() + it->second.writes_per_second();
    range.cpu_cores = it->second.cpu_cores();
    range.size_bytes = std::max(range.size_bytes, it->second.size_bytes());
  }
  if (const auto it = previous_loads_.find(id);
      it != previous_loads_.end() && now.boot < it->second.until) {
    range.requests_per_second = std::max(range.requests_per_second, it->second.requests_per_second);
    range.cpu_cores = std::max(range.cpu_cores, it->second.cpu_cores);
  }
  if (const auto it = split_loads_.find(descriptor.start_key());
      it != split_loads_.end() && now.boot < it->second.until) {
    range.requests_per_second = it->second.requests_per_second;
    range.cpu_cores = it->second.cpu_cores;
  }
  if (const auto it = lasting_loads_.find(descriptor.start_key()); it != lasting_loads_.end()) {
    range.lasting = it->second.load;
  }
  if (const auto it = lagging_.find(id); it != lagging_.end()) range.lagging = it->second;
  if (const auto it = moved_at_.find(id); it != moved_at_.end()) {
    range.since_move = now.boot - it->second;
  }
  range.leadership_left = RecentlyLeftStore(now, lease_departures_, id);
  range.replica_left = RecentlyLeftStore(now, replica_departures_, id);
  if (const auto it = replica_departures_.find(id); it != replica_departures_.end()) {
    range.moved_replica = now.boot - it->second.at == range.since_move;
  }
  if (const auto it = returns_.find(id);
      it != returns_.end() && now.boot < it->second.at + it->second.pause) {
    range.returned_to = it->second.store;
  }
  if (const auto it = learners_.find(id); it != learners_.end()) {
    range.learner_for = now.boot - it->second.advanced_at.value_or(it->second.since);
    range.learner_advances = CopyAdvances(now, range.id);
    // Nobody reports a copy that is queued, comes with a parent's, or is sent by an older node.
    const auto answers = [this](StoreId store) { return !IsUnresponsive(store.value()); };
    if (!it->second.advanced_at.has_value() && std::ranges::any_of(range.lagging, answers)) {
      const std::chrono::seconds copying(range.size_bytes / kSlowCopyBytesPerSecond);
      range.learner_for -= std::min<Duration>(range.learner_for, copying);
    }
  }
  const auto backoff = backoff_until_.find(id);
  if (backoff != backoff_until_.end() && now.boot < backoff->second) range.blocked = true;
  return range;
}

PlacementSnapshot PlacementView::Snapshot(const ClockReading& now) const {
  PlacementSnapshot snapshot;
  for (const auto& [id, descriptor] : stores_) snapshot.stores.push_back(StoreOf(now, descriptor));
  for (const auto& [id, collection] : collections_) {
    snapshot.collections.push_back(range::ToPlacementCollection(collection));
  }
  snapshot.ranges.reserve(ranges_.size());
  std::multimap<uint64_t, uint64_t> refusals;  // Maps ranges to stores.
  for (const auto& [store, load] : loads_) {
    for (const uint64_t range : load.refused_range_ids()) refusals.emplace(range, store);
  }
  for (const auto& [id, descriptor] : ranges_) {
    PlacementRange& range = snapshot.ranges.emplace_back(RangeOf(now, descriptor));
    for (auto [it, end] = refusals.equal_range(id); it != end; ++it) {
      range.refused_by.emplace_back(it->second);
    }
    range.is_unmeasured = LiesInACut(cuts_, descriptor);
  }
  snapshot.pairs = ColocationPairs(now);
  return snapshot;
}

std::vector<range::PlacementPair> PlacementView::ColocationPairs(const ClockReading& now) const {
  std::vector<std::pair<Instant, range::PlacementPair>> found;
  for (const auto& [store, load] : loads_) {
    if (SilentFor(now, store) >= kColocationSilenceMax) continue;
    for (const auto& request : load.merge_wishes()) {
      const auto left = ranges_.find(request.left_range_id());
      const auto right = ranges_.find(request.right_range_id());
      const auto leader = leaders_.find(request.left_range_id());
      if (left == ranges_.end() || right == ranges_.end() || leader == leaders_.end()) continue;
      if (leader->second.value() != store) continue;
      if (left->second.end_key() != right->second.start_key()) continue;
      const Instant since = heard_at_.at(store) - std::chrono::milliseconds(request.standing_ms());
      found.push_back({since,
                       {RangeId(request.left_range_id()), RangeId(request.right_range_id()),
                        request.reason()}});
    }
  }
  std::sort(found.begin(), found.end(), [](const auto& a, const auto& b) {
    return std::make_pair(a.first, a.second.left) < std::make_pair(b.first, b.second.left);
  });
  std::vector<range::PlacementPair> pairs;
  for (auto& [since, pair] : found) pairs.push_back(std::move(pair));
  return pairs;
}

std::vector<admin::v1::StoreStatus> PlacementView::Statuses(const ClockReading& now,
                                                            Duration suspect_after) const {
  std::map<uint64_t, uint64_t> ranges_on;
  for (const auto& [id, range] : ranges_) {
    for (const auto& replica : range.replicas()) ++ranges_on[replica.store_id()];
  }
  std::vector<admin::v1::StoreStatus> statuses;
  for (const auto& [id, descriptor] : stores_) {
    admin::v1::StoreStatus status;
    *status.mutable_store() = descriptor;
    status.set_reachable(SilentFor(now, id) < suspect_after);
    status.set_ranges(ranges_on[id]);
    if (const auto load = loads_.find(id); load != loads_.end()) {
      status.set_replicas(ranges_on[id]);
      status.set_leaders(load->second.leaders());
      *status.mutable_load() = load->second;
      status.mutable_load()->clear_ranges();
      status.mutable_load()->clear_led_range_ids();
      status.mutable_load()->clear_led_bytes();
      status.mutable_load()->clear_lagging_range_ids();
      status.mutable_load()->clear_lagging_store_ids();
      status.mutable_load()->clear_supporting_store_ids();
      status.mutable_load()->clear_merge_wishes();
      status.mutable_load()->clear_relief_range_ids();
    }
    statuses.push_back(std::move(status));
  }
  return statuses;
}

}  // namespace rasputin::server
