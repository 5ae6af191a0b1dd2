// Keeps the catch-ups of a store from one read to the next, within one limit of memory.
//
// They are only a cache: a read that finds none begins a new one. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_CHANGES_CATCH_UPS_H_
#define RASPUTIN_RANGE_CHANGES_CATCH_UPS_H_

#include <cstdint>
#include <map>
#include <string>
#include <tuple>

#include "absl/status/statusor.h"
#include "consensus/core/types.h"
#include "kv/changes/catch_up.h"
#include "kv/changes/change.h"
#include "kv/engine/engine.h"
#include "kv/range_state/range_scope.h"

namespace rasputin::range {

class CatchUps {
 public:
  CatchUps(const kv::Engine* engine, uint64_t bytes_max) : engine_(engine), bytes_max_(bytes_max) {}

  // Works like kv::CatchUp::Read, for the user keys [start, end) of the range.
  absl::StatusOr<kv::ChangePosition> Read(consensus::Instant now, const kv::RangeScope& scope,
                                          const std::string& start, const std::string& end,
                                          const kv::ChangePosition& from, uint64_t mark,
                                          kv::ChangePage* page, int64_t* steps);
  void ForgetRange(uint64_t range_id);
  void ForgetUnused(consensus::Instant now);

  bool empty() const { return entries_.empty(); }
  uint64_t bytes() const { return bytes_; }

 private:
  struct Entry {
    kv::CatchUp catch_up;
    consensus::Instant kept_until;
  };
  using Entries = std::multimap<std::tuple<uint64_t, std::string, std::string>, Entry>;

  Entries::iterator Erase(Entries::iterator at);
  void ShrinkLargest();

  const kv::Engine* const engine_;
  const uint64_t bytes_max_;
  Entries entries_;  // The key is the range, the start and the end.
  uint64_t bytes_ = 0;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_CHANGES_CATCH_UPS_H_
