// Tests TLS, tokens and their renewal, for single calls and pipelines, against gRPC's own server.

#include <glog/logging.h>
#include <gmock/gmock.h>
#include <grpcpp/security/server_credentials.h>
#include <grpcpp/server.h>
#include <grpcpp/server_builder.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "api/identity/secret_file.h"
#include "api/identity/testing/test_authority.h"
#include "api/identity/token.h"
#include "api/route/full_key.h"
#include "client/client.h"
#include "client/internal/tls/credential_source.h"
#include "client/internal/tls/diagnosis.h"
#include "client/pipeline.h"
#include "client/status.h"
#include "client/testing/fake_server.h"
#include "google/rpc/status.pb.h"
#include "rasputin/admin/v1/admin.grpc.pb.h"
#include "rasputin/kv/v1/kv.grpc.pb.h"

namespace rasputin::client {
namespace {

using testing::HasSubstr;

std::string Read(const std::string& path) { return api::ReadPublicFile(path).value(); }
void Write(const std::string& path, const std::string& text) {
  ASSERT_TRUE(api::ReplaceFile(path, text, 0600).ok());
}
void CopyCertificate(const std::string& from, const std::string& to) {
  for (const char* name : {"/tls.crt", "/tls.key"}) Write(to + name, Read(from + name));
}
std::string Token(char seed) {
  return api::MakeToken(std::string(api::kTokenRandomBytes, seed)).text;
}

grpc::Status Refusal(grpc::StatusCode code, v1::ErrorReason reason) {
  v1::ErrorDetail detail;
  detail.set_reason(reason);
  google::rpc::Status rich;
  CHECK(rich.add_details()->PackFrom(detail));
  return {code, "refused by the test", rich.SerializeAsString()};
}

// Names the leader of one range, whose bounds are cut to the prefix k.
struct Directory : admin::v1::DirectoryService::Service {
  grpc::Status LookupRange(grpc::ServerContext*, const admin::v1::LookupRangeRequest*,
                           admin::v1::LookupRangeResponse* response) override {
    type::v1::RangeDescriptor* range = response->mutable_route()->mutable_range();
    range->set_range_id(2);
    range->set_collection_id(api::kDefaultCollectionId);
    range->set_start_key(api::FullKey(api::kDefaultCollectionId, "k"));
    range->set_end_key(api::FullKey(api::kDefaultCollectionId, "l"));
    response->mutable_route()->set_leader_store_id(1);
    response->add_stores()->set_store_id(1);
    response->mutable_stores(0)->set_client_address("127.0.0.1:" + std::to_string(leader_port));
    response->set_cluster_id(1);
    ++lookups;
    return grpc::Status::OK;
  }

  std::atomic<int> leader_port{0};
  std::atomic<int> lookups{0};
};

// Answers sets, and notes the credentials of the last one.
class TlsServer : public kv::v1::KvService::Service {
 public:
  explicit TlsServer(const std::string& folder) {
    grpc::SslServerCredentialsOptions tls(GRPC_SSL_REQUEST_CLIENT_CERTIFICATE_AND_VERIFY);
    tls.pem_root_certs = Read(folder + "/ca.crt");
    tls.pem_key_cert_pairs = {{Read(folder + "/tls.key"), Read(folder + "/tls.crt")}};
    server_ = grpc::ServerBuilder()
                  .AddListeningPort("127.0.0.1:0", grpc::SslServerCredentials(tls), &port_)
                  .RegisterService(this)
                  .RegisterService(&directory)
                  .BuildAndStart();
  }
  ~TlsServer() override { server_->Shutdown(std::chrono::system_clock::now()); }

  int port() const { return port_; }
  std::string address() const { return "127.0.0.1:" + std::to_string(port_); }
  bool Saw(const std::string& credential) {
    const std::lock_guard<std::mutex> lock(mutex_);
    return seen_.find(credential) != std::string::npos;
  }
  void AdmitOnly(const std::string& credential) {
    const std::lock_guard<std::mutex> lock(mutex_);
    admitted_ = credential;
  }
  void FailNext(const grpc::Status& status, std::function<void()> meanwhile = nullptr) {
    const std::lock_guard<std::mutex> lock(mutex_);
    failures_.emplace_back(status, std::move(meanwhile));
  }

  Directory directory;
  std::atomic<int> refusals{0};
  std::atomic<int> sets{0};

 private:
  grpc::Status Admit(const grpc::ServerContext& context) {
    const std::lock_guard<std::mutex> lock(mutex_);
    seen_.clear();
    for (const auto& [name, value] : context.client_metadata()) {
      if (name == "authorization") seen_.append(value.data(), value.size());
    }
    for (const auto& pem : context.auth_context()->FindPropertyValues("x509_pem_cert")) {
      seen_.append(pem.data(), pem.size());
    }
    if (!failures_.empty()) {
      const auto [failure, meanwhile] = failures_.front();
      failures_.pop_front();
      if (meanwhile) meanwhile();
      return failure;
    }
    if (seen_.find(admitted_) != std::string::npos) return grpc::Status::OK;
    ++refusals;
    return Refusal(grpc::UNAUTHENTICATED, v1::ERROR_REASON_UNAUTHENTICATED);
  }

  grpc::Status Set(grpc::ServerContext* context, const kv::v1::SetRequest*,
                   kv::v1::SetResponse*) override {
    grpc::Status status = Admit(*context);
    if (status.ok()) ++sets;
    return status;
  }

  grpc::Status Pipeline(grpc::ServerContext* context,
                        grpc::ServerReaderWriter<kv::v1::PipelineResponse, kv::v1::PipelineRequest>*
                            stream) override {
    for (kv::v1::PipelineRequest request; stream->Read(&request);) {
      if (grpc::Status status = Admit(*context); !status.ok()) return status;
      kv::v1::PipelineResponse response;
      for (const auto& operation : request.operations()) {
        kv::v1::PipelineResult* result = response.add_results();
        result->set_id(operation.id());
        result->mutable_set()->set_version(++sets);
      }
      stream->Write(response);
    }
    return grpc::Status::OK;
  }

  std::mutex mutex_;
  std::string seen_;
  std::string admitted_;
  std::deque<std::pair<grpc::Status, std::function<void()>>> failures_;
  int port_ = 0;
  std::unique_ptr<grpc::Server> server_;
};

// The parameter chooses a pipeline.
class CredentialsTest : public testing::TestWithParam<bool> {
 protected:
  CredentialsTest() {
    options_.endpoints = {server_.address()};
    options_.deadline = std::chrono::hours(1);  // No refusal may wait for the deadline.
    options_.attempt_time_max = {};
    options_.look_up_leaders = options_.random_first_endpoint = options_.respect_proxies = false;
    options_.certs_dir = authority_.UserFolder("web");
    set_.set_key("k");
  }

  void UseToken(char seed) {
    options_.certs_dir = authority_.PublicFolder();
    options_.token_file = options_.certs_dir + "/token";
    Write(options_.token_file, Token(seed));
  }

  absl::Status Set() {
    if (!GetParam()) return (client_ ? *client_ : client_.emplace(options_)).Set(set_).status();
    if (!pipeline_) pipeline_.emplace(options_);
    absl::Status status;
    pipeline_->Set(set_, [&](const auto& result) { status = result.status(); });
    pipeline_->Flush();
    return status;
  }

  // Returns the message that a new client gets.
  std::string RefusalAt(const std::string& address) {
    client_.reset();
    pipeline_.reset();
    options_.endpoints = {address};
    const absl::Status status = Set();
    EXPECT_EQ(ReasonOf(status), v1::ERROR_REASON_UNAUTHENTICATED) << status;
    EXPECT_FALSE(OutcomeIsUnknown(status));
    return std::string(status.message());
  }

  const api::TestAuthority authority_;
  TlsServer server_{authority_.NodeFolder()};
  ClientOptions options_;
  kv::v1::SetRequest set_;
  std::optional<Client> client_;
  std::optional<Pipeline> pipeline_;
};

INSTANTIATE_TEST_SUITE_P(Pipelined, CredentialsTest, testing::Bool());

TEST_P(CredentialsTest, SendsNothingToAWrongServerAndNamesTheCause) {
  const std::pair<std::string, const char*> cases[] = {
      {api::TestAuthority().NodeFolder(), "no authority in"},
      {authority_.NodeFolder({"node1"}), "for node1, not for 127.0.0.1"},
      {authority_.NodeFolder({"127.0.0.1"}, api::TestAuthority::Expired()), "has expired"},
      {authority_.UserFolder("root"), "not a node's"},
      {authority_.Folder({"other", "", {"127.0.0.1"}, "", 0}), "belongs to the cluster other"}};
  for (const auto& [folder, cause] : cases) {
    TlsServer wrong(folder);
    EXPECT_THAT(RefusalAt(wrong.address()), HasSubstr(cause));
    EXPECT_EQ(wrong.sets, 0);
  }
}

TEST_P(CredentialsTest, AMalformedTagFailsEachCallBeforeItIsSent) {
  options_.tag = "two\nlines";
  for (int call = 0; call < 2; ++call) {
    const absl::Status status = Set();
    EXPECT_TRUE(absl::IsInvalidArgument(status)) << status;
    EXPECT_THAT(std::string(status.message()), HasSubstr("the tag"));
  }
  EXPECT_EQ(server_.sets, 0);
}

TEST_P(CredentialsTest, NeverMixesTlsAndPlaintext) {
  FakeServer plain;
  UseToken('a');
  EXPECT_THAT(RefusalAt(plain.address()), HasSubstr("speaks plaintext"));
  options_.certs_dir.clear();
  EXPECT_THAT(RefusalAt(plain.address()), HasSubstr("never sent in plaintext"));
  EXPECT_EQ(plain.Calls("Set"), 0);
  options_.token_file.clear();
  EXPECT_THAT(RefusalAt(server_.address()), HasSubstr("takes only TLS"));
}

TEST_P(CredentialsTest, PassesOverNodesThatDoNotFitOrAdmitOrKnowThePermissions) {
  TlsServer misnamed(authority_.NodeFolder({"node1"}));
  TlsServer behind(authority_.NodeFolder());
  behind.AdmitOnly("nobody");
  TlsServer cut_off(authority_.NodeFolder());
  for (int i = 0; i < 20; ++i)
    cut_off.FailNext(Refusal(grpc::UNAVAILABLE, v1::ERROR_REASON_STORE_UNREACHABLE));
  options_.endpoints = {misnamed.address(), cut_off.address(), behind.address(), server_.address()};
  EXPECT_EQ(Set(), absl::OkStatus());
  EXPECT_EQ(server_.sets, 1);
}

TEST_P(CredentialsTest, CallsALeaderOnlyIfItPassesVerification) {
  options_.look_up_leaders = true;
  TlsServer misnamed(authority_.NodeFolder({"node1"}));
  server_.directory.leader_port = misnamed.port();
  while (server_.directory.lookups < 2) ASSERT_EQ(Set(), absl::OkStatus());
  EXPECT_EQ(misnamed.sets, 0);
  TlsServer leader(authority_.NodeFolder());
  server_.directory.leader_port = leader.port();
  while (leader.sets == 0) ASSERT_EQ(Set(), absl::OkStatus());
}

TEST_P(CredentialsTest, ARefusalIsDefiniteUnlessAnEarlierAnswerWasLost) {
  server_.AdmitOnly("nobody");
  EXPECT_EQ(RefusalAt(server_.address()), "refused by the test");
  server_.FailNext({grpc::UNAVAILABLE, "the connection broke"});
  EXPECT_TRUE(OutcomeIsUnknown(Set()));
  set_.set_key("another");  // A pipeline has barred the first key [L-38].

  const grpc::Status denied = Refusal(grpc::PERMISSION_DENIED, v1::ERROR_REASON_PERMISSION_DENIED);
  if (GetParam()) server_.FailNext(denied);  // The end of a stream denies no single operation.
  server_.FailNext({grpc::PERMISSION_DENIED, "refused by a proxy"});
  const absl::Status status = Set();
  EXPECT_EQ(status.message(), "refused by a proxy");
  EXPECT_FALSE(OutcomeIsUnknown(status));
}

// etcd's streams kept the token with which they were opened (its issues 11954 and 12385).
TEST_P(CredentialsTest, GoesOnWhenATokenIsReplacedAndRevokedAtOnce) {
  UseToken('a');
  for (const char seed : {'a', 'b', 'c'}) {
    Write(options_.token_file, Token(seed));
    server_.AdmitOnly("Bearer " + Token(seed));
    EXPECT_EQ(Set(), absl::OkStatus());
  }
  EXPECT_EQ(server_.sets, 3);
}

TEST_P(CredentialsTest, RepeatsAnUnansweredWriteOnlyWithTheSameToken) {
  const grpc::Status broken(grpc::UNAVAILABLE, "the connection broke");
  UseToken('a');
  server_.FailNext(broken);
  EXPECT_EQ(Set(), absl::OkStatus());
  server_.FailNext(broken, [this] { Write(options_.token_file, Token('b')); });
  server_.AdmitOnly(Token('b'));
  EXPECT_TRUE(OutcomeIsUnknown(Set()));
  EXPECT_EQ(server_.sets, 1);
  set_.set_key("another");  // A pipeline has barred the first key [L-38].
  EXPECT_EQ(Set(), absl::OkStatus());
}

TEST_P(CredentialsTest, KeepsTheFormerTokenWhileNodesRefuseTheNewOne) {
  UseToken('a');
  server_.AdmitOnly(Token('a'));
  ASSERT_EQ(Set(), absl::OkStatus());
  Write(options_.token_file, Token('b'));
  while (server_.refusals == 0) ASSERT_EQ(Set(), absl::OkStatus());
  server_.AdmitOnly(Token('b'));
  EXPECT_EQ(Set(), absl::OkStatus());
}

TEST_P(CredentialsTest, TakesARenewedCertificateWithoutAFailedOrRepeatedCall) {
  ASSERT_EQ(Set(), absl::OkStatus());
  CopyCertificate(authority_.UserFolder("web"), options_.certs_dir);
  const std::string renewed = Read(options_.certs_dir + "/tls.crt");
  int sets = 1;
  for (; !server_.Saw(renewed); ++sets) {
    if (GetParam()) {
      pipeline_->Set(set_, [](const auto& result) { EXPECT_TRUE(result.ok()); });
    } else {
      ASSERT_EQ(Set(), absl::OkStatus());
    }
  }
  pipeline_.reset();
  EXPECT_EQ(server_.sets, sets);
}

TEST_P(CredentialsTest, RecoversOnceItsFilesAreThereAndRight) {
  const std::string path = options_.certs_dir + "/ca.crt";
  const std::string right = Read(path);
  Write(path, "");
  EXPECT_THAT(RefusalAt(server_.address()), HasSubstr(path));
  Write(path, api::TestAuthority().authority().certificate_pem());
  EXPECT_THAT(Set().ToString(), HasSubstr("no authority in"));
  Write(path, right);
  EXPECT_EQ(Set(), absl::OkStatus());
}

TEST(CredentialSource, KeepsAFormerCertificateButNeverAFormerAuthority) {
  const api::TestAuthority authority;
  const std::string folder = authority.UserFolder("web");
  CredentialSource source(folder, "");
  auto now = CredentialSource::Clock::now();
  const auto later = [&] { return source.Current(now += CredentialSource::kReadInterval).value(); };
  const CredentialsPtr first = later();
  Write(folder + "/tls.key", Read(authority.UserFolder("web") + "/tls.key"));
  EXPECT_EQ(later(), first);
  CopyCertificate(authority.UserFolder("web", api::TestAuthority::Expired()), folder);
  EXPECT_EQ(later(), first);
  CopyCertificate(authority.UserFolder("root"), folder);
  EXPECT_EQ(later(), first);

  const api::TestAuthority next;
  CopyCertificate(next.UserFolder("web"), folder);
  Write(folder + "/ca.crt", next.authority().certificate_pem());
  const CredentialsPtr second = later();
  EXPECT_TRUE(source.OnRefused(second, now));
  EXPECT_EQ(later()->folder.chain_pem, first->folder.chain_pem);
  EXPECT_EQ(later()->folder.authorities_pem, next.authority().certificate_pem());
  now += CredentialSource::kTrialInterval;
  EXPECT_EQ(later(), second);
  source.OnAccepted(second);
  EXPECT_FALSE(source.OnRefused(second, now));
}

TEST(CredentialSource, LogsANearExpiryDailyAndUnusableFilesOnce) {
  const api::TestAuthority authority;
  const int64_t long_ago = api::TestAuthority::NowSeconds() - 350 * api::Validity::kDaySeconds;
  const std::string folder = authority.UserFolder("web", api::Validity::Days(long_ago, 365));
  CredentialSource source(folder, "");
  auto now = CredentialSource::Clock::now();
  const auto log_after_hours = [&](int hours) {
    testing::internal::CaptureStderr();
    EXPECT_TRUE(source.Current(now += std::chrono::hours(hours)).ok());
    return testing::internal::GetCapturedStderr();
  };
  EXPECT_EQ(log_after_hours(0), "");
  EXPECT_THAT(log_after_hours(1), HasSubstr("certs user web --renew"));
  EXPECT_EQ(log_after_hours(23), "");
  EXPECT_THAT(log_after_hours(1), HasSubstr("valid only until"));

  CopyCertificate(authority.UserFolder("web", api::TestAuthority::Expired()), folder);
  EXPECT_THAT(log_after_hours(1), HasSubstr("keeps its former"));
  std::this_thread::sleep_for(std::chrono::seconds(1));  // The cause quotes the wall clock.
  EXPECT_EQ(log_after_hours(1), "");

  CopyCertificate(
      authority.UserFolder("web", api::Validity::Days(api::TestAuthority::NowSeconds(), 7)),
      folder);
  EXPECT_EQ(log_after_hours(24), "");
}

TEST(Diagnosis, SparesANodeThatIsTooBusyToAnswer) {
  const int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
  sockaddr_in address = {AF_INET, 0, {htonl(INADDR_LOOPBACK)}, {}};
  socklen_t size = sizeof(address);
  ASSERT_EQ(bind(listener, reinterpret_cast<sockaddr*>(&address), size), 0);
  ASSERT_EQ(getsockname(listener, reinterpret_cast<sockaddr*>(&address), &size), 0);
  ASSERT_EQ(listen(listener, 8), 0);
  Diagnosis diagnosis({"127.0.0.1:" + std::to_string(ntohs(address.sin_port))});
  const auto credentials = std::make_shared<const Credentials>();
  // A probe gives up after two seconds, and the shortest pause is one more.
  const auto end = std::chrono::steady_clock::now() + std::chrono::milliseconds(3500);
  while (std::chrono::steady_clock::now() < end) {
    EXPECT_EQ(diagnosis.Ask(credentials).misfit, "");
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  int probes = 0;
  for (int fd = 0; (fd = accept(listener, nullptr, nullptr)) >= 0; ++probes) close(fd);
  close(listener);
  EXPECT_LE(probes, 1);
}

}  // namespace
}  // namespace rasputin::client
