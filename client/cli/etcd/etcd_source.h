// Reads what an import needs of a running etcd, except for its changes.
//
// Errors are sentences for the operator, as import.h says. Calls block, and the class is not
// thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_ETCD_ETCD_SOURCE_H_
#define RASPUTIN_CLIENT_CLI_ETCD_ETCD_SOURCE_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/cli/etcd/etcd_link.h"
#include "client/cli/etcd/local_file.h"
#include "client/cli/etcd/patience.h"
#include "etcd/rpc.pb.h"

namespace rasputin::client::etcd {

// Turns an error of etcd into a sentence. OK and CANCELLED stay as they are.
absl::Status SourceError(const absl::Status& error);

class EtcdSource {
 public:
  struct Authentication {
    bool operator==(const Authentication&) const = default;

    bool enabled = false;
    // It rises with each change of a user or role. etcd 3.4 tells nobody, and 3.5 only root.
    std::optional<uint64_t> revision;
  };

  struct UserCounts {
    uint64_t users = 0;
    uint64_t roles = 0;
  };

  EtcdSource(EtcdLink* link, const Patience* patience) : link_(link), patience_(patience) {}

  // These reads are linearizable.
  absl::StatusOr<int64_t> PresentRevision();
  // It needs the permission to read all keys. With 0, it counts the present ones.
  absl::StatusOr<uint64_t> CountKeys(int64_t revision);
  // Returns a few MiB of the present keys from `start` on. An empty `start` means the first key.
  absl::StatusOr<etcdserverpb::RangeResponse> ReadPage(const std::string& start);
  // Returns the ids in ascending order.
  absl::StatusOr<std::vector<int64_t>> ListLeases();

  // Returns the time to live with which a lease was granted, or 0 if it has ended.
  absl::StatusOr<int64_t> GrantedSeconds(int64_t lease);
  absl::StatusOr<etcdserverpb::LeaseTimeToLiveResponse> DescribeLease(int64_t lease);
  absl::StatusOr<Authentication> ReadAuthentication();
  // These two return nothing if etcd does not tell this caller.
  absl::StatusOr<std::optional<UserCounts>> CountUsers();
  std::optional<etcdserverpb::StatusResponse> ReadStatus();
  // Replaces the content of `file` by a snapshot. Returns false if the caller may not take one.
  absl::StatusOr<bool> Download(LocalFile* file,
                                const std::function<absl::Status(uint64_t, uint64_t)>& on_bytes);

 private:
  // These keep etcd's errors. Only the first waits for the end of an outage.
  absl::Status Ask(const std::string& method, const EtcdLink::Message& request,
                   EtcdLink::Message* response);
  absl::Status Range(const etcdserverpb::RangeRequest& request,
                     etcdserverpb::RangeResponse* response);
  absl::Status Stream(LocalFile* file,
                      const std::function<absl::Status(uint64_t, uint64_t)>& on_bytes,
                      absl::Status* local);

  EtcdLink* const link_;
  const Patience* const patience_;
  // etcd limits a page only by its number of keys, so that follows the size of the last page.
  int64_t page_keys_ = 4;
  std::optional<uint64_t> cluster_id_;
  int64_t highest_revision_ = 0;
};

}  // namespace rasputin::client::etcd

#endif  // RASPUTIN_CLIENT_CLI_ETCD_ETCD_SOURCE_H_
