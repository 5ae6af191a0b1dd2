// Makes the calls of KeyspaceService for one keyspace of etcd, and fills a load in batches.
//
// client.h describes the errors. Calls block. KeyspaceClient is thread-safe, and KeyspaceBatch is
// not.

#ifndef RASPUTIN_CLIENT_BACKUP_KEYSPACE_CLIENT_H_
#define RASPUTIN_CLIENT_BACKUP_KEYSPACE_CLIENT_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "client/client_options.h"
#include "rasputin/keyspace/v1/keyspace.pb.h"

namespace rasputin::client {
class Caller;
}  // namespace rasputin::client

namespace rasputin::client::backup {

// [E-16] A restore, an import and an export skip at least so many revisions.
inline constexpr uint64_t kRevisionsSkipped = 1'000'000'000;

class KeyspaceClient {
 public:
  using TakePage = std::function<absl::Status(const keyspace::v1::DumpResponse&)>;

  KeyspaceClient(const ClientOptions& cluster, std::string name);
  ~KeyspaceClient();

  absl::StatusOr<keyspace::v1::DescribeResponse> Describe(uint64_t at_version = 0) const;
  // Passes all pages to `take`. After an error, `request` names the page that was not taken.
  absl::Status Dump(keyspace::v1::DumpRequest* request, const TakePage& take) const;
  absl::StatusOr<keyspace::v1::ListChangesResponse> ListChanges(
      keyspace::v1::ListChangesRequest request) const;
  absl::Status BeginLoad() const;
  absl::Status Load(keyspace::v1::LoadRequest request) const;
  absl::Status EndLoad(uint64_t revision) const;
  absl::StatusOr<keyspace::v1::DeletePrefixResponse> DeletePrefix(
      keyspace::v1::DeletePrefixRequest request) const;

 private:
  const std::unique_ptr<Caller> caller_;
  const std::string name_;
};

// Of several states of one key, the last one counts. A lease must be added before its keys.
class KeyspaceBatch {
 public:
  explicit KeyspaceBatch(const KeyspaceClient* client) : client_(client) {}

  absl::Status Add(keyspace::v1::Key key);
  absl::Status Add(const keyspace::v1::Lease& lease);
  absl::Status Remove(const std::string& key);
  absl::Status Flush();

 private:
  absl::Status MakeRoom(uint64_t bytes);

  const KeyspaceClient* const client_;
  std::map<std::string, keyspace::v1::Key> keys_;
  std::map<int64_t, keyspace::v1::Lease> leases_;
  uint64_t bytes_ = 0;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_BACKUP_KEYSPACE_CLIENT_H_
