// Situations in which a range is copied, or a member is away, while the range is written.
//
// Each function returns what was violated, or an empty string. The tests and the mutants share
// them. They have no state.

#ifndef RASPUTIN_RANGE_TESTING_COPY_RUNS_H_
#define RASPUTIN_RANGE_TESTING_COPY_RUNS_H_

#include <cstdint>
#include <string>

namespace rasputin::range {

// These repair a member, and must need one snapshot.
std::string ChangesLeaderAfterACopy(uint64_t seed);
std::string ChangesLeaderDuringACopy(uint64_t seed);
std::string SplitsDuringACopy(uint64_t seed);
// A member is away for a while, and must need no snapshot. The logs are cut afterwards,
// although nothing more is written.
std::string ReturnsToAKeptLog(uint64_t seed);
// A receiver stands still, and more is written than the budget holds.
std::string OutgrowsTheLogBudget(uint64_t seed);
// The writer is faster than the receiver.
std::string OutrunsAReceiver(uint64_t seed);
// A receiver that has slowed the writer stops taking anything, although its store lives.
std::string LosesAReceiver(uint64_t seed);
// A copy is reported until it stands still, also after a change of leader.
std::string ReportsAnAdvancingCopy(uint64_t seed);
// The receiver's disk is too small at first.
std::string CopiesOntoASmallDisk(uint64_t seed);
// A small range needs a snapshot while a large one has the only transfer of both stores.
std::string CopiesBesideALargeCopy(uint64_t seed);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TESTING_COPY_RUNS_H_
