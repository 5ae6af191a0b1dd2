// Keeps the reads that a leader confirms by a round of appends, without its lease [H-10].
//
// The reads that arrive between two rounds share the next one. The class is a plain value.

#ifndef RASPUTIN_CONSENSUS_CORE_READ_ROUNDS_H_
#define RASPUTIN_CONSENSUS_CORE_READ_ROUNDS_H_

#include <cstdint>
#include <vector>

#include "consensus/core/ready.h"
#include "consensus/core/short_queue.h"
#include "consensus/core/types.h"

namespace rasputin::consensus {

class ReadRounds {
 public:
  void Add(uint64_t context);
  // Lets the reads without a round wait for this one. They must then see `index`.
  void Begin(uint64_t round, Index index);
  // Reports the reads whose round is at most `confirmed`.
  void Complete(uint64_t confirmed, std::vector<ReadIndexResult>* results);
  // Takes all rounds back, because answers of an earlier term say nothing about this one [H-12].
  void AskAgain();
  void Fail(std::vector<ReadIndexResult>* results);

  bool empty() const { return reads_.empty(); }
  // These return 0 if there is no read, or if it has no round yet.
  uint64_t oldest_round() const { return reads_.empty() ? 0 : reads_.front().round; }
  uint64_t newest_round() const { return reads_.empty() ? 0 : reads_.back().round; }

 private:
  struct ReadBatch {
    uint64_t round;
    Index index;
    std::vector<uint64_t> contexts;
  };

  ShortQueue<ReadBatch> reads_;
};

}  // namespace rasputin::consensus

#endif  // RASPUTIN_CONSENSUS_CORE_READ_ROUNDS_H_
