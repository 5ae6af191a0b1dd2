// Finds out whether another command is writing to a place, by watching for signs of its life.
//
// It compares no clocks. A writer that is only paused passes for a dead one, so this says when to
// try, and protects no file. The functions block.

#ifndef RASPUTIN_CLIENT_CLI_STORAGE_VACANCY_H_
#define RASPUTIN_CLIENT_CLI_STORAGE_VACANCY_H_

#include <chrono>
#include <functional>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace rasputin::client::storage {

// A living writer gives a sign at least this often.
inline constexpr std::chrono::seconds kSignPauseMax{3};

// Returns a text that each sign of life changes, or nullopt if it is certain that nobody writes.
using LookForWriter = std::function<absl::StatusOr<std::optional<std::string>>()>;

// Succeeds after ten seconds without a sign. A stop gives CANCELLED.
absl::Status AwaitVacancy(const std::string& place, const LookForWriter& look,
                          const std::function<bool()>& should_stop);

absl::Status OccupiedError(const std::string& place);

}  // namespace rasputin::client::storage

#endif  // RASPUTIN_CLIENT_CLI_STORAGE_VACANCY_H_
