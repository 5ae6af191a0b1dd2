// See idempotency_keys.h.

#include "server/front/services/transactions/idempotency_keys.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "api/route/full_key.h"
#include "api/wire/flat_fields.h"
#include "kv/format/wire.h"
#include "kv/history/history_start.h"
#include "kv/log/log_keys.h"
#include "kv/txn/answer.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/storage/v1/log.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/collection_checks.h"
#include "server/front/directory/meta_client.h"
#include "server/front/services/transactions/txn_hashes.h"

namespace rasputin::server {
namespace {

// Returns nullopt unless the result is a CommitResponse without `success`.
std::optional<uint64_t> FailedComparisonIn(const CallResult& result) {
  using Response = txn::v1::CommitResponse;
  if (result.code != absl::StatusCode::kOk) return std::nullopt;
  uint64_t failed = 0;
  for (kv::WireReader reader(result.body); reader.Next();) {
    if (reader.field() == Response::kSuccessFieldNumber && reader.number() != 0)
      return std::nullopt;
    if (reader.field() == Response::kFailedComparisonFieldNumber) failed = reader.number();
  }
  return failed;
}

// After these the client tries again, or knows that he cannot tell what has happened.
bool InvitesRepeat(const CallResult& result) {
  return result.code == absl::StatusCode::kUnknown || result.code == absl::StatusCode::kAborted ||
         result.code == absl::StatusCode::kUnavailable ||
         result.code == absl::StatusCode::kDeadlineExceeded;
}

// The collection does not exist, is being dropped, or is being created. So it has no rows.
bool HoldsNothing(const RangeAnswer& lookup) {
  return lookup.outcome() == range::Outcome::kNotFound ||
         lookup.outcome() == range::Outcome::kFailedPrecondition;
}

// The creation's own code would speak of the client's write: that its key is taken, for example.
CallResult RefuseWithoutRows(absl::string_view why) {
  return RefuseCall(absl::StatusCode::kUnavailable, rasputin::v1::ERROR_REASON_NOT_LEADER,
                    absl::StrCat("the collection ", kIdempotencyCollection,
                                 ", which keeps idempotency keys, could not be created (", why,
                                 "): try again; not executed"));
}

bool IsAppend(const storage::v1::TxnOperation& operation) {
  return operation.kind() == storage::v1::TxnOperation::KIND_APPEND;
}

uint64_t CountRecords(const storage::v1::TxnOperation& append) {
  uint64_t count = 0;
  for (api::FlatFields batches(append.value());
       batches.Find(storage::v1::LogAppendCommand::kAppendsFieldNumber);) {
    count += api::FindNumber(batches.bytes(), storage::v1::LogAppend::kCountFieldNumber);
  }
  return count;
}

// [T-116] Adds a collection to the row, with the keys by which a repeat finds its written ranges.
void ListWrittenKeys(const storage::v1::Transaction& transaction,
                     const TxnRequest::Collection& collection, IdempotencyRow* row) {
  const bool has_records =
      std::any_of(row->places.begin(), row->places.end(),
                  [&](const auto& place) { return place.collection() == collection.name; });
  for (const storage::v1::TxnOperation& operation : transaction.operations()) {
    if (!kv::Writes(operation) || IsAppend(operation) ||
        api::CollectionOf(operation.key()) != collection.id) {
      continue;
    }
    (has_records ? row->log_keys : row->keys)
        .push_back(api::FullKey(row->collections.size(), api::UserKeyOf(operation.key())));
  }
  row->collections.push_back(collection.name);
}

// `position` is that of the collection in the row. Of a collection of which an older row lists
// nothing, any key may have been written.
void AddWrittenKeys(const IdempotencyRow& row, const txn::v1::CommitResponse& answer,
                    size_t position, uint64_t collection,
                    std::vector<CollectionInterval>* written) {
  const size_t before = written->size();
  const auto add = [&](const std::string& key) {
    written->push_back({collection, key, key + '\0'});
  };
  for (const std::vector<std::string>* list : {&row.keys, &row.log_keys}) {
    for (const std::string& listed : *list) {
      if (absl::StartsWith(listed, api::KeyPrefix(position)))
        add(std::string(api::UserKeyOf(listed)));
    }
  }
  for (size_t i = 0; i < std::min(row.record_counts.size(), row.places.size()); ++i) {
    const txn::v1::LogAppended& place = answer.appended(static_cast<int>(i));
    if (place.collection() != row.collections[position]) continue;
    // No split divides a row [C-9], so a record stays in the range of its offset when it is packed.
    const std::string partition = kv::LogPartitionKey(place.stream(), place.partition());
    written->push_back({collection, kv::LogOffsetKey(partition, place.first_offset()),
                        kv::LogOffsetKey(partition, place.first_offset() + row.record_counts[i])});
    add(kv::LogHeadKey(partition));
  }
  if (written->size() == before) written->push_back({collection, "", ""});
}

CallResult RefuseReplaced() {
  return RefusePrecondition(
      "a commit with this idempotency_key has succeeded, but a collection that it wrote was "
      "dropped, recovered or restored since: read whether its writes are there, and if not, repeat "
      "it with "
      "another idempotency_key; not executed");
}

}  // namespace

KeyedCommit IdempotencyKeys::Describe(const OpenCall& call, const TxnRequest& request) const {
  const Caller* const caller = calls_->CallerOf(call.id);
  const storage::v1::Transaction& transaction = *request.transaction;
  KeyedCommit commit;
  commit.call = call.id;
  commit.deadline = call.deadline;
  // The user's mask would not do, because a restore of the permissions gives him another one.
  commit.row_key =
      IdempotencyRow::KeyOf(caller == nullptr ? "" : caller->user, request.idempotency_key);
  commit.digest = DigestOfOperations(request);
  commit.origin = request.id.has_value()
                      ? absl::StrCat(request.id->client_id, " ", request.id->sequence)
                      : absl::StrCat(self_.value(), " ", call.id, " ", now().wall_us);
  commit.comparisons = transaction.comparisons_size();
  commit.writes =
      !request.appends.empty() ||
      std::any_of(transaction.operations().begin(), transaction.operations().end(), kv::Writes);
  commit.only_asks = request.collections.empty();
  return commit;
}

Task<CallResult> IdempotencyKeys::AddSteps(const KeyedCommit* commit,
                                           const std::vector<txn::v1::LogAppended>* places,
                                           TxnRequest* request) {
  if (!commit->writes) co_return CallResult();
  const RefusalOr<type::v1::Collection> rows = co_await FindOrCreateCollection(commit);
  if (!rows.ok()) co_return rows.refusal;
  if (rows->type() != type::v1::COLLECTION_TYPE_KV)
    co_return RefuseOtherType(*rows, type::v1::COLLECTION_TYPE_KV);
  if (rows->over_quota()) co_return RefuseOverQuota(*rows);

  storage::v1::Transaction& transaction = *request->transaction;
  std::set<uint64_t> written;
  for (const storage::v1::TxnOperation& operation : transaction.operations()) {
    if (kv::Writes(operation)) written.insert(api::CollectionOf(operation.key()));
  }
  if (written.contains(rows->id())) {
    co_return RefuseInvalid(absl::InvalidArgumentError(
        absl::StrCat("a write to ", rows->name(), " takes no idempotency_key: leave it out")));
  }
  IdempotencyRow row{commit->digest, commit->origin, "", {}, *places};
  uint64_t newest = 0;
  for (const TxnRequest::Collection& collection : request->collections) {
    if (!written.contains(collection.id)) continue;
    ListWrittenKeys(transaction, collection, &row);
    newest = std::max(newest, collection.id);
  }
  for (const storage::v1::TxnOperation& operation : transaction.operations()) {
    if (IsAppend(operation)) row.record_counts.push_back(CountRecords(operation));
  }
  row.setting = SettingOf(rows->id(), newest);

  storage::v1::TxnComparison& absent = *transaction.add_comparisons();
  absent.set_key(api::FullKey(rows->id(), commit->row_key));
  absent.set_exists(false);
  storage::v1::TxnOperation& set = *transaction.add_operations();
  set.set_kind(storage::v1::TxnOperation::KIND_SET);
  set.set_key(absent.key());
  set.set_value(row.Encode());
  set.set_expires_after_ms(kIdempotencyKeyLifeMs);
  set.set_hidden(true);
  set.set_holds_answer(true);
  co_return CallResult();
}

// Any failure may be the work of the first execution: it has created the key that must be absent,
// or filled the quota, or its lease has ended since.
Task<CallResult> IdempotencyKeys::Review(const KeyedCommit* commit, CallResult result) {
  const std::optional<uint64_t> failed = FailedComparisonIn(result);
  if (commit->writes && result.code == absl::StatusCode::kOk && !failed.has_value())
    co_return result;
  RefusalOr<std::optional<std::string>> row = co_await ReadRow(commit);
  if (!row.ok()) co_return InvitesRepeat(result) ? result : row.refusal;
  if (row->has_value()) {
    CallResult first = co_await AnswerFromRow(commit, std::move(**row));
    // The row may be this call's own, so a refusal must not say that nothing was executed.
    const bool stays_unknown = result.code == absl::StatusCode::kUnknown &&
                               first.code != absl::StatusCode::kOk &&
                               first.code != absl::StatusCode::kAlreadyExists;
    co_return stays_unknown ? result : first;
  }
  if (failed != commit->comparisons) co_return result;
  co_return RefusePrecondition(
      "a commit with this idempotency_key has succeeded, but its answer has just expired: read "
      "what it wrote, since a further repeat would be executed again; not executed");
}

Task<RefusalOr<type::v1::Collection>> IdempotencyKeys::FindOrCreateCollection(
    const KeyedCommit* commit) {
  do {
    AnswerOr<type::v1::Collection> found =
        co_await meta_->FindCollection(kIdempotencyCollection, commit->deadline);
    if (found.ok()) co_return std::move(*found);
    if (!HoldsNothing(found)) co_return ToCallResult(found, *router_);
    if (is_creating_) {
      co_await created_.Wait(commit->deadline);
      continue;
    }
    is_creating_ = true;
    const absl::Cleanup wake = [this] {
      is_creating_ = false;
      created_.NotifyAll();
    };
    admin::v1::CreateCollectionRequest request;
    request.set_name(kIdempotencyCollection);
    request.set_type(type::v1::COLLECTION_TYPE_KV);
    const CallResult created = co_await inner_->Call(commit->call, Rpc::kCollectionCreateCollection,
                                                     request, commit->deadline);
    if (created.code != absl::StatusCode::kOk) co_return RefuseWithoutRows(created.message);
  } while (now().boot < commit->deadline);
  co_return RefuseWithoutRows("the deadline has passed");
}

Task<RefusalOr<std::optional<std::string>>> IdempotencyKeys::ReadRow(const KeyedCommit* commit) {
  using Value = std::optional<std::string>;
  const AnswerOr<type::v1::Collection> rows =
      co_await meta_->FindCollection(kIdempotencyCollection, commit->deadline);
  if (HoldsNothing(rows)) co_return Value();
  if (!rows.ok()) co_return ToCallResult(rows, *router_);
  kv::v1::GetRequest get;
  get.set_collection(kIdempotencyCollection);
  get.set_key(commit->row_key);
  const CallResult read = co_await inner_->Call(commit->call, Rpc::kKvGet, get, commit->deadline);
  if (read.code == absl::StatusCode::kNotFound) co_return Value();
  if (read.code != absl::StatusCode::kOk) co_return read;
  kv::v1::GetResponse response;
  CHECK(response.ParseFromString(std::string(read.body)));
  co_return response.found() ? Value(response.value()) : Value();
}

Task<CallResult> IdempotencyKeys::AnswerFromRow(const KeyedCommit* commit, std::string value) {
  txn::v1::CommitResponse answer;
  const std::optional<IdempotencyRow> row = IdempotencyRow::Decode(value, &answer);
  if (!row.has_value()) {
    co_return RefusePrecondition(
        absl::StrCat("the row of this idempotency_key in ", kIdempotencyCollection,
                     " was overwritten, or restored without its data: read whether the first "
                     "commit's writes are there; not executed"));
  }
  const RefusalOr<bool> ordered_by_time =
      co_await CheckCollections(&*row, &answer, commit->deadline);
  if (!ordered_by_time.ok()) co_return ordered_by_time.refusal;
  if (!commit->only_asks && row->digest != commit->digest) {
    co_return RefuseCall(
        absl::StatusCode::kAlreadyExists, rasputin::v1::ERROR_REASON_ALREADY_EXISTS,
        "a commit with this idempotency_key has succeeded within the last 24 hours, with other "
        "operations or in another order: if this is its repeat, treat it as done, and otherwise "
        "give each write a key of its own; not executed");
  }
  // Such a request names no key, so no permission has been checked.
  if (commit->only_asks) {
    answer.clear_results();
    answer.clear_appended();
  }
  answer.set_repeated(commit->only_asks || row->origin != commit->origin);
  if (*ordered_by_time) co_await order_->WhenPast(answer.version());
  co_return OkResult(answer);
}

// Ids only grow, and a restore creates the collection of the rows last. So a collection with a
// lower id than that was either there when the row was written, or restored together with it. A
// cached name could still stand for the collection that was replaced.
Task<RefusalOr<bool>> IdempotencyKeys::CheckCollections(const IdempotencyRow* row,
                                                        const txn::v1::CommitResponse* answer,
                                                        Instant deadline) {
  const AnswerOr<type::v1::Collection> rows =
      co_await meta_->ReadCollection(kIdempotencyCollection, deadline);
  if (!rows.ok()) co_return ToCallResult(rows, *router_);
  bool ordered_by_time = false;
  uint64_t newest = 0;
  std::vector<CollectionInterval> written;
  for (size_t i = 0; i < row->collections.size(); ++i) {
    const AnswerOr<type::v1::Collection> found =
        co_await meta_->ReadCollection(row->collections[i], deadline);
    if (HoldsNothing(found)) co_return RefuseReplaced();
    if (!found.ok()) co_return ToCallResult(found, *router_);
    newest = std::max(newest, found->id());
    ordered_by_time |= order_->AppliesTo(*found);
    AddWrittenKeys(*row, *answer, i, found->id(), &written);
  }
  if (newest > rows->id() && row->setting != SettingOf(rows->id(), newest))
    co_return RefuseReplaced();
  if (written.empty()) co_return ordered_by_time;
  // [T-40] A range that was recovered or made anew keeps its collection, but not all of its writes.
  const AnswerOr<RangeCloser::Result> closed =
      co_await closer_->Close(std::move(written), RangeCloser::Request(), deadline);
  if (!closed.ok()) co_return ToCallResult(closed, *router_);
  if (closed->start.cause != kv::HistoryStart::Cause::kNewCluster &&
      closed->start.Disowns(answer->version()))
    co_return RefuseReplaced();
  co_return ordered_by_time;
}

std::string IdempotencyKeys::SettingOf(uint64_t collection_of_rows, uint64_t newest) const {
  return absl::StrCat(store_->manifest().cluster_id(), " ", collection_of_rows, " ", newest);
}

}  // namespace rasputin::server
