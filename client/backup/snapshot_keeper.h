// Prolongs a snapshot from a thread of its own, for as long as the object lives.
//
// Failures are not reported, because whoever reads the snapshot meets their consequence.

#ifndef RASPUTIN_CLIENT_BACKUP_SNAPSHOT_KEEPER_H_
#define RASPUTIN_CLIENT_BACKUP_SNAPSHOT_KEEPER_H_

#include <pthread.h>

#include <chrono>
#include <thread>

#include "client/cancellation.h"
#include "client/client.h"

namespace rasputin::client::backup {

class SnapshotKeeper {
 public:
  // The request must have `at` and `hold_ms`. The client must outlive the keeper.
  SnapshotKeeper(Client* client, const txn::v1::SnapshotRequest& request)
      : thread_([this, client, request] {
          pthread_setname_np(pthread_self(), "backup-hold");
          const std::chrono::milliseconds period(request.hold_ms() / 10);
          while (!ended_.Await(std::chrono::steady_clock::now() + period)) {
            client->Snapshot(request).IgnoreError();
          }
        }) {}
  ~SnapshotKeeper() {
    ended_.Cancel();
    thread_.join();
  }

 private:
  Cancellation ended_;
  std::thread thread_;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_BACKUP_SNAPSHOT_KEEPER_H_
