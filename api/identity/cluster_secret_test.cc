// Tests the file of a cluster's secret, the authority that it gives, and its replacement.

#include "api/identity/cluster_secret.h"

#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <cstdint>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "api/identity/authority.h"
#include "api/identity/certificate.h"
#include "api/identity/certificate_folder.h"
#include "api/identity/identity.h"
#include "api/identity/secret_file.h"
#include "api/identity/testing/test_authority.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace rasputin::api {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

// Python's `cryptography` computed these fingerprints from the formula in README.md.
constexpr char kCountingSecret[] =
    "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f";
constexpr char kCountingFingerprint[] =
    "1611eb11ee6527f4ca700292ffd7e7bd46726d38cace50dc48856b90bd9c826a";
constexpr char kHighestSecret[] =
    "ffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff";
constexpr char kHighestFingerprint[] =
    "e51d6bbd45fa82896a6275ff781661f921ddfe97067f05ad7e9e7e2a68e11c73";

ClusterSecret SecretOf(const std::string& text) { return ClusterSecret::Parse(text, "f").value(); }

std::string NewSecretPath() { return TestAuthority().PublicFolder() + "/secret"; }

TEST(ClusterSecret, GivesTheSameAuthorityInEveryRelease) {
  const ClusterSecret secret = SecretOf(absl::StrCat(kCountingSecret, "\n", kHighestSecret));
  EXPECT_THAT(secret.fingerprints(), ElementsAre(kCountingFingerprint, kHighestFingerprint));
  const x509_st* certificate = secret.signer().certificate();
  EXPECT_EQ(SubjectOf(certificate), "CN=Rasputin authority 1611eb11,O=rasputin");
  EXPECT_EQ(DateText(ValidFromSeconds(certificate)), "1970-01-01 00:00:00 UTC");
  EXPECT_EQ(DateText(ExpiresAtSeconds(certificate)), "9999-12-31 23:59:59 UTC");
}

TEST(ClusterSecret, IsReadAsEditorsSaveIt) {
  const std::string plain = kCountingSecret;
  std::string utf16 = "\xFF\xFE";
  for (const char c : plain + "\r\n") utf16 += {c, '\0'};
  for (const std::string& text :
       {plain, "\xEF\xBB\xBF" + plain + "\r\n", "\n\n \t" + plain + " \n\n", utf16,
        absl::AsciiStrToUpper(plain), "# production\n" + plain + " # since May\n",
        absl::StrCat(plain, "\n", plain)}) {
    EXPECT_THAT(SecretOf(text).fingerprints(), ElementsAre(kCountingFingerprint));
  }
}

TEST(ClusterSecret, SaysWhatIsWrongWithAFileAndShowsNoneOfIt) {
  const std::string good = kCountingSecret;
  std::string many;
  for (int i = 0; i < 9; ++i) many += ClusterSecret::NewText();
  for (const auto& [text, fault] : std::vector<std::pair<std::string, std::string>>{
           {"", "holds no secret"},
           {"\n# " + good, "holds no secret"},
           {good.substr(1), "line 1 has 63 digits"},
           {good + good, "line 1 has 128 digits"},
           {good + "\n\n" + good.substr(0, 32), "line 3 has 32 digits"},
           {good + " " + good, "other characters"},
           {"0x" + good.substr(2), "other characters"},
           {"rsp_" + good, "is a token"},
           {"-----BEGIN CERTIFICATE-----\n", "a certificate or a key"},
           {std::string("\1\0\2", 3), "is not text"},
           {many, "more than 8"}}) {
    const std::string error = ClusterSecret::Parse(text, "f").status().ToString();
    EXPECT_THAT(error, HasSubstr(fault));
    EXPECT_THAT(error, HasSubstr("rasputin secret create"));
    EXPECT_THAT(error, Not(HasSubstr("0405")));
  }
  EXPECT_THAT(ClusterSecret::Read(good).status().ToString(), Not(HasSubstr("0405")));
  EXPECT_FALSE(ClusterSecret::Create(good).ok());
}

TEST(ClusterSecret, IsMadeByOneOfSeveralRacersAndMayBeReadByItsGroupOnly) {
  const std::string path = NewSecretPath();
  EXPECT_TRUE(absl::IsNotFound(ClusterSecret::Read(path).status()));
  std::atomic<int> winners{0};
  std::vector<std::vector<std::string>> seen(4);
  std::vector<std::thread> racers;
  racers.reserve(seen.size());
  for (std::vector<std::string>& fingerprints : seen) {
    racers.emplace_back([&path, &winners, own = &fingerprints] {
      const absl::Status made = ClusterSecret::Create(path);
      EXPECT_TRUE(made.ok() || absl::IsAlreadyExists(made)) << made;
      if (made.ok()) ++winners;
      *own = ClusterSecret::Read(path).value().fingerprints();
    });
  }
  for (std::thread& racer : racers) racer.join();
  EXPECT_EQ(winners, 1);
  EXPECT_THAT(seen, ::testing::Each(seen.front()));
  struct stat info = {};
  ASSERT_EQ(stat(path.c_str(), &info), 0);
  EXPECT_EQ(info.st_mode & 0777, 0640u);
  EXPECT_EQ(info.st_nlink, 1u);
  ASSERT_EQ(chmod(path.c_str(), 0644), 0);
  EXPECT_THAT(ClusterSecret::Read(path).status().ToString(), HasSubstr("everybody may read"));
}

TEST(ClusterSecret, IsNotWrittenThroughALinkThatLeadsNowhere) {
  const std::string path = NewSecretPath();
  ASSERT_EQ(symlink("elsewhere", path.c_str()), 0);
  EXPECT_TRUE(absl::IsAlreadyExists(ClusterSecret::Create(path)));
}

TEST(ClusterSecret, SignsWhatTheAuthorityOfAnotherMachineAccepts) {
  const int64_t now = TestAuthority::NowSeconds();
  Identity node;
  node.hosts = {"node1"};
  const CertificateFolder own =
      SecretOf(kCountingSecret).Issue(node, ClusterSecret::OwnValidity(now)).value();
  const std::string folder = TestAuthority().PublicFolder();
  ASSERT_TRUE(ReplaceFile(folder + "/tls.crt", own.chain_pem, 0600).ok());
  ASSERT_TRUE(ReplaceFile(folder + "/tls.key", own.key_pem, 0600).ok());
  const auto is_accepted = [&folder](const std::string& text, int64_t at) {
    return ReplaceFile(folder + "/ca.crt", SecretOf(text).authorities_pem(), 0600).ok() &&
           ReadCertificateFolder(folder, FolderUse::kNode, at).ok();
  };
  EXPECT_TRUE(is_accepted(absl::StrCat(kHighestSecret, "\n", kCountingSecret), now));
  EXPECT_TRUE(is_accepted(kCountingSecret, 1));  // This machine's clock was never set.
  EXPECT_FALSE(is_accepted(kHighestSecret, now));
  EXPECT_FALSE(ClusterSecret::IsDue(own, now + 30 * Validity::kDaySeconds));
  EXPECT_TRUE(ClusterSecret::IsDue(own, own.expires_at_seconds - kExpiryWarningSeconds));
}

TEST(ClusterSecret, IsReplacedOnlyInTheOrderOfTheSteps) {
  using Step = ClusterSecret::Step;
  const auto refusal = [](const ClusterSecret& secret, Step step) {
    return secret.TextAfter(step).status().ToString();
  };
  const ClusterSecret first = SecretOf(kCountingSecret);
  EXPECT_THAT(refusal(first, Step::kSwitch), HasSubstr("rotate add"));
  EXPECT_THAT(refusal(first, Step::kFinish), HasSubstr("rotate add"));

  const ClusterSecret added = SecretOf(first.TextAfter(Step::kAdd).value());
  const std::string next = added.fingerprints().back();
  EXPECT_THAT(added.fingerprints(), ElementsAre(kCountingFingerprint, next));
  EXPECT_EQ(added.TextAfter(Step::kAdd).value(), "");
  EXPECT_THAT(refusal(added, Step::kFinish), HasSubstr("rotate switch"));

  const ClusterSecret switched = SecretOf(added.TextAfter(Step::kSwitch).value());
  EXPECT_THAT(switched.fingerprints(), ElementsAre(next, kCountingFingerprint));
  EXPECT_EQ(switched.TextAfter(Step::kSwitch).value(), "");
  EXPECT_THAT(refusal(switched, Step::kAdd), HasSubstr("rotate finish"));

  EXPECT_THAT(SecretOf(switched.TextAfter(Step::kFinish).value()).fingerprints(),
              ElementsAre(next));
}

}  // namespace
}  // namespace rasputin::api
