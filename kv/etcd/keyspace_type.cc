// See keyspace_type.h.

#include "kv/etcd/keyspace_type.h"

#include <memory>
#include <utility>

#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "etcd/rpc.pb.h"
#include "kv/etcd/keyspace_bodies.h"
#include "kv/etcd/keyspace_changes.h"
#include "kv/etcd/keyspace_commands.h"
#include "kv/etcd/keyspace_pages.h"
#include "kv/etcd/keyspace_rows.h"
#include "kv/etcd/keyspace_slices.h"
#include "kv/etcd/keyspace_users_judge.h"
#include "kv/etcd/keyspace_users_rows.h"
#include "kv/etcd/keyspace_writer.h"
#include "kv/etcd/transaction_planner.h"
#include "kv/format/key.h"
#include "kv/format/separation.h"
#include "kv/format/wire.h"
#include "kv/history/row_reader.h"
#include "kv/range_state/apply_once.h"
#include "rasputin/keyspace/v1/keyspace.pb.h"

namespace rasputin::kv {
namespace {

using storage::v1::KeyspaceRead;

// Reads the rows of an engine through a batch that stays empty.
struct EngineKeyspace {
  EngineKeyspace(const RangeScope& scope, const Engine& engine)
      : batch(const_cast<Engine*>(&engine)), rows(scope, batch) {}

  template <typename T>
  absl::StatusOr<T> Checked(T result) const {
    if (!rows.ok()) return rows.status();
    return absl::StatusOr<T>(std::move(result));
  }

  const IndexedBatch batch;
  KeyspaceRows rows;
};

// Returns false if the transaction is malformed.
bool DecideTransaction(const std::string& bytes, const KeyspaceStateRow& state, KeyspaceRows* rows,
                       storage::v1::KeyspaceAnswer* answer) {
  etcdserverpb::TxnRequest request;
  if (!request.ParseFromString(bytes)) return false;
  storage::v1::KeyspaceCaller anybody;
  anybody.set_any_user(true);
  TransactionPlanner(rows, 1, kKeyspaceWorkMax)
      .Plan(request, anybody, state, answer->mutable_decision());
  answer->set_refusal(answer->decision().refusal());
  return true;
}

absl::StatusOr<Outcome> AnswerKeyspaceRead(const RangeScope& scope, const KeyspaceRead& read,
                                           const Engine& engine) {
  EngineKeyspace source(scope, engine);
  KeyspaceRows* const rows = &source.rows;
  const KeyspaceStateRow state = rows->State();
  if (!rows->ok()) return rows->status();
  storage::v1::KeyspaceAnswer answer;
  *answer.mutable_state() = state.Describe(scope.term);
  if (state.revision < read.applied_min()) {
    answer.set_refusal(storage::v1::KEYSPACE_REFUSAL_BEHIND);
  } else if (const auto stale = JudgeKeyspaceReader(read, state, rows);
             stale != storage::v1::KEYSPACE_REFUSAL_UNSPECIFIED) {
    answer.set_refusal(stale);
  } else if (read.has_users()) {
    if (!ReadKeyspaceUsers(read.users(), state, rows, &answer))
      return RefuseMalformedKeyspaceRequest();
  } else if (state.loading != 0 && read.query_case() != KeyspaceRead::QUERY_NOT_SET &&
             !read.page().continued() && !read.has_leases_from()) {
    answer.set_refusal(storage::v1::KEYSPACE_REFUSAL_LOADING);
  } else if (read.has_page()) {
    ReadKeyPage(read.page(), state, engine, rows, &answer);
  } else if (read.has_transaction()) {
    if (!DecideTransaction(read.transaction(), state, rows, &answer)) {
      return RefuseMalformedKeyspaceRequest();
    }
  } else if (read.has_changes()) {
    ReadKeyspaceChanges(read.changes(), state, rows, &answer);
  } else if (read.has_revision_at()) {
    FindKeyspaceRevision(read.revision_at(), state, rows, &answer);
  } else if (read.has_leases_from()) {
    ReadLeasePage(read.leases_from(), rows, &answer);
    JudgeListedLeases(read, state, rows, &answer);
  } else if (read.has_attached()) {
    // [E-19] Attachments have no history, so the read waits for the end of a sliced command.
    if (state.unfinished > scope.floor) return RefuseNotClosed(state.unfinished);
    ReadAttachedPage(read.attached(), engine, rows, &answer);
  }
  return source.Checked(Outcome{OutcomeCode::kOk, absl::Cord(answer.SerializeAsString()), {}});
}

class EtcdKeyspace final : public CollectionType {
 public:
  bool Owns(Operation operation) const override { return IsOfKeyspaces(operation); }

  // The session table keeps the whole result, which has a few bytes for each operation [E-8].
  absl::StatusOr<Outcome> Apply(const RangeScope& scope, const Command& command,
                                IndexedBatch* batch) const override {
    return ApplyOnce(scope, command, batch,
                     [&] { return ExecuteKeyspaceCommand(scope, command, batch); });
  }

  SlicedWork PlanSlices(const RangeScope& scope, const Command& command,
                        const std::shared_ptr<Outcome>& outcome) const override {
    return PlanKeyspaceSlices(scope, command, outcome);
  }

  Growth GrowthOf(Operation operation, const absl::Cord& body) const override {
    return KeyspaceCommandGrows(operation, body) ? Growth::kRows : Growth::kNone;
  }

  ReadPlan PlanRead(Operation operation, const absl::Cord& body) const override {
    ReadPlan plan;
    if (operation == Operation::kKeyspaceLeaseRead) return plan;
    for (WireReader fields(body); fields.Next();) {
      if (fields.field() == KeyspaceRead::kAnyReplicaFieldNumber &&
          fields.type() == WireType::kVarint) {
        plan.any_state = fields.number() != 0;
      }
    }
    return plan;
  }

  // The replica answers a KeyspaceLeaseRead itself, because only it has the countdowns [E-13].
  absl::StatusOr<Outcome> Read(const RangeScope& scope, Operation operation, const absl::Cord& body,
                               const Engine& engine) const override {
    KeyspaceRead read;
    if (operation == Operation::kKeyspaceLeaseRead || !read.ParseFromString(std::string(body))) {
      return RefuseMalformedKeyspaceRequest();
    }
    return AnswerKeyspaceRead(scope, read, engine);
  }

  // A keyspace must not be split at the beginning of an item either: see IsNeverSplit.
  absl::StatusOr<std::string> SplitPosition(const RangeScope&, absl::string_view, absl::string_view,
                                            const IndexedBatch&) const override {
    return std::string();
  }

  RowRole RoleOf(absl::string_view position) const override {
    return !position.empty() && position[0] == kChangesPosition ? RowRole::kWrittenOnce
                                                                : RowRole::kHidden;
  }

  // Subscribers get a ListChangesResponse whose keys have only `key`, `mod_revision` and `version`.
  absl::Status ListChanges(absl::string_view user_key, const RowView& row,
                           ChangeVisitor visit) const override {
    const std::optional<KeyspacePart> part = KeyspacePart::Decode(row.payload);
    if (!part.has_value()) return DamagedKeyspaceRow();
    const uint64_t revision = RevisionOfChangesKey(user_key);
    keyspace::v1::ListChangesResponse list;
    for (const KeyspaceChange& change : part->changes) {
      keyspace::v1::Key* key = list.add_keys();
      key->set_key(std::string(change.key));
      key->set_mod_revision(static_cast<int64_t>(revision));
      key->set_version(static_cast<int64_t>(change.count));
    }
    visit(user_key, row.version, list.SerializeAsString());
    return absl::OkStatus();
  }

  bool IsNeverSplit() const override { return true; }
  // Followers serve watches and serializable reads.
  bool IsReadAtFollowers() const override { return true; }
  bool HasRevisions() const override { return true; }
  uint64_t BlobValueBytesMin(uint64_t threshold_bytes) const override {
    return KeyspaceValueBytesMin(threshold_bytes);
  }

  std::optional<RowForecast> ForecastRows(const RangeScope& scope,
                                          const Command& command) const override {
    RowForecast forecast;
    forecast.finds_more = ListKeyspaceRowsRead(scope, command, &forecast.engine_keys);
    return forecast;
  }

  // The count covers all keys and values that are not swept.
  absl::StatusOr<std::optional<uint64_t>> CountedBytes(const RangeScope& scope,
                                                       const Engine& engine) const override {
    const absl::StatusOr<storage::v1::KeyspaceState> state = ReadKeyspaceState(scope, engine);
    if (!state.ok()) return state.status();
    return std::optional<uint64_t>(state->bytes());
  }

  absl::Status SkipLostRevisions(const RangeScope& scope, uint64_t unix_ms,
                                 IndexedBatch* batch) const override {
    return SkipKeyspaceRevisions(scope, kSkippedRevisions, unix_ms, batch);
  }

  // [E-16] A lost keyspace serves nobody until a load ends, which also gives it a revision.
  void ListRowsAfterLoss(uint64_t version, RowVisitor visit) const override {
    KeyspaceStateRow state;
    state.loading = 1;
    state.RaiseTerm(version >> 16, /*term=*/0);  // [E-20]
    visit(KeyspaceStateKey(), state.Encode());
  }
};

}  // namespace

const CollectionType& KeyspaceType() {
  static const EtcdKeyspace type;
  return type;
}

absl::StatusOr<storage::v1::KeyspaceState> ReadKeyspaceState(const RangeScope& scope,
                                                             const Engine& engine) {
  EngineKeyspace source(scope, engine);
  return source.Checked(source.rows.State().Describe(scope.term));
}

absl::StatusOr<std::optional<storage::v1::KeyspaceLease>> ReadKeyspaceLease(const RangeScope& scope,
                                                                            int64_t id,
                                                                            const Engine& engine) {
  EngineKeyspace source(scope, engine);
  return source.Checked(source.rows.Lease(static_cast<uint64_t>(id)));
}

absl::StatusOr<std::vector<storage::v1::KeyspaceLease>> ListKeyspaceLeases(const RangeScope& scope,
                                                                           uint64_t from,
                                                                           size_t count_max,
                                                                           const Engine& engine) {
  EngineKeyspace source(scope, engine);
  return source.Checked(ReadLeasesFrom(from, count_max, &source.rows));
}

absl::Status SkipKeyspaceRevisions(const RangeScope& scope, uint64_t count, uint64_t unix_ms,
                                   IndexedBatch* batch) {
  KeyspaceWriter writer(scope, scope.floor, /*unlimited=*/false, batch);
  if (writer.state().unfinished != 0) writer.TakeBackUnfinished();
  writer.state().RaiseTerm(unix_ms, scope.term);
  writer.state().JumpTo(writer.state().revision + count);
  if (writer.state().users_revision != 0) writer.state().users_revision += count;
  return writer.Finish();
}

}  // namespace rasputin::kv
