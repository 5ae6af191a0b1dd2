// Tests the pages of keyspaces against a running store.

#include "server/status/health/keyspace_pages.h"

#include <future>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/match.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "server/loop/runtime/testing/test_runtime.h"

namespace rasputin::server {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

// The code is 0 if the path is not one of these pages.
api::HttpResponse GetKeyspacePage(KeyspacePages* pages, const std::string& path,
                                  const std::string& query = "") {
  api::HttpRequest request;
  request.path = path;
  request.query = query;
  const auto answer = std::make_shared<std::promise<api::HttpResponse>>();
  const auto reply = [answer](const auto& make) { answer->set_value(*make()); };
  return pages->Handle(request, reply) ? answer->get_future().get() : api::HttpResponse{0, "", ""};
}

TEST(KeyspacePages, ASecuredNodeFindsAKeyspaceOnlyByItsSlot) {
  TestRuntime node;
  ASSERT_TRUE(node.Start().ok());
  for (const bool shows_names : {false, true}) {
    KeyspacePages pages(&node.runtime(), shows_names, "1.0", "abc", /*call_peer=*/nullptr);
    pages.OnKeyspaces({{7, "k8s", 1, 0}, {8, "events", 3, 0}});
    pages.MeterOf(8)->Begin(Rpc::kEtcdPut);
    EXPECT_THAT(GetKeyspacePage(&pages, "/metrics/etcd", "slot=2").body, HasSubstr("\"Put\""));
    EXPECT_THAT(GetKeyspacePage(&pages, "/metrics/etcd").body, Not(HasSubstr("\"Put\"")));
    EXPECT_EQ(GetKeyspacePage(&pages, "/metrics/etcd").code, 200);
    EXPECT_EQ(GetKeyspacePage(&pages, "/metrics/etcd/events").code, shows_names ? 200 : 404);
    EXPECT_EQ(GetKeyspacePage(&pages, "/metrics/etcd/other").code, 404);
    EXPECT_EQ(GetKeyspacePage(&pages, "/metrics/etcd", "slot=1").code, 404);
    EXPECT_EQ(GetKeyspacePage(&pages, "/metrics/etcd", "slot=x").code, 404);
    EXPECT_EQ(GetKeyspacePage(&pages, "/metrics/etcdx").code, 0);
  }
}

TEST(KeyspacePages, ANodeWithoutAReplicaShowsNoMemberAndDoesNotWaitForABusyLoop) {
  TestRuntime node;
  ASSERT_TRUE(node.Start().ok());
  ASSERT_EQ(node.OpenStore(), absl::OkStatus());
  KeyspacePages pages(&node.runtime(), /*shows_names=*/true, "1.0", "abc", /*call_peer=*/nullptr);
  pages.OnKeyspaces({{7, "k8s", 1, 0}});
  // On a slow machine the event loop may be busy at first.
  std::string body;
  for (int i = 0; i < 100 && !absl::StrContains(body, "etcd_server_id{"); ++i) {
    body = GetKeyspacePage(&pages, "/metrics/etcd").body;
  }
  node.access().Run([&] { body = GetKeyspacePage(&pages, "/metrics/etcd").body; });
  EXPECT_THAT(body, HasSubstr("\netcd_server_id{server_id=\"1\"} 1\n"));
  EXPECT_THAT(body, HasSubstr("\nprocess_resident_memory_bytes "));
  EXPECT_THAT(body, Not(HasSubstr("etcd_server_has_leader")));
}

}  // namespace
}  // namespace rasputin::server
