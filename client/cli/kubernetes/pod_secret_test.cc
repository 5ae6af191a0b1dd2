// Tests that the pods of a cluster never get different secrets.

#include "client/cli/kubernetes/pod_secret.h"

#include <filesystem>
#include <fstream>
#include <functional>
#include <nlohmann/json.hpp>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "api/identity/cluster_secret.h"
#include "api/identity/secret_file.h"
#include "client/cli/kubernetes/pod_start.h"
#include "client/cli/kubernetes/shared_record.h"
#include "client/cli/storage/s3/http.h"
#include "gtest/gtest.h"

namespace rasputin::client::kubernetes {
namespace {

class PodSecretTest : public ::testing::Test {
 protected:
  PodSecretTest() { Reset(); }

  void Reset() {
    std::filesystem::remove_all(folder_);
    secret_ = config_map_ = {{"metadata", {{"resourceVersion", "1"}}}};
  }

  AskForRecord Serve(nlohmann::json* object) {
    return [this, object](const std::string& text) -> absl::StatusOr<storage::HttpAnswer> {
      if (--requests_until_rival_ == 0) std::exchange(rival_, nullptr)();
      if (code_ != 200) return storage::HttpAnswer{code_, {}, ""};
      if (text.empty()) return storage::HttpAnswer{200, {}, object->dump()};
      nlohmann::json patch = nlohmann::json::parse(text);
      nlohmann::json& version = patch["metadata"]["resourceVersion"];
      if (version != (*object)["metadata"]["resourceVersion"])
        return storage::HttpAnswer{409, {}, ""};
      version = version.get<std::string>() + "1";
      object->merge_patch(patch);
      return storage::HttpAnswer{200, {}, object->dump()};
    };
  }

  std::string Volume(int ordinal) const { return folder_ + "/" + std::to_string(ordinal); }
  std::string Copy(int ordinal) const {
    return api::ReadSecretFile(Volume(ordinal) + "/copy").value_or("");
  }
  void MakeStore(int ordinal) const {
    std::filesystem::create_directories(Volume(ordinal) + "/data/log");
    ASSERT_TRUE(std::ofstream(Volume(ordinal) + "/data/log/MANIFEST").good());
  }
  void Put(const std::string& text) { secret_["data"]["secret"] = absl::Base64Escape(text); }

  // Does what the init container does.
  absl::Status Start(int ordinal, bool accepts_plaintext = false) {
    std::filesystem::create_directories(Volume(ordinal));
    const std::string data = Volume(ordinal) + "/data";
    const absl::Status status = PrepareSecret({"the-name", Serve(&secret_), Serve(&config_map_),
                                               data, Volume(ordinal) + "/copy", accepts_plaintext})
                                    .status();
    return status.ok() ? PrepareStart(ordinal, data, Serve(&config_map_)).status() : status;
  }
  bool IsRefused(int ordinal, const std::string& advice, bool accepts_plaintext = false) {
    const std::string before = Copy(ordinal) + secret_.dump();
    const absl::Status status = Start(ordinal, accepts_plaintext);
    return absl::IsFailedPrecondition(status) && absl::StrContains(status.message(), advice) &&
           Copy(ordinal) + secret_.dump() == before;
  }

  const std::string folder_ = ::testing::TempDir() + "/secrets";
  nlohmann::json secret_;
  nlohmann::json config_map_;
  int code_ = 200;
  int requests_until_rival_ = 0;
  std::function<void()> rival_;
};

TEST_F(PodSecretTest, PodsThatRaceAgreeAndNoneFails) {
  for (const int ordinal : {0, 1}) {
    for (int requests = 1; rival_ == nullptr; ++requests) {
      Reset();
      requests_until_rival_ = requests;
      rival_ = [&] { EXPECT_EQ(Start(1 - ordinal), absl::OkStatus()); };
      EXPECT_EQ(Start(ordinal), absl::OkStatus()) << requests;
      EXPECT_NE(Copy(ordinal), "");
      EXPECT_TRUE(rival_ != nullptr || Copy(0) == Copy(1)) << requests;
    }
    rival_ = nullptr;
  }
}

TEST_F(PodSecretTest, OnlyAVolumeWithACopyFillsASecretThatWasEmptied) {
  ASSERT_TRUE(Start(0).ok());
  MakeStore(0);
  const std::string first = Copy(0);
  secret_.erase("data");
  for (const bool accepts_plaintext : {false, true}) {
    EXPECT_TRUE(IsRefused(1, "would split", accepts_plaintext));
  }
  EXPECT_TRUE(Start(0).ok());
  EXPECT_TRUE(Start(1).ok());
  EXPECT_EQ(Copy(1), first);
}

TEST_F(PodSecretTest, AStoreWinsOverTheSecretThatAnEmptyVolumeHasMadeInNewObjects) {
  ASSERT_TRUE(Start(1).ok());
  MakeStore(1);
  const std::string first = Copy(1);
  secret_.erase("data");
  config_map_.erase("data");
  ASSERT_TRUE(Start(0).ok());
  EXPECT_TRUE(IsRefused(1, "delete this pod so that it puts its secret back"));
  secret_.erase("data");
  EXPECT_TRUE(Start(1).ok());
  EXPECT_TRUE(Start(0).ok());
  EXPECT_EQ(Copy(0), first);
}

TEST_F(PodSecretTest, AnOpenClusterGetsASecretOnlyWhileItAcceptsPlaintext) {
  MakeStore(1);
  MakeStore(2);
  EXPECT_TRUE(IsRefused(2, "deploy/tls_optional"));
  config_map_["data"]["founder"] = "somebody";
  EXPECT_TRUE(IsRefused(3, "deploy/insecure"));
  EXPECT_TRUE(Start(2, /*accepts_plaintext=*/true).ok());
  EXPECT_TRUE(IsRefused(1, "deploy/tls_optional"));
  EXPECT_TRUE(Start(2).ok());
}

TEST_F(PodSecretTest, AStoreFollowsAReplacementButKeepsItsCopyFromAWrongSecret) {
  const std::string first = api::ClusterSecret::NewText();
  const std::string second = api::ClusterSecret::NewText();
  Put(first);
  ASSERT_TRUE(Start(0).ok());
  MakeStore(0);
  for (const std::string& wrong : {second, first.substr(2)}) {
    Put(wrong);
    EXPECT_TRUE(IsRefused(0, "kubectl patch secret the-name"));
  }
  for (const std::string& text : {first + second, second + first, second}) {
    Put(text);
    EXPECT_TRUE(Start(0).ok());
    EXPECT_EQ(Copy(0), text);
  }
}

TEST_F(PodSecretTest, OnlyAVolumeWithACopyStartsWithoutAnAnswer) {
  ASSERT_TRUE(Start(0).ok());
  MakeStore(0);
  code_ = 503;
  EXPECT_TRUE(Start(0).ok());
  EXPECT_TRUE(absl::IsUnavailable(Start(1)));
  // Otherwise a stolen secret would stay in use, although all pods were restarted.
  code_ = 403;
  EXPECT_TRUE(IsRefused(0, "apply the Secret"));
}

}  // namespace
}  // namespace rasputin::client::kubernetes
