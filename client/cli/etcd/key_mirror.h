// Gives a keyspace that is being loaded the keys of a running etcd, and keeps them up to date.
//
// README.md says why the result is the state of one revision. Memory holds a page of each side.
// OUT_OF_RANGE says that changes are gone, so that Copy must run again. Other errors are those of
// import.h. Calls block, and the class is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_ETCD_KEY_MIRROR_H_
#define RASPUTIN_CLIENT_CLI_ETCD_KEY_MIRROR_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "client/cli/etcd/etcd_source.h"
#include "client/cli/etcd/etcd_watch.h"
#include "client/cli/etcd/import_options.h"
#include "client/cli/etcd/import_target.h"
#include "client/cli/etcd/lease_mirror.h"

namespace rasputin::client::etcd {

class KeyMirror {
 public:
  // It sees each change first, and may end the work with an error.
  using Judge = std::function<absl::Status(const mvccpb::Event&)>;

  KeyMirror(EtcdLink* link, const Patience* patience, EtcdSource* source, ImportTarget* target,
            LeaseMirror* leases, const ImportOptions* options, Judge judge);

  // Compares all keys, and writes those that differ. The other calls come after its success.
  absl::Status Copy();
  // Stores the changes up to etcd's present revision.
  absl::Status CatchUp();
  // Stores the changes that come within this time.
  absl::Status Listen(std::chrono::milliseconds time) { return watch_.Listen(time); }

  // With its batch, the keyspace has the keys of this revision. After Listen, it may have a part
  // of the next one too.
  int64_t reached() const { return watch_.reached(); }

 private:
  // Removes the keyspace's keys below the one given, or all that are left if that is null. Returns
  // whether the keyspace has the given one in the same state.
  absl::StatusOr<bool> PassOldKeys(const mvccpb::KeyValue* key);
  absl::Status CopyPage(etcdserverpb::RangeResponse* page);
  absl::Status Take(mvccpb::Event* event);
  absl::Status Store(mvccpb::KeyValue* given);

  EtcdSource* const source_;
  ImportTarget* const target_;
  LeaseMirror* const leases_;
  const ImportOptions* const options_;
  const Judge judge_;
  EtcdWatch watch_;
  std::optional<std::string> uncopied_;  // The keys from this one on have not been copied yet.
  // These are the next keys that the keyspace had before Copy, from the place `old_index_` on.
  keyspace::v1::DumpResponse old_;
  int old_index_ = 0;
};

}  // namespace rasputin::client::etcd

#endif  // RASPUTIN_CLIENT_CLI_ETCD_KEY_MIRROR_H_
