// Says which events must come before which. Events are small numbers.
//
// The class knows nothing of what they stand for. Not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_TRANSACTIONS_PRECEDENCE_H_
#define RASPUTIN_TESTS_SIM_TRANSACTIONS_PRECEDENCE_H_

#include <cstddef>
#include <cstdint>
#include <vector>

namespace rasputin::sim::transactions {

class Precedence {
 public:
  void Add(size_t before, size_t after);
  // Returns the events of one cycle, or nothing.
  std::vector<size_t> FindCycle();
  // Returns whether the events are the same, or a chain leads from one to the other. There must be
  // no cycle, and nothing may be added afterwards.
  bool Leads(size_t from, size_t to);

 private:
  enum class Mark : uint8_t { kNew, kOnPath, kDone };
  using Bits = std::vector<uint64_t>;

  bool Visit(size_t event);
  const Bits& Following(size_t event);

  std::vector<std::vector<size_t>> edges_;
  std::vector<Mark> marks_;
  std::vector<size_t> path_;
  std::vector<Bits> following_;  // An event's bits are empty until they are needed.
};

}  // namespace rasputin::sim::transactions

#endif  // RASPUTIN_TESTS_SIM_TRANSACTIONS_PRECEDENCE_H_
