// Tests who gets past the secret of `rasputin console`.

#include "client/cli/commands/monitoring/console_gate.h"

#include <string>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace rasputin::client {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::Pair;

// The page behind the gate repeats the path and the secret that it got.
api::HttpResponse Get(const std::string& path, const std::string& header = "") {
  const auto gate = BehindSecret("5ec2e7", [](const auto& request, const auto& reply) {
    api::ReplyWith(reply,
                   api::HttpResponse{200, "text/plain", request.path + " " + request.secret});
  });
  api::HttpResponse response{0, "", ""};
  gate({path, "", header}, [&response](const auto& make) { response = *make(); });
  return response;
}

TEST(ConsoleGate, PassesOnWhatFollowsTheSecret) {
  EXPECT_EQ(Get("/5ec2e7/").body, "/ 5ec2e7");
  EXPECT_EQ(Get("/5ec2e7/console/heat").body, "/console/heat 5ec2e7");
}

TEST(ConsoleGate, TakesTheSecretFromTheHeaderToo) {
  EXPECT_EQ(Get("/console/heat", "5ec2e7").body, "/console/heat 5ec2e7");
  EXPECT_EQ(Get("/console/heat", "5ec2e8").code, 404);
}

TEST(ConsoleGate, TheFilesOfThePageNeedNoSecretAndGetNone) {
  EXPECT_EQ(Get("/").body, "/ ");
  EXPECT_EQ(Get("/console/app.js").body, "/console/app.js ");
}

TEST(ConsoleGate, AddsTheMissingSlash) {
  const api::HttpResponse response = Get("/5ec2e7");
  EXPECT_EQ(response.code, 302);
  EXPECT_THAT(response.headers, ElementsAre(Pair("Location", "/5ec2e7/")));
}

TEST(ConsoleGate, RefusesEveryOtherPathWithoutTellingTheSecret) {
  for (const char* path : {"", "/console/heat", "/5ec2e/", "/5ec2e8/", "/5ec2e77/", "/5EC2E7/",
                           "//5ec2e7/", "/x/../5ec2e7/"}) {
    EXPECT_EQ(Get(path).code, 404) << path;
    EXPECT_THAT(Get(path).body, Not(HasSubstr("5ec2e7")));
  }
}

}  // namespace
}  // namespace rasputin::client
