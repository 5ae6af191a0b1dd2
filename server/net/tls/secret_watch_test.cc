// Tests which secrets a node takes, and when and for whom it signs its certificate.

#include "server/net/tls/secret_watch.h"

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/identity/authority.h"
#include "api/identity/certificate.h"
#include "api/identity/cluster_secret.h"
#include "api/identity/hosts.h"
#include "api/identity/identity.h"
#include "api/identity/pem.h"
#include "api/identity/secret_file.h"
#include "api/identity/testing/test_authority.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "server/net/tls/asked_names.h"
#include "server/net/tls/credentials.h"

namespace rasputin::server {
namespace {

using api::ClusterSecret;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

class SecretWatchTest : public ::testing::Test {
 protected:
  void SetUp() override {
    Write(old_);
    ASSERT_TRUE(watch_.Load(now_).ok());
  }

  void Write(const std::string& text) { ASSERT_TRUE(api::ReplaceFile(path_, text, 0600).ok()); }
  // Shows the node a certificate that this secret has signed.
  absl::StatusOr<Holder> Show(const std::string& secret, const api::Identity& holder) const {
    const auto folder =
        ClusterSecret::Parse(secret, "f").value().Issue(holder, api::Validity::Days(now_, 1));
    int error = 0;
    return trust_.credentials()->Verify(
        api::ParseCertificates(folder.value().chain_pem).value().front().get(), nullptr,
        /*of_server=*/false, &error);
  }
  static api::Identity OtherNode() {
    api::Identity node;
    node.hosts = {"node2"};
    return node;
  }

  const int64_t now_ = api::TestAuthority::NowSeconds();
  const std::string path_ = api::TestAuthority().PublicFolder() + "/secret";
  const std::string old_ = ClusterSecret::NewText();
  const std::string new_ = ClusterSecret::NewText();
  SecretWatch::Hosts hosts_ = {"Node1", "no host", "10.0.0.1", "node1."};
  MetricsRegistry registry_;
  Trust trust_{Trust::RefusedKeys()};
  SecretWatch watch_{path_, [this] { return hosts_; }, &trust_, &registry_};
};

TEST_F(SecretWatchTest, TrustsTheOldSecretUntilItIsRemoved) {
  const Holder connected = Show(old_, OtherNode()).value();
  EXPECT_THAT(Show(new_, OtherNode()).status().ToString(), HasSubstr("the same --secret-file"));
  Write("# only a comment is new\n" + old_);
  EXPECT_FALSE(watch_.Reload(now_));
  for (const std::string& both : {old_ + new_, new_ + old_}) {
    Write(both);
    EXPECT_TRUE(watch_.Reload(now_));
    EXPECT_EQ(watch_.fingerprints(), ClusterSecret::Parse(both, "f").value().fingerprints());
    EXPECT_TRUE(Show(new_, OtherNode()).ok());
    EXPECT_TRUE(trust_.credentials()->VouchesFor(connected));
  }
  Write(new_);
  EXPECT_TRUE(watch_.Reload(now_));
  EXPECT_FALSE(Show(old_, OtherNode()).ok());
  EXPECT_FALSE(trust_.credentials()->VouchesFor(connected));
}

TEST_F(SecretWatchTest, KeepsItsSecretIfTheFileIsDamagedOrUnrelated) {
  for (const std::string& text : {std::string(), old_.substr(0, 40), old_ + "x", new_}) {
    Write(text);
    EXPECT_FALSE(watch_.Reload(now_));
    EXPECT_THAT(registry_.Render(), HasSubstr("\nrasputin_tls_folder_refused 1"));
    EXPECT_TRUE(Show(old_, OtherNode()).ok());
  }
  Write(old_);
  EXPECT_FALSE(watch_.Reload(now_));
  EXPECT_FALSE(watch_.RefusesFile());
}

TEST_F(SecretWatchTest, SignsAgainBeforeAnyWarningAndAfterAJumpOfTheClockEvenWithoutItsFile) {
  constexpr int64_t kOneDay = api::Validity::kDaySeconds;
  EXPECT_THAT(registry_.Render(), HasSubstr("\nrasputin_tls_expires_soon 0"));
  EXPECT_FALSE(watch_.Reload(now_ - 1000 * kOneDay));
  EXPECT_FALSE(watch_.Reload(now_ + 100 * kOneDay));
  Write("");
  for (const int64_t later : {now_ + 200 * kOneDay, now_ + 5000 * kOneDay}) {
    EXPECT_TRUE(watch_.Reload(later));
    EXPECT_EQ(trust_.credentials()->expiries().at("tls.crt"), later + 365 * kOneDay);
    EXPECT_FALSE(watch_.Reload(later));
  }
}

TEST_F(SecretWatchTest, SignsAgainForANewAddressButNotForALostOne) {
  hosts_ = {"node1"};
  EXPECT_FALSE(watch_.Reload(now_));
  hosts_.emplace_back("FD00:0::7");
  EXPECT_TRUE(watch_.Reload(now_));
  EXPECT_FALSE(watch_.Reload(now_));
}

TEST_F(SecretWatchTest, AddsTheNameThatAClientAsksForAndKeepsFewSuchCertificates) {
  const std::shared_ptr<const Credentials> own = trust_.credentials();
  for (const char* asked : {"NODE1", "10.0.0.1", "*.db.example", "a,URI:spiffe://x/node", ""}) {
    EXPECT_EQ(own->CertificateFor(asked), nullptr) << asked;
  }
  const std::shared_ptr<x509_st> named = own->CertificateFor("DB.example");
  const api::Identity identity = api::IdentityOf(named.get()).value();
  EXPECT_THAT(identity.hosts, ElementsAre("node1", "10.0.0.1", "db.example"));
  EXPECT_EQ(identity.key_id, own->key_id());
  EXPECT_EQ(own->CertificateFor("db.example"), named);
  for (size_t i = 0; i < AskedNames::kKeptMax; ++i) own->CertificateFor(absl::StrCat("n", i));
  EXPECT_EQ(named.use_count(), 1);
}

TEST_F(SecretWatchTest, LetsAnotherNodeMoveToAnyHost) {
  EXPECT_TRUE(api::CoversHost(Show(old_, OtherNode()).value().identity.value(), "former"));
  api::Identity user;
  user.user = "web";
  EXPECT_FALSE(api::CoversHost(Show(old_, user).value().identity.value(), "former"));
}

}  // namespace
}  // namespace rasputin::server
