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

#include "client/backup/item_copier.h"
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
    std::string note;     // Only one Sync returns this sentence for the operator.
  };

  // Continues `saved`. It keeps `snapshot`, which may be null, until the stream has begun. The
  // client must outlive the recorder.
  ChangeRecorder(Client* client, const std::string& folder, const SavedCollection& saved,
                 std::shared_ptr<SnapshotKeeper> snapshot);
  ~ChangeRecorder();

  // Makes all that has arrived durable. Errors are those of the file.
  absl::StatusOr<Position> Sync();

 private:
  void Run(const std::string& folder, const SavedCollection& saved);
  bool Take(const change::v1::SubscribeResponse& response);
  // Saves changes through the copier, which may take long. Returns false to end the stream.
  bool TakeItems(const change::v1::SubscribeResponse& response);

  Client* const client_;
  const std::string name_;
  // Only the thread uses the next three.
  std::shared_ptr<SnapshotKeeper> snapshot_;
  std::unique_ptr<ItemCopier> copier_;  // It is null for keys and values.
  absl::Status copied_;                 // Says why TakeItems has ended the stream.
  std::mutex mutex_;                    // Guards the next two.
  RecordWriter writer_;
  Position position_;
  Cancellation ended_;
  std::thread thread_;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_BACKUP_CHANGE_RECORDER_H_
