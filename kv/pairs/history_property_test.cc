// Holds history, expiry, locks and garbage to a random model, and bounds their work.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kv/engine/rocks_engine.h"
#include "kv/engine/state_hash.h"
#include "kv/engine/testing/memory_engine.h"
#include "kv/format/key.h"
#include "kv/history/change_index.h"
#include "kv/history/change_sink.h"
#include "kv/history/close.h"
#include "kv/history/garbage_pass.h"
#include "kv/history/row_writer.h"
#include "kv/history/window.h"
#include "kv/locks/lock_table.h"
#include "kv/pairs/state_machine.h"
#include "kv/range_state/range_rows.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/storage/v1/history.pb.h"

namespace rasputin::kv {
namespace {

using storage::v1::CloseCommand;

constexpr uint64_t kCollection = 10;
constexpr uint64_t kMs = 1 << 16;
constexpr uint64_t kFirstVersion = 1'700'000'000'000 * kMs;

template <typename Message>
absl::Cord Encode(const Message& message) {
  return absl::Cord(message.SerializeAsString());
}

template <typename Message>
Message Parse(const Outcome& outcome) {
  Message message;
  EXPECT_EQ(outcome.code, OutcomeCode::kOk) << outcome.message;
  EXPECT_TRUE(message.ParseFromString(std::string(outcome.response)));
  return message;
}

// Rows are compared as text. An absent or deleted row is empty.
std::string Text(const RowHeader& header, absl::string_view value) {
  return absl::StrCat(value, "@", header.version, " to ", header.expires, " of ", header.lease_id);
}
template <typename Message>
std::string Text(const Message& row) {
  return row.version() == 0 ? ""
                            : Text({row.version(), row.expires(), row.lease_id()}, row.value());
}

using Changes = std::map<std::pair<uint64_t, std::string>, std::string>;

struct Range {
  uint64_t id = 2;
  std::string start;
  std::string end;
  uint64_t floor = kFirstVersion;
  uint64_t removal_version = 0;
  Window window;
  GarbagePass pass;
  absl::Cord garbage;  // The pass has found this, but it is not applied yet.

  // The model expects these. A protected timestamp is a pair of versions, and they are sorted by
  // holder.
  uint64_t horizon = kFirstVersion;
  uint64_t retention_ms = 0;
  std::map<uint64_t, std::pair<uint64_t, uint64_t>> holds;

  bool Has(const std::string& key) const { return key >= start && (end.empty() || key < end); }
  void Advance(uint64_t version) {
    floor = version;
    uint64_t needed = floor - retention_ms * kMs;
    for (const auto& [holder, hold] : holds) {
      if (hold.second > floor) needed = std::min(needed, hold.first);
    }
    horizon = std::max(horizon, needed);
  }
};

// Plays the part of the replicas of one collection.
class Bench : private ChangeSink {
 public:
  explicit Bench(Engine* engine) : engine(engine), batch(engine) {}
  virtual ~Bench() = default;

  RangeScope Scope(Range& range) {
    return {range.id, kCollection,   range.start, range.end, range.floor,
            0,        &range.window, &locks,      this,      &range.removal_version};
  }
  void Commit() { ASSERT_TRUE(batch.Commit().ok()); }

  Outcome Run(Range& range, Operation operation, absl::Cord body,
              std::optional<RequestId> session = std::nullopt) {
    const Command command{1, ++now, 1, 1, session, operation, std::move(body)};
    auto outcome =
        (operation == Operation::kClose ? ApplyClose : Apply)(Scope(range), command, &batch);
    range.Advance(now);
    return std::move(outcome).value();
  }
  void Hold(Range& range, uint64_t holder, uint64_t from, uint64_t ms, uint64_t sequence = 0) {
    CloseCommand close;
    close.mutable_hold()->set_holder(holder);
    close.mutable_hold()->set_from(from);
    close.mutable_hold()->set_duration_ms(ms);
    close.mutable_hold()->set_sequence(sequence);
    close.set_indexes(indexes);
    range.holds[holder] = {from == 0 ? range.floor : from, now + 1 + ms * kMs};
    Close(range, Encode(close));
  }
  void Retain(Range& range, uint64_t ms) {
    CloseCommand close;
    close.mutable_retention()->set_duration_ms(range.retention_ms = ms);
    close.set_indexes(indexes);
    Close(range, Encode(close));
  }
  void Close(Range& range, absl::Cord body) {
    const auto result =
        Parse<storage::v1::CloseResult>(Run(range, Operation::kClose, std::move(body)));
    EXPECT_EQ(result.floor(), now);
    EXPECT_EQ(result.horizon(), range.window.Horizon(now));
    for (auto it = range.holds.begin(); it != range.holds.end();) {
      it = it->second.second <= now ? range.holds.erase(it) : std::next(it);
    }
  }
  void Put(Range& range, const std::string& key, uint64_t expires_after_ms = 0) {
    ++now;
    EXPECT_TRUE(RowWriter(Scope(range), now, &batch)
                    .Put(key, {now, ExpiresAt(now, expires_after_ms)}, "v")
                    .ok());
    range.Advance(now);
  }

  // Takes one step of a pass, and returns false after the last.
  bool SweepStep(Range& range, uint64_t steps) {
    if (!range.garbage.empty()) {
      Close(range, std::exchange(range.garbage, {}));
      return true;
    }
    Commit();
    range.garbage = range.pass.Next(Scope(range), *engine, steps).value().command;
    if (!range.pass.done()) return true;
    range.pass = GarbagePass();
    return false;
  }
  // Sweeps as a leader would, and returns the number of steps.
  int SweepIfDue(Range& range, uint64_t steps) {
    if (!IsSweepDue(Scope(range), now)) return 0;
    Close(range, {});
    int count = 1;
    while (SweepStep(range, steps)) ++count;
    return count;
  }

  // Works like a leader with subscribers [T-123], and returns the number of slices that it has
  // read.
  int DeleteExpired(Range& range, uint64_t queue_bytes) {
    const uint64_t clock = now;
    if (!SizeExpiryQueue(Scope(range), queue_bytes) || !IsExpiryDue(Scope(range), clock)) return 0;
    Close(range, {});
    GarbagePass pass;
    for (int slices = 0;;) {
      Commit();
      std::optional<GarbagePass::Search> search = pass.Begin(Scope(range), 1000, clock);
      if (!search.has_value()) return slices;
      slices += search->queued.empty();
      CHECK(search->Run(*engine).ok());
      const GarbagePass::Slice slice = pass.End(Scope(range), *std::move(search));
      if (!slice.command.empty()) Close(range, slice.command);
    }
  }
  // Returns the versions and keys in the range's change index.
  std::set<Changes::key_type> Indexed(const Range& range) const {
    std::set<Changes::key_type> all;
    const auto add_row = [&all](absl::string_view key, absl::string_view value) {
      const auto add = [&](absl::string_view user_key) {
        EXPECT_TRUE(all.emplace(VersionOfIndexRow(key), std::string(user_key)).second);
      };
      EXPECT_TRUE(ForEachIndexedKey(key, value, add).ok());
    };
    const KeySpan span = ChangeIndexSpan(range.id, 0, ~uint64_t{0});
    EXPECT_TRUE(batch.ForEach(span.begin, span.end, add_row).ok());
    return all;
  }

  Outcome Page(const RangeScope& scope, const v1::ScanRequest& scan, uint64_t passes) {
    Commit();
    return ScanPage(scope, scope.start, scope.end, Encode(scan), *engine, passes,
                    batch.empty_spans())
        .value();
  }
  std::map<std::string, std::string> Rows(char space) const {
    std::map<std::string, std::string> rows;
    const auto add = [&](absl::string_view key, absl::string_view row) { rows.emplace(key, row); };
    EXPECT_TRUE(batch.ForEach(std::string(1, space), std::string(1, space + 1), add).ok());
    return rows;
  }

  Engine* const engine;
  IndexedBatch batch;
  LockTable locks;
  uint64_t now = kFirstVersion;
  bool indexes = false;  // The cluster version allows a change index.
  std::multimap<Changes::key_type, std::string> reported;

 private:
  void OnChange(absl::string_view key, const RowView& row, bool deleted,
                absl::string_view /*before*/) override {
    reported.insert({{row.version, std::string(key)}, deleted ? "" : Text(row, row.payload)});
  }
};

// Compares one random history with a model that forgets nothing.
class Trial : private Bench {
 public:
  Trial(uint64_t seed, Engine* engine, std::set<std::string>* seen)
      : Bench(engine), random_(seed), seen_(seen) {}

  // The cluster is upgraded at the step `indexes_from`.
  void Play(int steps, int indexes_from) {
    for (int step = 0; step < steps && !testing::Test::HasFailure(); ++step) {
      SCOPED_TRACE(step);
      indexes = step >= indexes_from;
      const std::map<std::string, std::string> before = Rows(kDataSpace);
      Step();
      NoteExpiries(before);
      for (Range& range : ranges_) ASSERT_EQ(HorizonOf(Scope(range)), range.horizon);
    }
  }

  void ExpectNoGarbageAfterRest() {
    for (Range& range : ranges_) {
      while (SweepStep(range, 3)) {
      }
      Retain(range, 0);
      now += 100'000 * kMs;
      SweepIfDue(range, 3);
      EXPECT_TRUE(range.window.empty());
    }
    const auto lives = [&](const std::string& key) { return !At(key, now).empty(); };
    EXPECT_EQ(static_cast<int>(Rows(kDataSpace).size()),
              std::count_if(keys_.begin(), keys_.end(), lives));
    EXPECT_TRUE(Rows(kHistorySpace).empty());
    EXPECT_TRUE(Rows(kRangeSpace).empty());
  }

 private:
  struct Write {
    RowHeader header;
    std::string text;
  };

  uint64_t Below(uint64_t n) { return random_() % n; }
  const std::string& AnyKey() { return keys_[Below(keys_.size())]; }
  uint64_t AnyLifeMs() { return Below(3) == 0 ? 1 + Below(300) : 0; }

  std::string At(const std::string& key, uint64_t version) {
    auto write = writes_[key].upper_bound(version);
    if (write == writes_[key].begin()) return "";
    return (--write)->second.header.ExpiredAt(version) ? "" : write->second.text;
  }
  void ModelDelete(const std::string& key, uint64_t version) {
    writes_[key].erase(version);
    if (!At(key, version).empty()) writes_[key][version] = {};
  }

  // [T-123] A row that has gone without a deletion must have expired, and that may be a change.
  void NoteExpiries(const std::map<std::string, std::string>& before) {
    const std::map<std::string, std::string> after = Rows(kDataSpace);
    for (const Range& range : ranges_) {
      for (const std::string& key : keys_) {
        const std::string row = DataKey(kCollection, key);
        if (!range.Has(key) || before.count(row) == 0 || after.count(row) != 0) continue;
        if (writes_[key].rbegin()->second.text.empty()) continue;
        EXPECT_EQ(At(key, now), "");
        if (!range.window.Indexes(now)) continue;
        EXPECT_EQ(locks.BlocksRead(key), nullptr);
        writes_[key][now] = {};
        seen_->insert("logged expiry");
      }
    }
  }

  void Step() {
    if (Below(3) != 0) now += Below(20) * kMs;
    const std::string& key = AnyKey();
    const auto range =
        std::find_if(ranges_.begin(), ranges_.end(), [&](const Range& r) { return r.Has(key); });
    const uint64_t kind = Below(100);
    if (kind < 30) return WriteBatch(*range, key);
    if (kind < 34) return Vote(*range, key);
    if (kind < 46) return Resolve(*range, key);
    if (kind < 51) return Hold(*range, Below(2), AnyVersion(*range, key), Below(4) * 200);
    if (kind < 53) return Retain(*range, Below(3) * 150);
    if (kind < 54) return Split(range, key);
    if (kind < 58) return Merge(range);
    if (kind < 59) return Reload(*range);
    if (kind < 75) {
      if (!range->garbage.empty()) seen_->insert("garbage");
      SweepStep(*range, 1 + Below(12));
      return;
    }
    Commit();
    RangeScope scope = Scope(*range);
    scope.clock = now;
    if (kind < 87) return CheckGet(*range, scope, key, AnyVersion(*range, key));
    if (kind < 97) {
      const uint64_t at = AnyVersion(*range, key);
      for (const std::string& end : {key, std::string()}) CheckReverseScan(*range, scope, end, at);
      return CheckScan(*range, scope, key, at);
    }
    CheckChanges(*range);
  }

  // Prefers the versions at which something changes, and their neighbours.
  uint64_t AnyVersion(const Range& range, const std::string& key) {
    if (Below(4) == 0) return 0;
    std::vector<uint64_t> versions = {range.horizon, range.floor};
    if (const Lock* lock = locks.BlocksRead(key)) versions.push_back(lock->version);
    for (const auto& [version, write] : writes_[key]) {
      if (version >= range.horizon) versions.push_back(version);
      if (write.header.expires >= range.horizon) versions.push_back(write.header.expires);
    }
    return versions[Below(versions.size())] + Below(3) - 1;
  }

  void WriteBatch(Range& range, std::string key) {
    v1::BatchRequest request;
    bool locked = false;
    do {
      v1::BatchOperation* const operation = request.add_operations();
      const auto fill = [&](auto* write) {
        write->set_key(key);
        write->set_value(absl::StrCat(Below(1000), std::string(Below(9) == 0 ? 600 : 0, '.')));
        write->set_expires_after_ms(AnyLifeMs());
        return write;
      };
      const uint64_t kind = Below(7);
      if (kind == 0) operation->mutable_get()->set_key(key);
      if (kind == 1) fill(operation->mutable_cas())->set_expected_absent(true);
      if (kind == 2 || kind == 3) operation->mutable_delete_()->set_key(key);
      if (kind > 3) fill(operation->mutable_set());
      locked |= (kind == 0 ? locks.BlocksRead(key) : locks.BlocksWrite(key)) != nullptr;
      if (Below(2) == 0) key = AnyKey();
    } while (range.Has(key) && Below(3) != 0);
    if (locked) {
      const uint64_t bytes = batch.SizeBytes();
      EXPECT_EQ(Run(range, Operation::kBatch, Encode(request), RequestId{7, 1, 0, now / kMs}).code,
                OutcomeCode::kLocked);
      EXPECT_EQ(batch.SizeBytes(), bytes);
      return;
    }
    const auto response = Parse<v1::BatchResponse>(Run(range, Operation::kBatch, Encode(request)));
    ASSERT_EQ(response.results_size(), request.operations_size());
    bool removes = false;
    for (int i = 0; i < request.operations_size(); ++i) {
      removes |= CheckResult(request.operations(i), response.results(i));
    }
    EXPECT_EQ(range.removal_version == now, removes);
  }

  // Returns whether the operation deleted a row or wrote one that expires.
  bool CheckResult(const v1::BatchOperation& operation, const v1::BatchResult& result) {
    const auto put = [&](const auto& write) {
      const uint64_t ms = write.expires_after_ms();
      const RowHeader header{now, ms == 0 ? 0 : now + ms * kMs};
      writes_[write.key()][now] = {header, Text(header, write.value())};
      return ms != 0;
    };
    if (operation.has_set()) return put(operation.set());
    if (operation.has_get()) {
      EXPECT_EQ(Text(result.get()), At(operation.get().key(), now));
      return false;
    }
    if (operation.has_cas()) {
      EXPECT_EQ(result.cas().success(), At(operation.cas().key(), now).empty());
      return result.cas().success() && put(operation.cas());
    }
    const bool found = !At(operation.delete_().key(), now).empty();
    EXPECT_EQ(result.delete_().ByteSizeLong() != 0, found);
    ModelDelete(operation.delete_().key(), now);
    return found;
  }

  void Vote(Range& range, const std::string& key) {
    if (locks.BlocksWrite(key) != nullptr) return;
    range.Advance(++now);
    Lock lock;
    lock.kind = Below(4) == 0 ? LockKind::kRead : LockKind::kWrite;
    lock.attempt = {1, now};
    lock.version = now;
    lock.key = lock.row_key = key;
    locks.Add(std::move(lock));
  }

  void Resolve(Range& range, const std::string& key) {
    if (locks.BlocksWrite(key) == nullptr) return;
    const Lock lock = *locks.BlocksWrite(key);
    locks.Take(lock.attempt);
    if (lock.kind == LockKind::kRead) return;
    const uint64_t version = lock.version + Below(2) * Below(now + 1 - lock.version);
    const RangeScope scope = Scope(range);
    RowWriter writer(scope, ++now, &batch);
    if (Below(3) == 0) {
      EXPECT_TRUE(writer.Delete(key, version).ok());
      ModelDelete(key, version);
    } else {
      const RowHeader header{version, ExpiresAt(version, AnyLifeMs()), Below(2)};
      EXPECT_TRUE(writer.Put(key, header, "resolved").ok());
      writes_[key][version] = {header, Text(header, "resolved")};
    }
    range.Advance(now);
    if (range.horizon < now) seen_->insert(version < range.horizon ? "resolve below" : "resolve");
  }

  static void GiveUpPass(Range& range) {
    range.pass = GarbagePass();
    range.garbage.Clear();
  }

  void Reload(Range& range) {
    Commit();
    EXPECT_TRUE(engine->StartFlush().ok());
    EXPECT_TRUE(range.window.Load(range.id, *engine).ok());
    GiveUpPass(range);
  }

  void Split(std::list<Range>::iterator left, const std::string& key) {
    if (key == left->start) return;
    left->Advance(++now);
    Range& right = *ranges_.emplace(std::next(left));
    right.id = now;
    right.start = key;
    right.end = std::exchange(left->end, key);
    right.floor = now;
    right.horizon = left->horizon;
    right.retention_ms = left->retention_ms;
    right.holds = left->holds;
    left->window.Split(right.id, now, &batch);
    GiveUpPass(*left);
    Reload(right);
  }

  void Merge(std::list<Range>::iterator left) {
    const auto right = std::next(left);
    if (right == ranges_.end()) return;
    if (left->window.IsOpen(now) != right->window.IsOpen(now)) seen_->insert("unequal merge");
    left->window.Merge(Scope(*left), right->window, right->floor, &batch);
    DeleteRangeRows(right->id, &batch);
    left->end = right->end;
    left->horizon = std::max(left->horizon, right->horizon);
    left->retention_ms = std::max(left->retention_ms, right->retention_ms);
    for (const auto& [holder, hold] : right->holds) {
      auto& joint = left->holds.emplace(holder, hold).first->second;
      joint = {std::min(joint.first, hold.first), std::max(joint.second, hold.second)};
    }
    left->Advance(++now);
    GiveUpPass(*left);
    ranges_.erase(right);
  }

  OutcomeCode CodeFor(const Range& range, const std::string& key, uint64_t at) {
    if (at > range.floor) return OutcomeCode::kNotClosed;
    if (at != 0 && at < range.horizon) return OutcomeCode::kHistoryGone;
    const Lock* const lock = locks.BlocksRead(key);
    if (lock != nullptr && (at == 0 || at >= lock->version)) return OutcomeCode::kLocked;
    if (at != 0 || At(key, range.floor) == At(key, now)) return OutcomeCode::kOk;
    seen_->insert("expired by the clock");
    return OutcomeCode::kNotClosed;
  }

  void CheckGet(const Range& range, const RangeScope& scope, const std::string& key, uint64_t at) {
    v1::GetRequest get;
    get.set_key(key);
    get.set_at(at);
    Outcome outcome = Get(scope, Encode(get), *engine).value();
    ASSERT_EQ(outcome.code, CodeFor(range, key, at));
    if (outcome.code == OutcomeCode::kLocked) return;
    if (outcome.code != OutcomeCode::kOk) {
      EXPECT_EQ(outcome.version, at == 0 ? now : std::max(at, range.horizon));
      if (at != 0) return;
      get.set_staleness_max_ms(1000);
      outcome = Get(scope, Encode(get), *engine).value();
    }
    const auto response = Parse<v1::GetResponse>(outcome);
    EXPECT_EQ(response.read_version(), at == 0 ? range.floor : at);
    EXPECT_EQ(Text(response), At(key, response.read_version()));
    if (Text(response) != At(key, range.floor)) seen_->insert("old value");
  }

  void CheckScan(const Range& range, const RangeScope& scope, const std::string& start,
                 uint64_t at) {
    v1::ScanRequest scan;
    scan.set_start(start);
    scan.set_at(at);
    scan.set_page_rows_max(Below(4));
    const Outcome outcome = Page(scope, scan, Below(2) == 0 ? 1 + Below(8) : kPagePassesMax);
    if (outcome.code != OutcomeCode::kOk) {
      const auto refused = std::find_if(keys_.begin(), keys_.end(), [&](const std::string& key) {
        return key >= start && range.Has(key) && CodeFor(range, key, at) != OutcomeCode::kOk;
      });
      EXPECT_EQ(outcome.code, CodeFor(range, refused == keys_.end() ? start : *refused, at));
      return;
    }
    const auto page = Parse<v1::ScanResponse>(outcome);
    EXPECT_EQ(page.read_version(), at == 0 ? range.floor : at);
    std::string found;
    for (const v1::KeyValue& row : page.rows()) absl::StrAppend(&found, row.key(), Text(row));
    std::string expected;
    for (const std::string& key : keys_) {
      if (key < start || (page.more() && key >= page.resume_key())) continue;
      EXPECT_EQ(CodeFor(range, key, at), OutcomeCode::kOk);
      const std::string text = At(key, page.read_version());
      if (!text.empty()) absl::StrAppend(&expected, key, text);
    }
    EXPECT_EQ(found, expected);
    if (!page.more() || page.resume_key() == range.end) return;
    ASSERT_GT(page.resume_key(), start);
    CheckScan(range, scope, page.resume_key(), at);
  }

  void CheckReverseScan(const Range& range, const RangeScope& scope, const std::string& end,
                        uint64_t at) {
    v1::ScanRequest scan;
    scan.set_reverse(true);
    scan.set_end(end);
    scan.set_at(at);
    scan.set_page_rows_max(Below(4));
    const Outcome outcome = Page(scope, scan, Below(2) == 0 ? 1 + Below(8) : kPagePassesMax);
    v1::ScanResponse page;
    if (outcome.code == OutcomeCode::kOk) page = Parse<v1::ScanResponse>(outcome);
    OutcomeCode code = CodeFor(range, "no key", at);
    std::string expected;
    for (auto key = keys_.rbegin(); key != keys_.rend() && code == OutcomeCode::kOk; ++key) {
      if (!range.Has(*key) || (!end.empty() && *key >= end) || *key < page.resume_key()) continue;
      code = CodeFor(range, *key, at);
      const std::string text = At(*key, at == 0 ? range.floor : at);
      if (!text.empty() && code == OutcomeCode::kOk) absl::StrAppend(&expected, *key, text);
    }
    ASSERT_EQ(outcome.code, code);
    if (code != OutcomeCode::kOk && code != OutcomeCode::kLocked) return;
    std::string found;
    for (const v1::KeyValue& row : page.rows()) absl::StrAppend(&found, row.key(), Text(row));
    EXPECT_EQ(found, expected);
    if (!page.more() || page.resume_key() == scope.start) return;
    ASSERT_TRUE(end.empty() || page.resume_key() < end);
    CheckReverseScan(range, scope, page.resume_key(), at);
  }

  // The model, the sink and the rows show the same changes above the horizon, each once.
  void CheckChanges(const Range& range) {
    const auto add = [&](uint64_t version, const std::string& key, const std::string& text,
                         Changes* to) {
      if (version <= range.horizon || !range.Has(key)) return;
      EXPECT_TRUE(to->insert({{version, key}, text}).second);
    };
    Changes expected;
    for (const auto& [key, writes] : writes_) {
      for (const auto& [version, write] : writes) add(version, key, write.text, &expected);
    }
    Changes told;
    for (const auto& [id, text] : reported) add(id.first, id.second, text, &told);
    EXPECT_EQ(told, expected);
    Changes stored;
    RowView row;
    for (const auto& [key, bytes] : Rows(kDataSpace)) {
      ASSERT_TRUE(DecodeRow(bytes, &row).ok());
      add(row.version, std::string(UserKeyOf(key)), Text(row, row.payload), &stored);
    }
    for (const auto& [history_key, bytes] : Rows(kHistorySpace)) {
      std::string key;
      uint64_t until = 0;
      bool deleted = false;
      ASSERT_TRUE(DecodeHistoryKey(history_key, &key, &until).ok());
      ASSERT_TRUE(DecodeHistoryRow(bytes, &row, &deleted).ok());
      add(row.version, key, Text(row, row.payload), &stored);
      if (deleted) add(until, key, "", &stored);
    }
    EXPECT_EQ(stored, expected);
    CheckIndex(range, expected);
  }

  void CheckIndex(const Range& range, const Changes& changes) {
    if (range.window.indexed_since() == 0) return;
    const uint64_t after = std::max(range.window.indexed_since(), range.horizon);
    std::set<Changes::key_type> expected;
    for (const auto& [id, text] : changes) {
      if (id.first > after) expected.insert(id);
    }
    std::set<Changes::key_type> listed = Indexed(range);
    std::erase_if(listed,
                  [&](const auto& id) { return id.first <= after || !range.Has(id.second); });
    EXPECT_EQ(listed, expected);
    if (!listed.empty()) seen_->insert("index");
  }

  const std::vector<std::string> keys_ = {{"\0", 1}, "a", {"a\0", 2}, {"a\0\1", 3},
                                          "a\1",     "b", "c",        "\xff"};
  std::mt19937_64 random_;
  std::set<std::string>* const seen_;
  std::list<Range> ranges_{1};
  std::map<std::string, std::map<uint64_t, Write>> writes_;  // By key and version.
};

std::unique_ptr<Engine> OpenRocks(const std::string& name) {
  RocksOptions options;
  options.path = absl::StrCat(testing::TempDir(), "/", name);
  options.flush_on_close = false;
  return OpenRocksEngine(options).value();
}

TEST(History, AgreesWithAModelAndLeavesNoGarbage) {
  std::set<std::string> seen;
  for (uint64_t seed = 1; seed <= 200 && !HasFailure(); ++seed) {
    SCOPED_TRACE(absl::StrCat("seed ", seed));
    const std::unique_ptr<Engine> engine =
        seed % 50 == 0 ? OpenRocks(absl::StrCat(seed)) : std::make_unique<MemoryEngine>();
    Trial trial(seed, engine.get(), &seen);
    trial.Play(600, /*indexes_from=*/static_cast<int>(seed % 3) * 300);
    trial.ExpectNoGarbageAfterRest();
  }
  EXPECT_EQ(seen,
            (std::set<std::string>{"expired by the clock", "garbage", "index", "logged expiry",
                                   "old value", "resolve", "resolve below", "unequal merge"}));
}

TEST(History, OfAHotKeyCostsPagesAndPassesOnlyAFewSteps) {
  const std::unique_ptr<Engine> engine = OpenRocks("hot");
  Bench bench(engine.get());
  Range range;
  bench.Hold(range, 1, 0, 60'000);
  for (const char* key : {"a", "z", "z"}) bench.Put(range, key);
  for (int i = 0; i < 20'000; ++i) bench.Put(range, "hot");
  const auto expect_one_page = [&](uint64_t at, uint64_t version) {
    v1::ScanRequest scan;
    scan.set_at(at);
    const auto page = Parse<v1::ScanResponse>(bench.Page(bench.Scope(range), scan, 200));
    ASSERT_EQ(page.rows_size(), 3);
    EXPECT_EQ(page.rows(1).version(), version);
  };
  const uint64_t last = bench.now;
  expect_one_page(last - 10'000, last - 10'000);
  const uint64_t later = bench.now += 1000 * kMs;
  bench.Put(range, "hot");
  bench.Hold(range, 1, later, 60'000);
  EXPECT_LT(bench.SweepIfDue(range, 1000), 5);
  EXPECT_EQ(bench.Rows(kHistorySpace).size(), 1u);
  expect_one_page(later, last);
}

class OneRange : public testing::Test {
 protected:
  MemoryEngine engine_;
  Bench bench_{&engine_};
  Range range_;
};

TEST_F(OneRange, APageEndsAmongManyExpiredOrLaterRows) {
  bench_.Hold(range_, 1, 0, 60'000);
  for (int i = 1000; i < 2000; ++i) bench_.Put(range_, absl::StrCat(i), 1);
  range_.Advance(bench_.now += kMs);
  for (const uint64_t at : {uint64_t{0}, kFirstVersion}) {
    v1::ScanRequest scan;
    scan.set_at(at);
    const auto page = Parse<v1::ScanResponse>(bench_.Page(bench_.Scope(range_), scan, 100));
    EXPECT_EQ(page.rows_size(), 0);
    EXPECT_GT(page.resume_key(), "1090");
    EXPECT_LT(page.resume_key(), "1110");
  }
}

TEST_F(OneRange, FewExpiredRowsAmongManyCauseFewPasses) {
  for (int i = 0; i < 2000; ++i) bench_.Put(range_, absl::StrCat(i));
  int passes = 0;
  for (int second = 0; second < 120; ++second) {
    if (second < 60) bench_.Put(range_, absl::StrCat("brief", second), 100);
    bench_.now += 1000 * kMs;
    if (bench_.SweepIfDue(range_, 1000) > 0) ++passes;
  }
  EXPECT_LE(passes, 6);
  EXPECT_EQ(bench_.Rows(kDataSpace).size(), 2000u);
  EXPECT_TRUE(range_.window.empty());
}

TEST_F(OneRange, ExpiriesComeSoonAndCostFewPassesThoughTheirQueueOverflows) {
  for (int i = 0; i < 2000; ++i) bench_.Put(range_, absl::StrCat(i));
  std::map<std::string, uint64_t> expires;
  for (uint64_t i = 1000; i < 2000; ++i) {
    const uint64_t life_ms = 10 + i * 7 % 1000 * 10;
    bench_.Put(range_, absl::StrCat("e", i), life_ms);
    expires[absl::StrCat("e", i)] = bench_.now + life_ms * kMs;
  }
  bench_.indexes = true;
  bench_.Hold(range_, 1, 0, 60'000);
  bench_.reported.clear();
  int slices = 0;
  for (int look = 0; look < 105; ++look) {
    bench_.now += 100 * kMs;
    slices += bench_.DeleteExpired(range_, /*queue_bytes=*/10'000);  // That is a tenth of them.
  }
  EXPECT_EQ(bench_.reported.size(), expires.size());
  for (const auto& [id, text] : bench_.reported) {
    EXPECT_GE(id.first, expires.at(id.second));
    EXPECT_LE(id.first, expires.at(id.second) + 101 * kMs);
  }
  EXPECT_EQ(bench_.Rows(kDataSpace).size(), 2000u);
  EXPECT_LE(slices, 60);
}

TEST_F(OneRange, AnExpiryWaitsForALockAndSparesAKeyThatWasSetAgain) {
  bench_.indexes = true;
  bench_.Hold(range_, 1, 0, 60'000);
  for (const char* key : {"aborted", "committed", "renewed"}) bench_.Put(range_, key, 100);
  bench_.DeleteExpired(range_, 1 << 20);
  const uint64_t vote = ++bench_.now;
  for (const char* key : {"aborted", "committed"}) {
    Lock lock;
    lock.kind = LockKind::kWrite;
    lock.attempt = {1, 1};
    lock.version = vote;
    lock.key = lock.row_key = key;
    bench_.locks.Add(std::move(lock));
  }
  bench_.Commit();
  const absl::Cord found =
      GarbagePass().Next(bench_.Scope(range_), *bench_.engine, 1, bench_.now += 200 * kMs)->command;
  bench_.Put(range_, "renewed", 60'000);
  bench_.reported.clear();
  bench_.Close(range_, found);
  EXPECT_TRUE(bench_.reported.empty());

  bench_.locks.Take({1, 1});
  ASSERT_TRUE(RowWriter(bench_.Scope(range_), ++bench_.now, &bench_.batch)
                  .Put("committed", {vote}, "v")
                  .ok());
  bench_.reported.clear();
  bench_.now += kMs;
  bench_.DeleteExpired(range_, 1 << 20);
  ASSERT_EQ(bench_.reported.size(), 1u);
  EXPECT_EQ(bench_.reported.begin()->first.second, "aborted");
  EXPECT_EQ(bench_.Rows(kDataSpace).size(), 2u);
}

TEST_F(OneRange, TheIndexOfEndlessInsertionsFollowsTheRetention) {
  bench_.indexes = true;
  bench_.Retain(range_, 60'000);
  for (int second = 0; second < 900; ++second) {
    bench_.now += 1000 * kMs;
    bench_.Put(range_, absl::StrCat(second));
    bench_.SweepIfDue(range_, 1000);
    const size_t rows = bench_.Indexed(range_).size();
    ASSERT_GE(rows, static_cast<size_t>(std::min(second, 59)));
    ASSERT_LT(rows, 500u);
  }
  bench_.now += 70'000 * kMs;
  bench_.SweepIfDue(range_, 1000);
  EXPECT_TRUE(bench_.Indexed(range_).empty());
}

TEST_F(OneRange, ALateRequestDoesNotReleaseANewerHold) {
  bench_.Hold(range_, 1, 0, 1000, /*sequence=*/5);
  bench_.Hold(range_, 1, 0, 0, /*sequence=*/4);
  EXPECT_EQ(range_.window.Horizon(range_.floor), kFirstVersion);
  bench_.Hold(range_, 1, 0, 0, /*sequence=*/6);
  EXPECT_TRUE(range_.window.empty());
}

TEST_F(OneRange, ACloseDeletesOnlyItsOwnGarbage) {
  bench_.Hold(range_, 1, 0, 1000);
  for (const char* key : {"z", "z"}) bench_.Put(range_, key, 1);
  const uint64_t later = bench_.now += 2 * kMs;
  for (const char* key : {"a", "a"}) bench_.Put(range_, key, 1);
  bench_.Hold(range_, 1, later, 1000);
  range_.end = "m";
  CloseCommand close;
  for (const char space : {kDataSpace, kHistorySpace, kRangeSpace}) {
    for (const auto& [key, row] : bench_.Rows(space)) close.mutable_garbage()->add_rows(key);
  }
  close.mutable_garbage()->add_rows("");
  *close.mutable_garbage()->mutable_runs() = close.garbage().rows();
  bench_.Commit();
  const uint64_t before = StateHash(engine_, "d", "i").value();
  bench_.Close(range_, Encode(close));
  bench_.Commit();
  EXPECT_EQ(StateHash(engine_, "d", "i").value(), before);
  EXPECT_EQ(bench_.Run(range_, Operation::kClose, absl::Cord("\xff")).code,
            OutcomeCode::kInvalidArgument);
}

TEST_F(OneRange, ASetReadsTheOldRowOnlyWhileTheWindowIsOpen) {
  bench_.batch.Put(DataKey(kCollection, "a"), "damaged");
  bench_.batch.Put(DataKey(kCollection, "b"), "damaged");
  bench_.Put(range_, "a");
  EXPECT_TRUE(range_.window.empty());
  bench_.Retain(range_, 1000);
  const uint64_t version = bench_.now + 1;
  EXPECT_TRUE(absl::IsDataLoss(
      RowWriter(bench_.Scope(range_), version, &bench_.batch).Put("b", {version}, "v")));
}

}  // namespace

}  // namespace rasputin::kv
