// Implements the polling of membership_watch.h.

#include "server/node/membership/membership_watch.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <iterator>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "api/text/reason.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/node/membership/departure_markers.h"

namespace rasputin::server {
namespace {

// A list counts as fresh for this long, which is longer than the time between two reads.
constexpr consensus::Duration kListFreshTime = std::chrono::seconds(15);
constexpr std::chrono::milliseconds kPollPeriod = std::chrono::seconds(3);
// Each round probes this many listed stores in addition to the seeds.
constexpr size_t kStoresPerRound = 8;
constexpr consensus::Duration kListTimeout = std::chrono::seconds(2);

template <typename Stores>
bool IsListed(const Stores& stores, uint64_t id) {
  return std::any_of(stores.begin(), stores.end(),
                     [id](const auto& store) { return store.store_id() == id; });
}

}  // namespace

MembershipWatch::MembershipWatch(NodeInfo node, const LocalStore* store, WorkScheduler* scheduler,
                                 Ports ports)
    : node_(std::move(node)), store_(store), scheduler_(scheduler), ports_(std::move(ports)) {}

void MembershipWatch::Start() {
  scheduler_->AddAfter(std::chrono::milliseconds(0), [this] { Poll(); });
}

void MembershipWatch::OnStoreList(const std::vector<type::v1::StoreDescriptor>& stores) {
  list_fresh_until_ = ports_.now() + kListFreshTime;
  SetRetired(!IsListed(stores, store_->manifest()->store_id()));
}

std::string MembershipWatch::RetiredText() const {
  if (!retired_) return "";
  return absl::StrCat("store ", store_->manifest()->store_id(), " of this node, ",
                      node_.peer_address, ", was ", api::PhraseOf(api::Reason::kStoreRemoved),
                      " of stores for good (`rasputin store forget`): stop "
                      "the node, or start it with an empty --storage-dir (a node that the cluster "
                      "began with: and --join-as-new-store), with which it joins as another store; "
                      "other nodes answer what this one refuses");
}

void MembershipWatch::SetRetired(bool retired) {
  // A pod that is scaled away stops in a moment, and its clients then connect to another one. A
  // refusal would be final for those that have only the name of the service as their endpoint.
  // A store that its node has given up waits for this news, in order to end.
  const bool is_given_up = node_.place.is_given_up;
  if (retired && !is_given_up && DepartureMarkers(node_.storage_dir).IsLeaving()) return;
  if (retired_.exchange(retired) == retired) return;
  const std::string text = RetiredText();
  LOG_IF(ERROR, retired && !is_given_up)
      << "This node no longer serves: " << text << ". event=store-retired";
  ports_.retired_changed(text);
}

void MembershipWatch::Poll() {
  if (scheduler_->shutting_down()) return;
  bool fresh = false;
  ports_.run_in_loop([this, &fresh] { fresh = ports_.now() < list_fresh_until_; });
  if (fresh) was_unlisted_ = false;
  if (!fresh) AskOtherNodes();
  scheduler_->AddAfter(kPollPeriod, [this] { Poll(); });
}

void MembershipWatch::AskOtherNodes() {
  const storage::v1::StoreManifest manifest = *store_->manifest();
  const storage::v1::StoreBook book = store_->ReadBook(manifest);
  const size_t round = rounds_++;
  const Probes members = ProbeMembers(manifest, book, round);
  if (members.empty()) {
    // When a cluster is made, the first store opens a moment before the others.
    if (round >= 2) LogIsolation(book);
    return;
  }
  isolation_logged_ = false;
  // A store that was only cut off when it was declared lost may still lead ranges that exist anew.
  for (const auto& [address, probe] : members) {
    const auto& lost = probe.forgotten_store_ids();
    if (std::find(lost.begin(), lost.end(), manifest.store_id()) == lost.end()) continue;
    return ports_.run_in_loop([this] { SetRetired(true); });
  }
  // If all nodes have moved, they have to connect in this way before they can update the list.
  ports_.run_in_loop([&] {
    for (const auto& [address, probe] : members) {
      if (!IsListed(book.stores(), probe.store_id())) continue;
      ports_.found(consensus::StoreId(probe.store_id()), probe.peer_address());
    }
  });
  // Each round asks only one node, because a node that reaches no leader keeps its caller waiting.
  const auto asked = std::next(members.begin(), static_cast<int>(round % members.size()));
  admin::v1::ListStoresResponse list;
  const absl::Status answered = ListStoresOf(ports_.call_peer, asked->second, &list, kListTimeout);
  if (!answered.ok() || list.stores_size() == 0) return;
  const bool listed = IsListed(list.stores(), manifest.store_id());
  // The list may be an old copy's, which this store's knocking exposes before the next round.
  if (!std::exchange(was_unlisted_, !listed) && !listed) return;
  ports_.run_in_loop([this, listed] { SetRetired(!listed); });
}

Probes MembershipWatch::ProbeMembers(const storage::v1::StoreManifest& manifest,
                                     const storage::v1::StoreBook& book, size_t round) const {
  std::vector<std::string> addresses = node_.seeds;
  const auto stores_size = static_cast<size_t>(book.stores_size());
  for (size_t i = 0; i < std::min(stores_size, kStoresPerRound); ++i) {
    const size_t next = (round * kStoresPerRound + i) % stores_size;
    addresses.push_back(book.stores(static_cast<int>(next)).peer_address());
  }
  Probes probes = ProbeOthers(ports_.call_peer, addresses, node_.peer_address);
  for (auto it = probes.begin(); it != probes.end();) {
    const bool member = it->second.cluster_id() == manifest.cluster_id() &&
                        it->second.store_id() != manifest.store_id();
    it = member ? std::next(it) : probes.erase(it);
  }
  return probes;
}

void MembershipWatch::LogIsolation(const storage::v1::StoreBook& book) {
  if (isolation_logged_ || book.stores_size() <= 1) return;
  isolation_logged_ = true;
  std::vector<std::string> addresses;
  for (const auto& store : book.stores()) addresses.push_back(store.peer_address());
  LOG(WARNING) << "No other store of this cluster answers, neither at the addresses of the list ("
               << absl::StrJoin(addresses, ",") << ") nor at --seed-peers ("
               << absl::StrJoin(node_.given_seeds, ",")
               << "). Start their nodes. If all have moved, give each node the new addresses as "
                  "--seed-peers. event=store-isolated";
}

}  // namespace rasputin::server
