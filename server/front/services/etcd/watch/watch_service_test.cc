// Tests watches through the front ends of a fake cluster.

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "etcd/rpc.pb.h"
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
  FakeCluster cluster;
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
  EXPECT_EQ(counters.watches + counters.bytes + counters.etcd_watch_bytes, 0u);
}

TEST_F(WatchServiceTest, NotifiesAnIdleWatchThatAsksForIt) {
  etcdserverpb::WatchRequest request = Creation(0);
  request.mutable_create_request()->set_progress_notify(true);
  cluster.Open(2, Rpc::kEtcdWatch, Creation(0), &stream);
  cluster.Send(request, &stream);
  EXPECT_EQ(Take().size(), 2u);
  Put("x", "1");
  for (int i = 0; i < 11; ++i) cluster.Advance(std::chrono::seconds(1));
  EXPECT_EQ(Take(), (Lines{"1@2", "1@2"}));
}

TEST_F(WatchServiceTest, RemovesTheManyWatchesOfAClosedStream) {
  cluster.Open(2, Rpc::kEtcdWatch, Creation(0), &stream);
  for (int i = 1; i < 5000; ++i) cluster.Send(Creation(0), &stream);
  EXPECT_EQ(Take().size(), 5000u);
  const SubscriptionCounters& counters = cluster.front(2).counters().subscriptions;
  cluster.front(2).Cancel(stream.id);
  EXPECT_GT(counters.watches, 4900u) << "one turn does not remove them all";
  Put("a", "1");
  cluster.Advance(std::chrono::seconds(1));
  EXPECT_EQ(counters.watches + counters.etcd_watch_bytes, 0u);
}

// The node has little memory, so that a deletion of 3,000 keys with their values is too large for
// it.
class LargeRevisionTest : public testing::Test {
 protected:
  static constexpr int kKeys = 3000;

  static FrontOptions Options() {
    FrontOptions options;
    options.subscriptions.memory_bytes = 1 << 20;
    options.etcd_watches_bytes_max = 4000;
    return options;
  }
  LargeRevisionTest() {
    cluster.CreateKeyspace("k");
    for (int number = 0; number < kKeys;) {
      etcdserverpb::TxnRequest txn;
      for (int i = 0; i < 100; ++i) {
        etcdserverpb::PutRequest& put = *txn.add_success()->mutable_request_put();
        put.set_key(absl::StrCat("k", 1000 + number++));
        put.set_value(std::string(1500, 'v'));
      }
      EXPECT_TRUE(cluster.Call(1, Rpc::kEtcdTxn, txn).ok());
    }
  }
  etcdserverpb::WatchResponse Open(const std::string& key, const std::string& end, bool fragments,
                                   FakeCall* stream) {
    etcdserverpb::WatchRequest request;
    etcdserverpb::WatchCreateRequest& create = *request.mutable_create_request();
    create.set_key(key);
    create.set_range_end(end);
    create.set_prev_kv(true);
    create.set_fragment(fragments);
    cluster.Open(2, Rpc::kEtcdWatch, request, stream);
    cluster.Advance(std::chrono::milliseconds(10));
    return stream->TakePages<etcdserverpb::WatchResponse>().at(0);
  }
  void DeleteAll() {
    etcdserverpb::DeleteRangeRequest deletion;
    deletion.set_key("k");
    deletion.set_range_end("l");
    ASSERT_TRUE(cluster.Call(1, Rpc::kEtcdDeleteRange, deletion).ok());
    cluster.Advance(std::chrono::seconds(1));
  }

  FakeCall streams[8];
  FakeCluster cluster{3, Options()};
};

TEST_F(LargeRevisionTest, ComesWholeOrInFragments) {
  Open("k", "l", /*fragments=*/false, &streams[0]);
  Open("k", "l", /*fragments=*/true, &streams[1]);
  DeleteAll();
  const auto whole = streams[0].TakePages<etcdserverpb::WatchResponse>();
  ASSERT_EQ(whole.size(), 1u);
  ASSERT_EQ(whole[0].events_size(), kKeys);
  EXPECT_EQ(whole[0].header().revision(), 32);
  EXPECT_EQ(whole[0].events(kKeys - 1).prev_kv().value().size(), 1500u);
  const auto fragments = streams[1].TakePages<etcdserverpb::WatchResponse>();
  ASSERT_GT(fragments.size(), 2u);
  etcdserverpb::WatchResponse joined;
  for (const etcdserverpb::WatchResponse& fragment : fragments) {
    EXPECT_EQ(fragment.fragment(), &fragment != &fragments.back());
    joined.MergeFrom(fragment);
  }
  joined.clear_fragment();
  EXPECT_TRUE(joined.SerializeAsString() == whole[0].SerializeAsString());
}

TEST_F(LargeRevisionTest, CostsANarrowWatchNoReadOfItsOwn) {
  const SubscriptionCounters& counters = cluster.front(2).counters().subscriptions;
  for (int i = 0; i < 5; ++i) Open(absl::StrCat("k", 1000 * i + 500), "", false, &streams[i]);
  const uint64_t reads = counters.reads;
  DeleteAll();
  EXPECT_LE(counters.reads - reads, 7u) << "the feed needs five, and then waits";
  for (int i = 0; i < 5; ++i) {
    const auto responses = streams[i].TakePages<etcdserverpb::WatchResponse>();
    ASSERT_EQ(responses.size(), i >= 1 && i <= 3 ? 1u : 0u) << i;
    if (responses.empty()) continue;
    ASSERT_EQ(responses[0].events_size(), 1);
    EXPECT_EQ(responses[0].events(0).prev_kv().key(), absl::StrCat("k", 1000 * i + 500));
  }
}

TEST_F(LargeRevisionTest, WatchesBeyondTheirMemoryAreRefused) {
  for (int i = 0; i < 7; ++i)
    EXPECT_FALSE(Open(absl::StrCat(i), "", false, &streams[i]).canceled());
  EXPECT_NE(Open("7", "", false, &streams[7]).cancel_reason().find("--memory-bytes"),
            std::string::npos);
}

}  // namespace
}  // namespace rasputin::server
