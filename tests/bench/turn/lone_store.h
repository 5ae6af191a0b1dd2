// One real store that is the only member of all its ranges, and prepared sets for it.
//
// Its log lies in memory, and is written by the thread that runs the turns. It has no front end and
// no network. The class is not thread-safe.

#ifndef RASPUTIN_TESTS_BENCH_TURN_LONE_STORE_H_
#define RASPUTIN_TESTS_BENCH_TURN_LONE_STORE_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <random>
#include <vector>

#include "consensus/log/testing/memory_directory.h"
#include "kv/engine/engine.h"
#include "range/store.h"
#include "range/types/ports.h"
#include "range/types/request.h"

namespace rasputin::bench {

class LoneStore final : private range::Transport,
                        private range::Observer,
                        private range::Clock,
                        private range::Completion {
 public:
  struct Load {
    size_t ranges = 0;
    size_t keys = 0;
    size_t value_bytes = 0;
    size_t outstanding = 0;  // This many sets are under way.
  };

  // Returns once the store serves all ranges. The engine must outlive the object.
  LoneStore(const Load& load, kv::Engine* engine);

  // Submits sets of random keys, each with a new request id, and runs one turn.
  void Step();
  // Counts the sets that have succeeded. Any failure but a stalled engine ends the program.
  uint64_t writes() const { return writes_; }

 private:
  void RunTurn();
  void CarryLeases(const range::ClockReading& now);

  void Send(range::StoreId, std::vector<consensus::Message>) override {}
  void OnEvent(const consensus::Event&) override {}
  void OnDescriptor(const range::RangeDescriptor&, bool) override {}
  void OnLeader(range::RangeId, range::StoreId) override {}
  range::ClockReading Now() override;
  void Done(range::Response response) override;

  const Load load_;
  std::mt19937_64 random_{1};
  std::vector<range::Request> sets_;  // They are in random order.
  uint64_t submitted_ = 0;
  uint64_t answered_ = 0;
  uint64_t writes_ = 0;
  consensus::log::MemoryDirectory directory_;
  std::unique_ptr<range::Store> store_;
};

}  // namespace rasputin::bench

#endif  // RASPUTIN_TESTS_BENCH_TURN_LONE_STORE_H_
