// See client_lease_calls.h.

#include "server/front/services/leases/client_lease_calls.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "api/route/full_key.h"
#include "kv/client_leases/lease_keys.h"
#include "kv/format/item_key.h"
#include "kv/format/key.h"
#include "kv/types/table.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/storage/v1/client_lease.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/items.h"
#include "server/front/directory/meta_client.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {
namespace {

using range::Outcome;
using storage::v1::ClientLeaseRead;
using Result = LeaseRanges::Result;

constexpr uint64_t kTtlMaxMs = uint64_t{365} * 24 * 3600 * 1000;
constexpr int kListedKeysMax = 1000;
constexpr size_t kListedBytesMax = 1 << 20;
constexpr Duration kPause = std::chrono::milliseconds(20);
// After this time without an answer, a grant begins again with another id.
constexpr Duration kGrantTime = std::chrono::seconds(3);

uint64_t TtlMinMs(const FrontOptions& options) {
  return static_cast<uint64_t>(options.client_lease_ttl_min / std::chrono::milliseconds(1));
}

bool Sees(const Caller* caller, const std::string& collection, const std::string& full_key) {
  if (caller == nullptr || caller->sight == nullptr) return true;
  range::RangeDescriptor one_key;
  one_key.set_collection_id(api::CollectionOf(full_key));
  one_key.set_start_key(full_key);
  one_key.set_end_key(full_key + '\0');
  return caller->sight->Cut(collection, &one_key);
}

// Returns the full key at which the caller's grant to write `full_key` ends, or "" without one. A
// dropped collection has no name, and needs no grant.
std::string EndOfWritable(const Caller* caller, const type::v1::Collection& collection,
                          const std::string& full_key) {
  const uint64_t id = api::CollectionOf(full_key);
  if (collection.name().empty()) return api::KeyPrefix(id + 1);
  if (caller == nullptr) return "";
  for (auto& [start, end] : caller->sight->ListWritable(collection.name())) {
    if (kv::HasItems(collection.type())) {
      start = kv::ItemBound(start);
      end = kv::ItemBound(end);
    }
    if (api::KeyInBounds(api::UserKeyOf(full_key), start, end))
      return end.empty() ? api::KeyPrefix(id + 1) : api::FullKey(id, end);
  }
  return "";
}

// The page has the rows of leases, and between them those of their attachments.
lease::v1::ListResponse LeasesIn(const kv::v1::ScanResponse& page, const Caller* caller) {
  lease::v1::ListResponse response;
  for (const kv::v1::KeyValue& row : page.rows()) {
    storage::v1::ClientLease stored;
    if (row.key().size() != kv::kClientLeaseKeyBytes || !stored.ParseFromString(row.value()) ||
        stored.ended() || (caller != nullptr && !caller->operates && caller->user != stored.user()))
      continue;
    lease::v1::ListedLease* listed = response.add_leases();
    listed->set_lease_id(kv::ReadFixed64(row.key()));
    listed->set_ttl_ms(stored.ttl_ms());
    listed->set_user(stored.user());
  }
  if (!page.more()) return response;
  // A page that ends among the attachments of a lease has passed that lease.
  std::string resume = page.resume_key();
  const bool has_passed = resume.size() > kv::kClientLeaseKeyBytes;
  resume.resize(kv::kClientLeaseKeyBytes);
  response.set_next_after(kv::ReadFixed64(resume) - (has_passed ? 0 : 1));
  return response;
}

}  // namespace

CallResult RefuseForeignLease() {
  return RefuseCall(absl::StatusCode::kPermissionDenied,
                    rasputin::v1::ERROR_REASON_PERMISSION_DENIED,
                    "the client lease belongs to another user: grant one of your own, or ask for "
                    "the right 'operate'");
}

CallResult JudgeLease(const AnswerOr<Result>& lease, const api::Router& router) {
  if (!lease.ok()) return ToCallResult(lease, router);
  if (lease->state() == Result::STATE_ALIVE) return {};
  if (lease->state() == Result::STATE_FOREIGN) return RefuseForeignLease();
  return RefuseCall(absl::StatusCode::kNotFound, rasputin::v1::ERROR_REASON_NOT_FOUND,
                    "the client lease has ended: grant a new one");
}

Task<CallResult> ClientLeaseCalls::Grant(OpenCall call, lease::v1::GrantRequest request) {
  const uint64_t min_ms = TtlMinMs(*options_);
  if (request.ttl_ms() < min_ms || request.ttl_ms() > kTtlMaxMs) {
    co_return RefuseInvalid(absl::InvalidArgumentError(
        absl::StrCat("ttl_ms is ", request.ttl_ms(), "; it must be from ", min_ms, " to ",
                     kTtlMaxMs, " milliseconds (365 days)")));
  }
  storage::v1::ClientLeaseGrant grant;
  grant.mutable_lease()->set_ttl_ms(request.ttl_ms());
  if (const Caller* caller = calls_->CallerOf(call.id))
    grant.mutable_lease()->set_user(caller->user);
  co_return co_await EndAtDeadline(
      GrantUntilDone(std::move(grant), call.deadline), call.deadline,
      "the range of the client leases did not answer in time: grant again; if this lease was "
      "made, it expires unused");
}

Task<CallResult> ClientLeaseCalls::GrantUntilDone(storage::v1::ClientLeaseGrant grant,
                                                  Instant deadline) {
  while (true) {
    const AnswerOr<uint64_t> id = co_await ids_->Take();
    RangeAnswer answer = id;
    if (id.ok()) {
      grant.set_lease_id(*id);
      answer = co_await ranges_->Grant(grant, std::min(deadline, now().boot + kGrantTime));
    }
    if (answer.ok()) break;
    if (answer.outcome() == Outcome::kOverloaded || answer.outcome() == Outcome::kDataLoss)
      co_return ToCallResult(answer, *router_);
    // Nobody learns the id of a try that has failed, so it does not matter whether that took
    // effect.
    co_await Sleep(kPause);
  }
  ++counters_->client_leases_granted;
  lease::v1::GrantResponse response;
  response.set_lease_id(grant.lease_id());
  co_return OkResult(response);
}

Task<CallResult> ClientLeaseCalls::KeepAlive(OpenCall call, lease::v1::KeepAliveRequest request) {
  const auto read =
      co_await PrepareRead(call, ClientLeaseRead::KIND_KEEP_ALIVE, request.lease_id());
  if (!read.ok()) co_return read.refusal;
  const AnswerOr<Result> lease = co_await ranges_->Ask(*read, call.deadline);
  const CallResult verdict = JudgeLease(lease, *router_);
  if (verdict.code != absl::StatusCode::kOk) co_return verdict;
  lease::v1::KeepAliveResponse response;
  response.set_ttl_ms(lease->lease().ttl_ms());
  co_return OkResult(response);
}

Task<CallResult> ClientLeaseCalls::Revoke(OpenCall call, lease::v1::RevokeRequest request) {
  auto read = co_await PrepareRead(call, ClientLeaseRead::KIND_REVOKE, request.lease_id());
  if (!read.ok()) co_return read.refusal;
  read->set_period_ms(TtlMinMs(*options_));
  co_return co_await EndAtDeadline(
      RevokeUntilDone(*read, call.deadline), call.deadline,
      "the client lease may or may not have ended, and its keys may still exist: revoke it again");
}

// An attempt that has begun goes on if the call ends, but none follows it.
Task<CallResult> ClientLeaseCalls::RevokeUntilDone(ClientLeaseRead read, Instant deadline) {
  Revocation reached = co_await Shield(&tasks_, TryToRevoke(read, deadline));
  while (reached == Revocation::kFailed) {
    co_await Sleep(kPause);
    reached = co_await Shield(&tasks_, TryToRevoke(read, deadline));
  }
  if (reached == Revocation::kForeign) co_return RefuseForeignLease();
  const LeaseSweeper::Ids leases = {read.lease_ids(0)};
  bool complete = reached == Revocation::kComplete;
  while (!complete) {
    co_await Sleep(kPause);
    complete = co_await sweeper_->Sweep(leases);
  }
  co_return CallResult();
}

// The lease first runs out at its leader. That stops new attaches, whose locks could hold up the
// end for ever, and the leader's node finishes the work if this one dies.
Task<ClientLeaseCalls::Revocation> ClientLeaseCalls::TryToRevoke(ClientLeaseRead read,
                                                                 Instant deadline) {
  const LeaseSweeper::Ids leases = {read.lease_ids(0)};
  const AnswerOr<Result> lease = co_await ranges_->Ask(std::move(read), deadline);
  if (!lease.ok()) co_return Revocation::kFailed;
  if (lease->state() == Result::STATE_ABSENT) co_return Revocation::kComplete;
  if (lease->state() == Result::STATE_RUN_OUT) {
    const LeaseSweeper::Ids ended = co_await sweeper_->End(lease->leadership(), leases);
    if (ended.empty()) co_return Revocation::kFailed;
    ++counters_->client_leases_revoked;
  } else if (lease->state() != Result::STATE_ENDED) {
    co_return Revocation::kForeign;
  }
  const bool complete = co_await sweeper_->Sweep(leases);
  co_return complete ? Revocation::kComplete : Revocation::kKeysRemain;
}

Task<CallResult> ClientLeaseCalls::Get(OpenCall call, lease::v1::GetRequest request) {
  if (const std::string& token = request.page_token();
      !token.empty() &&
      (token.size() < api::kKeyPrefixBytes || !CheckKey(std::string(api::UserKeyOf(token))).ok())) {
    co_return RefuseInvalid(absl::InvalidArgumentError(
        "page_token is malformed: pass the next_page_token of the page before"));
  }
  const auto read = co_await PrepareRead(call, ClientLeaseRead::KIND_DESCRIBE, request.lease_id());
  if (!read.ok()) co_return read.refusal;
  const AnswerOr<Result> lease = co_await ranges_->Ask(*read, call.deadline);
  const CallResult verdict = JudgeLease(lease, *router_);
  if (verdict.code != absl::StatusCode::kOk) co_return verdict;
  lease::v1::GetResponse response;
  response.set_ttl_ms(lease->lease().ttl_ms());
  response.set_remaining_ms(lease->remaining_ms());
  response.set_user(lease->lease().user());
  const RangeAnswer listed = co_await ListKeys(call, request, &response);
  if (!listed.ok()) co_return ToCallResult(listed, *router_);
  co_return OkResult(response);
}

Task<RangeAnswer> ClientLeaseCalls::ListKeys(OpenCall call, lease::v1::GetRequest request,
                                             lease::v1::GetResponse* response) {
  const LeaseSweeper::Ids leases = {request.lease_id()};
  std::map<uint64_t, std::string> names;  // The key is the id of a collection.
  size_t bytes = 0;
  std::string start = kv::AttachmentKey(request.lease_id(), request.page_token());
  do {
    auto page = co_await sweeper_->ReadPage(leases, start, call.deadline);
    if (!page.ok()) co_return page;
    const auto keys = co_await ranges_->CheckKeys(std::move(page->keys), call.deadline);
    if (!keys.ok()) co_return keys;
    for (const LeaseRanges::Row& row : *keys) {
      // A key that stays locked is listed, because it may well name the lease.
      if (row.verdict == LeaseRanges::Verdict::kUnmatched) continue;
      const uint64_t collection = api::CollectionOf(row.full_key);
      if (!names.contains(collection)) {
        const auto found = co_await FindCollection(collection, call.deadline);
        if (!found.ok()) co_return found;
        names[collection] = found->name();
      }
      const std::string& name = names[collection];
      if (name.empty() || !Sees(calls_->CallerOf(call.id), name, row.full_key)) continue;
      const absl::string_view key = api::UserKeyOf(row.full_key);
      bytes += key.size();
      response->set_more_keys(response->keys_size() == kListedKeysMax || bytes > kListedBytesMax);
      if (response->more_keys()) {
        response->set_next_page_token(row.full_key);
        co_return RangeAnswer();
      }
      lease::v1::LeasedKey* listed = response->add_keys();
      listed->set_collection(name);
      listed->set_key(std::string(key));
    }
    start = page->resume_key;
  } while (!start.empty());
  co_return RangeAnswer();
}

Task<AnswerOr<type::v1::Collection>> ClientLeaseCalls::FindCollection(uint64_t collection_id,
                                                                      Instant deadline) {
  if (const std::string* name = router_->CollectionName(collection_id))
    co_return *CHECK_NOTNULL(router_->FindCollection(*name));
  storage::v1::MetaQuery query;
  query.set_collection_id(collection_id);
  const auto result = co_await meta_->Query(std::move(query), deadline);
  if (!result.ok() || result->collections().empty()) co_return result;
  co_return result->collections(0);
}

Task<CallResult> ClientLeaseCalls::List(OpenCall call, lease::v1::ListRequest request) {
  const auto leases = co_await ranges_->FindCollection(call.deadline);
  if (!leases.ok()) co_return ToCallResult(leases, *router_);
  if (!leases->ready() || request.after() == ~uint64_t{0}) co_return CallResult();
  kv::v1::ScanRequest scan;
  scan.set_start(kv::ClientLeaseKey(request.after() + 1));
  RangeCall read = ItemRead(kv::Operation::kScan, leases->id(), scan.start(),
                            absl::Cord(scan.SerializeAsString()), call.deadline);
  auto page = co_await dispatcher_->Ask<kv::v1::ScanResponse>(std::move(read));
  if (!page.ok()) co_return ToCallResult(page, *router_);
  if (const auto next = KeyAfterRange(page.descriptor, ""); next.has_value() && !page->more()) {
    page->set_more(true);
    page->set_resume_key(*next);
  }
  co_return OkResult(LeasesIn(*page, calls_->CallerOf(call.id)));
}

Task<RefusalOr<ClientLeaseRead>> ClientLeaseCalls::PrepareRead(OpenCall call,
                                                               ClientLeaseRead::Kind kind,
                                                               uint64_t lease_id) {
  if (lease_id == 0) {
    co_return RefuseInvalid(
        absl::InvalidArgumentError("lease_id is 0; pass the id that Grant has returned"));
  }
  const Caller* const caller = calls_->CallerOf(call.id);
  const ClientLeaseRead read = LeaseRanges::ReadFor(caller, kind, lease_id);
  if (kind != ClientLeaseRead::KIND_DESCRIBE && !read.any_user() && caller->sight != nullptr) {
    const CallResult verdict = co_await CheckWritable(call, lease_id);
    if (verdict.code != absl::StatusCode::kOk) co_return verdict;
  }
  co_return read;
}

// Each page skips the rest of a grant, so a lease with many keys costs no more than one with few.
Task<CallResult> ClientLeaseCalls::CheckWritable(OpenCall call, uint64_t lease_id) {
  const auto collection = co_await ranges_->FindCollection(call.deadline);
  if (!collection.ok()) co_return ToCallResult(collection, *router_);
  if (!collection->ready()) co_return CallResult();
  const LeaseSweeper::Ids leases = {lease_id};
  std::string granted_to;  // The full keys from the last one looked at up to this one are writable.
  for (std::string start;;) {
    start = std::max(start, kv::AttachmentKey(lease_id, granted_to));
    auto page = co_await sweeper_->ReadPage(leases, start, call.deadline);
    if (!page.ok()) co_return ToCallResult(page, *router_);
    std::vector<LeaseRanges::Row> forbidden;
    for (LeaseRanges::Row& row : page->keys) {
      if (row.full_key < granted_to) continue;
      const auto home = co_await FindCollection(api::CollectionOf(row.full_key), call.deadline);
      if (!home.ok()) co_return ToCallResult(home, *router_);
      granted_to = EndOfWritable(calls_->CallerOf(call.id), *home, row.full_key);
      if (granted_to.empty()) forbidden.push_back(std::move(row));
    }
    const auto keys = co_await ranges_->CheckKeys(std::move(forbidden), call.deadline);
    if (!keys.ok()) co_return ToCallResult(keys, *router_);
    for (const LeaseRanges::Row& row : *keys) {
      if (row.verdict == LeaseRanges::Verdict::kUnmatched) continue;
      kv::v1::GetRequest get;
      get.set_key(kv::AttachmentKey(lease_id, row.full_key));
      RangeCall read = ItemRead(kv::Operation::kGet, collection->id(), get.key(),
                                absl::Cord(get.SerializeAsString()), call.deadline);
      const auto attachment = co_await dispatcher_->Ask<kv::v1::GetResponse>(std::move(read));
      if (!attachment.ok()) co_return ToCallResult(attachment, *router_);
      // An operator may entrust keys to a lease whose owner could never write them.
      if (attachment->value().empty()) continue;
      co_return RefuseCall(absl::StatusCode::kPermissionDenied,
                           rasputin::v1::ERROR_REASON_PERMISSION_DENIED,
                           "the client lease has keys that the caller may not write: let it run "
                           "out, or ask for that right");
    }
    start = page->resume_key;
    if (start.empty()) co_return CallResult();
  }
}

Task<CallResult> ClientLeaseCalls::EndAtDeadline(Task<CallResult> steps, Instant deadline,
                                                 const char* message) {
  std::optional<CallResult> result = co_await WithDeadline(scheduler_, deadline, std::move(steps));
  if (result.has_value()) co_return *std::move(result);
  // The steps need the range of the leases and the directory.
  RangeAnswer late = RefusedAnswer(Outcome::kOutcomeUnknown, "");
  dispatcher_->ExplainFailure(now(), &late);
  const range::RangeDescriptor* const range = router_->Locate(ranges_->FullKeyOf(""));
  if (range != nullptr) late.range = RangeId(range->range_id());
  dispatcher_->ExplainFailure(now(), &late);
  Restate(Outcome::kOutcomeUnknown, message, &late.response);
  co_return RefuseCall(absl::StatusCode::kUnknown, rasputin::v1::ERROR_REASON_OUTCOME_UNKNOWN,
                       late.response.message);
}

}  // namespace rasputin::server
