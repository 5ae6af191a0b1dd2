// See read_rounds.h.

#include "consensus/core/read_rounds.h"

#include <glog/logging.h>

#include <utility>

namespace rasputin::consensus {

void ReadRounds::Add(uint64_t context) {
  if (reads_.empty() || reads_.back().round != 0) reads_.push_back({0, Index(), {}});
  reads_.back().contexts.push_back(context);
}

void ReadRounds::Begin(uint64_t round, Index index) {
  CHECK_NE(round, 0u);
  if (reads_.empty() || reads_.back().round != 0) return;
  reads_.back().round = round;
  reads_.back().index = index;
}

void ReadRounds::Complete(uint64_t confirmed, std::vector<ReadIndexResult>* results) {
  while (oldest_round() != 0 && oldest_round() <= confirmed) {
    for (const uint64_t context : reads_.front().contexts) {
      results->push_back({context, reads_.front().index, false});
    }
    reads_.pop_front();
  }
}

void ReadRounds::AskAgain() {
  if (reads_.empty()) return;
  ReadBatch all{0, Index(), {}};
  for (const ReadBatch& batch : reads_) {
    all.contexts.insert(all.contexts.end(), batch.contexts.begin(), batch.contexts.end());
  }
  reads_.clear();
  reads_.push_back(std::move(all));
}

void ReadRounds::Fail(std::vector<ReadIndexResult>* results) {
  for (const ReadBatch& batch : reads_) {
    for (const uint64_t context : batch.contexts) {
      results->push_back({context, Index(), true});
    }
  }
  reads_.clear();
}

}  // namespace rasputin::consensus
