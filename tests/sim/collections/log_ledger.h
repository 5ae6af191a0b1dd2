// What clients have learnt about one partition of a stream, and the checks that it fits together.
//
// The answers to appends alone define the sequence of records. Reads, feeds, retention and
// positions are judged against it. No code of kv/log is used. Not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_COLLECTIONS_LOG_LEDGER_H_
#define RASPUTIN_TESTS_SIM_COLLECTIONS_LOG_LEDGER_H_

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "rasputin/log/v1/log.pb.h"
#include "rasputin/type/v1/collection.pb.h"
#include "tests/sim/collections/workload.h"

namespace rasputin::sim::collections {

struct LogLedger {
  struct Append {
    log::v1::AppendRequest request;
    std::optional<log::v1::AppendResponse> response{};
    bool unknown = false;
    RealTime began = 0;
  };
  // A read from `time_ms` began at `offset`.
  struct Search {
    uint64_t time_ms;
    uint64_t offset;
    uint64_t end;
  };
  // The records below `oldest` were gone before any clock passed `clock_ms`, without a Trim.
  struct Expiry {
    uint64_t oldest;
    uint64_t clock_ms;
  };
  // A new claim, which leaves the position as it is, or a change of the position under a claim.
  struct GroupStep {
    uint64_t claim;
    uint64_t from;
    uint64_t to;
  };
  // What a group is owed. The times are those of the whole stream.
  struct Debt {
    std::optional<uint64_t>
        end_before{};                    // The partition had this end before the group's first try.
    std::optional<RealTime> claimed{};   // A first claim was known to be made.
    uint64_t skipped_to = 0;             // It began here without a position, and without an error.
    std::optional<uint64_t> baseline{};  // The final description has this.
  };
  // A read from the end, or a subscription from now, got its first response then.
  struct Start {
    RealTime answered;
    uint64_t offset;   // A read began here.
    uint64_t version;  // A subscription began above this.
  };

  void Require(bool holds, const std::string& what) const;
  void OnAnswer(Append* append, const log::v1::AppendResponse& response);
  void OnOldest(uint64_t offset);
  // `last` is the partition's final state.
  void Judge(const log::v1::Partition& last, const type::v1::CollectionOptions& options,
             const std::vector<Feed>& feeds) const;
  void JudgeGroup(uint64_t last_position) const;
  // Returns the lowest offset of the appends that began after `time`.
  std::optional<uint64_t> FirstAppendedAfter(RealTime time) const;
  void JudgeStarts() const;
  void JudgeDebts() const;

  Stage* stage = nullptr;
  std::string stream;
  uint32_t partition = 0;
  // No later linearizable call may see lower bounds than these.
  uint64_t oldest = 0;
  uint64_t end = 0;
  uint64_t trim_asked = 0;
  std::deque<Append> appends;
  std::vector<log::v1::Batch> read;
  std::vector<Search> searches;
  std::vector<Expiry> expiries;
  std::vector<std::pair<uint64_t, uint64_t>> ends_at;  // Each holds a version and the end then.
  std::map<uint64_t, GroupStep> group_steps;           // The key is the version.
  std::set<uint64_t> positions_asked;
  bool group_unknown = false;
  std::map<std::string, Debt> debts;  // The key is the group.
  std::vector<Start> starts;
};

}  // namespace rasputin::sim::collections

#endif  // RASPUTIN_TESTS_SIM_COLLECTIONS_LOG_LEDGER_H_
