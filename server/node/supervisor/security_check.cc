// See security_check.h.

#include "server/node/supervisor/security_check.h"

#include <algorithm>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <string>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "api/base/files/durable_file.h"
#include "api/identity/cluster_secret.h"
#include "api/nodes/node_groups.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "server/node/storage/security_marker.h"
#include "server/node/supervisor/store_layout.h"

namespace rasputin::server {
namespace {

// `given` has the fingerprints of the node's secrets, and is empty if their file is missing.
absl::Status CheckSecuredStore(const Flags& store, const std::vector<std::string>& marked,
                               const std::vector<std::string>& given) {
  const bool had_secret = !marked.empty() && marked.front() != kMarkerOfCertificates;
  const std::string lead = absl::StrCat("the store in ", store.storage_dir, " was secured by ",
                                        had_secret ? "a secret" : "certificates");
  const char* remedy =
      had_secret ? "give it the --secret-file of its cluster" : "name its --certs-dir again";
  if (!store.is_secured()) {
    return absl::InvalidArgumentError(absl::StrCat(lead, ", and would now serve anybody: ", remedy,
                                                   ", or say --tls=off if that is meant"));
  }
  // An open node learns of the permissions while the others of its cluster are being secured.
  const bool fits = marked.empty() ? !given.empty()
                                   : std::find_first_of(marked.begin(), marked.end(), given.begin(),
                                                        given.end()) != marked.end();
  if (fits || store.accept_new_secret) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat(lead, ", but ", store.secret_file,
                   given.empty() ? " is missing: " : " holds another secret: ", remedy,
                   "; to change to another secret, start once with --accept-new-secret"));
}

absl::Status CheckSecuredStores(const std::vector<Flags>& stores,
                                const std::vector<std::string>& given) {
  for (const Flags& store : stores) {
    const auto marked = ReadSecurityMarker(store.storage_dir);
    if (absl::IsNotFound(marked.status()) || !HoldsStore(store.storage_dir)) continue;
    absl::Status status = marked.ok() ? CheckSecuredStore(store, *marked, given) : marked.status();
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

bool ListsOtherNodes(const std::string& storage_dir) {
  storage::v1::StoreBook book;
  std::ifstream file(storage_dir + "/STORES", std::ios::binary);
  return HoldsStore(storage_dir) && book.ParseFromIstream(&file) &&
         api::GroupByNode(book.stores()).size() > 1;
}

// The storage directory, which is made later, often lies in the same new folder.
absl::Status CreateSecretWithFolder(const std::string& path) {
  const std::string folder = std::filesystem::path(path).parent_path();
  // Create reports a folder that cannot be made.
  if (std::error_code ignored; std::filesystem::create_directories(folder, ignored)) {
    if (const int error = api::SyncFolder(folder + "/.."); error != 0) {
      return absl::UnavailableError(
          absl::StrCat(folder, " cannot be saved (", std::strerror(error), "): check its disk"));
    }
  }
  return api::ClusterSecret::Create(path);
}

}  // namespace

absl::Status PrepareSecurity(const Flags& node, const std::vector<Flags>& stores) {
  if (node.tls == TlsMode::kOff || !node.certs_dir.empty()) return absl::OkStatus();
  if (node.secret_file.empty()) return CheckSecuredStores(stores, {});
  const auto secret = api::ClusterSecret::Read(node.secret_file);
  if (secret.ok()) return CheckSecuredStores(stores, secret->fingerprints());
  if (!absl::IsNotFound(secret.status())) return secret.status();
  if (absl::Status status = CheckSecuredStores(stores, {}); !status.ok()) return status;
  if (!node.single_node) {
    return absl::InvalidArgumentError(absl::StrCat(
        "--secret-file ", node.secret_file,
        " is missing: copy it from another node, or make the first one with `rasputin secret "
        "create`; to keep an open cluster open, say --tls=off"));
  }
  if (node.tls == TlsMode::kRequired && !node.accept_new_secret &&
      ListsOtherNodes(node.storage_dir)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "--secret-file ", node.secret_file,
        " is missing, and a new secret would cut this node off from the others of its cluster: say "
        "--tls=off to stay open, or give all nodes one secret as CHANGELOG.md describes"));
  }
  return CreateSecretWithFolder(node.secret_file);
}

}  // namespace rasputin::server
