// Gives a keyspace that is being loaded the leases of a running etcd.
//
// etcd has no watch of its leases, so the mirror compares lists. A lease that a key names is stored
// at once with a provisional time to live, and gets the true one at the next comparison. So a short
// lease costs etcd no call. Memory holds about 50 bytes for each lease. Errors are those of
// import.h. Calls block, and the class is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_ETCD_LEASE_MIRROR_H_
#define RASPUTIN_CLIENT_CLI_ETCD_LEASE_MIRROR_H_

#include <cstdint>
#include <functional>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "client/cli/etcd/etcd_source.h"
#include "client/cli/etcd/import_target.h"

namespace rasputin::client::etcd {

class LeaseMirror {
 public:
  LeaseMirror(EtcdSource* source, ImportTarget* target) : source_(source), target_(target) {}

  // Takes over the leases that an earlier attempt has left.
  absl::Status Adopt();
  // Call it before a key with this lease is stored.
  absl::Status Use(int64_t id);
  // Says that the keys of this lease are going with its end. Compare then removes it.
  void NoteEnd(int64_t id);
  // Stores and removes leases as etcd lists them. `catch_up` must bring all keys to the revision
  // that etcd has when it is called, because a lease goes only after its keys.
  absl::Status Compare(const std::function<absl::Status()>& catch_up);
  // Asks etcd about the leases that keys have named since Compare listed them.
  absl::Status LookUpDoubtful();
  // Returns whether the last Compare has left no lease in doubt.
  bool IsSettled() const;
  // Returns the ids of at most this many leases, with the shortest times to live.
  std::vector<int64_t> Shortest(size_t count) const;

 private:
  enum class State : uint8_t {
    kDoubtful,  // etcd may have granted its id anew, or its time to live was never read.
    kCertain,
    kEnded,
  };
  struct Known {
    int64_t seconds = 0;  // This is the stored time to live, or 0 if that is not etcd's.
    State state = State::kDoubtful;
  };

  absl::Status LookUp(int64_t id);
  absl::Status Store(int64_t id, int64_t seconds);
  std::vector<int64_t> IdsIn(State state) const;

  EtcdSource* const source_;
  ImportTarget* const target_;
  absl::flat_hash_map<int64_t, Known> leases_;  // These are the leases of the keyspace.
};

}  // namespace rasputin::client::etcd

#endif  // RASPUTIN_CLIENT_CLI_ETCD_LEASE_MIRROR_H_
