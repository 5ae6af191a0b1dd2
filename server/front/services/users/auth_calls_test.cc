// Tests AuthService at real front ends, and how their copies of the permissions follow its changes.

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "api/messages/message_text.h"
#include "google/protobuf/text_format.h"
#include "kv/engine/indexed_batch.h"
#include "range/meta/meta_state.h"
#include "rasputin/auth/v1/auth.pb.h"
#include "server/front/directory/permissions_copy.h"
#include "server/front/testing/fake_cluster.h"

namespace rasputin::server {
namespace {

namespace auth_v1 = auth::v1;
using Code = absl::StatusCode;
using std::chrono::seconds;

struct Copy final : PermissionsPort {
  void OnPermissions(PermissionsUpdate update) override {
    entries_read += update.entries.size();
    revisions.push_back(update.position.revision());
    copy.Apply(std::move(update));
    book = copy.ToBook(1);
    if (saves) saved = copy.position();
  }
  storage::v1::AccessPosition Confirmed() const override { return saved; }

  PermissionsCopy copy;
  storage::v1::AccessBook book;
  storage::v1::AccessPosition saved;
  bool saves = true;
  size_t entries_read = 0;
  std::vector<uint64_t> revisions;
};

// Makes a call at store 2, whose request is given in the text format.
#define CALL(name, ...) Call<auth_v1::name##Request>(Rpc::kAuth##name, absl::StrCat(__VA_ARGS__))
#define CODE(name, ...) CALL(name, __VA_ARGS__).result->code
#define BODY(name, ...) CALL(name, __VA_ARGS__).Body<auth_v1::name##Response>()

class AuthCallsTest : public ::testing::Test {
 protected:
  AuthCallsTest() {
    cluster_.caller = &root_;
    cluster_.SetLeader(1, 1);
    for (uint64_t store = 1; store <= 3; ++store) {
      cluster_.permissions_ports[store] = &copies_[store - 1];
      cluster_.RestartFront(store);
    }
  }

  FrontOptions Options() {
    FrontOptions options;
    options.secret_number = [this] { return numbers_ += 2; };
    options.fresh_token = [this] {
      return FreshToken{"SECRET", absl::StrCat(absl::Hex(++numbers_, absl::kZeroPad16)), "HASH"};
    };
    return options;
  }
  template <typename Request>
  FakeCall Call(Rpc method, const std::string& text) {
    Request request;
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &request));
    return cluster_.Call(2, method, request);
  }

  void SetUp() override {
    ASSERT_EQ(CODE(PutRole, "role {name: 'shop'}"), Code::kOk);
    ASSERT_EQ(CODE(PutUser, "user {name: 'web' roles: 'shop'}"), Code::kOk);
  }

  void ActAsWeb(const std::string& credential_id) {
    web_ = {"web", credential_id, 500, 1, false};
    cluster_.caller = &web_;
  }
  void CutOffStore3() { cluster_.disconnected = {{1, 3}, {2, 3}, {3, 1}, {3, 2}}; }
  // Each role takes about a third of a page.
  void PutLargeRoles(int count) {
    std::string grants;
    for (int i = 0; i < 1000; ++i) {
      absl::StrAppend(&grants, "grants {action: 1 collection: '", std::string(40, 'c'), "'}");
    }
    for (int i = 0; i < count; ++i) {
      ASSERT_EQ(CODE(PutRole, "role {name: 'r", i, "' ", grants, "}"), Code::kOk);
    }
  }

  const Caller root_{"root", std::string(64, '0'), 1000, 0, true};
  uint64_t numbers_ = 0;
  Copy copies_[3];
  FakeCluster cluster_{3, Options()};
  Caller web_;
};

// In Consul a new token could be unknown to the next server (consul-k8s pull request 887).
TEST_F(AuthCallsTest, ANewTokenIsAtEveryNodeWhenTheCallReturns) {
  cluster_.intercept = [](StoreId, const range::Request& request) {
    EXPECT_FALSE(absl::StrContains(std::string(request.body), "SECRET"));
    return std::nullopt;
  };
  const Instant began = cluster_.now.boot;
  const auto made = BODY(CreateToken, "user: 'web'");
  EXPECT_LE(cluster_.now.boot - began, std::chrono::milliseconds(5));
  EXPECT_EQ(made.text(), "SECRET");
  EXPECT_EQ(made.token().expires_at_seconds() - made.token().created_at_seconds(), 90u * 86400);
  EXPECT_EQ(api::MessageText(made.change()), "revision: 3");
  for (const Copy& copy : copies_) EXPECT_EQ(copy.book.tokens_size(), 1);
  EXPECT_FALSE(absl::StrContains(std::string(CALL(ListTokens, "").result->body), "HASH"));
  cluster_.Advance(seconds(30));
  EXPECT_EQ(copies_[2].entries_read, 3u);
}

TEST_F(AuthCallsTest, OnlyAChangeThatNamesTheLimitChangesIt) {
  const auto limit_at_store = [this] { return copies_[2].book.users(0).user().limit(); };
  EXPECT_EQ(CODE(PutUser, "user {name: 'web' limit {operations_per_second: 5}}"), Code::kOk);
  EXPECT_EQ(CODE(PutUser, "user {name: 'web' roles: 'shop'}"), Code::kOk);
  EXPECT_EQ(limit_at_store().operations_per_second(), 5u);
  EXPECT_EQ(CODE(PutUser, "user {name: 'web' limit {bytes_per_second: 7}}"), Code::kOk);
  EXPECT_EQ(api::MessageText(limit_at_store()), "bytes_per_second: 7");
  EXPECT_EQ(CODE(PutUser, "user {name: 'web' limit {}}"), Code::kOk);
  EXPECT_FALSE(BODY(ListUsers, "").users(0).has_limit());
}

TEST_F(AuthCallsTest, StoresThatAreCutOffOrCannotSaveAreNamed) {
  CutOffStore3();
  copies_[0].saves = false;
  const Instant began = cluster_.now.boot;
  EXPECT_EQ(api::MessageText(BODY(DeleteUser, "name: 'web'").change()),
            "revision: 3 unconfirmed_store_ids: 1 unconfirmed_store_ids: 3");
  EXPECT_LE(cluster_.now.boot - began, seconds(1));
  EXPECT_EQ(CODE(DeleteRole, "name: 'shop' wait: true"), Code::kOk);
  EXPECT_GE(cluster_.now.boot - began, seconds(10));
  EXPECT_EQ(copies_[2].book.users_size(), 1);
  cluster_.disconnected.clear();
  cluster_.Advance(seconds(5));
  EXPECT_EQ(copies_[2].book.users_size(), 0);
}

TEST_F(AuthCallsTest, ConditionsAndReferencesAreChecked) {
  EXPECT_EQ(CODE(PutRole, "role {name: 'shop'} expected_revision: 0"), Code::kAlreadyExists);
  EXPECT_EQ(CODE(PutRole, "role {name: 'shop'} expected_revision: 2"), Code::kFailedPrecondition);
  EXPECT_EQ(CODE(PutRole, "role {name: 'shop' revision: 9} expected_revision: 1"), Code::kOk);
  EXPECT_EQ(BODY(ListRoles, "name: 'shop'").roles(0).revision(), 3u);
  EXPECT_EQ(BODY(ListRoles, "name: 'sho'").roles_size(), 0);
  EXPECT_EQ(CODE(PutUser, "user {name: 'a' roles: 'none'}"), Code::kNotFound);
  EXPECT_EQ(CODE(CreateToken, "user: 'a'"), Code::kNotFound);
  EXPECT_EQ(CODE(DeleteRole, "name: 'shop'"), Code::kFailedPrecondition);
  EXPECT_EQ(CODE(PutUser, "user {name: 'web'} expected_revision: 2"), Code::kOk);
  EXPECT_EQ(CODE(DeleteRole, "name: 'shop'"), Code::kOk);
  EXPECT_EQ(CODE(DeleteRole, "name: 'shop'"), Code::kNotFound);
  EXPECT_EQ(CODE(PutRole, "role {name: 'shop'} expected_revision: 0"), Code::kOk);
}

TEST_F(AuthCallsTest, APrefixIsStoredAsItsInterval) {
  ASSERT_EQ(CODE(PutRole, "role {name: 'r' grants {action: 1 collection: 'a' prefix: 'b\\377'}}"),
            Code::kOk);
  const auto listed = BODY(ListRoles, "name: 'r'");
  const type::v1::Grant& grant = listed.roles(0).grants(0);
  EXPECT_EQ(grant.start(), "b\xff");
  EXPECT_EQ(grant.end(), "c");
  EXPECT_EQ(grant.prefix(), "");
}

TEST_F(AuthCallsTest, MalformedRequestsAreRefused) {
  for (const char* grant :
       {"", "action: 7", "action: ACTION_READ", "action: ACTION_READ collection: 'a*b'",
        "action: ACTION_WRITE collection: 'a' start: 'b' end: 'b'",
        "action: ACTION_WRITE collection: 'a' prefix: 'b' end: 'c'", "action: 6 prefix: 'b'",
        "action: ACTION_MANAGE collection: 'a' prefix: 'b'",
        "action: ACTION_MANAGE collection: 'a' end: 'b'", "action: ACTION_ADMIN collection: 'a'"}) {
    EXPECT_EQ(CODE(PutRole, "role {name: 'r' grants {", grant, "}}"), Code::kInvalidArgument)
        << grant;
  }
  for (const char* name : {"", "root", "Web", "a/b"}) {
    EXPECT_EQ(CODE(PutUser, "user {name: '", name, "'}"), Code::kInvalidArgument) << name;
    EXPECT_EQ(CODE(CreateToken, "user: '", name, "'"), Code::kInvalidArgument) << name;
  }
  EXPECT_EQ(CODE(CreateToken, "user: 'web' lifetime_seconds: ", UINT64_MAX),
            Code::kInvalidArgument);
  EXPECT_EQ(CODE(RefuseCertificate, "certificate {key_id: 'ab'}"), Code::kInvalidArgument);
  const CallResult pasted = *CALL(DeleteToken, "id: 'rsp_0_SECRET'").result;
  EXPECT_EQ(pasted.code, Code::kInvalidArgument);
  EXPECT_FALSE(absl::StrContains(pasted.message, "SECRET"));
  // DeleteUser does not know the third field of this request.
  EXPECT_EQ(Call<auth_v1::CreateTokenRequest>(Rpc::kAuthDeleteUser, "user: 'web' wait: true")
                .result->code,
            Code::kInvalidArgument);
}

TEST_F(AuthCallsTest, AUserMadeAnewHasANewMaskAndNoTokens) {
  const storage::v1::AccessBook& book = copies_[0].book;
  const uint64_t mask = book.users(0).client_id_mask();
  CALL(CreateToken, "user: 'web'");
  CALL(PutUser, "user {name: 'web'}");
  EXPECT_EQ(book.users(0).client_id_mask(), mask);
  EXPECT_EQ(book.tokens_size(), 1);
  CALL(DeleteUser, "name: 'web'");
  CALL(PutUser, "user {name: 'web'}");
  EXPECT_NE(book.users(0).client_id_mask(), mask);
  EXPECT_EQ(book.tokens_size(), 0);
}

TEST_F(AuthCallsTest, AUserLearnsNothingOfOtherTokens) {
  CALL(PutUser, "user {name: 'web2'}");
  const std::string other = BODY(CreateToken, "user: 'web2'").token().id();
  const std::string own = BODY(CreateToken, "user: 'web'").token().id();
  EXPECT_EQ(BODY(ListTokens, "").tokens_size(), 2);
  ActAsWeb(own);
  EXPECT_EQ(BODY(ListTokens, "").tokens_size(), 1);
  EXPECT_EQ(BODY(ListTokens, "after: '", own, "'").tokens_size(), 0);
  EXPECT_EQ(CODE(ListTokens, "user: 'web2'"), Code::kPermissionDenied);
  EXPECT_EQ(CODE(CreateToken, "user: 'web2'"), Code::kPermissionDenied);
  EXPECT_EQ(CODE(ListUsers, ""), Code::kPermissionDenied);
  EXPECT_EQ(CODE(DeleteToken, "id: '", other, "'"), Code::kNotFound);
  EXPECT_EQ(CALL(DeleteToken, "id: '", other, "'").result->details,
            CALL(DeleteToken, "id: 'ffffffffffffffff'").result->details);
  EXPECT_EQ(CODE(DeleteToken, "id: '", own, "'"), Code::kOk);
  cluster_.caller = nullptr;
  EXPECT_EQ(CODE(ListTokens, ""), Code::kPermissionDenied);
}

TEST_F(AuthCallsTest, SelfMadeTokensEndWithTheirCredential) {
  const std::string key_id(64, 'a');
  for (const std::string& first : {BODY(CreateToken, "user: 'web'").token().id(), key_id}) {
    ActAsWeb(first);
    const type::v1::Token child = BODY(CreateToken, "").token();
    EXPECT_EQ(child.expires_at_seconds(), web_.expires_at_seconds);
    ActAsWeb(child.id());
    EXPECT_EQ(CODE(CreateToken, ""), Code::kOk);
    cluster_.caller = &root_;
    EXPECT_EQ(first == key_id ? CODE(RefuseCertificate, "certificate {key_id: '", key_id, "'}")
                              : CODE(DeleteToken, "id: '", first, "'"),
              Code::kOk);
    EXPECT_EQ(copies_[0].book.tokens_size(), 0);
    ActAsWeb(first);
    EXPECT_EQ(CODE(CreateToken, ""), Code::kFailedPrecondition);
  }
  cluster_.caller = &root_;
  EXPECT_EQ(BODY(ListRefusedCertificates, "").certificates_size(), 1);
  CALL(RefuseCertificate, "certificate {key_id: '", key_id, "'} undo: true");
  EXPECT_EQ(copies_[0].book.refused_size(), 0);
}

TEST_F(AuthCallsTest, AnAdministratorWhomAnOldCopyAdmitsChangesNothing) {
  const std::string key_id(64, 'a');
  const auto change_with = [&](const std::string& credential_id) {
    ActAsWeb(credential_id);
    web_.is_admin = true;
    const Code code = CODE(CreateToken, "");
    cluster_.caller = &root_;
    return code;
  };
  CALL(PutRole, "role {name: 'boss' grants {action: ACTION_ADMIN}}");
  EXPECT_EQ(change_with(key_id), Code::kFailedPrecondition);
  CALL(PutUser, "user {name: 'web' roles: 'boss' roles: 'shop'}");
  const std::string token = BODY(CreateToken, "user: 'web'").token().id();
  EXPECT_EQ(change_with(token), Code::kOk);
  EXPECT_EQ(change_with(key_id), Code::kOk);
  CALL(DeleteToken, "id: '", token, "'");
  CALL(RefuseCertificate, "certificate {key_id: '", key_id, "'}");
  EXPECT_EQ(change_with(token), Code::kFailedPrecondition);
  EXPECT_EQ(change_with(key_id), Code::kFailedPrecondition);
  EXPECT_EQ(copies_[0].book.tokens_size(), 2);
}

TEST_F(AuthCallsTest, AConcurrentCallCannotUndoTheRefusalOfItsOwnKey) {
  const Caller thief{"root", std::string(64, 'a'), 1000, 0, true};
  auth_v1::RefuseCertificateRequest request;
  request.mutable_certificate()->set_key_id(thief.credential_id);
  FakeCall refusal;
  FakeCall undoing;
  cluster_.Start(2, Rpc::kAuthRefuseCertificate, request.SerializeAsString(), &refusal);
  cluster_.caller = &thief;
  request.set_undo(true);
  cluster_.Start(2, Rpc::kAuthRefuseCertificate, request.SerializeAsString(), &undoing);
  cluster_.RunUntilDone(refusal);
  cluster_.RunUntilDone(undoing);
  EXPECT_EQ(undoing.result->code, Code::kFailedPrecondition);
  EXPECT_EQ(copies_[0].book.refused_size(), 1);
}

TEST_F(AuthCallsTest, AUserHasOnlySoManyChangesUnderWay) {
  ActAsWeb(std::string(64, 'a'));
  std::vector<FakeCall> calls(129);
  for (FakeCall& call : calls) cluster_.Start(2, Rpc::kAuthCreateToken, "", &call);
  for (const FakeCall& call : calls) cluster_.RunUntilDone(call);
  EXPECT_EQ(calls.back().result->code, Code::kResourceExhausted);
  EXPECT_EQ(copies_[0].book.tokens_size(), 128);
  EXPECT_EQ(CODE(CreateToken, ""), Code::kOk);
}

TEST_F(AuthCallsTest, ALostAnswerCausesNoFalseFailure) {
  bool lost = false;
  cluster_.intercept = [&](StoreId store,
                           const range::Request& request) -> std::optional<range::Response> {
    if (request.operation != kv::Operation::kMeta || std::exchange(lost, true)) return std::nullopt;
    range::Response response = cluster_.Execute(store, request);
    response.outcome = range::Outcome::kOutcomeUnknown;
    return response;
  };
  EXPECT_EQ(BODY(PutUser, "user {name: 'a'} expected_revision: 0").change().revision(), 3u);
  EXPECT_TRUE(lost);
}

TEST_F(AuthCallsTest, ConcurrentChangesOfOneEntryAllSucceed) {
  auth_v1::PutRoleRequest request;
  request.mutable_role()->set_name("shop");
  FakeCall calls[5];
  for (FakeCall& call : calls)
    cluster_.Start(2, Rpc::kAuthPutRole, request.SerializeAsString(), &call);
  for (const FakeCall& call : calls) cluster_.RunUntilDone(call);
  for (const FakeCall& call : calls) EXPECT_TRUE(call.ok());
  EXPECT_EQ(copies_[0].book.revision(), 7u);
}

TEST_F(AuthCallsTest, PagesOfAListAreBoundedInBytes) {
  PutLargeRoles(4);
  const auto first = BODY(ListRoles, "");
  EXPECT_EQ(first.roles_size(), 3);
  EXPECT_TRUE(first.more());
  const auto second = BODY(ListRoles, "after: 'r2'");
  EXPECT_EQ(second.roles_size(), 2);
  EXPECT_FALSE(second.more());
}

// etcd kept a revoked permission on a member that caught up by a snapshot (its issue 13883).
TEST_F(AuthCallsTest, ANodeThatStartsAgainEnforcesOnlyTheWholeNewState) {
  CutOffStore3();
  PutLargeRoles(7);
  CALL(DeleteUser, "name: 'web'");
  kv::IndexedBatch batch(cluster_.engine());
  ASSERT_TRUE(range::SkipIds(1'000'000, &batch).ok() && batch.Commit().ok());
  const uint64_t revision = BODY(PutUser, "user {name: 'new'}").change().revision();
  copies_[2].revisions.clear();
  cluster_.disconnected.clear();
  cluster_.Advance(seconds(5));
  ASSERT_FALSE(copies_[2].revisions.empty());
  EXPECT_EQ(copies_[2].revisions.front(), revision);
  EXPECT_EQ(copies_[2].book.roles_size(), 8);
  EXPECT_EQ(copies_[2].book.users_size(), 1);
}

}  // namespace
}  // namespace rasputin::server
