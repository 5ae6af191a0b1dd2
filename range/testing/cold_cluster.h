// Three stores whose rows can be made cold, and whose jobs run only while the test allows it.
//
// Range 2 is led by store 1, and has the value "old" under the keys "a" and "b". Keys are user keys
// of the default collection. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_TESTING_COLD_CLUSTER_H_
#define RASPUTIN_RANGE_TESTING_COLD_CLUSTER_H_

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>

#include "range/testing/held_readers.h"
#include "range/testing/merge_steps.h"
#include "range/testing/test_cluster.h"

namespace rasputin::range {

class ColdCluster {
 public:
  static constexpr uint64_t kRange = 2;
  using Reply = std::optional<Response>;

  explicit ColdCluster(uint64_t seed = 1);

  HeldReaders& readers(int store) { return readers_[store - 1]; }
  // Makes all keys of the store cold, and holds its jobs.
  void Chill(int store);
  // Submits a request to store 1. The result is filled in when it is answered.
  const Reply& Send(kv::Operation operation, const std::string& key, const std::string& body,
                    uint64_t range = kRange, std::optional<kv::RequestId> id = std::nullopt);
  // Lets all jobs run, until the request is answered (CHECK).
  const Response& Await(const Reply& reply);

  // These stage a situation, and return what was violated or an empty string. In the first, a key
  // is set while a scan waits for its job. In the second, a cold scan comes to a locked key.
  std::string ScanBesideAWrite();
  std::string ScanUpToALock();
  // A set and a cold split are committed together, and the set is repeated at the child.
  std::string RepeatBehindAColdSplit();

 private:
  struct Call final : Completion {
    void Done(Response response) override { reply = std::move(response); }
    Reply reply;
  };

  TestClusterOptions Options(uint64_t seed);

  HeldReaders readers_[3];
  std::deque<Call> calls_;

 public:
  TestCluster cluster;
  MergeSteps steps{&cluster};
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TESTING_COLD_CLUSTER_H_
