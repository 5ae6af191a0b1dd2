// The requests of this store to move a range's right neighbour onto the same stores, so that the
// two can merge. The placement controller receives them as MergeWish messages.
//
// A request stays active while it is renewed and both ranges keep their bounds. Its lifetime is
// limited, because balancing leaves the two ranges alone meanwhile. An active request also proves
// that the right range was quiet, which a new leader of that range could not know. The class
// decides nothing (range/load/merge_decider.h does). It is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_AUTOPILOT_COLOCATION_REQUESTS_H_
#define RASPUTIN_SERVER_FRONT_AUTOPILOT_COLOCATION_REQUESTS_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "consensus/core/types.h"
#include "rasputin/type/v1/load.pb.h"
#include "rasputin/type/v1/range.pb.h"

namespace rasputin::server {

class ColocationRequests {
 public:
  using Instant = consensus::Instant;
  using RangeDescriptor = type::v1::RangeDescriptor;

  static constexpr size_t kMax = 8;
  // A request expires unless it is renewed in this time, which outlasts the pause after a failed
  // merge.
  static constexpr consensus::Duration kRenewalTimeout = std::chrono::minutes(2);
  // The owner should check this often whether the merge is still wanted.
  static constexpr consensus::Duration kRecheckInterval = std::chrono::seconds(5);
  // A request expires after this time in any case, without that of its copies. Its left range must
  // then wait for kCooldown.
  static constexpr consensus::Duration kLifetimeMax = std::chrono::minutes(10);
  static constexpr consensus::Duration kCooldown = std::chrono::minutes(30);

  // Renews the request for these two ranges, or adds one if there is room. Returns true if it added
  // one. Only then does `right_age_seconds` count.
  bool AddOrRenew(Instant now, const RangeDescriptor& left, const RangeDescriptor& right,
                  uint64_t right_age_seconds, const std::string& reason);
  // Keeps an active request from ageing while the right range has a learner on a store of
  // the left one. Placement removes a learner that does not advance.
  void FollowCopy(Instant now, const RangeDescriptor& left, const RangeDescriptor& right);
  // Ends a request whose merge has happened or is no longer wanted.
  void Drop(uint64_t left_range_id) { requests_.erase(left_range_id); }

  // Returns true if a request for exactly these two ranges and bounds is active.
  bool IsActive(Instant now, const RangeDescriptor& left, const RangeDescriptor& right) const;
  // Returns the age of the right range of an active request, which its new leader may not know.
  uint64_t RightAgeSeconds(Instant now, uint64_t left_range_id) const;
  // Returns true if the left range has a request, or may add one.
  bool HasRoom(Instant now, uint64_t left_range_id) const;

  // Removes expired requests, and returns the left ranges that are due for a check. Each is
  // returned once in kRecheckInterval.
  std::vector<uint64_t> TakeDue(Instant now);
  std::vector<type::v1::MergeWish> List(Instant now) const;

 private:
  void RemoveExpired(Instant now);

  struct Request {
    uint64_t right_range_id = 0;
    std::string middle_key;  // The end key of the left range.
    std::string end_key;
    uint64_t right_age_seconds = 0;  // At `since`.
    Instant since;
    Instant renewed_at;
    Instant checked_at;
    std::string reason;
    consensus::Duration copied_for{};

    bool IsTooOld(Instant now) const { return now >= since + copied_for + kLifetimeMax; }
    bool HasExpired(Instant now) const {
      return IsTooOld(now) || now >= renewed_at + kRenewalTimeout;
    }
  };

  std::map<uint64_t, Request> requests_;        // The key is the id of the left range.
  std::map<uint64_t, Instant> cooldown_until_;  // The key is the id of the left range.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_AUTOPILOT_COLOCATION_REQUESTS_H_
