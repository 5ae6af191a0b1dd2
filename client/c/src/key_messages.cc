// See key_messages.h.

#include "client/c/src/key_messages.h"

#include <string>

#include "client/c/src/views.h"

namespace rasputin::client::c {
namespace {

// `Options` is a rasputin_write_options or a rasputin_operation.
template <typename Options, typename Set>
void FillSet(rasputin_bytes key, rasputin_bytes value, const Options& options, Arguments* arguments,
             Set* set) {
  set->set_key(arguments->Key(key));
  set->set_value(arguments->Value(value));
  set->set_expires_after_ms(arguments->NotNegative(options.expires_after_ms, "the expiry"));
  set->set_lease_id(arguments->IfPresent(options.lease, "the lease"));
  set->set_keep_expiry(options.keep_expiry != 0);
}

template <typename Options, typename Cas>
void FillCas(rasputin_bytes key, rasputin_bytes value, const rasputin_condition& condition,
             const Options& options, Arguments* arguments, Cas* cas) {
  cas->set_key(arguments->Key(key));
  cas->set_value(arguments->Value(value));
  cas->set_expires_after_ms(arguments->NotNegative(options.expires_after_ms, "the expiry"));
  cas->set_keep_expiry(options.keep_expiry != 0);
  if (arguments->KindOf(condition) == RASPUTIN_IF_VALUE) {
    cas->set_expected_value(arguments->Value(condition.value));
  } else if (condition.kind == RASPUTIN_IF_VERSION) {
    cas->set_expected_version(arguments->NotZero(condition.version, "the expected version"));
  } else {
    arguments->Require(condition.kind == RASPUTIN_IF_ABSENT,
                       "a compare-and-set must expect a value, a version or an absent key");
    cas->set_expected_absent(true);
  }
}

template <typename Options>
std::string BareKey(rasputin_bytes key, const Options& options, Arguments* arguments) {
  arguments->Require(
      options.expires_after_ms == 0 && !IsPresent(options.lease) && options.keep_expiry == 0,
      "a get or a delete takes neither an expiry nor a lease");
  return arguments->Key(key);
}

void RefuseIgnoredFields(const rasputin_operation& operation, Arguments* arguments) {
  arguments->Options(&operation);
  arguments->Require(operation.kind == RASPUTIN_COMPARE_AND_SET ||
                         arguments->KindOf(operation.condition) == RASPUTIN_ALWAYS,
                     "only a compare-and-set takes a condition");
  arguments->Require(operation.value.size == 0 || operation.kind == RASPUTIN_SET ||
                         operation.kind == RASPUTIN_COMPARE_AND_SET,
                     "only a set and a compare-and-set take a value");
  arguments->Require(operation.amount == 0 || operation.kind == RASPUTIN_ADD,
                     "only an add takes an amount");
}

template <typename Response>
rasputin_result ResultWithValue(const Response& response, const std::string& value) {
  rasputin_result result{};
  result.success = true;
  result.found = response.found();
  result.version = response.version();
  result.value_omitted = response.value_omitted();
  if (result.found && !result.value_omitted) result.value = ViewOf(value);  // [L-9]
  return result;
}

}  // namespace

kv::v1::GetRequest GetRequestOf(rasputin_bytes key, const rasputin_get_options& options,
                                Arguments* arguments) {
  kv::v1::GetRequest request;
  if (options.collection != nullptr)
    request.set_collection(arguments->Collection(options.collection));
  request.set_key(arguments->Key(key));
  request.set_consistency(ConsistencyOf(options.read_index));
  request.set_at(options.at);
  request.set_staleness_max_ms(arguments->NotNegative(options.staleness_ms, "the staleness"));
  request.set_at_least_version(options.at_least_version);
  return request;
}

kv::v1::SetRequest SetRequestOf(rasputin_bytes key, rasputin_bytes value,
                                const rasputin_write_options& options, Arguments* arguments) {
  kv::v1::SetRequest request;
  if (options.collection != nullptr)
    request.set_collection(arguments->Collection(options.collection));
  FillSet(key, value, options, arguments, &request);
  request.set_durability(DurabilityOf(options.quorum));
  request.set_idempotency_key(arguments->IdempotencyKey(options.idempotency_key));
  return request;
}

kv::v1::CasRequest CasRequestOf(rasputin_bytes key, rasputin_bytes value,
                                const rasputin_condition& condition,
                                const rasputin_write_options& options, Arguments* arguments) {
  kv::v1::CasRequest request;
  request.set_collection(arguments->Collection(options.collection));
  FillCas(key, value, condition, options, arguments, &request);
  request.set_lease_id(arguments->IfPresent(options.lease, "the lease"));
  request.set_idempotency_key(arguments->IdempotencyKey(options.idempotency_key));
  return request;
}

kv::v1::DeleteRequest DeleteRequestOf(rasputin_bytes key, const rasputin_write_options& options,
                                      Arguments* arguments) {
  kv::v1::DeleteRequest request;
  request.set_collection(arguments->Collection(options.collection));
  request.set_key(BareKey(key, options, arguments));
  request.set_idempotency_key(arguments->IdempotencyKey(options.idempotency_key));
  return request;
}

kv::v1::AddOperation AddOperationOf(rasputin_bytes key, int64_t amount,
                                    const rasputin_write_options& options, Arguments* arguments) {
  arguments->Require(!IsPresent(options.lease), "an add takes no lease; set the key with it first");
  kv::v1::AddOperation add;
  add.set_key(arguments->Key(key));
  add.set_amount(amount);
  add.set_expires_after_ms(arguments->NotNegative(options.expires_after_ms, "the expiry"));
  return add;
}

kv::v1::AddOperation AddOperationOf(const rasputin_operation& operation, Arguments* arguments) {
  RefuseIgnoredFields(operation, arguments);
  rasputin_write_options options{};
  options.expires_after_ms = operation.expires_after_ms;
  options.lease = operation.lease;
  return AddOperationOf(operation.key, operation.amount, options, arguments);
}

kv::v1::BatchOperation BatchOperationOf(const rasputin_operation& operation, Arguments* arguments) {
  RefuseIgnoredFields(operation, arguments);
  arguments->Require(operation.kind != RASPUTIN_ADD, "a batch takes no add; use a commit");
  kv::v1::BatchOperation out;
  if (operation.kind == RASPUTIN_GET) {
    out.mutable_get()->set_key(BareKey(operation.key, operation, arguments));
  } else if (operation.kind == RASPUTIN_SET) {
    FillSet(operation.key, operation.value, operation, arguments, out.mutable_set());
  } else if (operation.kind == RASPUTIN_COMPARE_AND_SET) {
    arguments->Require(!IsPresent(operation.lease),
                       "a batch takes no lease; use single calls, a pipeline or a commit");
    FillCas(operation.key, operation.value, operation.condition, operation, arguments,
            out.mutable_cas());
  } else {
    arguments->Require(operation.kind == RASPUTIN_DELETE, "an operation has no known kind");
    out.mutable_delete_()->set_key(BareKey(operation.key, operation, arguments));
  }
  return out;
}

rasputin_result ResultOf(const kv::v1::GetResponse& response) {
  rasputin_result result = ResultWithValue(response, response.value());
  result.expires = response.expires();
  result.lease = response.lease_id();
  result.read_version = response.read_version();
  return result;
}

rasputin_result ResultOf(const kv::v1::SetResponse& response) {
  rasputin_result result{};
  result.success = true;
  result.version = response.version();
  result.early = response.early();
  return result;
}

rasputin_result ResultOf(const kv::v1::CasResponse& response) {
  rasputin_result result = ResultWithValue(response, response.value());
  result.success = response.success();
  return result;
}

rasputin_result ResultOf(const kv::v1::DeleteResponse& response) {
  rasputin_result result = ResultWithValue(response, response.previous_value());
  result.previous_version = response.previous_version();
  return result;
}

rasputin_result ResultOf(const kv::v1::BatchResult& result) {
  if (result.has_get()) return ResultOf(result.get());
  if (result.has_set()) return ResultOf(result.set());
  if (result.has_cas()) return ResultOf(result.cas());
  if (result.has_add()) {
    rasputin_result added{};
    added.success = true;
    added.version = result.add().version();
    added.sum = result.add().sum();
    return added;
  }
  return result.has_delete_() ? ResultOf(result.delete_()) : rasputin_result{};
}

}  // namespace rasputin::client::c
