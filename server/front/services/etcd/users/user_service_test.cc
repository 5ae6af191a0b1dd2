// Tests a keyspace's own users through the front ends of a fake cluster. Store 1 takes root's
// calls.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/route/full_key.h"
#include "etcd/lock.pb.h"
#include "etcd/rpc.pb.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/keyspace/v1/keyspace.pb.h"
#include "server/front/testing/fake_cluster.h"
#include "server/front/testing/fake_passwords.h"

namespace rasputin::server {
namespace {

namespace pb = etcdserverpb;
using std::chrono::minutes;
using std::chrono::seconds;

constexpr char kDenied[] = "etcdserver: permission denied";
constexpr char kNoName[] = "etcdserver: user name is empty";
constexpr char kBadToken[] = "etcdserver: invalid auth token";

// A user of the cluster who may use the keys from "a" to "b".
struct SightOfA final : Sight {
  bool ShowsCollection(const std::string&) const override { return true; }
  bool ShowsAllRanges() const override { return false; }
  bool Cut(const std::string&, range::RangeDescriptor*) const override { return true; }
  bool MayRead(const std::string&, const std::string& start,
               const std::string& end) const override {
    return start >= "a" && !end.empty() && end <= "b";
  }
  bool MayWrite(const std::string& name, const std::string& start,
                const std::string& end) const override {
    return MayRead(name, start, end);
  }
  std::vector<std::pair<std::string, std::string>> ListWritable(const std::string&) const override {
    return {{"a", "b"}};
  }
};

class KeyspaceUsers : public testing::Test {
 protected:
  KeyspaceUsers() : cluster_(3, Options()) {
    security_.set_tls(admin::v1::TLS_MODE_OFF);
    cluster_.CreateKeyspace("k");
    root_.common_name = "root";
    anna_.common_name = "anna";
  }

  FrontOptions Options() {
    FrontOptions options;
    options.passwords = passwords_;
    options.secret_number = [this] { return numbers_ += 2; };
    options.security = [this] { return security_; };
    return options;
  }
  template <typename Request>
  FakeCall As(const EtcdUser& etcd_user, Rpc rpc, const Request& request, uint64_t store = 1) {
    cluster_.etcd_user = &etcd_user;
    FakeCall call = cluster_.Call(store, rpc, request);
    cluster_.etcd_user = nullptr;
    return call;
  }
  // These return the error's text, which is empty after a success.
  template <typename Request>
  std::string Try(const EtcdUser& etcd_user, Rpc rpc, const Request& request, uint64_t store = 1) {
    return As(etcd_user, rpc, request, store).result->message;
  }
  std::string Put(const EtcdUser& etcd_user, const std::string& key, uint64_t store = 2,
                  int64_t lease = 0) {
    pb::PutRequest put;
    put.set_key(key);
    put.set_lease(lease);
    return Try(etcd_user, Rpc::kEtcdPut, put, store);
  }
  std::string Get(const EtcdUser& etcd_user, const std::string& key, const std::string& end = "",
                  uint64_t store = 3) {
    pb::RangeRequest range;
    range.set_key(key);
    range.set_range_end(end);
    return Try(etcd_user, Rpc::kEtcdRange, range, store);
  }
  // The user's password and role have his name.
  void Add(const std::string& name) {
    pb::AuthUserAddRequest user;
    user.set_name(name);
    ASSERT_EQ(Try(root_, Rpc::kEtcdRoleAdd, user), "");
    user.set_password(name.substr(0, 72));
    ASSERT_EQ(Try(root_, Rpc::kEtcdUserAdd, user), "");
    user.set_password(name);
    ASSERT_EQ(Try(root_, Rpc::kEtcdUserGrantRole, user), "");
  }
  void Permit(const std::string& key, const std::string& end,
              authpb::Permission::Type type = authpb::Permission::READWRITE) {
    pb::AuthRoleGrantPermissionRequest grant;
    grant.set_name("anna");
    grant.mutable_perm()->set_key(key);
    grant.mutable_perm()->set_range_end(end);
    grant.mutable_perm()->set_permtype(type);
    ASSERT_EQ(Try(root_, Rpc::kEtcdRoleGrantPermission, grant), "");
  }
  // Anna may use the keys from "a" to "b".
  void Enable() {
    Add("root");
    Add("anna");
    Permit("a", "b");
    ASSERT_EQ(Try(root_, Rpc::kEtcdAuthEnable, pb::AuthEnableRequest()), "");
  }
  void DeleteRoleOfAnna() {
    pb::AuthRoleDeleteRequest role;
    role.set_role("anna");
    ASSERT_EQ(Try(root_, Rpc::kEtcdRoleDelete, role), "");
  }
  static pb::AuthenticateRequest Login(const std::string& password = "anna") {
    pb::AuthenticateRequest login;
    login.set_name("anna");
    login.set_password(password);
    return login;
  }
  EtcdUser LogIn() {
    EtcdUser etcd_user;
    etcd_user.token =
        As(nobody_, Rpc::kEtcdAuthenticate, Login()).Body<pb::AuthenticateResponse>().token();
    return etcd_user;
  }
  void Grant(int64_t lease) {
    pb::LeaseGrantRequest grant;
    grant.set_id(lease);
    grant.set_ttl(600);
    ASSERT_EQ(Try(root_, Rpc::kEtcdLeaseGrant, grant), "");
  }
  std::string Revoke(const EtcdUser& etcd_user, int64_t lease) {
    pb::LeaseRevokeRequest revoke;
    revoke.set_id(lease);
    return Try(etcd_user, Rpc::kEtcdLeaseRevoke, revoke);
  }
  void Pass(Duration time) {
    for (; time > Duration(); time -= seconds(1)) {
      cluster_.now.wall_us += 1'000'000;
      cluster_.Advance(seconds(1));
    }
  }

  const std::shared_ptr<FakePasswords> passwords_ = std::make_shared<FakePasswords>();
  uint64_t numbers_ = 1;
  admin::v1::StoreSecurity security_;
  EtcdUser root_, anna_, nobody_;
  FakeCall first_, second_;
  FakeCluster cluster_;
};

TEST_F(KeyspaceUsers, EachChangeCountsAtOnceAtEveryNode) {
  EXPECT_EQ(Put(nobody_, "a") + Get(nobody_, "a"), "");
  Enable();
  EXPECT_EQ(Put(nobody_, "a"), kNoName);
  EXPECT_EQ(Get(nobody_, "a"), kNoName);
  EXPECT_EQ(Put(anna_, "b"), kDenied);
  EXPECT_EQ(Get(anna_, "a", "c"), kDenied);
  Permit("b", "c");
  EXPECT_EQ(Put(anna_, "b") + Get(anna_, "a", "c"), "");
  Permit("b", "c", authpb::Permission::READ);
  EXPECT_EQ(Put(anna_, "b"), kDenied);
  DeleteRoleOfAnna();
  EXPECT_EQ(Get(anna_, "a"), kDenied);
  EXPECT_EQ(Try(root_, Rpc::kEtcdAuthDisable, pb::AuthDisableRequest()), "");
  EXPECT_EQ(Put(nobody_, "a") + Get(anna_, "z"), "");
}

TEST_F(KeyspaceUsers, ACallCostsOneRequestEvenIfOtherUsersHaveChanged) {
  Enable();
  const EtcdUser anna = LogIn();
  ASSERT_EQ(Put(anna, "a"), "");
  Add("ben");
  const uint64_t reads = cluster_.requests_executed(kv::Operation::kKeyspaceRead);
  const uint64_t writes = cluster_.requests_executed(kv::Operation::kKeyspaceWrite);
  EXPECT_EQ(Put(anna, "a"), "");
  EXPECT_EQ(cluster_.requests_executed(kv::Operation::kKeyspaceRead), reads);
  EXPECT_EQ(cluster_.requests_executed(kv::Operation::kKeyspaceWrite), writes + 1);
}

TEST_F(KeyspaceUsers, OnlyRootAdministers) {
  EXPECT_EQ(Try(nobody_, Rpc::kEtcdStatus, pb::StatusRequest(), 2), "");
  Enable();
  EXPECT_EQ(Try(nobody_, Rpc::kEtcdStatus, pb::StatusRequest(), 2), kNoName);
  EXPECT_EQ(Try(anna_, Rpc::kEtcdStatus, pb::StatusRequest()), "");
  for (const Rpc rpc :
       {Rpc::kEtcdCompact, Rpc::kEtcdDefragment, Rpc::kEtcdHashKV, Rpc::kEtcdSnapshot,
        Rpc::kEtcdMoveLeader, Rpc::kEtcdAuthDisable, Rpc::kEtcdUserList, Rpc::kEtcdUserAdd}) {
    EXPECT_EQ(Try(anna_, rpc, pb::StatusRequest()), kDenied) << static_cast<int>(rpc);
  }
  EtcdUser probe;
  probe.is_probe = true;
  EXPECT_EQ(Try(probe, Rpc::kEtcdStatus, pb::StatusRequest()), "");
  EXPECT_EQ(Get(probe, "a"), kDenied);
}

TEST_F(KeyspaceUsers, ASecuredClusterLeavesTheFirstUsersToItsAdmins) {
  security_.set_tls(admin::v1::TLS_MODE_REQUIRED);
  EtcdUser unauthenticated;
  unauthenticated.needs_user = true;
  EXPECT_EQ(Get(unauthenticated, "a"), kNoName);
  EXPECT_EQ(Try(unauthenticated, Rpc::kEtcdAuthenticate, Login()),
            "etcdserver: authentication failed, invalid user ID or password");
  EXPECT_EQ(Try(root_, Rpc::kEtcdUserList, pb::AuthUserListRequest()), kDenied);
  const SightOfA sight;
  Caller user{"writer", "", 0, 0, false, &sight, false};
  cluster_.caller = &user;
  EXPECT_EQ(Try(nobody_, Rpc::kEtcdUserList, pb::AuthUserListRequest()), kDenied);
  user.is_admin = true;
  Enable();
  EXPECT_EQ(Put(nobody_, "a"), "");
  EXPECT_EQ(Put(root_, "b"), kDenied);
  cluster_.caller = nullptr;
  EXPECT_EQ(Try(root_, Rpc::kEtcdUserList, pb::AuthUserListRequest()), "");
  unauthenticated.token = LogIn().token;
  EXPECT_EQ(Get(unauthenticated, "a"), "");
  EXPECT_EQ(Try(root_, Rpc::kEtcdAuthDisable, pb::AuthDisableRequest()), "");
  EXPECT_EQ(Get(unauthenticated, "a"), kBadToken);
}

TEST_F(KeyspaceUsers, AnOpenNodeEnablesAuthenticationOnlyIfItWasToldToBeOpen) {
  security_.set_tls(admin::v1::TLS_MODE_UNSPECIFIED);
  Add("root");
  EXPECT_THAT(Try(root_, Rpc::kEtcdAuthEnable, pb::AuthEnableRequest()),
              testing::HasSubstr("--tls=off"));
  EXPECT_EQ(Get(nobody_, "a"), "");

  keyspace::v1::LoadRequest load;
  load.set_collection("k");
  load.set_begin(true);
  ASSERT_TRUE(cluster_.Call(1, Rpc::kKeyspaceLoad, load).ok());
  load.clear_begin();
  load.mutable_users()->set_enabled(true);
  load.set_end_revision(1);
  EXPECT_THAT(cluster_.Call(1, Rpc::kKeyspaceLoad, load).result->message,
              testing::HasSubstr("--tls=off"));
  EXPECT_NE(Get(nobody_, "a"), "");
  security_.set_tls(admin::v1::TLS_MODE_OFF);
  ASSERT_TRUE(cluster_.Call(1, Rpc::kKeyspaceLoad, load).ok());
  EXPECT_EQ(Get(nobody_, "a"), kNoName);
}

TEST_F(KeyspaceUsers, ATokenEndsWithItsPasswordAndHoldsInOneKeyspace) {
  Enable();
  EtcdUser anna = LogIn();
  for (size_t i = 0; i < anna.token.size(); i += 7) {
    EtcdUser forger = anna;
    forger.token[i] = forger.token[i] == 'A' ? 'B' : 'A';
    EXPECT_EQ(Get(forger, "a"), kBadToken) << i;
  }
  EXPECT_EQ(Get(anna, "a"), "");
  ASSERT_EQ(Try(root_, Rpc::kEtcdUserChangePassword, Login()), "");
  EXPECT_EQ(Get(anna, "a"), kBadToken);
  anna = LogIn();
  cluster_.CreateKeyspace("other");
  Enable();
  ASSERT_EQ(Try(root_, Rpc::kEtcdUserChangePassword, Login()), "");
  EXPECT_EQ(Get(anna, "a"), kBadToken);
}

TEST_F(KeyspaceUsers, ATokenLastsAtEveryNodeUntilItIsIdleForFiveMinutes) {
  Enable();
  const EtcdUser anna = LogIn();
  for (int i = 0; i < 3; ++i) {
    Pass(minutes(3));
    cluster_.SetVersionTime(cluster_.store_port(1)->ClockVersion(cluster_.now) >> 16);
    ASSERT_EQ(Get(anna, "a", "", 2), "") << i;
  }
  Pass(minutes(1));
  cluster_.RestartFront(2);
  EXPECT_EQ(Get(anna, "a", "", 2) + Get(anna, "a", "", 3), "");
  Pass(minutes(6));
  for (const uint64_t store : {1, 2, 3}) EXPECT_EQ(Get(anna, "a", "", store), kBadToken);
}

TEST_F(KeyspaceUsers, AStormOfLoginsSharesItsChecksAndLetsOthersPass) {
  Enable();
  std::deque<FakeCall> logins(200);
  for (size_t i = 0; i < logins.size(); ++i) {
    const auto login = Login(i % 2 == 0 ? "anna" : absl::StrCat("wrong", i));
    cluster_.Start(2, Rpc::kEtcdAuthenticate, login.SerializeAsString(), &logins[i]);
  }
  EXPECT_EQ(Put(anna_, "a"), "");
  EXPECT_FALSE(logins.back().result.has_value());
  for (size_t i = 0; i < logins.size(); ++i) {
    cluster_.RunUntilDone(logins[i]);
    EXPECT_EQ(logins[i].ok(), i % 2 == 0);
  }
  EXPECT_EQ(passwords_->checks, 101);
}

TEST_F(KeyspaceUsers, ALeaseWithoutAnOwnerBelongsToWhoeverMayWriteItsKeys) {
  Enable();
  for (const int64_t lease : {1, 2, 3}) Grant(lease);
  EXPECT_EQ(Put(anna_, "a1", 2, 1) + Put(anna_, "a2", 2, 2) + Put(anna_, "a3", 2, 3), "");
  EXPECT_EQ(Try(anna_, Rpc::kEtcdLeaseLeases, pb::LeaseLeasesRequest()), "");
  ASSERT_EQ(Put(root_, "z", 1, 2), "");
  EXPECT_EQ(Put(anna_, "a4", 2, 2), kDenied);
  EXPECT_EQ(Try(anna_, Rpc::kEtcdLeaseLeases, pb::LeaseLeasesRequest()), kDenied);
  EXPECT_EQ(Revoke(anna_, 2), kDenied);
  EXPECT_EQ(Revoke(anna_, 1), "");
  const SightOfA sight;
  const Caller user{"writer", "", 0, 0, false, &sight, false};
  cluster_.caller = &user;
  EXPECT_EQ(Revoke(nobody_, 2), kDenied);
  EXPECT_EQ(Put(nobody_, "a5", 2, 3), "");
  EXPECT_EQ(Revoke(nobody_, 3), "");
}

TEST_F(KeyspaceUsers, AnOwnerLosesHisLeaseWithTheRightToItsKeys) {
  Caller user{"writer", "", 0, 0, false, nullptr, false};
  cluster_.caller = &user;
  for (const int64_t lease : {1, 2}) Grant(lease);
  ASSERT_EQ(Put(nobody_, "a", 2, 1) + Put(nobody_, "z", 2, 2), "");
  const SightOfA sight;
  user.sight = &sight;
  EXPECT_EQ(Revoke(nobody_, 1), "");
  EXPECT_EQ(Revoke(nobody_, 2), kDenied);
}

TEST_F(KeyspaceUsers, WatchesAndLocksLoseWhatTheirUserLoses) {
  Enable();
  Grant(1);
  Grant(2);
  v3lockpb::LockRequest lock;
  lock.set_name("a");
  lock.set_lease(1);
  ASSERT_EQ(Try(root_, Rpc::kEtcdLock, lock), "");
  lock.set_lease(2);
  pb::WatchRequest watch;
  watch.mutable_create_request()->set_key("a");
  cluster_.etcd_user = &anna_;
  cluster_.Open(2, Rpc::kEtcdWatch, watch, &first_);
  cluster_.Start(3, Rpc::kEtcdLock, lock.SerializeAsString(), &second_, minutes(1));
  Add("ben");
  Permit("x", "");
  Pass(seconds(3));
  ASSERT_FALSE(first_.result.has_value() || second_.result.has_value());
  DeleteRoleOfAnna();
  ASSERT_EQ(Put(root_, "a", 1), "");
  Pass(seconds(3));
  EXPECT_EQ(first_.result.value().code, absl::StatusCode::kUnavailable);
  EXPECT_EQ(first_.encoded_pages.size(), 1u);
  EXPECT_EQ(second_.result.value().message, kDenied);
}

TEST_F(KeyspaceUsers, AfterAMinuteWithoutALeaderOnlyRootGetsOldKeys) {
  Enable();
  ASSERT_EQ(Put(anna_, "a"), "");
  pb::RangeRequest range;
  range.set_key("a");
  range.set_serializable(true);
  pb::TxnRequest txn;
  *txn.add_success()->mutable_request_range() = range;
  pb::WatchRequest watch;
  watch.mutable_create_request()->set_key("a");
  watch.mutable_create_request()->set_start_revision(1);
  Pass(minutes(2));
  ASSERT_EQ(Try(anna_, Rpc::kEtcdRange, range, 3), "");  // An idle node asks the leader again.
  cluster_.etcd_user = &anna_;
  cluster_.Open(3, Rpc::kEtcdWatch, watch, &first_);

  const uint64_t id = cluster_.RangeOf(api::KeyPrefix(cluster_.keyspace))->range_id();
  const uint64_t leader = cluster_.Leader(id);
  cluster_.SetLeader(id, 0);
  Pass(seconds(30));
  EXPECT_EQ(Try(anna_, Rpc::kEtcdRange, range, 3), "");
  Pass(seconds(31));
  EXPECT_NE(Try(anna_, Rpc::kEtcdRange, range, 3), "");
  EXPECT_NE(Try(anna_, Rpc::kEtcdTxn, txn, 3), "");
  EXPECT_EQ(Try(root_, Rpc::kEtcdRange, range, 3), "");
  ASSERT_FALSE(first_.result.has_value());
  const size_t pages = first_.encoded_pages.size();
  cluster_.Send(watch, &first_);
  Pass(seconds(3));
  EXPECT_EQ(first_.result.value().message, "etcdserver: request timed out");
  EXPECT_EQ(first_.encoded_pages.size(), pages);

  cluster_.SetLeader(id, leader);
  EXPECT_EQ(Try(anna_, Rpc::kEtcdRange, range, 3), "");
}

TEST_F(KeyspaceUsers, ThousandsAreLoadedAndDumpedWhileTheKeyspaceIsClosed) {
  keyspace::v1::LoadRequest load;
  load.set_collection("k");
  load.set_begin(true);
  load.mutable_users()->set_enabled(true);
  authpb::User user;
  for (int i = 0; i < 5000; ++i) {
    user.set_name(absl::StrCat("user", i));
    load.mutable_users()->add_users(user.SerializeAsString());
  }
  load.set_end_revision(1);
  EXPECT_EQ(cluster_.Call(1, Rpc::kKeyspaceLoad, load).result->code,
            absl::StatusCode::kFailedPrecondition);
  user.set_name("root");
  user.add_roles("root");
  load.mutable_users()->add_users(user.SerializeAsString());
  load.clear_end_revision();
  ASSERT_TRUE(cluster_.Call(1, Rpc::kKeyspaceLoad, load).ok());
  EXPECT_EQ(Try(root_, Rpc::kEtcdUserList, pb::AuthUserListRequest()), "etcdserver: no leader");
  EXPECT_EQ(Try(root_, Rpc::kEtcdAuthDisable, pb::AuthDisableRequest()), "etcdserver: no leader");
  keyspace::v1::DumpRequest dump;
  dump.set_collection("k");
  dump.set_users(true);
  int dumped = 0;
  do {
    const auto page = cluster_.Call(2, Rpc::kKeyspaceDump, dump).Body<keyspace::v1::DumpResponse>();
    EXPECT_TRUE(page.users().enabled());
    dumped += page.users().users_size();
    dump.set_resume_key(page.resume_key());
  } while (!dump.resume_key().empty());
  EXPECT_EQ(dumped, 5001);
  load.clear_users();
  load.set_end_revision(1);
  ASSERT_TRUE(cluster_.Call(1, Rpc::kKeyspaceLoad, load).ok());
  EXPECT_EQ(Get(nobody_, "a"), kNoName);
  const FakeCall list = As(root_, Rpc::kEtcdUserList, pb::AuthUserListRequest());
  EXPECT_EQ(list.Body<pb::AuthUserListResponse>().users_size(), 5001);
  const SightOfA sight;
  const Caller writer{"writer", "", 0, 0, false, &sight, false};
  cluster_.caller = &writer;
  EXPECT_EQ(cluster_.Call(1, Rpc::kKeyspaceDump, dump).result->code,
            absl::StatusCode::kPermissionDenied);
  load.set_clear_users(true);
  EXPECT_EQ(cluster_.Call(1, Rpc::kKeyspaceLoad, load).result->code,
            absl::StatusCode::kPermissionDenied);
}

TEST_F(KeyspaceUsers, APermissionIsLoweredAlsoIfAnotherHasItsKey) {
  Enable();
  Permit("a", "c");
  ASSERT_EQ(Put(anna_, "b"), "");
  Permit("a", "c", authpb::Permission::READ);
  EXPECT_EQ(Put(anna_, "b"), kDenied);
}

TEST_F(KeyspaceUsers, ANameHasALimit) {
  Add(std::string(512, 'n'));
  pb::AuthRoleAddRequest role;
  role.set_name(std::string(513, 'n'));
  EXPECT_EQ(Try(root_, Rpc::kEtcdRoleAdd, role), "etcdserver: request is too large");
}

}  // namespace
}  // namespace rasputin::server
