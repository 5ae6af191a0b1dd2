// See room_maker.h.

#include "server/node/repair/room_maker.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <string>

#include "absl/status/status.h"
#include "glog/logging.h"

namespace rasputin::server {

// After an error all sizes are the greatest number, so nothing is deleted.
std::filesystem::space_info RoomMaker::MeasureRealDisk(const std::string& folder) {
  std::error_code error;
  return std::filesystem::space(folder, error);
}

void RoomMaker::Start() {
  scheduler_->AddAfter(std::chrono::seconds(1), [this] { Look(); });
}

void RoomMaker::Look() {
  if (scheduler_->shutting_down()) return;
  if (store_->is_blocked() && store_->quarantine().Damage().has_value()) return Start();
  const auto replacement = store_->quarantine().ReadReplacement();
  if (!replacement.ok() || !replacement->has_value()) return;
  for (const uint64_t old_store : (*replacement)->stores) {
    for (const std::string& folder : store_->quarantine().FoldersWithData(old_store))
      MakeRoom(old_store, folder);
  }
  Start();
}

void RoomMaker::MakeRoom(uint64_t old_store, const std::string& folder) const {
  const std::filesystem::space_info disk = measure_(folder);
  const uint64_t old_bytes = Quarantine::BytesOf(folder);
  const uint64_t copied_bytes = Quarantine::BytesOf(store_->storage_dir()->state_path());
  // With less than this, a store soon refuses large writes [C-8].
  const uint64_t spare_bytes = std::min<uint64_t>(disk.capacity / 5, uint64_t{2} << 30);
  if (disk.available >= old_bytes - std::min(old_bytes, copied_bytes) + spare_bytes) return;
  if (!others_->ObjectToGivingUp({old_store}, /*is_ordered=*/false).empty()) return;
  const absl::Status deleted = Quarantine::DeleteData(folder);
  LOG(WARNING) << "The disk needs the room of the damaged store in " << folder
               << ", whose data other stores have: "
               << (deleted.ok() ? "it is deleted" : deleted.message())
               << ". event=damaged-store-deleted";
}

}  // namespace rasputin::server
