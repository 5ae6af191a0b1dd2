// Tests who is authenticated, and what becomes of a call when the permissions change.

#include "server/front/access/call_check.h"

#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/match.h"
#include "etcd/rpc.pb.h"
#include "gtest/gtest.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "server/front/access/authenticator.h"
#include "server/front/access/testing/test_book.h"
#include "server/front/rpc_table.h"

namespace rasputin::server {
namespace {

using Code = absl::StatusCode;

class CallCheckTest : public ::testing::Test {
 protected:
  // Returns the name of the user, or that of the error's code.
  std::string Who(const std::optional<api::Identity>& certificate,
                  const std::optional<std::string>& header = {}, bool encrypted = true) {
    const auto found = authenticator_.Authenticate(
        {encrypted, certificate.has_value() ? &*certificate : nullptr, header, false}, now_);
    EXPECT_FALSE(absl::StrContains(found.status().message(), bearer_.substr(40, 20)));
    return found.ok() ? (*found)->caller().user : absl::StatusCodeToString(found.status().code());
  }
  void Set(const storage::v1::AccessBook& book) {
    holder_.Set(book);
    holder_.Confirm(now_);
  }
  // Begins a stream with the first permissions, and reviews it with the second.
  Code After(Rpc rpc, const std::string& bytes, const storage::v1::AccessBook& first,
             const storage::v1::AccessBook& second) {
    Set(first);
    CallCheck check(&authenticator_, {true, &web_, {}, false}, rpc, RowOf(rpc).rule);
    absl::Cord request(bytes);
    EXPECT_EQ(check.Check(now_, &request, &results_, &denials_), absl::OkStatus());
    if (rpc != Rpc::kKvPipeline) check.KeepRequest(request);
    Set(second);
    return check.Review(now_, &denials_).code();
  }

  const api::Identity web_ = CertificateOf("web");
  const api::Identity root_ = CertificateOf("root");
  const std::string bearer_ = "Bearer " + TokenOf("web").text;
  int64_t now_ = kExpiry - 1;
  PermissionsHolder holder_;
  Authenticator authenticator_{{/*admits_plaintext=*/true, /*rights_age_max_seconds=*/60},
                               &holder_};
  absl::Cord results_;
  Denials denials_;
};

TEST_F(CallCheckTest, AWriteThatBecomesACommitIsJudgedByItsKey) {
  Set(BookOf({Allow(kWrite, "default", "a", "b")}));
  for (const std::string key : {"a", "b"}) {
    kv::v1::PipelineRequest pipeline;
    kv::v1::SetRequest& set = *pipeline.add_operations()->mutable_set();
    set.set_key(key);
    set.set_keep_expiry(true);
    set.set_idempotency_key("order");
    const auto check = [this](Rpc rpc, const google::protobuf::MessageLite& message) {
      absl::Cord request(message.SerializeAsString());
      return CallCheck(&authenticator_, {true, &web_, {}, false}, rpc, RowOf(rpc).rule)
          .Check(now_, &request, &results_, &denials_)
          .code();
    };
    EXPECT_EQ(check(Rpc::kKvSet, set), key == "a" ? Code::kOk : Code::kPermissionDenied);
    EXPECT_EQ(check(Rpc::kKvPipeline, pipeline), Code::kOk);
    EXPECT_EQ(results_.empty(), key == "a");
    kv::v1::DeleteRequest remove;  // It returns the old value, which the user may not read.
    remove.set_key(key);
    remove.set_idempotency_key("order");
    EXPECT_EQ(check(Rpc::kKvDelete, remove), Code::kPermissionDenied);
  }
}

// [T-97]
TEST(Grants, ReachIdempotencyKeysOnlyByNameOrForEverything) {
  const auto reads = [](const type::v1::Grant& grant) {
    return PrincipalOf(BookOf({grant}))->grants().CoversKey(kRead, "_rasputin_idempotency", "k");
  };
  EXPECT_TRUE(reads(Allow(kRead, "_rasputin_idempotency")));
  EXPECT_TRUE(reads(Allow(kRead, "*")));
  EXPECT_FALSE(reads(Allow(kWrite, "*")));
  EXPECT_FALSE(reads(Allow(kRead, "*", "a", "z")));
  EXPECT_FALSE(reads(Allow(kRead, "_*")));
}

TEST_F(CallCheckTest, ALargeRequestOutsideKvServiceIsRefusedUnparsed) {
  Set(BookOf({}));
  for (const Rpc rpc : {Rpc::kAuthWhoAmI, Rpc::kHealthCheck, Rpc::kCollectionDropCollection}) {
    absl::Cord request(std::string(65537, 'x'));
    CallCheck check(&authenticator_, {true, &web_, {}, false}, rpc, RowOf(rpc).rule);
    const absl::Status status = check.Check(now_, &request, &results_, &denials_);
    EXPECT_TRUE(absl::StrContains(status.message(), "at most 65536")) << status;
  }
}

TEST_F(CallCheckTest, OnlyPlaintextWithoutATokenIsAnonymous) {
  Set(BookOf({}));
  EXPECT_EQ(Who({}, {}, false), "");
  EXPECT_EQ(Who({}, bearer_, false), "UNAUTHENTICATED");
  EXPECT_EQ(Who({}, "", false), "UNAUTHENTICATED");
  EXPECT_EQ(Who({}), "UNAUTHENTICATED");
  EXPECT_FALSE(Authenticator({}, &holder_).Authenticate({}, now_).ok());
}

TEST_F(CallCheckTest, ARememberedTokenStillNeedsEveryByte) {
  Set(BookOf({}));
  EXPECT_EQ(Who({}, "bEARER  " + TokenOf("web").text + " "), "web");
  for (size_t i = 0; i < bearer_.size(); ++i) {
    EXPECT_EQ(Who({}, bearer_), "web");
    std::string wrong = bearer_;
    wrong[i] = wrong[i] == '0' ? '1' : '0';
    EXPECT_EQ(Who({}, wrong), "UNAUTHENTICATED") << i;
    EXPECT_EQ(Who({}, bearer_.substr(0, i)), "UNAUTHENTICATED") << i;
  }
  EXPECT_FALSE(authenticator_.Authenticate({true, nullptr, bearer_, true}, now_).ok());
}

TEST_F(CallCheckTest, BesideACertificateTheTokenDecidesAndBothMustBeValid) {
  Set(BookOf({}));
  EXPECT_EQ(Who(root_, bearer_), "web");
  EXPECT_EQ(Who(root_, "Bearer " + TokenOf("other").text), "UNAUTHENTICATED");
  EXPECT_EQ(Who(CertificateOf("other"), bearer_), "UNAUTHENTICATED");
}

TEST_F(CallCheckTest, CertificatesOfOneKeyAreNotConfused) {
  Set(BookOf({}));
  api::Identity same_key = web_;
  same_key.key_id = root_.key_id;
  EXPECT_EQ(Who(root_), "root");
  EXPECT_EQ(Who(same_key), "web");
}

// etcd issue 12385 reported an expired token as a missing permission, so clients did not renew it.
TEST_F(CallCheckTest, AcceptedCredentialsEndWithTheirTimeRecordOrUser) {
  storage::v1::AccessBook revoked = BookOf({});
  revoked.clear_tokens();
  revoked.add_refused()->set_key_id(web_.key_id);
  storage::v1::AccessBook deleted = BookOf({});
  deleted.clear_users();
  for (int end = 0; end < 3; ++end) {
    Set(BookOf({}));
    EXPECT_EQ(Who(web_), "web");
    EXPECT_EQ(Who({}, bearer_), "web");
    if (end < 2) Set(end == 0 ? revoked : deleted);
    if (end == 2) now_ = kExpiry;
    EXPECT_EQ(Who(web_), "UNAUTHENTICATED") << end;
    EXPECT_EQ(Who({}, bearer_), "UNAUTHENTICATED") << end;
  }
}

TEST_F(CallCheckTest, AMissingOrOldCopySendsUsersToAnotherNode) {
  EXPECT_EQ(Who(web_), "UNAVAILABLE");
  EXPECT_EQ(Who({}, bearer_), "UNAVAILABLE");
  EXPECT_EQ(Who(root_), "root");
  storage::v1::AccessBook book = BookOf({});
  Set(book);
  for (const int age : {60, 61, 0, -61}) {
    holder_.Confirm(now_ - age);
    const char* expected = age == 0 || age == 60 ? "web" : "UNAVAILABLE";
    EXPECT_EQ(Who(web_), expected);
    EXPECT_EQ(Who({}, bearer_), expected);
    EXPECT_EQ(Who(root_), "root");
  }
  holder_.Confirm(-1);
  EXPECT_EQ(
      Authenticator({}, &holder_).Authenticate({true, &web_, {}, false}, now_).status().code(),
      Code::kUnavailable);
  book.add_refused()->set_key_id(root_.key_id);
  holder_.Set(book);
  EXPECT_EQ(Who(root_), "UNAUTHENTICATED");
}

TEST_F(CallCheckTest, AMinuteWithoutFreshPermissionsEndsTheStaleReadsOfAllButRoot) {
  Set(BookOf({Allow(kRead, "default")}));
  kv::v1::GetRequest get;
  get.set_key("k");
  const auto code = [&](const CallCredentials& credentials, uint64_t age_max_seconds = 0) {
    Authenticator authenticator({/*admits_plaintext=*/true, age_max_seconds}, &holder_);
    absl::Cord request(get.SerializeAsString());
    return CallCheck(&authenticator, credentials, Rpc::kKvGet, RowOf(Rpc::kKvGet).rule)
        .Check(now_, &request, &results_, &denials_)
        .code();
  };
  for (const int age : {60, 61, -61}) {
    holder_.Confirm(now_ - age);
    get.set_staleness_max_ms(0);
    EXPECT_EQ(code({true, &web_, {}, false}), Code::kOk);
    get.set_staleness_max_ms(1000);
    const Code expected = age == 60 ? Code::kOk : Code::kUnavailable;
    EXPECT_EQ(code({true, &web_, {}, false}), expected);
    EXPECT_EQ(code({true, nullptr, bearer_, false}), expected);
    EXPECT_EQ(code({true, &root_, bearer_, false}), expected);
    EXPECT_EQ(code({true, &root_, {}, false}), Code::kOk);
    EXPECT_EQ(code({}), Code::kOk);
    EXPECT_EQ(code({true, &web_, {}, false}, /*age_max_seconds=*/3600), Code::kOk);
  }
}

TEST_F(CallCheckTest, OnlyAStaleStreamEndsWhenThePermissionsGrowOld) {
  const auto later = [this](Rpc rpc, const std::string& bytes) {
    Set(BookOf({Allow(kRead, "default")}));
    holder_.Confirm(now_ - 100);
    Authenticator authenticator({}, &holder_);
    CallCheck check(&authenticator, {true, &web_, {}, false}, rpc, RowOf(rpc).rule);
    absl::Cord request(bytes);
    EXPECT_EQ(check.Check(now_ - 100, &request, &results_, &denials_), absl::OkStatus());
    check.KeepRequest(request);
    return check.Review(now_, &denials_).code();
  };
  kv::v1::ScanRequest scan;
  EXPECT_EQ(later(Rpc::kKvScan, scan.SerializeAsString()), Code::kOk);
  scan.set_staleness_max_ms(1000);
  EXPECT_EQ(later(Rpc::kKvScan, scan.SerializeAsString()), Code::kUnavailable);
  EXPECT_EQ(later(Rpc::kChangeSubscribe, ""), Code::kOk);
  etcdserverpb::WatchRequest watch;
  watch.mutable_create_request()->set_start_revision(7);
  EXPECT_EQ(later(Rpc::kEtcdWatch, watch.SerializeAsString()), Code::kOk);
}

TEST_F(CallCheckTest, AStreamEndsOnlyWhenARightThatConcernsItIsGone) {
  const auto some = BookOf({Allow(kRead, "def*", "a", "c")});
  const auto same = BookOf({Allow(kRead, "def*", "b", "c"), Allow(kRead, "def*", "a", "b")});
  const auto more = BookOf({Allow(kRead, "d*", "a", "c")});
  kv::v1::ScanRequest scan;
  scan.set_start("a");
  scan.set_end("c");
  EXPECT_EQ(After(Rpc::kKvScan, scan.SerializeAsString(), more, same), Code::kOk);
  EXPECT_EQ(After(Rpc::kKvScan, scan.SerializeAsString(), some, BookOf({})),
            Code::kPermissionDenied);
  for (const Rpc rpc : {Rpc::kKvPipeline, Rpc::kDirectoryFollowRanges}) {
    EXPECT_EQ(After(rpc, "", some, same), Code::kOk);
    EXPECT_EQ(After(rpc, "", more, some), Code::kPermissionDenied);
    EXPECT_EQ(After(rpc, "", some, more), rpc == Rpc::kKvPipeline ? Code::kOk : Code::kUnavailable);
  }
  EXPECT_EQ(After(Rpc::kDirectoryFollowRanges, "", BookOf({Allow(type::v1::ACTION_INSPECT)}), some),
            Code::kPermissionDenied);
  EXPECT_EQ(After(Rpc::kHealthWatch, "", some, BookOf({})), Code::kOk);
  EXPECT_EQ(After(Rpc::kHealthWatch, "", some, {}), Code::kUnauthenticated);
}

TEST_F(CallCheckTest, ACallOfEtcdMustBeMadeAgainWhenItsGrantsHaveChanged) {
  const auto some = BookOf({Allow(kRead, "def*", "a", "c")});
  const auto same = BookOf({Allow(kRead, "def*", "b", "c"), Allow(kRead, "def*", "a", "b")});
  const auto all = BookOf({Allow(kRead, "def*", "", "")});
  for (const Rpc rpc : {Rpc::kEtcdWatch, Rpc::kEtcdObserve}) {
    EXPECT_EQ(After(rpc, "", some, same), Code::kOk);
    EXPECT_EQ(After(rpc, "", all, some), Code::kUnavailable);
    EXPECT_EQ(After(rpc, "", some, all), rpc == Rpc::kEtcdWatch ? Code::kUnavailable : Code::kOk);
  }
  const std::string from_a_to_c = std::string("\x12\x01") + "a" + "\x1a\x01" + "c";
  EXPECT_EQ(After(Rpc::kChangeSubscribe, from_a_to_c, some, same), Code::kOk);
  EXPECT_EQ(After(Rpc::kChangeSubscribe, from_a_to_c, all, some), Code::kUnavailable);
}

TEST_F(CallCheckTest, ARefusalRepeatsNoKeyAndNoInvalidName) {
  const auto refusal = [this](const std::string& collection) {
    kv::v1::SetRequest set;
    set.set_collection(collection);
    set.set_key("secret");
    absl::Cord request(set.SerializeAsString());
    return std::string(
        CheckRequest(*PrincipalOf(BookOf({})), Demand::kSet, &request, &results_, &denials_)
            .message());
  };
  EXPECT_EQ(refusal("orders"),
            "user web may not write there in collection orders; see `rasputin whoami`, or "
            "`rasputin user ls web`");
  EXPECT_TRUE(absl::StrContains(refusal("a\n\x1b[2J"), "collection (invalid name);"));
  EXPECT_EQ(refusal(std::string(1 << 20, 'a')), refusal("*"));
}

}  // namespace
}  // namespace rasputin::server
