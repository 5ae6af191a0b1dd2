// What all actors of a run share: the cluster, the keys, the journal and the way to make a call.
//
// Callbacks never run within the function that takes them. Not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_TRANSACTIONS_STAGE_H_
#define RASPUTIN_TESTS_SIM_TRANSACTIONS_STAGE_H_

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/front_stage.h"
#include "tests/sim/transactions/journal.h"
#include "tests/sim/transactions/load_options.h"

namespace rasputin::sim::transactions {

// `row` is a message with the four fields of a row.
template <typename Row>
Fact FactOf(const std::string& key, bool present, const Row& row) {
  if (!present) return {key};
  return {key, true, row.version(), row.value(), row.expires(), row.lease_id()};
}

// Each receipt is a key that one commit writes, so that its fate shows in the end.
inline constexpr int kReceiptsInAGroup = 4;
inline constexpr int kOrdersInAGroup = 4;
inline constexpr char kDroppedCollection[] = "dropped";
inline constexpr char kEventsCollection[] = "events";
inline constexpr char kEventsStream[] = "s";

// A counter holds only a number, so that it can be added to.
inline bool IsCounter(const std::string& key) { return key.ends_with("/counter"); }

struct Stage : FrontStage {
  Stage(const ClusterOptions& cluster_options, const LoadOptions& load_options);

  static std::string Key(int group, const std::string& kind);
  int SomeGroup() { return static_cast<int>(random.Below(load.groups)); }
  int OtherGroup(int group) {
    return static_cast<int>(group + random.Between(1, load.groups - 1)) % load.groups;
  }
  // Prefers keys that were written lately.
  std::string SomeKey();
  Span SomeSpan();
  // Returns 0 for a value that does not expire.
  uint64_t SomeTtlMs();
  bool HasReceipts() const { return receipts < load.groups * kReceiptsInAGroup; }
  std::string NextReceipt();

  // Adds an operation to the journal. Its name ends with a number that no other has.
  Op* Begin(const std::string& kind);
  void Complete(Op* op);
  // Adds that all keys of the span that `facts` does not name are absent.
  void AddAbsent(const Span& span, std::vector<Fact>* facts) const;

  const LoadOptions load;
  Journal journal;
  std::vector<std::string> keys;  // They are sorted.
  std::string collection = "default";
  uint64_t collection_id;
  uint64_t dropped_collection_id = 0;  // It is 0 unless that collection may be used.
  std::vector<std::pair<std::string, uint64_t>> written;  // Lists acknowledged keys and versions.
  int receipts = 0;                                       // This many are used.
  uint64_t newest = 0;  // The highest version that any replica has applied.
};

}  // namespace rasputin::sim::transactions

#endif  // RASPUTIN_TESTS_SIM_TRANSACTIONS_STAGE_H_
