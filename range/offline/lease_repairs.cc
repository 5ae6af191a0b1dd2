// See lease_repairs.h.

#include "range/offline/lease_repairs.h"

#include <set>

#include "absl/strings/string_view.h"
#include "kv/client_leases/lease_keys.h"
#include "kv/format/key.h"
#include "range/types/descriptor.h"
#include "rasputin/storage/v1/client_lease.pb.h"

namespace rasputin::range {
namespace {

using storage::v1::LeasedKey;
using storage::v1::SurvivorReport;
using Fate = RangeVerdict::Fate;

// Such a range is its own majority, but may have lost writes all the same.
bool WasJustRecovered(const RangeDescriptor& range) {
  return range.replicas_size() == 1 && range.generation() >= kIdsSkipped;
}

class RepairPlanner {
 public:
  RepairPlanner(const Survivors& survivors, const RangeVerdicts& verdicts, uint64_t collection)
      : survivors_(survivors), collection_(collection), kept_(ListKeptRanges(verdicts)) {
    for (const auto& [id, verdict] : verdicts) {
      if (verdict.fate == Fate::kSuperseded) continue;
      const RangeDescriptor& range = verdict.outcome.range();
      const SurvivorReport& best = *survivors.ranges().at(id).best().report;
      for (const storage::v1::LeaseRows& rows : best.lease_rows()) {
        if (rows.range_id() != id) continue;
        rows_[id] = {rows.keys().begin(), rows.keys().end()};
        for (const absl::string_view key : rows.keys()) attached_.insert(kv::AttachedKeyOf(key));
      }
      if (verdict.fate != Fate::kRevived || collection == 0 || id == kMetaRangeId) continue;
      revives_leases_ |= range.collection_id() == collection;
      repairs_.is_partial |= !best.lists_leased_keys();
    }
  }

  LeaseRepairs Plan() {
    for (const SurvivorReport& report : survivors_.reports()) {
      repairs_.is_partial |= revives_leases_ && !report.lists_leased_keys();
      for (const LeasedKey& leased : report.leased_keys()) Judge(leased, report.store_id());
    }
    return std::move(repairs_);
  }

 private:
  void Judge(const LeasedKey& leased, uint64_t store) {
    const RangeVerdict* own = FindKeeper(kept_, leased.key());
    const bool goes_on = own != nullptr && own->survivor.value() == store;
    const bool may_be_stale = goes_on && own->fate == Fate::kRevived;
    bool has_ended = false;
    for (const auto& [key, payload] : ListRowsThatEnd(leased)) {
      const RangeVerdict* keeper = FindKeeper(kept_, kv::FullKey(collection_, key));
      // A range that is made anew begins with these rows.
      if (keeper == nullptr || keeper->outcome.range().collection_id() != collection_) continue;
      const auto rows = rows_.find(keeper->id());
      const bool lacks_row = rows != rows_.end() && !rows->second.contains(key);
      if (keeper->fate == Fate::kRevived) {
        repairs_.needed_rows[keeper->id()][key] = payload;
        if (goes_on && lacks_row && key.size() == kv::kClientLeaseKeyBytes)
          repairs_.keys_of_lost_leases.insert(leased.key());
      } else if (rows != rows_.end() && !WasJustRecovered(keeper->outcome.range())) {
        has_ended |= lacks_row;
      } else if (may_be_stale) {
        repairs_.unjudged_keys.insert(leased.key());
      }
    }
    if (!has_ended || !may_be_stale) return;
    // It may have gone to another lease, whose holder would not notice the deletion.
    if (attached_.contains(leased.key())) {
      repairs_.unjudged_keys.insert(leased.key());
    } else {
      repairs_.ended_keys[own->id()].push_back(leased);
    }
  }

  const Survivors& survivors_;
  const uint64_t collection_;
  const KeptRanges kept_;
  std::map<uint64_t, std::set<absl::string_view>> rows_;  // Those of each best replica of leases.
  std::set<absl::string_view> attached_;                  // Those rows attach these full keys.
  bool revives_leases_ = false;
  LeaseRepairs repairs_;
};

}  // namespace

uint64_t FindLeaseCollection(const google::protobuf::RepeatedPtrField<type::v1::Collection>& all) {
  for (const type::v1::Collection& collection : all) {
    if (collection.type() == type::v1::COLLECTION_TYPE_CLIENT_LEASES) return collection.id();
  }
  return 0;
}

std::map<std::string, std::string> ListRowsThatEnd(const LeasedKey& leased) {
  storage::v1::ClientLease ended;
  ended.set_ended(true);
  return {{kv::ClientLeaseKey(leased.lease_id()), ended.SerializeAsString()},
          {kv::AttachmentKey(leased.lease_id(), leased.key()), ""}};
}

LeaseRepairs PlanLeaseRepairs(const Survivors& survivors, const RangeVerdicts& verdicts,
                              uint64_t lease_collection) {
  return RepairPlanner(survivors, verdicts, lease_collection).Plan();
}

}  // namespace rasputin::range
