// Makes the calls of KeyspaceService for one keyspace of etcd, and fills a load in batches.
//
// client.h describes the errors. Calls block. KeyspaceClient is thread-safe, and KeyspaceBatch is
// not.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_KEYSPACE_CLIENT_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_KEYSPACE_CLIENT_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "client/client_options.h"
#include "rasputin/keyspace/v1/keyspace.pb.h"

namespace rasputin::client {
class Caller;
}  // namespace rasputin::client

namespace rasputin::client::backup {

class KeyspaceClient {
 public:
  using TakePage = std::function<absl::Status(const keyspace::v1::DumpResponse&)>;

  KeyspaceClient(const ClientOptions& cluster, std::string name);
  ~KeyspaceClient();

  // No other call may run meanwhile.
  void Rename(const std::string& name) { name_ = name; }
  const std::string& name() const { return name_; }

  absl::StatusOr<keyspace::v1::DescribeResponse> Describe(uint64_t at_version = 0) const;
  absl::StatusOr<keyspace::v1::DumpResponse> DumpPage(keyspace::v1::DumpRequest request) const;
  // Passes all pages to `take`. After an error, `request` names the page that was not taken.
  absl::Status Dump(keyspace::v1::DumpRequest* request, const TakePage& take) const;
  // Returns the ids of the leases that a load has stored.
  absl::StatusOr<std::vector<int64_t>> ListLoadedLeases() const;
  absl::StatusOr<keyspace::v1::ListChangesResponse> ListChanges(
      keyspace::v1::ListChangesRequest request) const;
  absl::Status Load(keyspace::v1::LoadRequest request) const;
  absl::StatusOr<keyspace::v1::DeletePrefixResponse> DeletePrefix(
      keyspace::v1::DeletePrefixRequest request) const;

 private:
  const std::unique_ptr<Caller> caller_;
  std::string name_;
};

// Of several states of one key, the last one counts. A lease must be added before its keys.
class KeyspaceBatch {
 public:
  using Send = std::function<absl::Status(keyspace::v1::LoadRequest)>;

  explicit KeyspaceBatch(Send send) : send_(std::move(send)) {}

  absl::Status Add(keyspace::v1::Key key);
  absl::Status Add(const keyspace::v1::Lease& lease);
  absl::Status Remove(const std::string& key);
  absl::Status Flush();

  // These flush the batch first, and then take their step.
  absl::Status Begin();
  absl::Status RemoveLeases(const std::vector<int64_t>& ids);  // They must have no keys.
  // Removes all users and roles, and stores these parts. Only the last may have `enabled`.
  absl::Status ReplaceUsers(const std::vector<keyspace::v1::Users>& parts);
  absl::Status End(uint64_t revision);

 private:
  absl::Status SendAlone(keyspace::v1::LoadRequest request);
  absl::Status MakeRoom(uint64_t bytes);

  const Send send_;
  std::map<std::string, keyspace::v1::Key> keys_;
  std::map<int64_t, keyspace::v1::Lease> leases_;
  uint64_t bytes_ = 0;
};

// Returns a warning if clients in Lua would round the revisions of a keyspace, or else "".
std::string LongRevisionText(const std::string& name, uint64_t revision);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_KEYSPACE_CLIENT_H_
