// Compares a keyspace with a plain model under random commands, and tests its bounds and loads.

#include "kv/etcd/keyspace_type.h"

#include <glog/logging.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "etcd/mvcc.pb.h"
#include "etcd/rpc.pb.h"
#include "kv/engine/testing/memory_engine.h"
#include "kv/history/close.h"
#include "kv/history/window.h"
#include "kv/range_state/apply_once.h"
#include "rasputin/storage/v1/history.pb.h"

namespace rasputin::kv {
namespace {

namespace pb = storage::v1;
using etcdserverpb::Compare;
using etcdserverpb::RequestOp;
using etcdserverpb::TxnRequest;
using mvccpb::KeyValue;
using Keys = std::map<std::string, KeyValue>;
using Strings = std::vector<std::string>;

const std::string kAll(1, '\0');

TxnRequest PutOf(const std::string& key, const std::string& value, int64_t lease = 0) {
  TxnRequest request;
  etcdserverpb::PutRequest* put = request.add_success()->mutable_request_put();
  put->set_key(key);
  put->set_value(value);
  put->set_lease(lease);
  return request;
}

TxnRequest DeletionOf(const std::string& key, const std::string& end) {
  TxnRequest request;
  request.add_success()->mutable_request_delete_range()->set_key(key);
  request.mutable_success(0)->mutable_request_delete_range()->set_range_end(end);
  return request;
}

// Keeps a whole copy of the keys for each revision.
struct Model {
  static std::vector<KeyValue> Select(const Keys& keys, const std::string& key,
                                      const std::string& end) {
    std::vector<KeyValue> found;
    for (const auto& [name, value] : keys) {
      if (end.empty() ? name == key : name >= key && (end == kAll || name < end)) {
        found.push_back(value);
      }
    }
    return found;
  }

  int64_t revision() const { return static_cast<int64_t>(history.size()) - 1; }

  bool Holds(const Compare& compare) const {
    std::vector<KeyValue> keys = Select(history.back(), compare.key(), compare.range_end());
    if (keys.empty() && compare.target() == Compare::VALUE) return false;
    if (keys.empty()) keys.emplace_back();
    return std::all_of(keys.begin(), keys.end(), [&](const KeyValue& key) {
      const int64_t orders[] = {
          key.version() - compare.version(), key.create_revision() - compare.create_revision(),
          key.mod_revision() - compare.mod_revision(), key.value().compare(compare.value()),
          key.lease() - compare.lease()};
      const int64_t order = orders[compare.target()];
      const bool results[] = {order == 0, order > 0, order < 0, order != 0};
      return results[compare.result()];
    });
  }

  void Change(const KeyValue& after) {
    mvccpb::Event event;
    if (after.version() == 0) event.set_type(mvccpb::Event::DELETE);
    *event.mutable_kv() = after;
    if (next.count(after.key()) != 0) *event.mutable_prev_kv() = next[after.key()];
    events[revision() + 1].push_back(event.SerializeAsString());
    next[after.key()] = after;
    if (after.version() == 0) next.erase(after.key());
  }

  void Delete(const std::string& key) {
    KeyValue mark;
    mark.set_key(key);
    mark.set_mod_revision(revision() + 1);
    Change(mark);
  }

  pb::KeyspaceRefusal Put(const etcdserverpb::PutRequest& put) {
    if (put.lease() != 0 && leases.count(put.lease()) == 0) {
      return pb::KEYSPACE_REFUSAL_LEASE_NOT_FOUND;
    }
    const bool exists = next.count(put.key()) != 0;
    if (!exists && (put.ignore_value() || put.ignore_lease())) {
      return pb::KEYSPACE_REFUSAL_KEY_NOT_FOUND;
    }
    KeyValue key = exists ? next[put.key()] : KeyValue();
    key.set_key(put.key());
    if (!exists) key.set_create_revision(revision() + 1);
    key.set_mod_revision(revision() + 1);
    key.set_version(key.version() + 1);
    if (!put.ignore_value()) key.set_value(put.value());
    if (!put.ignore_lease()) key.set_lease(put.lease());
    Change(key);
    return {};
  }

  pb::KeyspaceRefusal Walk(const TxnRequest& request, pb::KeyspaceDecision* decision) {
    bool holds = true;
    for (const Compare& compare : request.compare()) holds = holds && Holds(compare);
    decision->add_path(holds);
    for (const RequestOp& op : holds ? request.success() : request.failure()) {
      pb::KeyspaceRefusal refusal{};
      const int64_t at = op.request_range().revision();
      if (at > revision()) refusal = pb::KEYSPACE_REFUSAL_FUTURE_REVISION;
      if (at != 0 && at < compacted) refusal = pb::KEYSPACE_REFUSAL_COMPACTED;
      if (op.has_request_txn()) refusal = Walk(op.request_txn(), decision);
      if (op.has_request_put()) refusal = Put(op.request_put());
      if (refusal != 0) return refusal;
      if (!op.has_request_delete_range()) continue;
      const auto& range = op.request_delete_range();
      const std::vector<KeyValue> keys = Select(next, range.key(), range.range_end());
      for (const KeyValue& key : keys) Delete(key.key());
      decision->add_deleted(keys.size());
    }
    return {};
  }

  bool EndRevision() {
    if (events.count(revision() + 1) == 0) return false;
    history.push_back(next);
    return true;
  }

  pb::KeyspaceDecision Execute(const TxnRequest& request) {
    pb::KeyspaceDecision decision;
    decision.set_began(revision());
    if (const pb::KeyspaceRefusal refusal = Walk(request, &decision); refusal != 0) {
      decision.Clear();
      decision.set_refusal(refusal);
      events.erase(revision() + 1);
      next = history.back();
    }
    decision.set_changed(EndRevision());
    return decision;
  }

  bool Revoke(int64_t id) {
    for (const auto& [name, key] : history.back()) {
      if (key.lease() == id) Delete(name);
    }
    EndRevision();
    return leases.erase(id) != 0;
  }

  std::vector<Keys> history = std::vector<Keys>(2);  // By revision.
  Keys next;
  std::map<int64_t, Strings> events;
  std::set<int64_t> leases;
  int64_t compacted = -1;
};

class Keyspace : public testing::Test {
 protected:
  Outcome Apply(Operation operation, const google::protobuf::MessageLite& body,
                uint64_t sequence = 0) {
    Command command;
    command.operation = operation;
    command.version = scope_.floor + (1 << 16);
    command.body = body.SerializeAsString();
    if (sequence != 0) command.session = RequestId{7, sequence, 0, command.version >> 16};
    command.unlimited = unlimited_;
    Outcome outcome = KeyspaceType().Apply(scope_, command, &edits_).value();
    if (outcome.code == OutcomeCode::kTooLong) {
      outcome = ApplyOnce(scope_, command, &edits_, [&] { return InSlices(command); }).value();
    }
    if (has_twin_) {
      RangeScope at_once = scope_;
      at_once.unsliced_keys_max = 1 << 20;
      EXPECT_EQ(KeyspaceType().Apply(at_once, command, &twin_).value().response, outcome.response);
    }
    scope_.floor = command.version;
    return outcome;
  }

  enum class Then { kGoOn, kBeginAnew, kGiveUp };

  Outcome InSlices(const Command& command) {
    const auto outcome = std::make_shared<Outcome>();
    SlicedWork work = KeyspaceType().PlanSlices(scope_, command, outcome);
    for (Then then = Then::kGoOn; then != Then::kGiveUp; ++slices_) {
      if (then == Then::kBeginAnew) work = KeyspaceType().PlanSlices(scope_, command, outcome);
      Slice slice({}, slice_rows_);
      CHECK(slice.Run(work, edits_).ok());
      slice_edits_max_ = std::max(slice_edits_max_, slice.edits.edits().size());
      slice.WriteTo(&edits_);
      if (slice.Completes(work)) break;
      then = between_slices_();
    }
    return *outcome;
  }

  // Gives the keys k0 to k<count - 1> the value "v", in one revision.
  void PutMany(int count, int64_t lease = 0) {
    TxnRequest puts;
    for (int i = 0; i < count; ++i) puts.MergeFrom(PutOf(absl::StrCat("k", i), "v", lease));
    ASSERT_TRUE(Write({puts}).decisions(0).changed());
  }

  pb::KeyspaceResult Send(Operation operation, const google::protobuf::MessageLite& body,
                          uint64_t sequence = 0) {
    const Outcome outcome = Apply(operation, body, sequence);
    EXPECT_EQ(outcome.code, OutcomeCode::kOk) << outcome.message;
    pb::KeyspaceResult result;
    EXPECT_TRUE(result.ParseFromString(std::string(outcome.response)));
    return result;
  }

  pb::KeyspaceResult Write(const std::vector<TxnRequest>& requests, uint64_t sequence = 0) {
    pb::KeyspaceWrite write;
    for (const TxnRequest& one : requests) {
      write.add_transactions()->set_request(one.SerializeAsString());
    }
    return Send(Operation::kKeyspaceWrite, write, sequence);
  }

  pb::KeyspaceResult Lease(Operation operation, int64_t id, const std::string& user = "") {
    pb::KeyspaceLeaseChange change;
    change.set_id(id);
    change.mutable_caller()->set_user(user);
    return Send(operation, change);
  }

  pb::KeyspaceResult Compact(int64_t revision) {
    pb::KeyspaceCompact compact;
    compact.set_revision(revision);
    return Send(Operation::kKeyspaceCompact, compact);
  }

  pb::KeyspaceResult Sweep(uint64_t below = ~uint64_t{0}) {
    pb::KeyspaceSweep sweep;
    sweep.set_below(below);
    return Send(Operation::kKeyspaceSweep, sweep);
  }

  pb::KeyspaceAnswer Read(const pb::KeyspaceRead& read) {
    EXPECT_TRUE(edits_.Commit().ok());
    const absl::Cord body(read.SerializeAsString());
    const auto outcome = KeyspaceType().Read(scope_, Operation::kKeyspaceRead, body, engine_);
    pb::KeyspaceAnswer answer;
    EXPECT_TRUE(answer.ParseFromString(std::string(outcome.value().response)));
    return answer;
  }

  // Follows the pages to their end, and checks that their counts add up.
  Strings List(pb::KeyspacePageRead page, uint64_t limit) {
    Strings keys;
    uint64_t count = 0;
    pb::KeyspaceRead read;
    page.set_limit(limit);
    page.set_continued(true);
    *read.mutable_page() = page;
    for (bool more = true; more;) {
      const pb::KeyspaceAnswer answer = Read(read);
      EXPECT_EQ(answer.refusal(), 0);
      keys.insert(keys.end(), answer.keys().begin(), answer.keys().end());
      count += answer.count();
      more = answer.more();
      read.mutable_page()->mutable_keys()->set_start(answer.resume_key());
    }
    EXPECT_EQ(count, keys.size());
    return keys;
  }

  std::map<int64_t, Strings> Changes(uint64_t from, uint64_t bytes_wanted) {
    std::map<int64_t, Strings> events;
    pb::KeyspaceRead read;
    read.mutable_changes()->set_from(from);
    read.mutable_changes()->set_with_previous(true);
    read.mutable_changes()->set_bytes_wanted(bytes_wanted);
    for (bool more = true; more;) {
      const pb::KeyspaceAnswer answer = Read(read);
      EXPECT_EQ(answer.refusal(), 0);
      for (const pb::KeyspaceRevision& one : answer.revisions()) {
        for (const std::string& event : one.events()) events[one.revision()].push_back(event);
      }
      read.mutable_changes()->set_from(answer.revision());
      read.mutable_changes()->set_skipped(answer.skipped());
      more = answer.refusal() == 0 && answer.revision() <= answer.state().revision();
    }
    return events;
  }

  // Returns user keys and payloads in hexadecimal.
  Strings Rows() const {
    Strings rows;
    const auto add = [&](absl::string_view key, absl::string_view row) {
      rows.push_back(absl::BytesToHexString(UserKeyOf(key)) + " " +
                     absl::BytesToHexString(row.substr(kRowHeaderBytes)));
    };
    EXPECT_TRUE(edits_.ForEach(DataKey(1, ""), DataEnd(1), add).ok());
    return rows;
  }

  static std::map<std::string, std::string> WholeRows(const IndexedBatch& batch) {
    std::map<std::string, std::string> rows;
    const auto add = [&](absl::string_view key, absl::string_view row) { rows.emplace(key, row); };
    EXPECT_TRUE(batch.ForEach(DataKey(1, ""), DataEnd(1), add).ok());
    return rows;
  }

  bool unlimited_ = false;
  uint64_t slice_rows_ = kSliceRows;
  std::function<Then()> between_slices_ = [] { return Then::kGoOn; };
  int slices_ = 0;  // It does not count the last one of a command.
  size_t slice_edits_max_ = 0;
  // The twin applies each command at once.
  bool has_twin_ = false;
  MemoryEngine twin_engine_;
  IndexedBatch twin_{&twin_engine_};
  MemoryEngine engine_;
  IndexedBatch edits_{&engine_};
  RangeScope scope_{1, 1, "", "", VersionAfter(0, 1'700'000'000'000)};
};

class RandomKeyspace : public Keyspace, public testing::WithParamInterface<int> {
 protected:
  int Below(int64_t end) { return static_cast<int>(random_() % static_cast<uint64_t>(end)); }
  std::string Key() { return std::string(1, "abcd"[Below(4)]) + std::string(Below(3), '\0'); }
  std::string End() { return Below(2) == 0 ? "" : Below(4) == 0 ? kAll : Key(); }

  void AddCompare(Compare* compare) {
    compare->set_key(Key());
    compare->set_range_end(End());
    compare->set_target(static_cast<Compare::CompareTarget>(Below(5)));
    compare->set_result(static_cast<Compare::CompareResult>(Below(4)));
    if (compare->target() == Compare::VERSION) compare->set_version(Below(3));
    if (compare->target() == Compare::CREATE) compare->set_create_revision(Below(40));
    if (compare->target() == Compare::MOD) compare->set_mod_revision(Below(model_.revision()));
    if (compare->target() == Compare::VALUE) compare->set_value(std::string(Below(3), 'v'));
    if (compare->target() == Compare::LEASE) compare->set_lease(Below(4) - 1);
  }

  // No key is put twice, and only those below `deleted_end` are deleted instead [E-3].
  TxnRequest Transaction(int depth, const std::string& deleted_end, std::set<std::string>* used) {
    TxnRequest request;
    for (int i = Below(3); i > 0; --i) AddCompare(request.add_compare());
    for (int i = Below(6); i > 0; --i) {
      RequestOp* op = Below(2) == 0 ? request.add_success() : request.add_failure();
      const std::string key = Key();
      if (depth > 0 && Below(5) == 0) {
        *op->mutable_request_txn() = Transaction(depth - 1, deleted_end, used);
      } else if (key < deleted_end) {
        *op = DeletionOf(key, Below(2) == 0 ? "" : std::min(Key(), deleted_end)).success(0);
      } else if (Below(8) != 0 && used->insert(key).second) {
        *op = PutOf(key, std::string(Below(3), 'v'), Below(2) * (Below(4) - 1)).success(0);
        op->mutable_request_put()->set_ignore_value(Below(10) == 0);
        op->mutable_request_put()->set_ignore_lease(Below(10) == 0);
      } else {
        op->mutable_request_range()->set_revision(Below(model_.revision() + 5) - 2);
      }
    }
    return request;
  }

  void WriteSome() {
    std::vector<TxnRequest> requests;
    for (int i = unlimited_ ? 0 : Below(4); i >= 0; --i) {
      std::set<std::string> used;
      requests.push_back(Below(20) == 0 ? DeletionOf(Key(), End())
                                        : Transaction(2, Below(2) == 0 ? "" : Key(), &used));
    }
    const pb::KeyspaceResult result = Write(requests, ++sequence_);
    for (size_t i = 0; i < requests.size(); ++i) {
      ASSERT_EQ(result.decisions(static_cast<int>(i)).DebugString(),
                model_.Execute(requests[i]).DebugString())
          << requests[i].DebugString();
    }
    if (Below(4) != 0) return;
    EXPECT_EQ(Write(requests, sequence_).SerializeAsString(), result.SerializeAsString());
  }

  void Step() {
    const int kind = Below(12);
    const int64_t id = Below(2) == 0 ? -1 : 1 + Below(2);
    if (kind < 2) {
      const bool granted = Lease(Operation::kKeyspaceGrant, id).refusal() == 0;
      EXPECT_EQ(granted, model_.leases.insert(id).second);
    } else if (kind == 2) {
      const bool revoked = Lease(Operation::kKeyspaceRevoke, id).refusal() == 0;
      EXPECT_EQ(revoked, model_.Revoke(id));
    } else if (kind == 3) {
      const int64_t at = Below(model_.revision() + 3) - 1;
      const bool is_allowed = at > model_.compacted && at <= model_.revision();
      EXPECT_EQ(Compact(at).refusal() == 0, is_allowed);
      if (is_allowed) model_.compacted = at;
    } else if (kind == 4) {
      const int64_t below = Below(model_.revision() + 2);
      swept_ = std::max(swept_, std::min(below, model_.compacted));
      EXPECT_EQ(Sweep(below).state().swept(), static_cast<uint64_t>(swept_));
    } else {
      WriteSome();
    }
  }

  void CheckPages() {
    const int64_t oldest = std::max<int64_t>(swept_, 1);
    const int64_t at = oldest + Below(model_.revision() - oldest + 1);
    pb::KeyspaceRead read;
    pb::KeyspacePageRead& page = *read.mutable_page();
    page.set_revision(at);
    const std::string start = Key();
    const std::string end = Below(2) == 0 ? "" : Key();
    page.mutable_keys()->set_start(start);
    page.mutable_keys()->set_end(end);
    Keys keys = model_.history[at];
    for (int i = at < model_.revision() ? Below(3) : 0; i > 0; --i) {
      pb::KeyspaceInterval* changed = page.add_changed();
      changed->set_start(Key());
      changed->set_end(Key());
      for (const KeyValue& key : Model::Select(keys, changed->start(), changed->end())) {
        keys.erase(key.key());
      }
      for (const auto& key :
           Model::Select(model_.history[at + 1], changed->start(), changed->end())) {
        keys[key.key()] = key;
      }
    }
    Strings expected;
    for (const KeyValue& key : Model::Select(keys, start, end.empty() ? kAll : end)) {
      expected.push_back(key.SerializeAsString());
    }
    EXPECT_EQ(List(page, 1 + Below(4)), expected);
    page.set_limit(Below(2));
    page.set_counts_rest(true);
    const pb::KeyspaceAnswer counted = Read(read);
    EXPECT_EQ(counted.refusal() == pb::KEYSPACE_REFUSAL_COMPACTED, at < model_.compacted);
    EXPECT_EQ(counted.count(), at < model_.compacted ? 0 : expected.size());
    EXPECT_EQ(counted.state().keys(), model_.next.size());
    EXPECT_EQ(counted.state().leases(), model_.leases.size());
    const int64_t from = std::max(at, model_.revision() - 8);
    EXPECT_EQ(Changes(from, Below(2) * 30),
              (std::map<int64_t, Strings>(model_.events.lower_bound(from), model_.events.end())));
  }

  std::mt19937_64 random_{static_cast<uint64_t>(GetParam())};
  Model model_;
  int64_t swept_ = 0;
  uint64_t sequence_ = 0;
};

TEST_P(RandomKeyspace, AgreesWithTheModelAndLeavesNoRowsBehind) {
  for (int i = 0; i < 400 && !HasFailure(); ++i) {
    Step();
    if (Below(2) == 0) CheckPages();
  }
  for (const int64_t id : model_.leases) Lease(Operation::kKeyspaceRevoke, id);
  Write({DeletionOf(kAll, kAll)});
  Compact(static_cast<int64_t>(Write({PutOf("z", "last")}).state().revision()));
  while (Sweep().more()) continue;
  const pb::KeyspaceState state = Read({}).state();
  EXPECT_EQ(state.bytes(), 5u);
  EXPECT_EQ(state.live_bytes(), 5u);
  EXPECT_EQ(Rows().size(), 4u);  // These are the state, and the three rows of the last put.
}

TEST_P(RandomKeyspace, ShowsNothingBetweenSlicesAndEndsWithTheSameRows) {
  unlimited_ = has_twin_ = true;
  scope_.unsliced_keys_max = static_cast<uint64_t>(Below(2));
  slice_rows_ = 1 + static_cast<uint64_t>(Below(2));
  int restarts_left = 0;
  between_slices_ = [&] {
    if (Below(4) == 0) CheckPages();
    return Below(4) == 0 && restarts_left-- > 0 ? Then::kBeginAnew : Then::kGoOn;
  };
  for (int i = 0; i < 300 && !HasFailure(); ++i) {
    restarts_left = 2;
    Step();
  }
  EXPECT_GT(slices_, 50);
  EXPECT_EQ(WholeRows(edits_), WholeRows(twin_));
}
INSTANTIATE_TEST_SUITE_P(Seeds, RandomKeyspace, testing::Range(0, 20));

TEST_F(Keyspace, WritesTheBytesOfTheExample) {
  Write({PutOf("a", "x"), PutOf("a", "hi")});
  const Strings rows = Rows();
  for (const char* row : {"6b61000100 020200030202", "7661000100fffffffffffffffc 0202006869",
                          "63000101000000000000000300000000 000202010161"}) {
    EXPECT_EQ(std::count(rows.begin(), rows.end(), row), 1) << row;
  }
}

TEST_F(Keyspace, KeepsTheRevisionOfAHold) {
  Write({PutOf("a", "2"), PutOf("a", "3")});
  Window window;
  scope_.window = &window;
  const uint64_t held = scope_.floor;
  pb::CloseCommand close;
  close.mutable_hold()->set_holder(1);
  close.mutable_hold()->set_duration_ms(1000);
  Command command;
  command.version = held + 1;
  command.body = close.SerializeAsString();
  ASSERT_EQ(ApplyClose(scope_, command, &edits_).value().code, OutcomeCode::kOk);
  Write({PutOf("a", "4"), PutOf("a", "5")});
  Compact(5);
  const pb::KeyspaceResult swept = Sweep();
  EXPECT_EQ(swept.state().swept(), 3u);
  EXPECT_FALSE(swept.more());
  pb::KeyspaceRead read;
  read.set_revision_at(held);
  EXPECT_EQ(Read(read).revision(), 3u);
  scope_.floor = VersionAfter(held, 2000);
  EXPECT_EQ(Sweep().state().swept(), 5u);
  EXPECT_EQ(Read(read).refusal(), pb::KEYSPACE_REFUSAL_COMPACTED);
}

TEST_F(Keyspace, EndsALeaseOnlyForItsUserOrInItsTerm) {
  scope_.term = 3;
  Lease(Operation::kKeyspaceGrant, 9, "ann");
  pb::KeyspaceExpire expire;
  expire.add_leases()->set_id(9);
  expire.mutable_leases(0)->set_version(scope_.floor);
  EXPECT_EQ(Write({PutOf("a", "", 9)}).decisions(0).refusal(), pb::KEYSPACE_REFUSAL_FOREIGN_LEASE);
  EXPECT_EQ(Lease(Operation::kKeyspaceRevoke, 9).refusal(), pb::KEYSPACE_REFUSAL_FOREIGN_LEASE);
  expire.set_term(2);
  EXPECT_EQ(Send(Operation::kKeyspaceExpire, expire).state().leases(), 1u);
  expire.set_term(3);
  EXPECT_EQ(Send(Operation::kKeyspaceExpire, expire).state().leases(), 0u);
  Lease(Operation::kKeyspaceGrant, 9);
  EXPECT_EQ(Send(Operation::kKeyspaceExpire, expire).state().leases(), 1u);
}

TEST_F(Keyspace, DividesLargeWorkOrRefusesIt) {
  Lease(Operation::kKeyspaceGrant, 1);
  TxnRequest puts;
  for (int i = 0; i <= 50'000; ++i) {
    puts.MergeFrom(PutOf(absl::StrCat("k", i), "", 1));
    if (i % 10'000 != 0) continue;
    ASSERT_TRUE(Write({puts}).decisions(0).changed());
    puts.Clear();
  }
  EXPECT_EQ(List({}, ~uint64_t{0}).size(), 50'001u);
  const pb::KeyspaceResult crowded = Write({DeletionOf("k", "l"), DeletionOf("k0", "")});
  EXPECT_EQ(crowded.decisions(0).refusal(), pb::KEYSPACE_REFUSAL_TOO_LARGE);
  EXPECT_TRUE(crowded.decisions(1).changed());
  Write({PutOf("k0", "", 1)});
  const pb::KeyspaceResult first = Lease(Operation::kKeyspaceRevoke, 1);
  EXPECT_TRUE(first.more());
  EXPECT_EQ(first.state().keys(), 1u);
  EXPECT_EQ(Write({PutOf("a", "", 1)}).decisions(0).refusal(),
            pb::KEYSPACE_REFUSAL_LEASE_NOT_FOUND);
  const uint64_t revision = first.state().revision();
  EXPECT_EQ(Changes(revision, 0)[revision].size(), 50'000u);
  EXPECT_EQ(Lease(Operation::kKeyspaceRevoke, 1).state().leases(), 0u);
  Compact(static_cast<int64_t>(revision) + 1);
  int sweeps = 1;
  while (Sweep().more()) ++sweeps;
  EXPECT_GT(sweeps, 60);
  EXPECT_EQ(Rows().size(), 5u);  // The last deletion and the value that it ended are left.
}

TEST_F(Keyspace, DeletesAnyNumberOfKeysInOneRevisionAndSweepsThemInSteps) {
  unlimited_ = scope_.bounded = true;
  PutMany(60'000);
  const pb::KeyspaceResult deleted = Write({DeletionOf("k", "l")});
  EXPECT_EQ(deleted.decisions(0).deleted(0), 60'000u);
  EXPECT_EQ(deleted.state().revision(), 3u);
  EXPECT_LT(slice_edits_max_, 3 * kSliceRows);
  EXPECT_EQ(Changes(3, 0).at(3).size(), 60'000u);
  Compact(3);
  int sweeps = 0;
  for (pb::KeyspaceResult swept = Sweep(); swept.more(); swept = Sweep()) {
    EXPECT_LT(swept.state().sweep_from(), 3u);
    ++sweeps;
  }
  EXPECT_GT(sweeps, 100);
  EXPECT_EQ(Rows().size(), 1 + 2 * 60'000u + 120);  // The markers of the deletions are left.
  Write({PutOf("k5", "")});
  EXPECT_EQ(Write({DeletionOf("k", "l")}).decisions(0).deleted(0), 1u);
  Compact(static_cast<int64_t>(Write({PutOf("z", "")}).state().revision()));
  while (Sweep().more()) continue;
  EXPECT_EQ(Read({}).state().bytes(), 1u);
  EXPECT_EQ(Rows().size(), 4u);
}

TEST_F(Keyspace, ReadsOnlyAPartOfALargeRevisionEvenIfNothingIsWanted) {
  unlimited_ = true;
  PutMany(150'000);
  pb::KeyspaceRead read;
  read.mutable_changes()->set_from(2);
  read.mutable_changes()->mutable_keys()->set_start("z");
  const pb::KeyspaceAnswer first = Read(read);
  EXPECT_EQ(first.revision(), 2u);
  EXPECT_NE(first.skipped(), 0u);
  for (const uint64_t skipped : {first.skipped(), ~uint64_t{0}}) {
    read.mutable_changes()->set_skipped(skipped);
    EXPECT_EQ(Read(read).revision(), 3u);
  }
}

TEST_F(Keyspace, EndsEachLeaseInOneRevisionEvenIfItsSlicesBeginAnew) {
  unlimited_ = has_twin_ = true;
  pb::KeyspaceExpire expire;
  for (const int64_t id : {1, 2, 3}) {
    Lease(Operation::kKeyspaceGrant, id);
    pb::KeyspaceLease* const due = expire.add_leases();
    due->set_id(id);
    due->set_version(scope_.floor);
  }
  *expire.add_leases() = pb::KeyspaceLease(expire.leases(0));
  Write({PutOf("a", "", 1), PutOf("z", "", 3)});
  PutMany(5000, 2);
  pb::KeyspaceRead attached;
  attached.mutable_attached()->set_id(2);
  between_slices_ = [&, count = 0]() mutable {
    EXPECT_EQ(Read({}).state().keys(), 5001u);
    const absl::Cord body(attached.SerializeAsString());
    EXPECT_EQ(KeyspaceType().Read(scope_, Operation::kKeyspaceRead, body, engine_).value().code,
              OutcomeCode::kNotClosed);
    return ++count == 3 ? Then::kBeginAnew : Then::kGoOn;
  };
  const pb::KeyspaceResult ended = Send(Operation::kKeyspaceExpire, expire);
  EXPECT_FALSE(ended.more());
  EXPECT_EQ(ended.state().revision(), 7u);
  EXPECT_EQ(ended.state().leases(), 0u);
  EXPECT_EQ(Changes(6, 0).at(6).size(), 5000u);
  EXPECT_EQ(WholeRows(edits_), WholeRows(twin_));
}

TEST_F(Keyspace, TakesBackTheSlicesOfACommandThatNeverEnds) {
  unlimited_ = true;
  Lease(Operation::kKeyspaceGrant, 1);
  Write({PutOf("b", "1"), PutOf("b", "2", 1), PutOf("c", ""), DeletionOf("c", "")});
  PutMany(5000, 1);
  const Strings before = Rows();
  TxnRequest request = PutOf("a", "new", 1);
  request.MergeFrom(PutOf("b", "3"));
  request.MergeFrom(PutOf("c", "again"));
  request.MergeFrom(DeletionOf("k", "l"));
  between_slices_ = [] { return Then::kGiveUp; };
  pb::KeyspaceWrite write;
  write.add_transactions()->set_request(request.SerializeAsString());
  Apply(Operation::kKeyspaceWrite, write);
  EXPECT_NE(Rows(), before);
  RangeScope trial = scope_;
  trial.is_trial = true;
  Command later;
  later.operation = Operation::kKeyspaceWrite;
  later.version = scope_.floor + 1;
  const size_t edits = edits_.edit_count();
  EXPECT_EQ(KeyspaceType().Apply(trial, later, &edits_).value().code, OutcomeCode::kTooLong);
  EXPECT_EQ(edits_.edit_count(), edits) << "a trial takes nothing back";
  EXPECT_FALSE(Write({DeletionOf("absent", "")}).decisions(0).changed());
  EXPECT_EQ(Rows(), before);
  Apply(Operation::kKeyspaceWrite, write);
  ASSERT_TRUE(SkipKeyspaceRevisions(scope_, 100, 0, &edits_).ok());
  EXPECT_EQ(List({}, ~uint64_t{0}).size(), 5001u);
  EXPECT_EQ(Rows().size(), before.size());
}

TEST_F(Keyspace, RaisesItsTermWithEachJumpOnlyFromVersionNine) {
  scope_.term = 4;
  pb::KeyspaceLoad load;
  load.set_step(pb::KeyspaceLoad::STEP_BEGIN);
  EXPECT_EQ(Send(Operation::kKeyspaceLoad, load).state().term(), 4u);
  EXPECT_EQ(Rows(), Strings{"73000100 01000000000000010000"});
  unlimited_ = true;
  load.set_step(pb::KeyspaceLoad::STEP_END);
  const uint64_t loaded = Send(Operation::kKeyspaceLoad, load).state().term();
  EXPECT_EQ(loaded, scope_.floor >> 16);
  ++scope_.term;
  EXPECT_EQ(Read({}).state().term(), loaded + 1);
  ASSERT_TRUE(SkipKeyspaceRevisions(scope_, 100, loaded - 5, &edits_).ok());
  EXPECT_EQ(Read({}).state().term(), loaded + 1);
  ASSERT_TRUE(SkipKeyspaceRevisions(scope_, 100, loaded + 50, &edits_).ok());
  EXPECT_EQ(Read({}).state().term(), loaded + 50);
  Lease(Operation::kKeyspaceGrant, 9);
  pb::KeyspaceExpire expire;
  expire.add_leases()->set_id(9);
  expire.mutable_leases(0)->set_version(scope_.floor);
  expire.set_term(loaded + 50);
  EXPECT_EQ(Send(Operation::kKeyspaceExpire, expire).state().leases(), 0u);
  KeyspaceType().ListRowsAfterLoss((loaded + 90) << 16,
                                   [this](const std::string& key, const std::string& payload) {
                                     edits_.Put(DataKey(1, key), EncodeRowHeader({1}, 0) + payload);
                                   });
  EXPECT_GT(Read({}).state().term(), loaded + 90);
  EXPECT_TRUE(Read({}).state().loading());
}

TEST_F(Keyspace, MeasuresTheKeysThatDoNotFitIntoAPage) {
  Write({PutOf("a", "1"), PutOf("b", std::string(200, 'v')), PutOf("c", "3")});
  pb::KeyspaceRead read;
  read.mutable_page()->set_limit(10);
  pb::KeyspaceAnswer whole;
  *whole.mutable_keys() = Read(read).keys();
  read.mutable_page()->set_bytes_max(100);
  EXPECT_EQ(Read(read).resume_key(), "b");
  read.mutable_page()->set_measures_rest(true);
  const pb::KeyspaceAnswer measured = Read(read);
  ASSERT_EQ(measured.keys_size(), 1);
  EXPECT_EQ(measured.measured_keys(), 2u);
  EXPECT_EQ(2 + measured.keys(0).size() + measured.measured_bytes(), whole.ByteSizeLong());
}

TEST_F(Keyspace, ServesALoadOnlyAfterItsEndAndAboveItsRevisions) {
  pb::KeyspaceLoad load;
  load.set_step(pb::KeyspaceLoad::STEP_BEGIN);
  Send(Operation::kKeyspaceLoad, load);
  KeyValue key;
  key.set_key("a");
  key.set_create_revision(5);
  key.set_mod_revision(70);
  key.set_version(3);
  key.set_lease(4);
  load.set_step(pb::KeyspaceLoad::STEP_ADD);
  load.add_keys(key.SerializeAsString());
  EXPECT_EQ(Send(Operation::kKeyspaceLoad, load).refusal(), pb::KEYSPACE_REFUSAL_LEASE_NOT_FOUND);
  load.add_leases()->set_id(4);
  for (int i = 0; i < 2; ++i) EXPECT_EQ(Send(Operation::kKeyspaceLoad, load).state().bytes(), 1u);
  EXPECT_EQ(Write({PutOf("b", "")}).decisions(0).refusal(), pb::KEYSPACE_REFUSAL_LOADING);
  load.set_step(pb::KeyspaceLoad::STEP_END);
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(Send(Operation::kKeyspaceLoad, load).state().swept(), 70 + kSkippedRevisions);
  }
  EXPECT_EQ(List({}, 1), Strings{key.SerializeAsString()});
  load.set_step(pb::KeyspaceLoad::STEP_BEGIN);
  EXPECT_EQ(Apply(Operation::kKeyspaceLoad, load).code, OutcomeCode::kFailedPrecondition);
  EXPECT_EQ(Lease(Operation::kKeyspaceRevoke, 4).state().keys(), 0u);
}

TEST_F(Keyspace, ACompactionFreesWhatItsOwnRevisionDeleted) {
  scope_.bounded = true;
  const auto bytes_after_compaction = [this](int64_t revision) {
    Compact(revision);
    Sweep();
    return Sweep().state().bytes();
  };
  Write({PutOf("a", std::string(600'000, 'v')), PutOf("b", std::string(600'000, 'v'))});
  Write({DeletionOf("a", "c")});
  EXPECT_EQ(bytes_after_compaction(4), 2u);
  EXPECT_EQ(Changes(4, 0).at(4).size(), 2u);
  Write({PutOf("c", "vvv")});
  EXPECT_EQ(bytes_after_compaction(5), 4u);
}

TEST_F(Keyspace, SweepsTheHistoryBelowASkip) {
  Write({PutOf("a", "2"), PutOf("a", "3")});
  ASSERT_TRUE(SkipKeyspaceRevisions(scope_, 100, 0, &edits_).ok());
  EXPECT_EQ(Write({PutOf("b", "")}).decisions(0).began(), 103u);
  EXPECT_EQ(Changes(103, 0).begin()->first, 104);
  EXPECT_EQ(Read({}).state().sweep_from(), 0u);
  const pb::KeyspaceState state = Sweep().state();
  EXPECT_EQ(state.bytes(), 3u);
  EXPECT_EQ(state.sweep_from(), state.compacted());
}

}  // namespace
}  // namespace rasputin::kv
