// The calls of etcd's service Auth with damaged requests, and visitors with damaged tokens.

#include <gtest/gtest.h>

#include <iterator>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/match.h"
#include "etcd/rpc.pb.h"
#include "server/front/testing/fake_cluster.h"
#include "server/front/testing/fake_passwords.h"
#include "tests/system/fuzz/inputs.h"
#include "tests/system/fuzz/trial.h"

namespace rasputin::fuzz {
namespace {

using server::Rpc;

// Its authentication is enabled. Beside root, it has the user and the role "a", whom Fill likes.
class GuardedKeyspace {
 public:
  GuardedKeyspace() : cluster_(3, Options()) {
    cluster_.CreateKeyspace("fuzzed");
    root.common_name = "root";
    etcdserverpb::AuthUserGrantRoleRequest names;  // All these calls take its two fields.
    for (const char* name : {"root", "a"}) {
      names.set_user(name);
      names.set_role(name);
      for (const Rpc rpc : {Rpc::kEtcdRoleAdd, Rpc::kEtcdUserAdd, Rpc::kEtcdUserGrantRole}) {
        EXPECT_TRUE(Call(root, rpc, names.SerializeAsString()).ok());
      }
    }
    EXPECT_TRUE(Call(root, Rpc::kEtcdAuthEnable, "").ok());
    const server::FakeCall login = Call(root, Rpc::kEtcdAuthenticate, names.SerializeAsString());
    user.token = login.Body<etcdserverpb::AuthenticateResponse>().token();
  }

  server::FakeCall Call(const server::EtcdUser& etcd_user, Rpc rpc, const std::string& request) {
    server::FakeCall call;
    cluster_.etcd_user = &etcd_user;
    cluster_.Start(1 + ++calls_ % 3, rpc, request, &call);
    cluster_.RunUntilDone(call);
    return call;
  }

  server::EtcdUser root;
  server::EtcdUser user;

 private:
  static server::FrontOptions Options() {
    server::FrontOptions options;
    options.passwords = std::make_shared<server::FakePasswords>();
    options.secret_number = [next = uint64_t{1}]() mutable { return next += 2; };
    return options;
  }

  server::FakeCluster cluster_;
  uint64_t calls_ = 0;
};

struct AuthCall {
  Rpc rpc;
  const google::protobuf::Message& request;
  const google::protobuf::Message& response;
};

#define RASPUTIN_AUTH_CALL(prefix, name)                                       \
  AuthCall {                                                                   \
    Rpc::kEtcd##name, etcdserverpb::prefix##name##Request::default_instance(), \
        etcdserverpb::prefix##name##Response::default_instance()               \
  }

// Whatever root does, he stays root, and nobody else can change anything.
TEST(FuzzEtcdUsers, DamagedCallsLeaveRootInCharge) {
  const AuthCall calls[] = {
      RASPUTIN_AUTH_CALL(, Authenticate),
      RASPUTIN_AUTH_CALL(, AuthStatus),
      RASPUTIN_AUTH_CALL(, AuthEnable),
      RASPUTIN_AUTH_CALL(Auth, UserAdd),
      RASPUTIN_AUTH_CALL(Auth, UserGet),
      RASPUTIN_AUTH_CALL(Auth, UserList),
      RASPUTIN_AUTH_CALL(Auth, UserDelete),
      RASPUTIN_AUTH_CALL(Auth, UserChangePassword),
      RASPUTIN_AUTH_CALL(Auth, UserGrantRole),
      RASPUTIN_AUTH_CALL(Auth, UserRevokeRole),
      RASPUTIN_AUTH_CALL(Auth, RoleAdd),
      RASPUTIN_AUTH_CALL(Auth, RoleGet),
      RASPUTIN_AUTH_CALL(Auth, RoleList),
      RASPUTIN_AUTH_CALL(Auth, RoleDelete),
      RASPUTIN_AUTH_CALL(Auth, RoleGrantPermission),
      RASPUTIN_AUTH_CALL(Auth, RoleRevokePermission),
  };
  std::unique_ptr<GuardedKeyspace> keyspace;
  TryInputs({"calls about users", 1, 4'000}, [&](Random* random, uint64_t run, bool* accepted) {
    if (run % 500 == 0) keyspace = std::make_unique<GuardedKeyspace>();
    const auto revision = [&] {
      const server::FakeCall status = keyspace->Call(keyspace->root, Rpc::kEtcdAuthStatus, "");
      return status.Body<etcdserverpb::AuthStatusResponse>().authrevision();
    };
    const AuthCall& chosen = calls[(*random)() % std::size(calls)];
    const std::unique_ptr<google::protobuf::Message> request(chosen.request.New());
    const std::unique_ptr<google::protobuf::Message> response(chosen.response.New());
    const bool is_root = (*random)() % 4 != 0;
    const uint64_t before = revision();
    const server::FakeCall call = keyspace->Call(is_root ? keyspace->root : keyspace->user,
                                                 chosen.rpc, AnyInput(random, request.get()));
    const server::CallResult& result = *call.result;
    *accepted = call.ok();
    ASSERT_TRUE(response->ParseFromString(std::string(result.body)));
    // etcd gives no code to its errors about passwords.
    ASSERT_TRUE(call.ok() || absl::StrContains(result.message, "password") ||
                !IsFault(result.code, result.message, result.details))
        << result.message;
    ASSERT_NE(result.code, absl::StatusCode::kUnavailable) << result.message;
    ASSERT_TRUE((is_root && call.ok()) || revision() == before);
    ASSERT_TRUE(keyspace->Call(keyspace->root, Rpc::kEtcdUserList, "").ok());
  });
}
#undef RASPUTIN_AUTH_CALL

TEST(FuzzEtcdUsers, NoDamagedTokenPasses) {
  GuardedKeyspace keyspace;
  TryInputs({"tokens of a keyspace", 1, 4'000}, [&](Random* random, uint64_t run, bool* accepted) {
    server::EtcdUser etcd_user = keyspace.user;
    if (run % 10 != 0) etcd_user.token = Mutated(random, etcd_user.token);
    *accepted = keyspace.Call(etcd_user, Rpc::kEtcdLeaseLeases, "").ok();
    ASSERT_EQ(*accepted, etcd_user.token == keyspace.user.token);
  });
}

}  // namespace
}  // namespace rasputin::fuzz
