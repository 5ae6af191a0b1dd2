// Implements rasputin/transactions.h: commits, interactive transactions and snapshots.
//
// The C++ client detects conflicts, and runs the function again.

#include <algorithm>
#include <chrono>
#include <forward_list>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "client/c/src/call.h"
#include "client/c/src/key_messages.h"
#include "client/c/src/log_positions.h"
#include "client/c/src/log_records.h"
#include "client/c/src/views.h"
#include "client/internal/position_watch.h"
#include "client/transaction.h"

// One run of a transaction's function.
struct rasputin_transaction {
  // Returns whether a write may be noted. Otherwise the run fails.
  bool Accepts(const rasputin::client::c::Arguments& arguments) {
    refusal.Update(arguments.status());
    return refusal.ok();
  }

  // Returns the error of a read, and keeps its status.
  rasputin_error* EndRead(const absl::Status& status) {
    if (!status.ok()) failed_read = status;
    return call.End(status);
  }

  const rasputin::client::c::Call& call;
  rasputin::client::Transaction& run;
  absl::Status refusal{};
  absl::Status failed_read{};
  rasputin::client::c::Effect effect = rasputin::client::c::Effect::kReads;
  // These hold what has been lent to the function.
  std::forward_list<std::string> values{};
  std::forward_list<rasputin::client::Transaction::Rows> rows{};
  rasputin::client::c::Lists lists{};
};

namespace rasputin::client::c {
namespace {

using HeldCommit = Held<rasputin_commit_result, txn::v1::CommitResponse>;

txn::v1::Comparison ComparisonOf(const char* collection, rasputin_bytes key,
                                 const rasputin_condition& condition, Arguments* arguments) {
  txn::v1::Comparison comparison;
  comparison.set_collection(arguments->Collection(collection));
  comparison.set_key(arguments->Key(key));
  if (arguments->KindOf(condition) == RASPUTIN_IF_VALUE) {
    comparison.set_value(arguments->Value(condition.value));
  } else if (condition.kind == RASPUTIN_IF_VERSION) {
    comparison.set_version(arguments->NotZero(condition.version, "the expected version"));
  } else if (condition.kind == RASPUTIN_IF_ABSENT) {
    comparison.set_absent(true);
  } else {
    arguments->Require(condition.kind == RASPUTIN_IF_PRESENT, "a comparison needs a condition");
    comparison.set_present(true);
  }
  return comparison;
}

txn::v1::Operation CommitOperationOf(const rasputin_operation& operation, Arguments* arguments,
                                     Effect* effect) {
  txn::v1::Operation out;
  out.set_collection(arguments->Collection(operation.collection));
  if (operation.kind != RASPUTIN_GET) *effect = Effect::kWrites;
  if (operation.kind == RASPUTIN_ADD) {
    *out.mutable_add() = AddOperationOf(operation, arguments);
    return out;
  }
  kv::v1::BatchOperation plain = BatchOperationOf(operation, arguments);
  arguments->Require(!plain.has_cas(), "a commit takes comparisons instead of a compare-and-set");
  if (plain.has_get()) out.mutable_get()->Swap(plain.mutable_get());
  if (plain.has_set()) out.mutable_set()->Swap(plain.mutable_set());
  if (plain.has_delete_()) out.mutable_delete_()->Swap(plain.mutable_delete_());
  return out;
}

txn::v1::LogAppend CommitAppendOf(const rasputin_commit_append* append, Arguments* arguments) {
  arguments->NotNull(append, "the append");
  const rasputin_commit_append& given = arguments->Options(append);
  auto out = RequestTo<txn::v1::LogAppend>(given.stream, arguments);
  arguments->Require(given.partition.value <= UINT32_MAX, "the partition must fit into 32 bits");
  if (IsPresent(given.partition)) out.set_partition(static_cast<uint32_t>(given.partition.value));
  for (const rasputin_record& record :
       arguments->Items(given.records, given.count, "the list of records")) {
    CopyRecord(record, arguments, out.add_records());
  }
  return out;
}

rasputin_appended ViewOfAppended(const txn::v1::LogAppended& in) {
  return {{in.collection().c_str(), ViewOf(in.stream())}, in.partition(), in.first_offset(), {}};
}

txn::v1::CommitRequest CommitRequestOf(const rasputin_commit_request& given, Arguments* arguments,
                                       Effect* effect) {
  txn::v1::CommitRequest request;
  for (const rasputin_comparison& one :
       arguments->Items(given.comparisons, given.comparison_count, "the list of comparisons")) {
    arguments->Options(&one);
    *request.add_comparisons() = ComparisonOf(one.collection, one.key, one.condition, arguments);
  }
  for (const rasputin_operation& one :
       arguments->Items(given.operations, given.operation_count, "the list of operations")) {
    *request.add_operations() = CommitOperationOf(one, arguments, effect);
  }
  for (const rasputin_operation& one :
       arguments->Items(given.otherwise, given.otherwise_count, "the list `otherwise`")) {
    *request.add_otherwise() = CommitOperationOf(one, arguments, effect);
  }
  for (const rasputin_log_position& one :
       arguments->Items(given.positions, given.position_count, "the list of positions")) {
    *request.add_positions() = PositionOf<txn::v1::LogPosition>(&one, arguments);
    *effect = Effect::kWrites;
  }
  for (const rasputin_commit_append& one :
       arguments->Items(given.appends, given.append_count, "the list of appends")) {
    *request.add_appends() = CommitAppendOf(&one, arguments);
    *effect = Effect::kWrites;
  }
  request.set_idempotency_key(arguments->IdempotencyKey(given.idempotency_key));
  return request;
}

// A commit that is refused for any reason has got its positions all the same [L-16].
void NotePositionsAsGiven(const rasputin_log_position* positions, size_t count) {
  Arguments arguments;
  for (const rasputin_log_position& one : arguments.Items(positions, count, "")) {
    PositionWatch::NoteGiven(PositionOf<txn::v1::LogPosition>(&one, &arguments));
  }
}

// Tells members of an error that RunTransaction does not see, and returns it [L-16].
rasputin_error* NoteFailure(std::chrono::steady_clock::time_point began, rasputin_error* error) {
  const auto code = error->cancelled ? absl::StatusCode::kDeadlineExceeded
                                     : static_cast<absl::StatusCode>(error->code);
  PositionWatch::NoteFailedTransaction(began, absl::Status(code, ""));
  return error;
}

const rasputin_write_options& OptionsOfWrite(const rasputin_write_options* options,
                                             Arguments* arguments) {
  const rasputin_write_options& given = arguments->Options(options);
  arguments->NoCall(given.call);
  arguments->Require(given.idempotency_key == nullptr,
                     "give the idempotency key to the transaction, not to its writes");
  return given;
}

template <typename Scan>
rasputin_error* ScanInRun(Scan scan, rasputin_transaction* transaction, const char* collection,
                          const rasputin_interval& keys, size_t limit, const rasputin_pair** rows,
                          size_t* count) {
  Arguments arguments;
  arguments.NotNull(transaction, "the transaction");
  arguments.Out(rows, "the place for the rows");
  arguments.Out(count, "the place for the count");
  const std::string name = arguments.Collection(collection);
  const auto [start, end] = arguments.Bounds(keys);
  if (!arguments.status().ok()) return NewError(arguments.status());
  auto found = (transaction->run.*scan)(start, end, limit, name);
  if (!found.ok()) return transaction->EndRead(found.status());
  Transaction::Rows& kept = transaction->rows.emplace_front();
  transaction->lists.Add(*found, rows, count, [](const auto& row) {
    return rasputin_pair{ViewOf(row.first), ViewOf(row.second)};
  });
  kept.merge(*found);  // The rows keep their addresses.
  return nullptr;
}

}  // namespace

extern "C" {

rasputin_error* rasputin_commit(rasputin_client* client, const rasputin_commit_request* request,
                                const rasputin_call_options* options,
                                rasputin_commit_result** result) noexcept {
  Call call(client, options);
  call.Out(result, "the place for the result");
  call.NotNull(request, "the request");
  Effect effect = Effect::kReads;
  if (request != nullptr) NotePositionsAsGiven(request->positions, request->position_count);
  txn::v1::CommitRequest commit = CommitRequestOf(call.Options(request), &call, &effect);
  if (rasputin_error* error = call.Begin()) return error;
  absl::StatusOr<txn::v1::CommitResponse> response = call.keys().Commit(std::move(commit));
  if (!response.ok()) return call.End(response.status(), effect);
  auto* const held = new HeldCommit(*std::move(response));
  held->success = held->message.success();
  held->failed_comparison = held->message.failed_comparison();
  held->version = held->message.version();
  held->repeated = held->message.repeated();
  held->lists.Add(held->message.results(), &held->results, &held->count,
                  [](const kv::v1::BatchResult& one) { return ResultOf(one); });
  held->lists.Add(held->message.appended(), &held->appended, &held->appended_count, ViewOfAppended);
  *result = held;
  return nullptr;
}

void rasputin_commit_result_free(rasputin_commit_result* result) noexcept {
  HeldCommit::Free(result);
}

rasputin_error* rasputin_transact(rasputin_client* client, rasputin_transaction_function function,
                                  void* context, const rasputin_call_options* options,
                                  uint64_t* version) noexcept {
  rasputin_transact_options all{};
  if (options != nullptr) all.call = *options;
  return rasputin_transact_with(client, function, context, &all, version);
}

rasputin_error* rasputin_transact_with(rasputin_client* client,
                                       rasputin_transaction_function function, void* context,
                                       const rasputin_transact_options* options,
                                       uint64_t* version) noexcept {
  Call call(client, options);
  call.Clear(version);
  call.Require(function != nullptr, "the function must not be null");
  const rasputin_transact_options& given = call.Options(options);
  TransactionOptions wanted;
  wanted.idempotency_key = call.IdempotencyKey(given.idempotency_key);
  wanted.read_only = given.read_only;
  for (const char* name :
       call.Items(given.collections, given.collection_count, "the list of collections")) {
    wanted.collections.push_back(call.Collection(name));
  }
  wanted.needs_version = version != nullptr;
  const auto began = std::chrono::steady_clock::now();
  if (rasputin_error* error = call.Begin()) return NoteFailure(began, error);
  wanted.timeout = call.named_timeout();
  Client keys = call.keys();
  CallbackError failure;
  Effect effect = Effect::kReads;
  absl::Status failed_read;
  const auto body = [&](Transaction* run) {
    rasputin_transaction transaction{call, *run};
    absl::Status status = failure.Keep(function(context, &transaction));
    status.Update(transaction.refusal);
    failed_read = transaction.failed_read;
    effect = status.ok() ? transaction.effect : Effect::kReads;
    return status;
  };
  const absl::StatusOr<uint64_t> committed = RunTransaction(&keys, wanted, body);
  if (rasputin_error* error = failure.ReleaseFor(committed.status())) {
    // The C++ wrapper hides the code of its function's error, so the read itself is judged too.
    PositionWatch::NoteFailedTransaction(began, failed_read);
    return NoteFailure(began, error);
  }
  if (committed.ok() && version != nullptr) *version = *committed;
  return call.End(committed.status(), effect);
}

rasputin_error* rasputin_transaction_get(rasputin_transaction* transaction, const char* collection,
                                         rasputin_bytes key, rasputin_bytes* value) noexcept {
  Arguments arguments;
  arguments.NotNull(transaction, "the transaction");
  arguments.Out(value, "the place for the value");
  const std::string name = arguments.Collection(collection);
  const std::string wanted = arguments.Key(key);
  if (!arguments.status().ok()) return NewError(arguments.status());
  absl::StatusOr<std::optional<std::string>> found = transaction->run.Get(wanted, name);
  if (!found.ok() || !found->has_value()) return transaction->EndRead(found.status());
  *value = ViewOf(transaction->values.emplace_front(std::move(**found)));
  return nullptr;
}

rasputin_error* rasputin_transaction_get_many(rasputin_transaction* transaction,
                                              const char* collection, const rasputin_bytes* keys,
                                              size_t count, rasputin_bytes* values) noexcept {
  Arguments arguments;
  arguments.NotNull(transaction, "the transaction");
  if (count != 0) arguments.NotNull(values, "the place for the values");
  const std::string name = arguments.Collection(collection);
  std::vector<std::string> wanted;
  for (const rasputin_bytes& key : arguments.Items(keys, count, "the list of keys")) {
    wanted.push_back(arguments.Key(key));
  }
  if (!arguments.status().ok()) return NewError(arguments.status());
  std::fill_n(values, count, rasputin_bytes{});
  auto found = transaction->run.GetMany(wanted, name);
  if (!found.ok()) return transaction->EndRead(found.status());
  for (size_t i = 0; i < count; ++i) {
    std::optional<std::string>& value = (*found)[i];
    if (value.has_value()) values[i] = ViewOf(transaction->values.emplace_front(*std::move(value)));
  }
  return nullptr;
}

rasputin_error* rasputin_transaction_scan(rasputin_transaction* transaction, const char* collection,
                                          rasputin_interval keys, size_t limit,
                                          const rasputin_pair** rows, size_t* count) noexcept {
  return ScanInRun(&Transaction::Scan, transaction, collection, keys, limit, rows, count);
}

rasputin_error* rasputin_transaction_scan_reverse(rasputin_transaction* transaction,
                                                  const char* collection, rasputin_interval keys,
                                                  size_t limit, const rasputin_pair** rows,
                                                  size_t* count) noexcept {
  return ScanInRun(&Transaction::ScanReverse, transaction, collection, keys, limit, rows, count);
}

void rasputin_transaction_set(rasputin_transaction* transaction, rasputin_bytes key,
                              rasputin_bytes value,
                              const rasputin_write_options* options) noexcept {
  Arguments arguments;
  const rasputin_write_options& given = OptionsOfWrite(options, &arguments);
  kv::v1::SetRequest request = SetRequestOf(key, value, given, &arguments);
  if (transaction == nullptr || !transaction->Accepts(arguments)) return;
  kv::v1::SetOperation set;
  set.mutable_key()->swap(*request.mutable_key());
  set.mutable_value()->swap(*request.mutable_value());
  set.set_expires_after_ms(request.expires_after_ms());
  set.set_lease_id(request.lease_id());
  set.set_keep_expiry(request.keep_expiry());
  transaction->run.Set(std::move(set), request.collection());
  transaction->effect = Effect::kWrites;
}

void rasputin_transaction_delete(rasputin_transaction* transaction, const char* collection,
                                 rasputin_bytes key) noexcept {
  Arguments arguments;
  const std::string name = arguments.Collection(collection);
  const std::string removed = arguments.Key(key);
  if (transaction == nullptr || !transaction->Accepts(arguments)) return;
  transaction->run.Delete(removed, name);
  transaction->effect = Effect::kWrites;
}

void rasputin_transaction_add(rasputin_transaction* transaction, rasputin_bytes key, int64_t amount,
                              const rasputin_write_options* options) noexcept {
  Arguments arguments;
  const rasputin_write_options& given = OptionsOfWrite(options, &arguments);
  const std::string name = arguments.Collection(given.collection);
  kv::v1::AddOperation add = AddOperationOf(key, amount, given, &arguments);
  if (transaction == nullptr || !transaction->Accepts(arguments)) return;
  transaction->run.Add(std::move(add), name);
  transaction->effect = Effect::kWrites;
}

void rasputin_transaction_append(rasputin_transaction* transaction,
                                 const rasputin_commit_append* append) noexcept {
  Arguments arguments;
  txn::v1::LogAppend wanted = CommitAppendOf(append, &arguments);
  if (transaction == nullptr || !transaction->Accepts(arguments)) return;
  transaction->run.Append(std::move(wanted));
  transaction->effect = Effect::kWrites;
}

void rasputin_transaction_require(rasputin_transaction* transaction, const char* collection,
                                  rasputin_bytes key, rasputin_condition condition) noexcept {
  Arguments arguments;
  txn::v1::Comparison comparison = ComparisonOf(collection, key, condition, &arguments);
  if (transaction == nullptr || !transaction->Accepts(arguments)) return;
  transaction->run.Require(std::move(comparison));
}

void rasputin_transaction_set_position(rasputin_transaction* transaction,
                                       const rasputin_log_position* position) noexcept {
  Arguments arguments;
  auto wanted = PositionOf<txn::v1::LogPosition>(position, &arguments);
  PositionWatch::NoteGiven(wanted);
  if (transaction == nullptr || !transaction->Accepts(arguments)) return;
  transaction->run.SetPosition(std::move(wanted));
  transaction->effect = Effect::kWrites;
}

rasputin_error* rasputin_snapshot(rasputin_client* client, const rasputin_span* spans, size_t count,
                                  const rasputin_snapshot_options* options,
                                  uint64_t* version) noexcept {
  Call call(client, options);
  const rasputin_snapshot_options given = call.Options(options);  // `version` may point to `at`.
  call.Out(version, "the place for the version");
  txn::v1::SnapshotRequest request;
  request.set_at(given.at);
  request.set_hold_ms(call.NotNegative(given.hold_ms, "the hold"));
  for (const rasputin_span& span : call.Items(spans, count, "the list of spans")) {
    txn::v1::Interval* const interval = request.add_intervals();
    interval->set_collection(call.Collection(span.collection));
    std::tie(*interval->mutable_start(), *interval->mutable_end()) = call.Bounds(span.keys);
  }
  if (rasputin_error* error = call.Begin()) return error;
  const absl::StatusOr<txn::v1::SnapshotResponse> response = call.keys().Snapshot(request);
  if (response.ok()) *version = response->version();
  return call.End(response.status());
}

}  // extern "C"
}  // namespace rasputin::client::c
