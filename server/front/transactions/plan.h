// Turns one branch of a transaction, or of each member of a group, into participants, and divides
// them over the ranges.
//
// The functions are pure and use only cached routes, which may be stale. Keys are full keys.

#ifndef RASPUTIN_SERVER_FRONT_TRANSACTIONS_PLAN_H_
#define RASPUTIN_SERVER_FRONT_TRANSACTIONS_PLAN_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/types/span.h"
#include "api/route/router.h"
#include "kv/format/command.h"
#include "rasputin/storage/v1/txn.pb.h"
#include "server/front/routing/range_call.h"

namespace rasputin::server {

// The keys that one request names.
struct KeyExtent {
  // `interval_end` is empty for a single key.
  void Add(const std::string& key, const std::string& interval_end);
  bool FitsInto(const type::v1::RangeDescriptor& range) const;

  std::string first_key;
  std::string last_key;  // The highest key, or start of an interval.
  std::string end;       // The highest end of an interval. It is empty if there is none.
};

KeyExtent ExtentOf(const storage::v1::Transaction& transaction);
// Returns the primary [T-11], or null if neither branch writes.
const std::string* PrimaryOf(const storage::v1::Transaction& transaction);

// Returns the transaction's own key or interval for the body of a kLocked, or nullopt if that names
// none of them. Steps that a node has added do not count, nor comparisons behind the first
// `comparisons`.
std::optional<storage::v1::TxnComparison> FindBlockedPlace(
    const storage::v1::Transaction& transaction, int comparisons, const absl::Cord& blocked);

struct Branch {
  // With a value the branch is `otherwise`, and needs this comparison to fail still [T-28].
  std::optional<storage::v1::TxnComparison> failed;
  bool comparisons_only = false;  // The operations are left out.
};

// Returns whether the branch changes anything.
bool Writes(const storage::v1::Transaction& transaction, const Branch& branch);

struct Plan {
  enum class State : uint8_t {
    kReady = 1,
    kNeedsRoute = 2,     // No range is known for `unrouted`.
    kFailedDivided = 3,  // The interval that has failed lies in several ranges by now.
    kTooWide = 4,        // The intervals span too many ranges.
  };
  // The participants in one range. The attempt fills in the rest of `body`.
  struct Part {
    storage::v1::TxnPart body;
    KeyExtent extent;
    bool has_primary = false;
    bool has_gets = false;
  };

  // Returns the comparison that `votes` names as failed, with its key. For an interval this is the
  // piece in one range.
  storage::v1::TxnComparison FailedComparison(const storage::v1::TxnVotes& votes) const;

  State state = State::kReady;
  std::string unrouted;
  std::vector<Part> parts;  // They ascend by key and do not overlap.
  storage::v1::TxnOutline outline;
  bool writes = false;
  uint64_t renames = UINT64_MAX;  // See RangeCall for these two.
  Callers callers;
};

// An attempt has at most this many participants, counting the pieces of intervals.
inline constexpr size_t kParticipantsMax = 8192;

struct PlannedCommit {
  const storage::v1::Transaction* transaction = nullptr;
  const Branch* branch = nullptr;
  std::optional<kv::RequestId> id{};
  // The first member of a group may name one of its keys here, which becomes the attempt's primary.
  const std::string* anchor = nullptr;
};

// Several commits form a group [T-95]. Each of them must write then.
Plan MakePlan(absl::Span<const PlannedCommit> commits, const api::Router& router);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TRANSACTIONS_PLAN_H_
