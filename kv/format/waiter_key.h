// Recognises the keys of those who wait for a lock of LockService [T-29].
//
// Commands depend on IsWaiterRow and kWaiterRowsMax, so these must never change. The functions are
// pure. They look only at the end of a key, so it may also be a full key or an engine key.

#ifndef RASPUTIN_KV_FORMAT_WAITER_KEY_H_
#define RASPUTIN_KV_FORMAT_WAITER_KEY_H_

#include <cstdint>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"

namespace rasputin::kv {

// These follow the key of the lock. The check of permissions relies on their first byte.
inline constexpr absl::string_view kQueueBegin("\0queue/", 7);
inline constexpr absl::string_view kQueueEnd("\0queue0", 7);
inline constexpr absl::string_view kTicketBegin("\0lease/", 7);
inline constexpr uint64_t kRankDigits = 16;
// A comparison of an interval fails if it would have to step over more rows of waiters [H-23].
inline constexpr uint64_t kWaiterRowsMax = 64'000;

// Later numbers come first, so that an ascending scan finds a waiter's predecessor.
inline std::string FallingDigits(uint64_t number) {
  return absl::StrCat(absl::Hex(~number, absl::kZeroPad16));
}

// Returns whether the key is a place or a ticket that names the lease on which its row lives.
inline bool IsWaiterRow(absl::string_view key, uint64_t lease_id) {
  if (lease_id == 0 || !absl::StrContains(key, '\0')) return false;
  key.remove_prefix(key.rfind('\0'));
  if (absl::ConsumePrefix(&key, kTicketBegin)) return key == absl::StrCat(lease_id);
  return absl::ConsumePrefix(&key, kQueueBegin) &&
         absl::ClippedSubstr(key, kRankDigits) == FallingDigits(lease_id);
}

// Returns whether [start, end) is exactly the queue of one lock.
inline bool IsQueue(absl::string_view start, absl::string_view end) {
  return absl::ConsumeSuffix(&start, kQueueBegin) && absl::ConsumeSuffix(&end, kQueueEnd) &&
         start == end;
}

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_FORMAT_WAITER_KEY_H_
