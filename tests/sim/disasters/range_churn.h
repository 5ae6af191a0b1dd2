// Writes keys while it splits, merges and moves the ranges of real stores, and takes stores away.
//
// It never waits for a step, so any of them may be under way when the caller stops. It is not
// thread-safe, and depends only on its seed.

#ifndef RASPUTIN_TESTS_SIM_DISASTERS_RANGE_CHURN_H_
#define RASPUTIN_TESTS_SIM_DISASTERS_RANGE_CHURN_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "api/base/random/splitmix64.h"
#include "range/testing/test_cluster.h"

namespace rasputin::sim {

class RangeChurn {
 public:
  static constexpr int kStores = 6;
  static constexpr char kFirstKey = 'a';
  static constexpr char kLastKey = 'h';

  explicit RangeChurn(uint64_t seed);

  // Lets a few milliseconds pass, with a random step or fault.
  void Step();
  // Lets time pass, and only gives up the merges that are noted.
  void Settle();
  void Stop(int store);
  void Start(int store);

  uint64_t Below(uint64_t bound) { return api::SplitMix64(draws_++) % bound; }
  range::TestCluster& cluster() { return cluster_; }
  // Returns the ranges that serve, with their leaders, by start key.
  std::multimap<std::string, std::pair<int, range::RangeDescriptor>> ListServing();
  // Each value is a number, and higher than all earlier ones. A key without one has 0.
  uint64_t AcknowledgedValue(char key) { return acknowledged_[key]; }
  // Returns the newest descriptor that any store has applied for the key.
  const range::RangeDescriptor& NewestRange(char key) { return newest_[key]; }

  // Adds a learner on `store`, or puts the learner that is there in the place of a voter.
  void Move(int leader, const range::RangeDescriptor& range, uint64_t store);

 private:
  using Then = std::function<void(const range::Response&)>;
  struct Pending : range::Completion {
    void Done(range::Response response) override {
      if (then != nullptr && response.outcome == range::Outcome::kOk) then(response);
    }
    Then then;
  };

  std::optional<std::pair<int, range::RangeDescriptor>> FindServing(const std::string& full_key);
  void Send(const std::string& full_key, kv::Operation operation, const std::string& body,
            Then then = nullptr);
  void Disturb();

  void Merge(const range::RangeDescriptor& left, bool gives_up);
  void Publish(const range::RangeDescriptor& range);

  uint64_t draws_;
  std::deque<Pending> pending_;
  range::TestCluster cluster_;
  std::set<int> stopped_;
  uint64_t next_number_ = 100;
  std::map<char, uint64_t> acknowledged_;
  std::map<char, range::RangeDescriptor> newest_;
  // The answers to freezes, by the left range's id and generation.
  std::map<std::pair<uint64_t, uint64_t>, std::string> freezes_;
  std::set<std::pair<uint64_t, uint64_t>> thaws_;
};

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_DISASTERS_RANGE_CHURN_H_
