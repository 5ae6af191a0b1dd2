// Implements rasputin/keys.h: single keys, batches and scans.
//
// The C++ client repeats the calls and fetches the pages.

#include <algorithm>
#include <memory>
#include <string>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "client/c/src/call.h"
#include "client/c/src/cursor.h"
#include "client/c/src/key_messages.h"
#include "client/c/src/views.h"

struct rasputin_scan : rasputin::client::c::Cursor<rasputin::kv::v1::ScanResponse, rasputin_entry> {
  using Cursor::Cursor;

  uint64_t version = 0;
};

namespace rasputin::client::c {
namespace {

using HeldResult = Held<rasputin_result, std::variant<kv::v1::GetResponse, kv::v1::SetResponse,
                                                      kv::v1::CasResponse, kv::v1::DeleteResponse>>;
using HeldBatch = Held<rasputin_batch_result, kv::v1::BatchResponse>;

template <typename Response>
rasputin_error* HandOverResult(const Call& call, Effect effect, absl::StatusOr<Response> response,
                               rasputin_result** result) {
  if (!response.ok() || result == nullptr) return call.End(response.status(), effect);
  auto* const held = new HeldResult(*std::move(response));
  *result = held;
  **result = ResultOf(std::get<Response>(held->message));
  return nullptr;
}

Effect EffectOf(const rasputin_operation& operation) {
  return operation.kind == RASPUTIN_GET ? Effect::kReads : Effect::kWrites;
}

kv::v1::ScanRequest ScanRequestOf(const rasputin_interval& keys,
                                  const rasputin_scan_options& options, Arguments* arguments) {
  kv::v1::ScanRequest request;
  request.set_collection(arguments->Collection(options.collection));
  std::tie(*request.mutable_start(), *request.mutable_end()) = arguments->Bounds(keys);
  request.set_limit(options.limit);
  request.set_page_rows_max(options.page_size);
  request.set_keys_only(options.keys_only);
  request.set_snapshot(options.snapshot);
  request.set_consistency(ConsistencyOf(options.read_index));
  request.set_at(options.at);
  request.set_staleness_max_ms(arguments->NotNegative(options.staleness_ms, "the staleness"));
  request.set_at_least_version(options.at_least_version);
  request.set_reverse(options.reverse != 0);
  request.set_each_page(options.each_page != 0);
  return request;
}

}  // namespace

extern "C" {

void rasputin_result_free(rasputin_result* result) noexcept { HeldResult::Free(result); }

rasputin_error* rasputin_get(rasputin_client* client, rasputin_bytes key,
                             const rasputin_get_options* options,
                             rasputin_result** result) noexcept {
  Call call(client, options);
  call.Out(result, "the place for the result");
  const kv::v1::GetRequest request = GetRequestOf(key, call.Options(options), &call);
  if (rasputin_error* error = call.Begin()) return error;
  return HandOverResult(call, Effect::kReads, call.keys().Get(request), result);
}

rasputin_error* rasputin_set(rasputin_client* client, rasputin_bytes key, rasputin_bytes value,
                             const rasputin_write_options* options,
                             rasputin_result** result) noexcept {
  Call call(client, options);
  call.Clear(result);
  kv::v1::SetRequest request = SetRequestOf(key, value, call.Options(options), &call);
  if (rasputin_error* error = call.Begin()) return error;
  return HandOverResult(call, Effect::kWrites, call.keys().Set(std::move(request)), result);
}

rasputin_error* rasputin_compare_and_set(rasputin_client* client, rasputin_bytes key,
                                         rasputin_bytes value, rasputin_condition condition,
                                         const rasputin_write_options* options,
                                         rasputin_result** result) noexcept {
  Call call(client, options);
  call.Out(result, "the place for the result");
  kv::v1::CasRequest request = CasRequestOf(key, value, condition, call.Options(options), &call);
  if (rasputin_error* error = call.Begin()) return error;
  return HandOverResult(call, Effect::kWrites, call.keys().Cas(std::move(request)), result);
}

rasputin_error* rasputin_delete(rasputin_client* client, rasputin_bytes key,
                                const rasputin_write_options* options,
                                rasputin_result** result) noexcept {
  Call call(client, options);
  call.Clear(result);
  kv::v1::DeleteRequest request = DeleteRequestOf(key, call.Options(options), &call);
  if (rasputin_error* error = call.Begin()) return error;
  return HandOverResult(call, Effect::kWrites, call.keys().Delete(std::move(request)), result);
}

rasputin_error* rasputin_add(rasputin_client* client, rasputin_bytes key, int64_t amount,
                             const rasputin_write_options* options, int64_t* sum) noexcept {
  Call call(client, options);
  call.Clear(sum);
  const rasputin_write_options& given = call.Options(options);
  const std::string collection = call.Collection(given.collection);
  kv::v1::AddOperation add = AddOperationOf(key, amount, given, &call);
  const std::string idempotency_key = call.IdempotencyKey(given.idempotency_key);
  if (rasputin_error* error = call.Begin()) return error;
  const auto done = call.keys().Add(std::move(add), collection, idempotency_key);
  if (done.ok() && sum != nullptr) *sum = done->sum();
  return call.End(done.status(), Effect::kWrites);
}

rasputin_error* rasputin_delete_interval(rasputin_client* client, rasputin_interval keys,
                                         const rasputin_write_options* options,
                                         uint64_t* count) noexcept {
  Call call(client, options);
  call.Clear(count);
  const rasputin_write_options& given = call.Options(options);
  call.Require(given.expires_after_ms == 0 && !IsPresent(given.lease) && given.keep_expiry == 0,
               "a delete takes neither an expiry nor a lease");
  call.Require(given.idempotency_key == nullptr,
               "the removal of an interval is not one write, so leave the idempotency key out");
  for (const rasputin_bytes& bound : {keys.prefix, keys.end}) {
    call.Require(
        bound.data == nullptr || bound.size != 0,
        "an empty prefix or end would not limit the deletion; fill it in, or leave it null");
  }
  txn::v1::Interval interval;
  interval.set_collection(call.Collection(given.collection));
  std::tie(*interval.mutable_start(), *interval.mutable_end()) = call.Bounds(keys);
  if (rasputin_error* error = call.Begin()) return error;
  const absl::StatusOr<uint64_t> deleted = call.keys().DeleteInterval(interval);
  if (deleted.ok() && count != nullptr) *count = *deleted;
  return call.End(deleted.status(), Effect::kWrites);
}

rasputin_error* rasputin_batch(rasputin_client* client, const rasputin_operation* operations,
                               size_t count, const rasputin_batch_options* options,
                               rasputin_batch_result** result) noexcept {
  Call call(client, options);
  call.Out(result, "the place for the result");
  const rasputin_batch_options& given = call.Options(options);
  kv::v1::BatchRequest request;
  request.set_collection(call.Collection(given.collection));
  request.set_consistency(ConsistencyOf(given.read_index));
  request.set_durability(DurabilityOf(given.quorum));
  Effect effect = Effect::kReads;
  for (const rasputin_operation& operation :
       call.Items(operations, count, "the batch", ClientLimits().batch_operations_max)) {
    call.Require(call.Collection(operation.collection).empty(),
                 "the collection of a batch belongs into its options");
    *request.add_operations() = BatchOperationOf(operation, &call);
    effect = std::max(effect, EffectOf(operation));
  }
  if (rasputin_error* error = call.Begin()) return error;
  absl::StatusOr<kv::v1::BatchResponse> response = call.keys().Batch(std::move(request));
  if (!response.ok()) return call.End(response.status(), effect);
  if (static_cast<size_t>(response->results_size()) != count) {
    return call.End(absl::InternalError("the node has not answered each operation"), effect);
  }
  auto* const held = new HeldBatch(*std::move(response));
  rasputin_result* const results =
      held->lists.Add(held->message.results(), &held->results, &held->count,
                      [](const kv::v1::BatchResult& one) { return ResultOf(one); });
  for (size_t i = 0; i < count; ++i) {
    const kv::v1::BatchResult& one = held->message.results(static_cast<int>(i));
    if (!one.has_error()) continue;
    results[i].error = held->lists.Keep(call.End(StatusOf(one.error()), EffectOf(operations[i])));
  }
  *result = held;
  return nullptr;
}

void rasputin_batch_result_free(rasputin_batch_result* result) noexcept { HeldBatch::Free(result); }

rasputin_error* rasputin_scan_open(rasputin_client* client, rasputin_interval keys,
                                   const rasputin_scan_options* options,
                                   rasputin_scan** scan) noexcept {
  auto cursor = std::make_unique<rasputin_scan>(client, options);
  Call& call = cursor->call;
  call.Out(scan, "the place for the scan");
  const kv::v1::ScanRequest request = ScanRequestOf(keys, call.Options(options), &call);
  if (rasputin_error* error = call.Begin()) return error;
  const auto unpack = [version = &cursor->version, keys_only = request.keys_only()](
                          const kv::v1::ScanResponse& page, Lists*,
                          std::vector<rasputin_entry>* entries) {
    *version = page.read_version();
    for (const kv::v1::KeyValue& row : page.rows()) {
      entries->push_back({ViewOf(row.key()),
                          keys_only ? rasputin_bytes{} : ViewOf(row.value()),
                          row.version(),
                          row.expires(),
                          row.lease_id(),
                          {}});
    }
  };
  cursor->Start(call.keys().OpenScan(request), unpack);
  *scan = cursor.release();
  return nullptr;
}

rasputin_error* rasputin_scan_next(rasputin_scan* scan, const rasputin_entry** entry) noexcept {
  return rasputin_scan::Next(scan, entry);
}

uint64_t rasputin_scan_version(const rasputin_scan* scan) noexcept {
  return scan == nullptr ? 0 : scan->version;
}

void rasputin_scan_free(rasputin_scan* scan) noexcept { FreeHandle(scan); }

rasputin_error* rasputin_count(rasputin_client* client, rasputin_interval keys,
                               const rasputin_scan_options* options, uint64_t* count) noexcept {
  Call call(client, options);
  call.Out(count, "the place for the count");
  kv::v1::ScanRequest request = ScanRequestOf(keys, call.Options(options), &call);
  if (rasputin_error* error = call.Begin()) return error;
  const absl::StatusOr<uint64_t> counted = call.keys().Count(std::move(request));
  if (counted.ok()) *count = *counted;
  return call.End(counted.status());
}

}  // extern "C"
}  // namespace rasputin::client::c
