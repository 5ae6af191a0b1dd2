// Tests which files a node takes, and what it logs about them.

#include "server/net/tls/folder_watch.h"

#include <glog/logging.h>

#include <cstddef>
#include <vector>

#include "api/identity/secret_file.h"
#include "api/identity/testing/test_authority.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

using api::TestAuthority;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr int64_t kDay = api::Validity::kDaySeconds;

class FolderWatchTest : public ::testing::Test, public google::LogSink {
 protected:
  FolderWatchTest() { google::AddLogSink(this); }
  ~FolderWatchTest() override { google::RemoveLogSink(this); }

  using google::LogSink::send;
  void send(google::LogSeverity, const char*, const char*, int, const google::LogMessageTime&,
            const char* text, size_t size) override {
    lines_.emplace_back(text, size);
  }
  void Copy(const std::string& from, const std::vector<std::string>& files) {
    for (const std::string& file : files) {
      ASSERT_TRUE(api::ReplaceFile(folder_ + "/" + file,
                                   api::ReadPublicFile(from + "/" + file).value(), 0600)
                      .ok());
    }
  }

  const int64_t now_ = TestAuthority::NowSeconds();
  const TestAuthority authority_;
  const std::string folder_ = authority_.NodeFolder({"node1"}, api::Validity::Days(now_, 40));
  MetricsRegistry registry_;
  Trust trust_{Trust::RefusedKeys()};
  FolderWatch watch_{folder_, "Node1", &trust_, &registry_};
  std::vector<std::string> lines_;
};

TEST_F(FolderWatchTest, DoesNotStartWithTheCertificateOfAnotherHost) {
  Copy(authority_.NodeFolder({"node2"}), {"tls.crt", "tls.key"});
  EXPECT_THAT(watch_.Load(now_).ToString(),
              HasSubstr("is for node2, but others reach this node as Node1"));
}

TEST_F(FolderWatchTest, KeepsTheOldFilesUntilKeyAndCertificateMatchAndSaysSoOnce) {
  ASSERT_TRUE(watch_.Load(now_).ok());
  EXPECT_FALSE(watch_.Reload(now_));
  const std::string next = authority_.NodeFolder({"node1"});
  Copy(next, {"tls.key"});
  EXPECT_FALSE(watch_.Reload(now_ + 10));
  EXPECT_FALSE(watch_.Reload(now_ + 20));
  EXPECT_EQ(trust_.generation(), 1u);
  EXPECT_THAT(registry_.Render(), HasSubstr("\nrasputin_tls_folder_refused 1"));
  Copy(next, {"tls.crt"});
  EXPECT_TRUE(watch_.Reload(now_ + 30));
  EXPECT_EQ(trust_.generation(), 2u);
  EXPECT_THAT(lines_, ElementsAre(HasSubstr("keeps the old"), HasSubstr("uses the new")));
}

TEST_F(FolderWatchTest, ARunningNodeStaysInItsCluster) {
  ASSERT_TRUE(watch_.Load(now_).ok());
  Copy(TestAuthority("other").NodeFolder({"node1"}), {"ca.crt", "tls.crt", "tls.key"});
  EXPECT_FALSE(watch_.Reload(now_));
  EXPECT_THAT(lines_, ElementsAre(HasSubstr("is for the cluster other")));
}

TEST_F(FolderWatchTest, WarnsDailyFromThirtyDaysAhead) {
  ASSERT_TRUE(watch_.Load(now_).ok());
  for (const int64_t later :
       {9 * kDay, 10 * kDay, 10 * kDay + 10, 11 * kDay, 41 * kDay, 41 * kDay + 10})
    watch_.Reload(now_ + later);
  EXPECT_THAT(lines_, ElementsAre(HasSubstr("expires on"), HasSubstr("expires on"),
                                  HasSubstr("keeps the old"), HasSubstr("expired on")));
  EXPECT_THAT(registry_.Render(), HasSubstr("\nrasputin_tls_expires_soon 0"));
  Copy(authority_.NodeFolder({"node1"}, api::Validity::Days(now_, 29)), {"tls.crt", "tls.key"});
  EXPECT_TRUE(watch_.Reload(now_));
  EXPECT_THAT(registry_.Render(), HasSubstr("\nrasputin_tls_expires_soon 1"));
}

}  // namespace
}  // namespace rasputin::server
