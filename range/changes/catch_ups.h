// Keeps the catch-ups of a store from one read to the next, within one limit of memory.
//
// They are only a cache: a read that finds none begins a new one. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_CHANGES_CATCH_UPS_H_
#define RASPUTIN_RANGE_CHANGES_CATCH_UPS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <tuple>

#include "absl/status/statusor.h"
#include "consensus/core/types.h"
#include "kv/changes/catch_up.h"
#include "kv/changes/change.h"
#include "kv/range_state/range_scope.h"

namespace rasputin::range {

class CatchUps {
 public:
  using Key = std::tuple<uint64_t, std::string, std::string>;  // The range, the start and the end.

  // A catch-up that has left the cache for one read, which any thread may carry out.
  struct Loan {
    Key key;
    kv::CatchUp catch_up;
    uint64_t bytes = 0;  // The cache goes on counting this size.
  };

  explicit CatchUps(uint64_t bytes_max) : bytes_max_(bytes_max) {}

  // Lends a catch-up that covers `from`, for the user keys [start, end) of the range. Returns
  // nullopt while one for these keys is lent, because the reader may be able to follow that one.
  std::optional<Loan> Lend(const kv::RangeScope& scope, const std::string& start,
                           const std::string& end, const kv::ChangePosition& from,
                           uint64_t checkpoint);
  // `next` is the result of kv::CatchUp::Read. After an error the catch-up is dropped.
  void TakeBack(consensus::Instant now, Loan loan, const absl::StatusOr<kv::ChangePosition>& next);
  void ForgetRange(uint64_t range_id);
  void ForgetUnused(consensus::Instant now);

  bool empty() const { return entries_.empty() && lent_.empty(); }
  uint64_t bytes() const { return bytes_; }

 private:
  struct Entry {
    kv::CatchUp catch_up;
    consensus::Instant kept_until;
  };
  using Entries = std::multimap<Key, Entry>;

  Entries::iterator Erase(Entries::iterator at);
  void ShrinkLargest();

  const uint64_t bytes_max_;
  Entries entries_;
  std::map<Key, bool> lent_;  // The value is false if the range was forgotten meanwhile.
  uint64_t bytes_ = 0;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_CHANGES_CATCH_UPS_H_
