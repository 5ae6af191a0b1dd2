// See second_opinion.h.

#include "server/node/repair/second_opinion.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"

namespace rasputin::server {
namespace {

// An answer may wait for those of others, and each waits a second for a silent store.
constexpr consensus::Duration kOpinionTimeout = std::chrono::seconds(6);

}  // namespace

storage::v1::StoreBook SecondOpinion::ReadBook() const {
  storage::v1::StoreBook book;
  if (!book.ParseFromString(store_->storage_dir()->ReadStores())) book.Clear();
  return book;
}

uint64_t SecondOpinion::FindClusterId() const {
  const std::optional<storage::v1::StoreManifest> manifest = store_->manifest();
  return manifest.has_value() ? manifest->cluster_id() : ReadBook().cluster_id();
}

std::vector<std::string> SecondOpinion::ListContacts() const {
  std::set<std::string> contacts(node_.seeds.begin(), node_.seeds.end());
  const storage::v1::StoreBook book = ReadBook();
  for (const auto& store : book.stores()) contacts.insert(store.peer_address());
  contacts.erase(node_.peer_address);
  return {contacts.begin(), contacts.end()};
}

std::vector<uint64_t> SecondOpinion::ListStoresHere() const {
  std::vector<uint64_t> stores;
  const storage::v1::StoreBook book = ReadBook();
  for (const auto& store : book.stores()) {
    if (store.peer_address() == node_.peer_address) stores.push_back(store.store_id());
  }
  return stores;
}

absl::StatusOr<Probes> SecondOpinion::FindMembers() const {
  const uint64_t cluster = FindClusterId();
  std::string why = "no other node of the cluster answers";
  Probes members;
  for (const auto& [address, probe] : ProbeOthers(call_peer_, ListContacts(), node_.peer_address)) {
    if (probe.cluster_id() == 0 || probe.is_closed()) continue;
    if (cluster == 0 || probe.cluster_id() == cluster) {
      members[address] = probe;
    } else {
      why = absl::StrCat("the store belongs to cluster ", cluster, ", but seed ", address,
                         " to cluster ", probe.cluster_id(),
                         ", and no other answers: correct --seed-peers");
    }
  }
  if (members.empty()) return absl::UnavailableError(why);
  return members;
}

std::string SecondOpinion::ObjectToGivingUp(const std::vector<uint64_t>& stores,
                                            bool is_ordered) const {
  const absl::StatusOr<Probes> members = FindMembers();
  if (!members.ok()) return std::string(members.status().message());
  for (const auto& [address, member] : *members) {
    const auto& lost = member.forgotten_store_ids();
    if (std::find_first_of(lost.begin(), lost.end(), stores.begin(), stores.end()) == lost.end())
      continue;
    return "a recovery has declared the store lost, so it may hold writes that no other has: keep "
           "its directory, and start with an empty one";
  }
  admin::v1::CheckStopRequest request;
  request.mutable_store_ids()->Add(stores.begin(), stores.end());
  std::string why;
  for (const auto& [address, member] : *members) {
    admin::v1::CheckStopResponse verdict;
    const absl::Status asked =
        call_peer_(address, kCheckStopPath, request, &verdict, kOpinionTimeout);
    if (!asked.ok() || verdict.cluster_id() != member.cluster_id()) {
      why = absl::StrCat(address, " cannot say whether other stores have the data: ",
                         asked.ok() ? "it serves no store of this cluster" : asked.message());
      continue;
    }
    if (!verdict.running_store_ids().empty()) {
      return absl::StrCat("store ", verdict.running_store_ids(0),
                          " runs at another node: delete this copy of it");
    }
    if (verdict.may_stop() || (is_ordered && verdict.keeps_quorums())) return "";
    return absl::StrCat(
        "the store may hold the only copy of some data, because ", verdict.obstacle(),
        verdict.keeps_quorums()
            ? "; to have it replaced all the same, empty the file DAMAGED and restart the node"
            : "");
  }
  return why;
}

std::optional<admin::v1::ListProblemsResponse> SecondOpinion::ListProblems() const {
  for (const auto& [address, member] : FindMembers().value_or(Probes())) {
    admin::v1::ListProblemsResponse found;
    const absl::Status asked = call_peer_(
        address, kPeerProblemsPath, admin::v1::ListProblemsRequest(), &found, kOpinionTimeout);
    if (asked.ok() && found.cluster_id() == member.cluster_id()) return found;
  }
  return std::nullopt;
}

}  // namespace rasputin::server
