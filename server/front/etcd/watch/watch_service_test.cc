// Tests watches through the front ends of a fake cluster.

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "etcd/rpc.pb.h"
#include "range/types/formats.h"
#include "server/front/testing/fake_cluster.h"

namespace rasputin::server {
namespace {

class WatchServiceTest : public testing::Test {
 protected:
  using Lines = std::vector<std::string>;

  WatchServiceTest() { cluster.CreateKeyspace("k"); }

  void Put(const std::string& key, const std::string& value) {
    etcdserverpb::PutRequest put;
    put.set_key(key);
    put.set_value(value);
    ASSERT_TRUE(cluster.Call(1, Rpc::kEtcdPut, put).ok());
  }
  // Returns a request to watch the keys [a, c).
  static etcdserverpb::WatchRequest Creation(int64_t start, int64_t id = 0, bool previous = false) {
    etcdserverpb::WatchRequest request;
    etcdserverpb::WatchCreateRequest& create = *request.mutable_create_request();
    create.set_key("a");
    create.set_range_end("c");
    create.set_start_revision(start);
    create.set_watch_id(id);
    create.set_prev_kv(previous);
    return request;
  }
  void AskForProgress() {
    etcdserverpb::WatchRequest request;
    request.mutable_progress_request();
    cluster.Send(request, &stream);
  }
  // Shows each new response as "id@revision", followed by what it has.
  Lines Take() {
    cluster.Advance(std::chrono::milliseconds(10));
    Lines lines;
    for (const auto& page : stream.TakePages<etcdserverpb::WatchResponse>()) {
      std::string line = absl::StrCat(page.watch_id(), "@", page.header().revision(),
                                      page.created() ? " created" : "");
      if (page.canceled()) absl::StrAppend(&line, " canceled ", page.compact_revision());
      for (const mvccpb::Event& event : page.events()) {
        absl::StrAppend(&line, " ", event.kv().key(), "=", event.kv().value());
        if (event.has_prev_kv()) absl::StrAppend(&line, "<", event.prev_kv().value());
      }
      lines.push_back(line);
    }
    return lines;
  }

  FakeCall stream;
  FakeCluster cluster{3, {}, 0, range::kKeyspacesClusterVersion};
};

TEST_F(WatchServiceTest, CatchesUpFromRowsAndOutlivesTheInput) {
  Put("a", "1");
  Put("a", "2");
  Put("x", "3");
  cluster.Open(2, Rpc::kEtcdWatch, Creation(2, 7, true), &stream);
  EXPECT_EQ(Take(), (Lines{"7@4 created", "7@4 a=1 a=2<1"}));
  cluster.Send(Creation(0, 7), &stream);
  cluster.Send(Creation(0), &stream);
  cluster.EndInput(&stream);
  EXPECT_EQ(Take(), (Lines{"-1@4 created canceled 0", "0@4 created"}));
  Put("a", "4");
  EXPECT_EQ(Take(), (Lines{"0@5 a=4", "7@5 a=4<2"}));
}

TEST_F(WatchServiceTest, ProgressFollowsTheEventsOfASlowClient) {
  stream.takes_pages = false;
  cluster.Open(2, Rpc::kEtcdWatch, Creation(0), &stream);
  Put("a", "1");
  Put("b", "2");
  Put("x", "3");
  AskForProgress();
  EXPECT_EQ(Take(), (Lines{"0@1 created"}));
  stream.takes_pages = true;
  cluster.TakeWaitingPage(&stream);
  EXPECT_EQ(Take(), (Lines{"0@4 a=1 b=2", "-1@4"}));
  cluster.Send(Creation(9), &stream);
  AskForProgress();
  EXPECT_EQ(Take(), (Lines{"1@4 created"}));
}

TEST_F(WatchServiceTest, CancelsAWatchBelowTheCompactedRevision) {
  Put("a", "1");
  Put("a", "2");
  etcdserverpb::CompactionRequest compact;
  compact.set_revision(3);
  ASSERT_TRUE(cluster.Call(1, Rpc::kEtcdCompact, compact).ok());
  cluster.Open(2, Rpc::kEtcdWatch, Creation(2), &stream);
  cluster.Send(Creation(3, 0, true), &stream);
  EXPECT_EQ(Take(), (Lines{"0@3 created", "0@0 canceled 3", "1@3 created", "1@3 a=2"}));
}

TEST_F(WatchServiceTest, GivesItsMemoryBackAfterTheLastStream) {
  cluster.Open(2, Rpc::kEtcdWatch, Creation(0), &stream);
  Put("a", "1");
  EXPECT_EQ(Take().size(), 2u);
  const SubscriptionCounters& counters = cluster.front(2).counters().subscriptions;
  EXPECT_EQ(counters.watches, 1u);
  cluster.front(2).Cancel(stream.id);
  for (int i = 0; i < 7; ++i) cluster.Advance(std::chrono::seconds(1));
  EXPECT_EQ(counters.watches + counters.bytes, 0u);
}

}  // namespace
}  // namespace rasputin::server
