// See upkeep.h. A tracked range always has exactly one of these: a timer, a place in a queue, or a
// visit under way.

#include "server/front/calls/upkeep.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <map>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "client/route/full_key.h"

namespace rasputin::server {
namespace {

using type::v1::Collection;

constexpr size_t kVisitsMax = 32;
// In each period a store looks at about so many of the ranges that had not changed at the last
// look.
constexpr size_t kQuietPerPeriod = 128;
constexpr Duration kReadDuration = std::chrono::seconds(5);

// Leaves out the one map, whose encoding has no fixed order.
std::string EncodeOptions(const Collection& collection) {
  type::v1::CollectionOptions options = collection.options();
  options.clear_placement();
  return options.SerializeAsString();
}

}  // namespace

class Upkeep::Impl {
 public:
  Impl(const StorePort* store, Items* items)
      : store_(store), items_(items), period_(items->options().upkeep_period) {}

  void SetJob(type::v1::CollectionType type, Job job) { jobs_[type] = std::move(job); }

  void OnLeading(RangeId range) {
    const range::RangeDescriptor* known = items_->router().Find(range.value());
    if (known != nullptr && jobs_.count(known->collection_type()) == 0) return;
    if (ranges_.try_emplace(range).second) due_.push_back(range);
  }

  bool HasWork() const { return !due_.empty() && visits_ < kVisitsMax; }

  bool Run(const ClockReading& now) {
    const bool works = HasWork();
    while (HasWork()) {
      const RangeId range = due_.front();
      due_.pop_front();
      Look(now, range);
    }
    return works;
  }

 private:
  using State = std::tuple<uint64_t, uint64_t, uint64_t>;  // Term, generation and floor.
  struct LastVisit {
    State state;
    std::string options;
    Instant rests_until = Instant::min();
  };
  struct Reading {
    std::optional<Collection> collection;  // It is missing while the read is under way.
    std::vector<RangeId> waiting;
  };

  void LookAfter(const ClockReading& now, Duration pause, RangeId range) {
    items_->dispatcher().After(now, pause,
                               [this, range](const ClockReading&) { due_.push_back(range); });
  }

  bool HasOtherOptions(uint64_t collection, const LastVisit& last) const {
    const std::string* name = items_->router().CollectionName(collection);
    const Collection* cached = name == nullptr ? nullptr : items_->router().FindCollection(*name);
    return cached != nullptr && EncodeOptions(*cached) != last.options;
  }

  void Look(const ClockReading& now, RangeId range) {
    const std::optional<ReplicaSummary> replica = store_->FindReplica(now, range);
    if (!replica.has_value() || replica->leader_store != items_->dispatcher().self() ||
        replica->descriptor.dropped() || jobs_.count(replica->descriptor.collection_type()) == 0) {
      ranges_.erase(range);
      return;
    }
    if (!replica->serving || replica->descriptor.has_frozen_by())
      return LookAfter(now, period_, range);
    LastVisit& last = ranges_.at(range);
    const uint64_t id = replica->descriptor.collection_id();
    const State state(replica->term, replica->descriptor.generation(), replica->versions.floor);
    if (state == last.state && now.boot < last.rests_until && !HasOtherOptions(id, last)) {
      const auto periods = static_cast<int64_t>(1 + ranges_.size() / kQuietPerPeriod);
      const Instant next =
          std::clamp(last.rests_until, now.boot + period_, now.boot + periods * period_);
      return LookAfter(now, next - now.boot, range);
    }
    // Jobs delete data by the options, so the cache only raises the suspicion.
    Reading& reading = readings_[id];
    if (!reading.collection.has_value()) {
      reading.waiting.push_back(range);
      if (reading.waiting.size() == 1) ReadCollection(now, id);
      return;
    }
    last.state = state;
    last.options = EncodeOptions(*reading.collection);
    Visit(now, *reading.collection, *replica);
  }

  void ReadCollection(const ClockReading& now, uint64_t id) {
    storage::v1::MetaQuery query;
    query.set_collection_id(id);
    auto on_result = [this, id](const ClockReading& when, const RangeAnswer&,
                                const storage::v1::MetaQueryResult& result) {
      const std::vector<RangeId> waiting = std::move(readings_.extract(id).mapped().waiting);
      if (result.collections().empty() || result.collections(0).dropping()) {
        for (const RangeId range : waiting) LookAfter(when, period_, range);
        return;
      }
      readings_[id].collection = result.collections(0);
      due_.insert(due_.begin(), waiting.begin(), waiting.end());
      items_->dispatcher().After(when, period_,
                                 [this, id](const ClockReading&) { readings_.erase(id); });
    };
    items_->meta().Query(now, query, now.boot + kReadDuration, on_result);
  }

  void Visit(const ClockReading& now, const Collection& collection, const ReplicaSummary& replica) {
    UpkeepRange visited;
    visited.collection = collection;
    visited.descriptor = replica.descriptor;
    visited.start = std::string(client::UserKeyOf(replica.descriptor.start_key()));
    visited.end = KeyAfterRange(replica.descriptor, {}).value_or("");
    visited.floor = replica.versions.floor;
    visited.horizon = replica.versions.horizon;
    visited.approximate_bytes = replica.approximate_bytes;
    const RangeId range(replica.descriptor.range_id());
    ++visits_;
    jobs_.at(
        collection.type())(now, visited, [this, range](const ClockReading& when, Duration rest) {
      --visits_;
      constexpr Duration kCentury = std::chrono::hours(24 * 36'525);
      ranges_.at(range).rests_until = when.boot + std::min(rest, kCentury);
      // Even "at once" leaves the turn to others.
      LookAfter(when, rest > Duration::zero() ? period_ : std::chrono::microseconds(100), range);
    });
  }

  const StorePort* const store_;
  Items* const items_;
  const Duration period_;
  std::map<int, Job> jobs_;  // By CollectionType.
  std::map<RangeId, LastVisit> ranges_;
  std::deque<RangeId> due_;
  std::map<uint64_t, Reading> readings_;  // By collection.
  size_t visits_ = 0;
};

Upkeep::Upkeep(const StorePort* store, Items* items)
    : impl_(std::make_unique<Impl>(store, items)) {}
Upkeep::~Upkeep() = default;

void Upkeep::SetJob(type::v1::CollectionType type, Job job) { impl_->SetJob(type, std::move(job)); }
void Upkeep::OnLeading(RangeId range) { impl_->OnLeading(range); }
bool Upkeep::HasWork() const { return impl_->HasWork(); }
bool Upkeep::Run(const ClockReading& now) { return impl_->Run(now); }

}  // namespace rasputin::server
