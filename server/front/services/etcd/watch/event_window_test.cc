// Tests the window of events, and the batches that it fills.

#include "server/front/services/etcd/watch/event_window.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "etcd/rpc.pb.h"

namespace rasputin::server {
namespace {

class EventWindowTest : public testing::Test {
 protected:
  EventWindowTest() { window.SkipTo(1); }

  // Adds a revision that puts one key for each letter.
  void AddRevision(const std::string& keys, bool with_previous, size_t value_bytes = 1) {
    storage::v1::KeyspaceAnswer answer;
    storage::v1::KeyspaceRevision& revision = *answer.add_revisions();
    revision.set_revision(window.position() + 1);
    for (const char key : keys) {
      mvccpb::Event event;
      event.mutable_kv()->set_key(std::string(1, key));
      event.mutable_kv()->set_value(std::string(value_bytes, 'v'));
      if (with_previous) *event.mutable_prev_kv() = event.kv();
      revision.add_events(event.SerializeAsString());
    }
    window.Append(DecodeWatchEvents(answer).value(), revision.revision(), with_previous);
  }
  // Lists the keys, each with a "<" if it has its previous value.
  static std::string Show(const absl::Cord& events) {
    etcdserverpb::WatchResponse response;
    EXPECT_TRUE(response.ParseFromString(std::string(events)));
    std::string shown;
    for (const mvccpb::Event& event : response.events()) {
      absl::StrAppend(&shown, event.kv().key(), event.has_prev_kv() ? "<" : "");
    }
    return shown;
  }

  uint64_t memory = 0;
  EventWindow window{&memory};
};

TEST_F(EventWindowTest, ShowsAWatchItsKeysInItsForm) {
  AddRevision("b", false);
  AddRevision("abc", true);
  AddRevision("b", true);
  EXPECT_TRUE(window.Covers(2, {}));
  EXPECT_FALSE(window.Covers(2, {true, true, 0}));
  storage::v1::KeyspaceInterval keys;
  keys.set_start("b");
  keys.set_end("c");
  WatchBatch batch(&memory);
  window.Fill(keys, {true, true, 4}, 2, 4, &batch);
  EXPECT_EQ(Show(batch.events()), "bbb<");
  WatchBatch without_puts(&memory);
  window.Fill(keys, {false, true, 4}, 2, 4, &without_puts);
  EXPECT_TRUE(without_puts.events().empty());
  EXPECT_EQ(without_puts.through, 4u);
}

TEST_F(EventWindowTest, OnlyFragmentsDivideARevision) {
  AddRevision("abc", false, 600 << 10);
  AddRevision("d", false);
  WatchBatch batch(&memory);
  window.Fill({}, {}, 2, 3, &batch);
  EXPECT_EQ(batch.through, 2u);
  const std::vector<absl::Cord> parts = batch.Divide(1500 << 10);
  ASSERT_EQ(parts.size(), 2u);
  EXPECT_EQ(Show(parts[0]) + "|" + Show(parts[1]), "ab|c");
  window.Trim(1500 << 10);
  EXPECT_FALSE(window.Covers(2, {}));
  EXPECT_TRUE(window.Covers(3, {}));
  EXPECT_LT(memory - batch.events().size(), 1000u);
}

}  // namespace
}  // namespace rasputin::server
