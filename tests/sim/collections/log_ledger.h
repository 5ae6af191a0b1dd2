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

  void Require(bool holds, const std::string& what) const;
  void OnAnswer(Append* append, const log::v1::AppendResponse& response);
  void OnOldest(uint64_t offset);
  // `last` is the partition's final state.
  void Judge(const log::v1::Partition& last, const type::v1::CollectionOptions& options,
             const std::vector<Feed>& feeds) const;
  void JudgeGroup(uint64_t last_position) const;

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
};

}  // namespace rasputin::sim::collections

#endif  // RASPUTIN_TESTS_SIM_COLLECTIONS_LOG_LEDGER_H_
