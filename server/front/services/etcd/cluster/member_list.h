// Describes the voters of a keyspace's range as the members of a cluster of etcd.
//
// A member has the id of its node's first store, which serves the keyspaces. Clients replace their
// endpoints by the members' URLs, so only nodes that serve keyspaces have any. The function is
// pure.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_CLUSTER_MEMBER_LIST_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_CLUSTER_MEMBER_LIST_H_

#include <cstdint>

#include "absl/strings/string_view.h"
#include "api/route/router.h"
#include "etcd/rpc.pb.h"
#include "rasputin/type/v1/collection.pb.h"
#include "rasputin/type/v1/range.pb.h"

namespace rasputin::server {

// Lists the members by id, with the addresses that `router` knows. If no voter has a URL, the
// answering store `self` is a member too. `scheme` is "http" or "https".
etcdserverpb::MemberListResponse ListEtcdMembers(const type::v1::RangeDescriptor& range,
                                                 const type::v1::KeyspaceOptions& options,
                                                 const api::Router& router, uint64_t self,
                                                 absl::string_view scheme);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_CLUSTER_MEMBER_LIST_H_
