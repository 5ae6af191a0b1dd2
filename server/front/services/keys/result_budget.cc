// See result_budget.h.

#include "server/front/services/keys/result_budget.h"

#include <algorithm>
#include <utility>

#include "absl/strings/string_view.h"

namespace rasputin::server {

absl::Cord ResultBudget::Count(absl::Cord result) {
  if (held_ == nullptr) held_ = std::make_shared<std::atomic<uint64_t>>(0);
  *held_ += result.size();
  expected_bytes_ = std::max<uint64_t>(expected_bytes_, result.size());
  // All chunks share this owner, so the last one that is released ends the count.
  const std::shared_ptr<const absl::Cord> owner(new absl::Cord(std::move(result)),
                                                [held = held_](const absl::Cord* bytes) {
                                                  *held -= bytes->size();
                                                  delete bytes;
                                                });
  absl::Cord counted;
  for (const absl::string_view chunk : owner->Chunks()) {
    counted.Append(absl::MakeCordFromExternal(chunk, [owner] {}));
  }
  return counted;
}

}  // namespace rasputin::server
