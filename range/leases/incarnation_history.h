// Compares two accounts of a store's past [S-10].
//
// A counter alone would not do: an old copy that runs for long enough, or starts often enough,
// overtakes it. So an incarnation history also says where each incarnation began. The functions are
// pure.

#ifndef RASPUTIN_RANGE_LEASES_INCARNATION_HISTORY_H_
#define RASPUTIN_RANGE_LEASES_INCARNATION_HISTORY_H_

#include <cstdint>

#include "rasputin/storage/v1/lineage.pb.h"

namespace rasputin::range {

using IncarnationHistory = storage::v1::Lineage;

inline constexpr int kIncarnationsKept = 32;

void AddIncarnation(uint64_t id, uint64_t first_sequence, IncarnationHistory* history);
// Returns 0 if there is no incarnation.
uint64_t NewestIncarnation(const IncarnationHistory& history);
bool IsWellFormed(const IncarnationHistory& history);

// Returns whether no single disk can have given both accounts. Each is well-formed or empty.
bool AreForked(const IncarnationHistory& a, const IncarnationHistory& b);
// Returns whether a store with the incarnation history `own` lacks something that `remembered`
// proves it had.
bool WentBack(const IncarnationHistory& own, const IncarnationHistory& remembered);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_LEASES_INCARNATION_HISTORY_H_
