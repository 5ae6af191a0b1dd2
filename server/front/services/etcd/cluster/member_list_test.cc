// Checks the ids and URLs that clients get for the members of a keyspace.

#include "server/front/services/etcd/cluster/member_list.h"

#include <gtest/gtest.h>

#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace rasputin::server {
namespace {

class EtcdMembers : public testing::Test {
 protected:
  EtcdMembers() { options_.set_slot_number(2); }

  void Add(uint64_t id, const std::string& host, uint32_t etcd_port, type::v1::ReplicaRole role) {
    type::v1::StoreDescriptor store;
    store.set_store_id(id);
    store.set_client_address(host + ":7000");
    store.set_etcd_port(etcd_port);
    router_.LearnStore(store);
    type::v1::ReplicaDescriptor* const replica = range_.add_replicas();
    replica->set_store_id(id);
    replica->set_role(role);
  }
  std::string List(uint64_t self) const {
    const auto response = ListEtcdMembers(range_, options_, router_, self, "https");
    return absl::StrJoin(response.members(), " ", [](std::string* out, const auto& member) {
      absl::StrAppend(out, member.id(), "=", absl::StrJoin(member.clienturls(), ","));
    });
  }

  api::Router router_;
  type::v1::RangeDescriptor range_;
  type::v1::KeyspaceOptions options_;
};

TEST_F(EtcdMembers, AreTheVotersAtThePortOfTheKeyspace) {
  Add(3, "[::1]", 2379, type::v1::REPLICA_ROLE_VOTER);
  Add(1, "one", 3000, type::v1::REPLICA_ROLE_UNSPECIFIED);
  Add(2, "two", 0, type::v1::REPLICA_ROLE_VOTER);
  Add(4, "four", 2379, type::v1::REPLICA_ROLE_LEARNER);
  EXPECT_EQ(List(4), "1=https://one:3001 2= 3=https://[::1]:2380");
  options_.add_client_urls("http://lb:1");
  EXPECT_EQ(List(4), "1=http://lb:1 2=http://lb:1 3=http://lb:1");
}

TEST_F(EtcdMembers, IncludeTheAnsweringNodeIfNoVoterServesKeyspaces) {
  Add(1, "one", 0, type::v1::REPLICA_ROLE_VOTER);
  Add(4, "four", 2379, type::v1::REPLICA_ROLE_LEARNER);
  EXPECT_EQ(List(4), "1= 4=https://four:2380");
}

}  // namespace
}  // namespace rasputin::server
