// Tests that only one volume ever gets the permit to found a cluster.

#include "client/cli/kubernetes/pod_start.h"

#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>

#include "gtest/gtest.h"

namespace rasputin::client::kubernetes {
namespace {

class PodStartTest : public ::testing::Test {
 protected:
  PodStartTest() { std::filesystem::remove_all(folder_); }

  absl::Status Start(int ordinal) {
    const auto ask = [this](const std::string& text) -> absl::StatusOr<storage::HttpAnswer> {
      if (text.empty()) return storage::HttpAnswer{get_code_, {}, record_.dump()};
      const nlohmann::json patch = nlohmann::json::parse(text);
      EXPECT_EQ(patch.at("metadata").at("resourceVersion"), "7");
      record_.merge_patch(patch);
      return storage::HttpAnswer{patch_code_, {}, record_.dump()};
    };
    return PrepareStart(ordinal, folder_, ask).status();
  }
  bool MayFound() const { return std::filesystem::exists(folder_ + "/FOUNDER"); }

  const std::string folder_ = ::testing::TempDir() + "/starting";
  nlohmann::json record_ = nlohmann::json::parse(R"({"metadata": {"resourceVersion": "7"}})");
  int get_code_ = 200;
  int patch_code_ = 200;
};

TEST_F(PodStartTest, OnlyTheFirstVolumeOfPodZeroFounds) {
  EXPECT_TRUE(Start(1).ok());
  EXPECT_FALSE(MayFound());
  for (const bool is_first : {true, false}) {
    for (int repeat = 0; repeat < 2; ++repeat) {
      EXPECT_TRUE(Start(0).ok());
      EXPECT_EQ(MayFound(), is_first);
    }
    std::filesystem::remove_all(folder_);
  }
}

TEST_F(PodStartTest, NobodyFoundsWithoutAnAnswerAndALostAnswerCostsNothing) {
  for (const int code : {403, 404, 422, 500}) {
    get_code_ = code;
    EXPECT_FALSE(Start(0).ok());
  }
  get_code_ = 200;
  patch_code_ = 504;
  EXPECT_TRUE(absl::IsUnavailable(Start(0)));
  EXPECT_FALSE(MayFound());
  EXPECT_TRUE(Start(0).ok());
  EXPECT_TRUE(MayFound());
}

TEST_F(PodStartTest, AStoreStartsWithoutAnAnswerAndRecordsItsClusterWithOne) {
  std::filesystem::create_directories(folder_ + "/log");
  ASSERT_TRUE(std::ofstream(folder_ + "/log/MANIFEST").good());
  for (const int code : {500, 200}) {
    get_code_ = code;
    EXPECT_TRUE(Start(2).ok());
  }
  std::filesystem::remove_all(folder_);
  EXPECT_TRUE(Start(0).ok());
  EXPECT_FALSE(MayFound());
}

}  // namespace
}  // namespace rasputin::client::kubernetes
