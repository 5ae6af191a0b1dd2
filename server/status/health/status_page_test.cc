// Tests what the status page shows in each state of a node.

#include "server/status/health/status_page.h"

#include "api/console/http/http_server.h"
#include "consensus/core/types.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "range/store.h"

namespace rasputin::server {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

NodeStatus Serving() {
  NodeStatus status;
  status.manifest.emplace().set_store_id(3);
  range::ReplicaStatus& replica = status.replicas.emplace().emplace_back();
  replica.descriptor.set_range_id(9);
  replica.descriptor.set_generation(2);
  replica.leader_store = consensus::StoreId(3);
  replica.serving = true;
  return status;
}

TEST(StatusPage, ListsTheReplicas) {
  const api::HttpResponse page = RenderStatusPage(Serving());
  EXPECT_THAT(page.body, HasSubstr("Store 3 of cluster"));
  EXPECT_THAT(page.body, HasSubstr("<tr><td>9<td>2<td>3<td>serving"));
}

TEST(StatusPage, ShowsTheEscapedReasonInsteadOfTheTable) {
  NodeStatus status = Serving();
  status.out_of_service = "<a&\"b>";
  const api::HttpResponse page = RenderStatusPage(status);
  EXPECT_THAT(page.body, HasSubstr("Not in service: &lt;a&amp;&quot;b&gt;."));
  EXPECT_THAT(page.body, Not(HasSubstr("<table")));
}

TEST(StatusPage, IsUnavailableWhileTheLoopIsBusy) { EXPECT_EQ(RenderStatusPage({}).code, 503); }

}  // namespace
}  // namespace rasputin::server
