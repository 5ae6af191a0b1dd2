// Derives from a journal the states that each key must have gone through.
//
// The writes and their versions come from the answers to clients. The judge holds every read
// against these states. The functions keep no state.

#ifndef RASPUTIN_TESTS_SIM_TRANSACTIONS_TIMELINE_H_
#define RASPUTIN_TESTS_SIM_TRANSACTIONS_TIMELINE_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/transactions/journal.h"

namespace rasputin::sim::transactions {

// What a key holds from one version until the next state begins.
struct State {
  enum class Cause : uint8_t { kStart, kWrite, kExpiry, kLeaseEnd };

  Cause cause = Cause::kStart;
  uint64_t from = 0;
  Fact row;       // A present row has all its fields.
  size_t op = 0;  // The position in the journal of the write, or of the write that ends here.
  // Nobody was told of this end of a lease. If it happened at all, then at `from` or below.
  bool guessed = false;
  RealTime not_before = 0;
  RealTime known_by = kNever;       // By then, a client knew of this state.
  bool keeps_expiry = false;        // The write leaves an existing key its expiry and its lease.
  std::optional<int64_t> amount{};  // The write is an add.
};

using Timeline = std::vector<State>;
using Timelines = std::map<std::string, Timeline>;

// Also marks each write of unknown fate as done if somebody has seen one of its values.
Timelines BuildTimelines(Journal* journal);

// Returns the position of the state at `version`. With `before`, writes at it are left out.
size_t StateAt(const Timeline& timeline, uint64_t version, bool before);
bool Holds(const Fact& fact, const State& state);

// A version is shown as the milliseconds since the start of the run, and their fraction.
std::string VersionText(uint64_t version);
std::string ToString(const Fact& fact);
std::string ToString(const Op& op);
std::string ToString(const State& state);

}  // namespace rasputin::sim::transactions

#endif  // RASPUTIN_TESTS_SIM_TRANSACTIONS_TIMELINE_H_
