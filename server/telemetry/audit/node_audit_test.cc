// Tests the parts of this folder, from single lines to the thread that writes them.

#include "server/telemetry/audit/node_audit.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/resource.h>

#include <chrono>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "rasputin/auth/v1/auth.pb.h"
#include "server/telemetry/audit/rotating_file.h"

namespace rasputin::server {

namespace {

namespace fs = std::filesystem;
using Code = absl::StatusCode;
using Json = nlohmann::json;
using testing::HasSubstr;
using testing::Not;

constexpr int64_t kMinuteUs = 60'000'000;

AuditedCall CallOf(const std::string& user, const std::string& method) {
  return {user, "id", "127.0.0.1", "/rasputin.auth.v1.AuthService/" + method, ""};
}

std::vector<Json> Parse(const std::string& text) {
  std::vector<Json> lines;
  std::istringstream input(text);
  for (std::string line; std::getline(input, line);) lines.push_back(Json::parse(line));
  return lines;
}

uint64_t CallsIn(const std::string& text) {
  uint64_t calls = 0;
  for (const Json& line : Parse(text)) calls += line.at("count").get<uint64_t>();
  return calls;
}

Json Describe(const std::string& method, const google::protobuf::Message& request,
              const std::string& response = "") {
  AccessLine line;
  AddTarget(absl::StrCat("/", request.GetDescriptor()->file()->package(), ".", method),
            absl::Cord(request.SerializeAsString()), absl::Cord(response), &line);
  return Json::parse(FormatLine(0, line));
}

TEST(AccessLine, NamesWhatWasChangedButNoKey) {
  auth::v1::PutRoleRequest role;
  role.mutable_role()->set_name("shop");
  role.mutable_role()->add_grants()->set_start("MARK");
  EXPECT_EQ(Describe("AuthService/PutRole", role)["target"].dump(), R"({"role":"shop"})");
  auth::v1::DeleteUserRequest user;
  user.set_name("web");
  EXPECT_EQ(Describe("AuthService/DeleteUser", user)["target"].dump(), R"({"user":"web"})");
  admin::v1::DrainStoreRequest drain;
  drain.set_store_id(3);
  drain.set_state(type::v1::STORE_STATE_DRAINING);
  EXPECT_EQ(Describe("ClusterService/DrainStore", drain)["target"].dump(),
            R"({"state":"STORE_STATE_DRAINING","store_id":3})");
  admin::v1::SplitRangeRequest split;
  split.set_collection("orders");
  split.set_split_key("MARK");
  const Json line = Describe("ClusterService/SplitRange", split);
  EXPECT_EQ(line["collection"], "orders");
  EXPECT_THAT(line.dump(), Not(HasSubstr("MARK")));
}

TEST(AccessLine, NamesATokenButNeverItsSecret) {
  auth::v1::CreateTokenResponse made;
  made.set_text("rsp_0123456789abcdef_MARK");
  made.mutable_token()->set_id("0123456789abcdef");
  made.mutable_token()->set_user("web");
  auth::v1::CreateTokenRequest create;
  EXPECT_EQ(Describe("AuthService/CreateToken", create, made.SerializeAsString())["target"].dump(),
            R"({"token":"0123456789abcdef","user":"web"})");
  create.set_user(" " + made.text());
  EXPECT_THAT(Describe("AuthService/CreateToken", create).dump(), Not(HasSubstr("MARK")));
  auth::v1::DeleteTokenRequest revoke;
  revoke.set_id(made.text());
  EXPECT_THAT(Describe("AuthService/DeleteToken", revoke).dump(), Not(HasSubstr("MARK")));
}

TEST(AccessLine, StaysOneShortLineWhateverTheCallerSends) {
  const std::string text = "a\"\\\n\xff" + std::string(10000, 'b');
  AccessLine line = LineOf({text, text, text, text, text}, Code::kUnauthenticated);
  AddTarget(CallOf("", "PutUser").path, absl::Cord("\x0a\x03\x0a"), {}, &line);
  const std::string formatted = FormatLine(86'400'125'000, line);
  EXPECT_LT(formatted.size(), 1000u);
  ASSERT_EQ(Parse(formatted).size(), 1u);
  EXPECT_EQ(Parse(formatted)[0]["time"], "1970-01-02T00:00:00.125Z");
}

TEST(LineQueue, WritesTheFirstRefusalAtOnceAndTheRestAfterTheMinute) {
  LineQueue queue;
  for (int i = 0; i < 10; ++i) queue.Count(i, LineOf(CallOf("web", "X"), Code::kPermissionDenied));
  EXPECT_EQ(CallsIn(queue.Take(kMinuteUs - 1)), 1u);
  const std::vector<Json> rest = Parse(queue.Take(kMinuteUs));
  ASSERT_EQ(rest.size(), 1u);
  EXPECT_EQ(rest[0]["count"], 9);
  EXPECT_EQ(rest[0]["principal"], "web");
  EXPECT_EQ(queue.Take(2 * kMinuteUs), "");
}

TEST(LineQueue, AFloodIsCountedExactlyInFewLinesAndHidesNoUser) {
  LineQueue queue;
  std::string text;
  for (int64_t minute = 0; minute < 4; ++minute) {
    for (int i = 0; i < 2000; ++i) {
      queue.Count(minute * kMinuteUs,
                  LineOf(CallOf("", absl::StrCat(i / 2)), Code::kUnauthenticated));
      queue.AddCall(minute * kMinuteUs, LineOf(CallOf("web", "DeleteToken"), Code::kNotFound));
    }
    queue.Count(minute * kMinuteUs, LineOf(CallOf("batch", "PutUser"), Code::kPermissionDenied));
    text = queue.Take((minute + 1) * kMinuteUs);
    EXPECT_EQ(CallsIn(text), 4001u);
    EXPECT_THAT(text, HasSubstr("batch"));
  }
  EXPECT_LE(Parse(text).size(), 10u);
}

TEST(LineQueue, CountsWhatDoesNotFit) {
  LineQueue queue;
  while (queue.lost_lines() < 5) queue.AddCall(0, LineOf(CallOf("root", "PutUser"), Code::kOk));
  const std::string text = queue.Take(0);
  EXPECT_LT(text.size(), LineQueue::kBytesMax + 100);
  EXPECT_EQ(Json::parse(text.substr(text.rfind('{')))["lost_lines"], 5);
  EXPECT_EQ(queue.Take(0), "");
}

TEST(PlaintextCallers, KeepsTheLatestForAWhileAndAdmitsWhenThereWereMore) {
  PlaintextCallers callers;
  const consensus::Instant start;
  for (int i = 0; i < 100; ++i) callers.Note(start, absl::StrCat("127.0.0.", i), false);
  callers.Note(start + std::chrono::seconds(5), "127.0.0.70", false);
  admin::v1::StoreSecurity soon;
  callers.Describe(start + std::chrono::seconds(7), &soon);
  ASSERT_EQ(soon.plaintext_callers_size(), 64);
  EXPECT_EQ(soon.plaintext_callers(0).address(), "127.0.0.70");
  EXPECT_EQ(soon.plaintext_callers(0).seconds_ago(), 2u);
  EXPECT_TRUE(soon.more_plaintext_callers());
  admin::v1::StoreSecurity later;
  callers.Describe(start + PlaintextCallers::kMemory, &later);
  EXPECT_EQ(later.plaintext_callers_size(), 1);
  EXPECT_FALSE(later.more_plaintext_callers());
}

class AccessFileTest : public testing::Test {
 protected:
  AccessFileTest() { fs::create_directories(folder_); }
  ~AccessFileTest() override { fs::remove_all(folder_); }

  std::string Read(const std::string& suffix = "") const {
    std::stringstream content;
    content << std::ifstream(path_ + suffix).rdbuf();
    return content.str();
  }

  const std::string folder_ = testing::TempDir() + "/audit";
  const std::string path_ = folder_ + "/access.log";
};

TEST_F(AccessFileTest, KeepsFourPrivateFiles) {
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(AppendRotating(path_, 5, absl::StrCat(i, "\n")).ok());
  EXPECT_EQ(Read(".4") + Read(".3") + Read(".2") + Read(".1") + Read(), "2\n3\n4\n5\n6\n7\n8\n9\n");
  EXPECT_EQ(fs::status(path_).permissions(), fs::perms::owner_read | fs::perms::owner_write);
}

TEST_F(AccessFileTest, GoesOnAfterHalfALineAndAfterADeletion) {
  std::ofstream(path_) << "hal";
  ASSERT_TRUE(AppendRotating(path_, 100, "a\n").ok());
  EXPECT_EQ(Read(), "hal\na\n");
  fs::remove(path_);
  ASSERT_TRUE(AppendRotating(path_, 100, "b\n").ok());
  EXPECT_EQ(Read(), "b\n");
}

TEST_F(AccessFileTest, LeavesNoHalfLineWhenSpaceRunsOut) {
  ASSERT_TRUE(AppendRotating(path_, 100, "a\n").ok());
  std::signal(SIGXFSZ, SIG_IGN);
  rlimit before;
  ASSERT_EQ(getrlimit(RLIMIT_FSIZE, &before), 0);
  const rlimit small{4, before.rlim_max};
  ASSERT_EQ(setrlimit(RLIMIT_FSIZE, &small), 0);
  const absl::Status status = AppendRotating(path_, 100, "too long\n");
  ASSERT_EQ(setrlimit(RLIMIT_FSIZE, &before), 0);
  EXPECT_FALSE(status.ok());
  EXPECT_EQ(Read(), "a\n");
}

TEST_F(AccessFileTest, LinesOutlastAFailureAndCountsAreWrittenAtTheStop) {
  fs::create_directory(path_);
  MetricsRegistry registry;
  NodeAudit audit;
  audit.Start(folder_, &registry);
  audit.OnChange(CallOf("root", "PutUser"), {}, Code::kOk, {});
  while (registry.Render().find("\nrasputin_access_log_failing 1") == std::string::npos) {
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  for (int i = 0; i < 3; ++i) audit.OnRefusal(CallOf("web", "PutUser"), Code::kPermissionDenied);
  fs::remove(path_);
  audit.Stop();
  EXPECT_EQ(Parse(Read()).at(0)["call"], "AuthService/PutUser");
  EXPECT_EQ(CallsIn(Read()), 4u);
}

}  // namespace

}  // namespace rasputin::server
