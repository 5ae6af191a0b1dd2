// Subscribes to one collection on a thread of its own, and appends its changes to a file.
//
// It outlasts any outage of the cluster for as long as the history does. The class is thread-safe.

#ifndef RASPUTIN_CLIENT_BACKUP_CHANGE_RECORDER_H_
#define RASPUTIN_CLIENT_BACKUP_CHANGE_RECORDER_H_

#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "client/backup/manifest.h"
#include "client/backup/snapshot_keeper.h"
#include "client/cancellation.h"
#include "client/client.h"

namespace rasputin::client::backup {

// Returns true if the same call may succeed later.
bool MayPassWithTime(const absl::Status& status);

class ChangeRecorder {
 public:
  struct Position {
    Extent changes;
    uint64_t complete_to = 0;
    absl::Status stream;  // Says why there is no stream at present.
  };

  // Continues `saved`. It keeps `snapshot`, which may be null, until the stream has begun. The
  // client must outlive the recorder.
  ChangeRecorder(Client* client, const std::string& folder, const SavedCollection& saved,
                 std::shared_ptr<SnapshotKeeper> snapshot);
  ~ChangeRecorder();

  // Makes all that has arrived durable. Errors are those of the file.
  absl::StatusOr<Position> Sync();

 private:
  void Run(Client* client, const std::string& name);
  bool Take(const change::v1::SubscribeResponse& response);

  std::shared_ptr<SnapshotKeeper> snapshot_;  // Only the thread uses it.
  std::mutex mutex_;                          // Guards the next two.
  RecordWriter writer_;
  Position position_;
  Cancellation ended_;
  std::thread thread_;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_BACKUP_CHANGE_RECORDER_H_
