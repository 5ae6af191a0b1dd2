// What the clients of a run asked and were told, in the form that the judge reads.
//
// These are plain values. All keys lie in one collection, and only a counter gets a value twice.

#ifndef RASPUTIN_TESTS_SIM_TRANSACTIONS_JOURNAL_H_
#define RASPUTIN_TESTS_SIM_TRANSACTIONS_JOURNAL_H_

#include <algorithm>
#include <cstdint>
#include <deque>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/scheduler.h"

namespace rasputin::sim::transactions {

inline constexpr RealTime kNever = std::numeric_limits<RealTime>::max();
inline constexpr uint64_t kNoVersion = std::numeric_limits<uint64_t>::max();

// Returns by how much versions grow in this time.
constexpr uint64_t VersionsIn(RealTime time) {
  return static_cast<uint64_t>(time / kMillisecond) << 16;
}

// The keys in [start, end). An empty `end` is unbounded.
struct Span {
  std::string start{};
  std::string end{};

  static Span Of(const std::string& key) { return {key, key + '\0'}; }
  bool Has(const std::string& key) const { return key >= start && (end.empty() || key < end); }
  bool Covers(const Span& other) const {
    return start <= other.start && (end.empty() || (!other.end.empty() && other.end <= end));
  }
};

// A statement about one key. It says nothing of the fields that are not set.
struct Fact {
  std::string key;
  bool present = false;
  std::optional<uint64_t> version{};
  std::optional<std::string> value{};
  std::optional<uint64_t> expires{};
  std::optional<uint64_t> lease_id{};
};

struct Write {
  std::string key;
  std::optional<std::string> value{};  // Without one, the key is deleted.
  uint64_t ttl_ms = 0;
  uint64_t lease_id = 0;
  bool keeps_expiry = false;
  std::optional<int64_t> amount{};  // It makes the write an add. The answer gives the value.
};

// One request with all its repeats.
struct Op {
  enum class Fate : uint8_t { kUnknown, kDone, kRefused };
  // The facts hold just before `version`, at it, or at some version from it on.
  enum class Reads : uint8_t { kBefore, kAt, kFrom };
  // The operation is strictly serializable, includes all that came before it, or neither.
  enum class Order : uint8_t { kStrict, kFresh, kNone };

  std::string what;
  Fate fate = Fate::kUnknown;
  Reads reads = Reads::kFrom;
  Order order = Order::kStrict;
  RealTime start = 0;
  RealTime end = kNever;
  uint64_t version = 0;
  uint64_t oldest = 0;           // A state that ended below this version is too old to be shown.
  uint64_t newest = kNoVersion;  // No log had reached a higher version at the end.
  // While the fate is unknown, these say what a success would mean.
  std::vector<Fact> facts;
  std::vector<Write> writes;
  std::vector<Fact> refuted;       // If there are any, at least one of them was false.
  std::optional<uint64_t> offset;  // The commit has appended an event, which holds `what`.
  std::string queue;               // A loser may wait for its turn here.
  bool is_transaction = false;     // Its changes carry a number that no others have.
};

// A record of the one partition that commits append to.
struct Event {
  uint64_t offset = 0;
  uint64_t version = 0;
  std::string what;
};

// It says nothing of the optional fields that are not set.
struct Change {
  uint64_t version = 0;
  Fact fact;
  RealTime heard = kNever;
  bool expired = false;  // It deletes a value that has expired.
  std::optional<uint64_t> transaction{};
  std::optional<Fact> previous{};
};

// Claims to list every change of the span in (after, mark]. Streams, quiet watches and the rows of
// replicas all make this claim.
struct Feed {
  std::string what;
  Span span;
  uint64_t after = 0;
  uint64_t mark = 0;
  RealTime marked = kNever;  // When the mark was heard.
  std::vector<Change> changes{};
  // The claim also covers the deletions of the values that expire above this version.
  uint64_t origin = kNoVersion;
};

struct LeaseLife {
  RealTime promised_until = 0;
  RealTime revoke_sent = kNever;
  RealTime revoke_answered = kNever;
  RealTime found_ended = kNever;

  RealTime EarliestEnd() const { return std::min(promised_until, revoke_sent); }
};

struct Journal {
  bool real_time_order = false;
  std::deque<Op> ops;
  std::deque<Feed> feeds;
  std::map<uint64_t, LeaseLife> leases;
  std::vector<Event> events;  // The partition had these in the end.
};

}  // namespace rasputin::sim::transactions

#endif  // RASPUTIN_TESTS_SIM_TRANSACTIONS_JOURNAL_H_
