// See member_list.h.

#include "server/front/services/etcd/cluster/member_list.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "server/front/routing/node_stores.h"

namespace rasputin::server {
namespace {

etcdserverpb::Member DescribeMember(uint64_t id, const type::v1::KeyspaceOptions& options,
                                    const api::Router& router, absl::string_view scheme) {
  etcdserverpb::Member member;
  member.set_id(id);
  // Clients take a member without a name for one that has not started.
  member.set_name(absl::StrCat("store-", id));
  *member.mutable_clienturls() = options.client_urls();
  const type::v1::StoreDescriptor* const store = router.FindStore(id);
  if (store == nullptr) return member;
  member.add_peerurls(absl::StrCat(scheme, "://", store->peer_address()));
  if (store->etcd_port() == 0 || !options.client_urls().empty()) return member;
  const std::string& address = store->client_address();
  member.add_clienturls(absl::StrCat(scheme, "://", address.substr(0, address.rfind(':')), ":",
                                     store->etcd_port() + options.slot_number() - 1));
  return member;
}

}  // namespace

etcdserverpb::MemberListResponse ListEtcdMembers(const type::v1::RangeDescriptor& range,
                                                 const type::v1::KeyspaceOptions& options,
                                                 const api::Router& router, uint64_t self,
                                                 absl::string_view scheme) {
  std::map<uint64_t, etcdserverpb::Member> members;
  for (const type::v1::ReplicaDescriptor& replica : range.replicas()) {
    if (replica.role() == type::v1::REPLICA_ROLE_LEARNER) continue;
    const uint64_t id = FirstStoreOfNode(router, consensus::StoreId(replica.store_id())).value();
    members[id] = DescribeMember(id, options, router, scheme);
  }
  if (std::all_of(members.begin(), members.end(),
                  [](const auto& one) { return one.second.clienturls().empty(); })) {
    members[self] = DescribeMember(self, options, router, scheme);
  }
  etcdserverpb::MemberListResponse response;
  for (auto& [id, member] : members) *response.add_members() = std::move(member);
  return response;
}

}  // namespace rasputin::server
