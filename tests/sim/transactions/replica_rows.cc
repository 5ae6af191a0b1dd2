// See replica_rows.h.

#include "tests/sim/transactions/replica_rows.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "api/route/full_key.h"
#include "kv/format/key.h"
#include "kv/history/change_index.h"
#include "kv/history/window.h"
#include "kv/locks/lock_rows.h"
#include "kv/range_state/range_rows.h"
#include "kv/range_state/range_snapshot.h"

namespace rasputin::sim::transactions {

namespace {

using range::RangeDescriptor;

void ForEachRow(const kv::Engine& engine, const RangeDescriptor& range, char space,
                const std::function<void(absl::string_view key, absl::string_view row)>& visit) {
  for (const kv::KeySpan& span :
       kv::SpansOf({range.range_id(), range.start_key(), range.end_key()})) {
    if (span.begin[0] != space) continue;
    const auto rows = engine.NewIterator(span.begin, span.end);
    for (rows->Seek(span.begin); rows->Valid(); rows->Next()) visit(rows->key(), rows->value());
  }
}

// [T-121] The index must list the changes that the rows show, and no others.
void CheckIndex(const kv::Engine& engine, uint64_t range_id, uint64_t indexed_since,
                const Feed& feed, Stage* stage) {
  const uint64_t after = std::max(indexed_since, feed.after);
  if (indexed_since == 0 || after >= feed.mark) return;
  std::set<std::pair<uint64_t, std::string>> changed;
  for (const Change& change : feed.changes) {
    if (change.version > after && change.version <= feed.mark)
      changed.emplace(change.version, change.fact.key);
  }
  std::set<std::pair<uint64_t, std::string>> listed;
  const kv::KeySpan span = kv::ChangeIndexSpan(range_id, after + 1, feed.mark + 1);
  const auto rows = engine.NewIterator(span.begin, span.end);
  const auto add = [&](absl::string_view key) {
    if (feed.span.Has(std::string(key)))
      listed.emplace(kv::VersionOfIndexRow(rows->key()), std::string(key));
  };
  for (rows->Seek(span.begin); rows->Valid(); rows->Next())
    CHECK(kv::ForEachIndexedKey(rows->key(), rows->value(), add).ok());
  stage->totals["changes found in the indexes of replicas"] += listed.size();
  if (listed == changed) return;
  stage->Violate("Changes",
                 absl::StrCat("the index of ", feed.what, " has ", listed.size(),
                              " changes, which differ from the ", changed.size(), " of its rows"));
}

// `feed` comes without changes.
void JournalRows(const kv::Engine& engine, const RangeDescriptor& range, uint64_t indexed_since,
                 Feed feed, Stage* stage) {
  Op state;
  state.what = feed.what;
  state.fate = Op::Fate::kDone;
  state.reads = Op::Reads::kAt;
  state.order = Op::Order::kNone;
  state.version = feed.after;
  const auto add = [&](const std::string& key, const kv::RowView& row, uint64_t until) {
    const Fact fact{key, true, row.version, std::string(row.payload), row.expires, row.lease_id};
    if (row.version > feed.after) return feed.changes.push_back({row.version, fact});
    if (until > feed.after && !row.ExpiredAt(feed.after)) state.facts.push_back(fact);
  };
  ForEachRow(engine, range, kv::kDataSpace, [&](absl::string_view key, absl::string_view bytes) {
    kv::RowView row;
    CHECK(kv::DecodeRow(bytes, &row).ok());
    add(std::string(kv::UserKeyOf(key)), row, kNoVersion);
  });
  ForEachRow(engine, range, kv::kHistorySpace, [&](absl::string_view key, absl::string_view bytes) {
    kv::RowView row;
    std::string user_key;
    uint64_t until = 0;
    bool deleted = false;
    CHECK(kv::DecodeHistoryKey(key, &user_key, &until).ok());
    CHECK(kv::DecodeHistoryRow(bytes, &row, &deleted).ok());
    add(user_key, row, until);
    if (deleted && until > feed.after)
      feed.changes.push_back({until, {user_key}, kNever, row.ExpiredAt(until)});
  });
  CheckIndex(engine, range.range_id(), indexed_since, feed, stage);
  stage->AddAbsent(feed.span, &state.facts);
  stage->journal.ops.push_back(std::move(state));
  stage->journal.feeds.push_back(std::move(feed));
  ++stage->totals["windows of replicas compared"];
}

}  // namespace

std::vector<storage::v1::TxnLock> LocksIn(const kv::Engine& engine, const RangeDescriptor& range) {
  std::vector<storage::v1::TxnLock> locks;
  ForEachRow(engine, range, kv::kLockSpace, [&locks](absl::string_view, absl::string_view row) {
    CHECK(kv::DecodeLock(row, &locks.emplace_back()).ok());
  });
  return locks;
}

size_t CountRows(const kv::Engine& engine, const RangeDescriptor& range, char space) {
  size_t count = 0;
  ForEachRow(engine, range, space, [&count](absl::string_view, absl::string_view) { ++count; });
  return count;
}

void JournalReplicas(int node, Stage* stage) {
  const kv::Engine& engine = stage->cluster.node(node).engine();
  const std::vector<std::string> descriptors = kv::ListDescriptors(engine).value();
  for (const std::string& encoded : descriptors) {
    const auto range = Parse<RangeDescriptor>(absl::Cord(encoded));
    const auto applied = kv::ReadAppliedState(range.range_id(), engine).value();
    if (range.collection_id() != stage->collection_id || !applied) continue;
    if (range.has_frozen_by()) continue;  // Its floor promises nothing [T-3].
    kv::Window window;
    CHECK(window.Load(range.range_id(), engine).ok());
    Feed feed;
    feed.what = absl::StrCat("range ", range.range_id(), " on store ", node + 1, " at ",
                             stage->now() / kMicrosecond, " us");
    feed.span.start = std::string(api::UserKeyOf(range.start_key()));
    if (api::CollectionOf(range.end_key()) == stage->collection_id)
      feed.span.end = std::string(api::UserKeyOf(range.end_key()));
    feed.after = window.Horizon(applied->version_floor);
    feed.mark = applied->version_floor;
    if (window.IsOpen(feed.mark) && window.retention_ms() == 0)
      stage->Hit(Situation::kWindowByAHoldOnly);
    for (const storage::v1::TxnLock& lock : LocksIn(engine, range)) {
      if (lock.exclusive() && lock.committed_at() == 0)
        feed.mark = std::min(feed.mark, lock.vote().version() - 1);
    }
    if (feed.after <= feed.mark)
      JournalRows(engine, range, window.indexed_since(), std::move(feed), stage);
  }
}

}  // namespace rasputin::sim::transactions
