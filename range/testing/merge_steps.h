// Drives the steps of a merge on a test cluster, one call for each step.
//
// Each call goes to the current leader and waits for the answer. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_TESTING_MERGE_STEPS_H_
#define RASPUTIN_RANGE_TESTING_MERGE_STEPS_H_

#include <cstdint>
#include <string>

#include "range/testing/test_cluster.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {

class MergeSteps {
 public:
  // The cluster outlives it.
  explicit MergeSteps(TestCluster* cluster) : cluster_(cluster) {}

  // Waits for a leader of the range (CHECK) and returns its descriptor.
  RangeDescriptor Of(uint64_t range);
  // Keys are user keys of the default collection.
  Response Step(uint64_t range, kv::Operation operation, const std::string& body);
  Response Set(uint64_t range, const std::string& key, const std::string& value);
  // Returns the value, or in parentheses the reason why there is none.
  std::string Value(uint64_t range, const std::string& key);
  Response Split(uint64_t range, const std::string& key, uint64_t child);

  Response Note(uint64_t left, uint64_t right);
  Response Freeze(uint64_t left, uint64_t right);
  Response Absorb(uint64_t left, const storage::v1::FreezeResult& frozen);
  // Decodes the answer to a freeze, which must have succeeded (CHECK).
  static storage::v1::FreezeResult Frozen(const Response& response);
  // Gives up the noted merge, as a new leader of the left range does. Returns the first answer that
  // is not OK, or else the last one.
  Response GiveUp(uint64_t left);
  // Takes all steps. Returns the first answer that is not OK, or else the last one.
  Response Merge(uint64_t left, uint64_t right);

  // These two stage a situation on three stores, for ranges that meet at "m". They return what was
  // violated, or an empty string.
  //
  // A driver with an old route notes a merge that has ended, and asks for its freeze again. The new
  // leader of the right range has the thaw in its log, and has yet to apply it.
  std::string FreezeAfterAThaw(uint64_t left, uint64_t right);
  // The left range splits where it has merged, and a driver with an old route takes the absorbed
  // range for its neighbour. With `by_snapshot`, which needs short logs, the left range's leader
  // has skipped the merge and has no record of it.
  std::string AbsorbTwice(uint64_t left, uint64_t right, bool by_snapshot);

  // Makes the store the leader of the range.
  bool Lead(uint64_t range, int store);
  bool IsGone(int store, uint64_t range) const {
    return !cluster_->Descriptor(store, range).has_value();
  }
  // Drops the range's messages to the store until TestCluster::drop is changed.
  void CutOff(uint64_t range, int store);

 private:
  TestCluster* cluster_;
};

// A full key of the default collection.
std::string DefaultKey(const std::string& user_key);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TESTING_MERGE_STEPS_H_
