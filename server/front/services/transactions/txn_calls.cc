// See txn_calls.h.

#include "server/front/services/transactions/txn_calls.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "api/route/full_key.h"
#include "kv/format/waiter_key.h"
#include "kv/format/wire.h"
#include "kv/txn/answer.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "server/front/calls/collection_checks.h"
#include "server/front/calls/conflict_key.h"
#include "server/front/client_leases/lease_attachment.h"
#include "server/front/directory/meta_client.h"
#include "server/front/services/leases/client_lease_calls.h"
#include "server/front/services/transactions/idempotency_keys.h"
#include "server/front/services/transactions/ticket_calls.h"
#include "server/front/services/transactions/txn_appends.h"
#include "server/front/services/transactions/txn_hashes.h"
#include "server/front/transactions/log_positions.h"
#include "server/front/transactions/plan.h"

namespace rasputin::server {
namespace {

uint64_t NumberInResponse(const absl::Cord& response, uint32_t field) {
  for (kv::WireReader reader(response); reader.Next();) {
    if (reader.field() == field) return reader.number();
  }
  return 0;
}

uint64_t VersionIn(const absl::Cord& response) {
  return NumberInResponse(response, txn::v1::CommitResponse::kVersionFieldNumber);
}

// `write` is a SetRequest or a CasRequest, whose condition is left out.
template <typename Write>
txn::v1::CommitRequest CommitOfWrite(const Write& write, bool keep_expiry) {
  txn::v1::CommitRequest commit;
  if (write.has_request_id()) *commit.mutable_request_id() = write.request_id();
  commit.add_operations()->set_collection(write.collection());
  kv::v1::SetOperation* set = commit.mutable_operations(0)->mutable_set();
  set->set_key(write.key());
  set->set_value(write.value());
  set->set_expires_after_ms(write.expires_after_ms());
  set->set_lease_id(write.lease_id());
  set->set_keep_expiry(keep_expiry);
  return commit;
}

// The key need not be UTF-8, which protobuf would demand.
std::string EncodeCommit(const txn::v1::CommitRequest& commit, const CommitFields& more) {
  std::string encoded = commit.SerializeAsString();
  kv::AppendBytesField(txn::v1::CommitRequest::kIdempotencyKeyFieldNumber, more.idempotency_key,
                       &encoded);
  return encoded;
}

// These three convert an encoded request to a CommitRequest. They return false if it is malformed.
bool RewriteSetAsCommit(const CommitFields& more, absl::Cord* request) {
  kv::v1::SetRequest set;
  if (!set.ParseFromString(std::string(*request))) return false;
  *request = EncodeCommit(CommitOfWrite(set, more.keep_expiry), more);
  return true;
}

bool RewriteDeleteAsCommit(const CommitFields& more, absl::Cord* request) {
  kv::v1::DeleteRequest remove;
  if (!remove.ParseFromString(std::string(*request))) return false;
  txn::v1::CommitRequest commit;
  if (remove.has_request_id()) *commit.mutable_request_id() = remove.request_id();
  commit.add_operations()->set_collection(remove.collection());
  commit.mutable_operations(0)->mutable_delete_()->set_key(remove.key());
  *request = EncodeCommit(commit, more);
  return true;
}

bool RewriteCasAsCommit(const CommitFields& more, absl::Cord* request, std::string* new_value) {
  kv::v1::CasRequest cas;
  if (!cas.ParseFromString(std::string(*request))) return false;
  txn::v1::CommitRequest commit = CommitOfWrite(cas, more.keep_expiry);
  txn::v1::Comparison* condition = commit.add_comparisons();
  condition->set_collection(cas.collection());
  condition->set_key(cas.key());
  if (cas.has_expected_value()) condition->set_value(cas.expected_value());
  if (cas.has_expected_version()) condition->set_version(cas.expected_version());
  if (cas.has_expected_absent()) condition->set_absent(true);
  commit.add_otherwise()->set_collection(cas.collection());
  commit.mutable_otherwise(0)->mutable_get()->set_key(cas.key());
  *request = EncodeCommit(commit, more);
  *new_value = std::move(*cas.mutable_value());
  return true;
}

// A result can only be missing if the client has used its request id for another call.
std::string CasResponseOf(const absl::Cord& committed, const std::string& new_value) {
  txn::v1::CommitResponse commit;
  kv::v1::CasResponse response;
  if (commit.ParseFromString(std::string(committed)) && commit.success()) {
    response.set_success(true);
    response.set_found(true);
    response.set_version(commit.version());
    response.set_value(new_value);
  } else if (!commit.results().empty()) {
    const kv::v1::GetResponse& row = commit.results(0).get();
    response.set_found(row.found());
    response.set_version(row.version());
    response.set_value(row.value());
    response.set_value_omitted(row.value_omitted());
  }
  return response.SerializeAsString();
}

// The lists differ in length only if the client has used its request id for another call.
void NameAppended(const std::vector<txn::v1::LogAppended>& places, absl::Cord* encoded) {
  txn::v1::CommitResponse response;
  if (places.empty() || !response.ParseFromString(std::string(*encoded))) return;
  if (static_cast<size_t>(response.appended_size()) != places.size()) return;
  for (int i = 0; i < response.appended_size(); ++i)
    response.mutable_appended(i)->MergeFrom(places[i]);
  *encoded = response.SerializeAsString();
}

// [T-29] Scans leave the waiters of locks out, so the comparisons of their intervals do too.
void LeaveWaitersOut(storage::v1::Transaction* transaction) {
  for (storage::v1::TxnComparison& one : *transaction->mutable_comparisons()) {
    if (!one.has_interval()) continue;
    one.mutable_interval()->set_without_waiters(!kv::IsQueue(one.key(), one.interval().end()));
  }
}

// See TxnRequest::comparison_numbers.
void RenumberFailedComparison(const std::vector<uint32_t>& numbers, absl::Cord* encoded) {
  txn::v1::CommitResponse response;
  if (numbers.empty() || !response.ParseFromString(std::string(*encoded))) return;
  if (response.failed_comparison() >= numbers.size()) return;
  response.set_failed_comparison(numbers[response.failed_comparison()]);
  *encoded = response.SerializeAsString();
}

// Returns the comparison that has failed, or null.
const storage::v1::TxnComparison* FailedIn(const storage::v1::Transaction& transaction,
                                           const absl::Cord& response) {
  using Response = txn::v1::CommitResponse;
  if (NumberInResponse(response, Response::kSuccessFieldNumber) != 0) return nullptr;
  const uint64_t failed = NumberInResponse(response, Response::kFailedComparisonFieldNumber);
  if (failed >= static_cast<uint64_t>(transaction.comparisons_size())) return nullptr;
  return &transaction.comparisons(static_cast<int>(failed));
}

// `end` is the position behind the comparisons that the parser has added for `keep_expiry`.
bool LacksKeptKey(const TxnRequest& request, int end, const RangeAnswer& answer) {
  using Response = txn::v1::CommitResponse;
  if (end == request.given_comparisons || !answer.ok()) return false;
  const absl::Cord& response = answer.response.body;
  const uint64_t failed = NumberInResponse(response, Response::kFailedComparisonFieldNumber);
  return NumberInResponse(response, Response::kSuccessFieldNumber) == 0 &&
         failed >= static_cast<uint64_t>(request.given_comparisons) &&
         failed < static_cast<uint64_t>(end);
}

// Keeps the client's comparisons, and the gets that answer their failure.
std::shared_ptr<storage::v1::Transaction> GivenComparisonsOf(const TxnRequest& request) {
  auto check = std::make_shared<storage::v1::Transaction>();
  for (int i = 0; i < request.given_comparisons; ++i)
    *check->add_comparisons() = request.transaction->comparisons(i);
  *check->mutable_otherwise() = request.transaction->otherwise();
  return check;
}

CallResult RefuseWithoutKeptKey() {
  return RefusePrecondition(
      "the key of a set with keep_expiry does not exist or has expired, so it has no expiry to "
      "keep, and nothing was written: also give the time to live of a new key, or set it without "
      "keep_expiry");
}

const TxnRequest::Collection* CollectionOfKey(const TxnRequest& request, const std::string& key) {
  for (const TxnRequest::Collection& collection : request.collections) {
    if (collection.id == api::CollectionOf(key)) return &collection;
  }
  return nullptr;
}

// The rows of positions and of idempotency keys are not the client's keys.
std::optional<rasputin::v1::ConflictKey> OwnConflictAt(const TxnRequest& request,
                                                       const storage::v1::TxnComparison& place) {
  const TxnRequest::Collection* collection = CollectionOfKey(request, place.key());
  if (collection == nullptr || !collection->has_keys) return std::nullopt;
  return ConflictAt(collection->name, place);
}

// Turns an answer into the result of the call, with the client's key that was in the way [L-46].
CallResult ResultOfCommit(const TxnRequest& request, const RangeAnswer& answer,
                          const api::Router& router) {
  const storage::v1::Transaction& transaction = *request.transaction;
  const absl::Cord& body = answer.response.body;
  if (answer.outcome() == range::Outcome::kLocked) {
    const auto place = FindBlockedPlace(transaction, request.given_comparisons, body);
    if (place.has_value()) return ToCallResult(answer, router, OwnConflictAt(request, *place));
  }
  CallResult result = ToCallResult(answer, router);
  const storage::v1::TxnComparison* failed = answer.ok() ? FailedIn(transaction, body) : nullptr;
  if (failed == nullptr || failed->has_unchanged() ||
      NumberInResponse(body, txn::v1::CommitResponse::kFailedComparisonFieldNumber) >=
          static_cast<uint64_t>(request.given_comparisons)) {
    return result;
  }
  if (auto conflict = OwnConflictAt(request, *failed)) {
    txn::v1::CommitResponse more;
    *more.mutable_conflict() = *std::move(conflict);
    result.body.Append(more.SerializeAsString());
  }
  return result;
}

// [T-96] Adds what the next read of an interactive transaction needs.
void DescribeReads(const TxnRequest& request, const InteractiveReads& interactive,
                   absl::Cord* response) {
  txn::v1::CommitResponse more;
  more.set_read_version(interactive.read_version != 0 ? interactive.read_version
                                                      : VersionIn(*response));
  for (const storage::v1::TxnComparison& summed : interactive.summary) {
    txn::v1::Comparison* named = more.add_summary();
    named->set_collection(CollectionOfKey(request, summed.key())->name);
    named->set_key(std::string(api::UserKeyOf(summed.key())));
    named->set_unchanged(summed.unchanged().SerializeAsString());
  }
  response->Append(more.SerializeAsString());
}

bool Fits(const type::v1::Collection& collection, const TxnRequest::Collection& use) {
  if (use.has_keys) return collection.type() == type::v1::COLLECTION_TYPE_KV;
  return !use.highest_partition.has_value() ||
         *use.highest_partition < collection.options().partitions();
}

std::optional<CallResult> RefusalOfUse(const type::v1::Collection& collection,
                                       const TxnRequest::Collection& use) {
  if (use.highest_partition.has_value()) {
    if (collection.type() != type::v1::COLLECTION_TYPE_LOG)
      return RefuseOtherType(collection, type::v1::COLLECTION_TYPE_LOG);
    const absl::Status exists =
        CheckPartition(*use.highest_partition, collection.options().partitions());
    if (!exists.ok()) return RefuseInvalid(exists);
  }
  if (use.has_keys && collection.type() != type::v1::COLLECTION_TYPE_KV)
    return RefuseOtherType(collection, type::v1::COLLECTION_TYPE_KV);
  if (collection.over_quota() && use.grows) return RefuseOverQuota(collection);
  return std::nullopt;
}

}  // namespace

Task<CallResult> TxnCalls::Commit(OpenCall call) {
  TxnRequest request;
  const absl::Status parsed = ParseTxnRequest(call.request, options_->limits, &request);
  if (!parsed.ok()) co_return RefuseInvalid(parsed);
  call.request.Clear();
  if (request.id.has_value()) calls_->MaskClientId(call.id, &*request.id);
  if (request.idempotency_key.empty())
    co_return co_await CarryOut(std::move(call), &request, nullptr);
  KeyedCommit keyed = keys_->Describe(call, request);
  CallResult result = co_await CarryOut(std::move(call), &request, &keyed);
  // [T-109] Reading the row would add to the overload, and the client is told to try again anyway.
  if (keyed.was_turned_away) co_return result;
  co_return co_await keys_->Review(&keyed, std::move(result));
}

Task<CallResult> TxnCalls::CarryOut(OpenCall call, TxnRequest* parsed, KeyedCommit* keyed) {
  TxnRequest& request = *parsed;
  const storage::v1::TxnTurn ticket = tickets_->Receive(request.ticket);
  // A read keeps the ticket unless it ends the client's attempt.
  bool ends_ticket = !request.within_run;
  absl::Cleanup end_ticket = [&] {
    if (ends_ticket) tickets_->End(ticket);
  };

  if (request.id.has_value()) request.transaction->set_fingerprint(FingerprintOfCommit(request));
  const RefusalOr<bool> ordered_by_time = co_await FindCollections(&request, call.deadline);
  if (!ordered_by_time.ok()) co_return ordered_by_time.refusal;
  storage::v1::Transaction* const transaction = request.transaction.get();
  const int parsed_comparisons = transaction->comparisons_size();
  LeaveWaitersOut(transaction);
  const auto appended = PlaceAppends(options_->logs.pack_bytes, &request);
  if (!appended.ok()) co_return RefuseInvalid(appended.status());
  if (keyed != nullptr) {
    CallResult added = co_await keys_->AddSteps(keyed, &*appended, &request);
    if (added.code != absl::StatusCode::kOk) co_return added;
  }
  if (NamesClientLeases(*transaction)) {
    const AttachAnswer attached =
        co_await AttachKeys(leases_, calls_->CallerOf(call.id), transaction, call.deadline);
    if (attached.is_foreign) co_return RefuseForeignLease();
    if (!attached.ok()) co_return ToCallResult(attached, *router_);
  }

  if (ticket.reserves()) transaction->set_turn(ticket.number());
  CommitCall commit{request.transaction, request.id, call.deadline, ticket.number() != 0};
  InteractiveReads interactive;
  interactive.wants_summary =
      request.has_summary || transaction->comparisons_size() + request.interval_rows >=
                                 options_->transactions.summary_reads_min;
  if (request.within_run) commit.interactive = &interactive;
  bool was_turned_away = false;
  commit.was_turned_away = &was_turned_away;
  RangeAnswer answer = co_await coordinator_->Commit(std::move(commit));
  if (was_turned_away) PaceRefusal(call);
  if (keyed != nullptr) keyed->was_turned_away = was_turned_away;
  if (LacksKeptKey(request, parsed_comparisons, answer)) {
    if (request.given_comparisons == 0) co_return RefuseWithoutKeptKey();
    // The ranges name any comparison that fails. One of the client's goes first, because the next
    // attempt of the client may not set this key at all.
    CommitCall check{GivenComparisonsOf(request), std::nullopt, call.deadline,
                     ticket.number() != 0};
    answer = co_await coordinator_->Commit(std::move(check));
    if (answer.ok() && FailedIn(*transaction, answer.response.body) == nullptr)
      co_return RefuseWithoutKeptKey();
  }
  CallResult result = ResultOfCommit(request, answer, *router_);
  if (!answer.ok()) co_return result;
  const storage::v1::TxnComparison* failed = FailedIn(*transaction, result.body);
  if (failed == nullptr && request.within_run) DescribeReads(request, interactive, &result.body);
  if (failed != nullptr && !failed->has_unchanged()) {
    ends_ticket = true;
    OfferQueue(request, *failed, ticket, &result.body);
  }
  std::move(end_ticket).Invoke();
  NameAppended(*appended, &result.body);
  RenumberFailedComparison(request.comparison_numbers, &result.body);
  if (*ordered_by_time)
    co_await order_->WhenPast(std::max(VersionIn(answer.response.body), interactive.highest_floor));
  co_return result;
}

// Reading and refusing a call costs half as much as a commit. A client that replaced each refused
// call at once would take the whole processor, whereas a call that waits holds one of its streams.
void TxnCalls::PaceRefusal(const OpenCall& call) {
  constexpr Duration kInterval = std::chrono::milliseconds(10);
  constexpr int kBurst = 256;
  constexpr Duration kDelayMax = std::chrono::seconds(10);
  constexpr Duration kReserve = std::chrono::milliseconds(200);
  const Instant latest = std::clamp(call.deadline - kReserve, now().boot, now().boot + kDelayMax);
  next_refusal_ = std::max(next_refusal_, now().boot - kBurst * kInterval);
  const Instant at = std::min(next_refusal_, latest);
  if (next_refusal_ <= latest) next_refusal_ += kInterval;
  if (at > now().boot && calls_->held_back() < options_->transactions.transactions_max)
    calls_->HoldResultBack(call.id, at);
}

Task<CallResult> TxnCalls::Set(OpenCall call, CommitFields more) {
  if (!RewriteSetAsCommit(more, &call.request))
    co_return RefuseInvalid(absl::InvalidArgumentError("the request is not an encoded SetRequest"));
  CallResult result = co_await Commit(std::move(call));
  if (result.code != absl::StatusCode::kOk) co_return result;
  kv::v1::SetResponse response;
  response.set_version(VersionIn(result.body));
  result.body = response.SerializeAsString();
  co_return result;
}

Task<CallResult> TxnCalls::Delete(OpenCall call, CommitFields more) {
  if (!RewriteDeleteAsCommit(more, &call.request)) {
    co_return RefuseInvalid(
        absl::InvalidArgumentError("the request is not an encoded DeleteRequest"));
  }
  CallResult result = co_await Commit(std::move(call));
  txn::v1::CommitResponse commit;
  if (commit.ParseFromString(std::string(result.body)) && !commit.results().empty())
    result.body = commit.results(0).delete_().SerializeAsString();
  co_return result;
}

Task<CallResult> TxnCalls::Cas(OpenCall call, CommitFields more) {
  std::string new_value;
  if (!RewriteCasAsCommit(more, &call.request, &new_value))
    co_return RefuseInvalid(absl::InvalidArgumentError("the request is not an encoded CasRequest"));
  CallResult result = co_await Commit(std::move(call));
  if (result.code == absl::StatusCode::kOk) result.body = CasResponseOf(result.body, new_value);
  co_return result;
}

Task<RefusalOr<bool>> TxnCalls::FindCollections(TxnRequest* request, Instant deadline) {
  bool ordered_by_time = false;
  const uint64_t renames = router_->renames();
  for (TxnRequest::Collection& use : request->collections) {
    const type::v1::Collection* collection = router_->FindCollection(use.name);
    std::optional<AnswerOr<type::v1::Collection>> found;
    if (collection == nullptr) {
      found = co_await meta_->FindCollection(use.name, deadline);
    } else if (!Fits(*collection, use)) {
      // A cached name that does not fit may just have passed to a new collection.
      found = co_await meta_->ReadCollection(use.name, deadline);
    }
    if (found.has_value()) {
      if (!found->ok()) co_return ToCallResult(*found, *router_);
      collection = &found->value;
    }
    if (auto refusal = RefusalOfUse(*collection, use)) co_return *std::move(refusal);
    use.id = collection->id();
    use.partitions = collection->options().partitions();
    ordered_by_time |= order_->AppliesTo(*collection);
  }
  // One name may have changed its meaning while another was looked up.
  if (router_->renames() != renames) co_return co_await FindCollections(request, deadline);
  scheduler_->SetStamp(renames);
  request->BindCollections();
  co_return ordered_by_time;
}

// An attempt that may write nothing needs no ticket after its last read.
void TxnCalls::OfferQueue(const TxnRequest& request, const storage::v1::TxnComparison& failed,
                          const storage::v1::TxnTurn& ticket, absl::Cord* response) const {
  const TxnRequest::Collection* collection = CollectionOfKey(request, failed.key());
  const auto& operations = request.transaction->operations();
  const bool writes = std::any_of(operations.begin(), operations.end(), kv::Writes);
  if (collection == nullptr || !collection->has_keys || (!writes && !request.within_run)) return;
  storage::v1::TxnTurn lost;
  lost.set_collection(collection->name);
  lost.set_key(std::string(api::UserKeyOf(failed.key())));
  lost.set_is_interval(failed.has_interval());
  if (failed.has_interval()) lost.set_end(std::string(api::UserKeyOf(failed.interval().end())));
  lost.set_shared(std::none_of(operations.begin(), operations.end(), [&](const auto& one) {
    if (!kv::Writes(one) || one.hidden()) return false;
    return one.key() == failed.key() ||
           (one.key() > failed.key() && one.key() < failed.interval().end());
  }));
  txn::v1::CommitResponse offer;
  tickets_->Offer(std::move(lost), ticket, &offer);
  response->Append(offer.SerializeAsString());
}

}  // namespace rasputin::server
