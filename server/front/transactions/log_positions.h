// Turns the new position of a group of readers into steps of a transaction.
//
// Positions and claims are ordinary rows of a log collection, so the commit protocol needs to know
// nothing of them. The functions are pure, and their errors are INVALID_ARGUMENT for the user.

#ifndef RASPUTIN_SERVER_FRONT_TRANSACTIONS_LOG_POSITIONS_H_
#define RASPUTIN_SERVER_FRONT_TRANSACTIONS_LOG_POSITIONS_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "rasputin/storage/v1/txn.pb.h"
#include "rasputin/txn/v1/txn.pb.h"

namespace rasputin::server {

// Offsets stay far below the one that marks the tail of a partition.
inline constexpr uint64_t kLogOffsetMax = uint64_t{1} << 62;
// [C-61] A SetPositionRequest with this baseline removes the group from its partition.
inline constexpr uint64_t kRemovingBaseline = ~uint64_t{0};

absl::Status CheckGroupName(absl::string_view group);
absl::Status CheckPartition(uint32_t partition, uint32_t partition_count);

// Adds the condition that the claim with this full key has `number`, or is absent if that is 0.
void CompareClaim(std::string key, uint64_t number, storage::v1::Transaction* transaction);
// Adds one or two comparisons, and a hidden write. `collection` is the id that begins their keys.
void AddLogPosition(uint64_t collection, const txn::v1::LogPosition& position,
                    storage::v1::Transaction* transaction);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TRANSACTIONS_LOG_POSITIONS_H_
