// Writes cluster versions into the manifest of the open store, in the background.
//
// It keeps two more files beside the manifest. HOLD has the version at which an operator has paused
// upgrades. RELEASE tells older programs which release opens the store.
//
// A failed write stops nothing: it is reported, and the front end asks again. Nobody else writes
// the manifest while the store is open. The class is thread-safe.

#ifndef RASPUTIN_SERVER_NODE_MEMBERSHIP_VERSION_RECORDER_H_
#define RASPUTIN_SERVER_NODE_MEMBERSHIP_VERSION_RECORDER_H_

#include <cstdint>
#include <mutex>
#include <optional>

#include "consensus/log/segment_file.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "server/front/ports/ports.h"
#include "server/os/background/work_scheduler.h"

namespace rasputin::server {

class VersionRecorder final : public VersionPort {
 public:
  explicit VersionRecorder(WorkScheduler* scheduler) : scheduler_(scheduler) {}

  // Call this once the store is open, and before Record. `log` must outlive the scheduler's tasks.
  void Open(const storage::v1::StoreManifest& manifest, consensus::log::SegmentDirectory* log);

  void Record(uint32_t prepared, uint32_t in_force) override;
  // If another write is under way, the last of these requests follows it.
  void Hold(uint32_t version) override;
  RecordedVersions recorded() const override;

 private:
  void Write(uint32_t prepared, uint32_t in_force);
  void WritePause(uint32_t version);
  void EndWrite(const RecordedVersions& after);
  // The caller must hold the mutex.
  void BeginWantedPause();

  WorkScheduler* const scheduler_;
  consensus::log::SegmentDirectory* log_ = nullptr;
  mutable std::mutex mutex_;  // It is never held during a write.
  RecordedVersions recorded_;
  bool writing_ = false;
  std::optional<uint32_t> wanted_pause_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_MEMBERSHIP_VERSION_RECORDER_H_
