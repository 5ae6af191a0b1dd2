// The keyspace that an import loads, with the options that its source must fit.
//
// Each request names this import and its own number, so neither a late copy of it nor a second
// import can do harm. Errors are those of import.h. Calls block, and the class is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_ETCD_IMPORT_TARGET_H_
#define RASPUTIN_CLIENT_CLI_ETCD_IMPORT_TARGET_H_

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/cli/backup/keyspace_client.h"
#include "client/cli/etcd/import_options.h"
#include "client/cli/etcd/patience.h"

namespace rasputin::client::etcd {

// A keyspace takes no larger key, and no larger request with any options.
inline constexpr uint64_t kKeyspaceKeyBytesMax = 3 << 19;
inline constexpr uint64_t kKeyspaceRequestBytesMax = 32 << 20;

// Returns the sentence for this many keys that name a lease which etcd lacks.
std::string OrphanedKeysText(uint64_t keys);

class ImportTarget {
 public:
  ImportTarget(const ClientOptions& cluster, const ImportOptions* options,
               const Patience* patience);

  // Reads the state and the options. It comes before all other calls.
  absl::Status Inspect();
  // Returns a sentence with the command that raises the quota, or nothing if the quota suffices.
  std::string AdviceOnQuota(uint64_t bytes) const;
  // Notes the option to raise if programs could not write so large a key and value again.
  void NotePairBytes(uint64_t bytes);

  // Fails if a node is open without having been told so. `demand` is what the source asks of its
  // clients, such as "a password".
  absl::Status CheckProtection(const std::string& demand) const;
  // Fails if the keyspace must not get users with this switch of authentication.
  absl::Status CheckRoomForUsers(bool authenticates) const;
  // Warns that the keyspace will not demand the login that the source does, unless it has its own.
  void NoteLostAuthentication(const std::string& cause) const;

  // From now on, the keyspace refuses its clients, and any earlier import. A missing one is
  // created.
  absl::Status Begin();
  absl::Status ReplaceUsers(const std::vector<keyspace::v1::Users>& parts);

  // An old etcd can have keys whose lease has ended. They stay for ever there, so they stay here
  // without a lease.
  absl::Status RemoveLeases(std::vector<int64_t> ids);
  // Passes all keys that have been flushed to `take`, which may change them through the batch.
  absl::Status ForEachKey(const std::function<absl::Status(const keyspace::v1::Key&)>& take);

  backup::KeyspaceBatch* batch() { return &batch_; }
  absl::StatusOr<keyspace::v1::DescribeResponse> Describe() const;
  // These two show what has been flushed. An empty `start` means the first key.
  absl::StatusOr<keyspace::v1::DumpResponse> ReadPage(const std::string& start) const;
  absl::StatusOr<std::vector<int64_t>> ListLeases() const;

  // Checks that the keyspace has this many keys, and lets it serve above all that can have followed
  // this revision since `then_ms` [E-16].
  absl::Status End(uint64_t keys, uint64_t revision, uint64_t then_ms = UINT64_MAX);

 private:
  absl::Status Create();
  absl::Status Send(keyspace::v1::LoadRequest request);

  const ClientOptions cluster_;
  const ImportOptions* const options_;
  const Patience* const patience_;
  const backup::KeyspaceClient client_;
  backup::KeyspaceBatch batch_;
  const uint64_t loader_;
  uint64_t sequence_ = 0;
  bool may_hold_data_ = true;
  bool is_missing_ = false;
  keyspace::v1::DescribeResponse found_;
  // With 0, there is no limit, or the caller may not see it.
  uint64_t quota_bytes_ = 0;
  uint64_t pair_bytes_max_ = 0;  // It grows with each note.
};

}  // namespace rasputin::client::etcd

#endif  // RASPUTIN_CLIENT_CLI_ETCD_IMPORT_TARGET_H_
