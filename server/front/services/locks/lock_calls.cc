// See lock_calls.h. server/front/client_leases/README.md describes the keys.

#include "server/front/services/locks/lock_calls.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "kv/format/waiter_key.h"
#include "rasputin/change/v1/change.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/services/leases/client_lease_calls.h"

namespace rasputin::server {
namespace {

using kv::FallingDigits;
using kv::kQueueBegin;
using kv::kQueueEnd;
using kv::kRankDigits;
using kv::kTicketBegin;

constexpr size_t kPlaceSuffixBytes = kQueueBegin.size() + 2 * kRankDigits;
constexpr size_t kHolderBytesMax = 64 << 10;

absl::Status CheckLockRequest(const lock::v1::AcquireRequest& request, const kv::Limits& limits) {
  const size_t key_bytes_max = limits.key_bytes_max - kPlaceSuffixBytes;
  if (request.key().empty() || request.key().size() > key_bytes_max) {
    return absl::InvalidArgumentError(absl::StrCat("the key of the lock has ", request.key().size(),
                                                   " bytes; it must have 1 to ", key_bytes_max));
  }
  if (request.holder().size() > kHolderBytesMax) {
    return absl::InvalidArgumentError(absl::StrCat("the holder has ", request.holder().size(),
                                                   " bytes; the limit is ", kHolderBytesMax));
  }
  if (request.lease_id() != 0) return absl::OkStatus();
  return absl::InvalidArgumentError("lease_id is 0: get a client lease from LeaseService.Grant");
}

// The token 0 says that the lock is not held.
CallResult AnswerWithToken(uint64_t token) {
  lock::v1::AcquireResponse response;
  response.set_acquired(token != 0);
  response.set_token(token);
  return OkResult(response);
}

}  // namespace

// Carries out one call. It looks at the keys, takes one step, and looks again. A failure ends the
// call. Its client may send it again, whatever the outcome was.
class LockCalls::Contender {
 public:
  Contender(LockCalls* owner, OpenCall call, lock::v1::AcquireRequest request)
      : owner_(owner), call_(std::move(call)), request_(std::move(request)) {}

  // `arrival` is the store's clock when the call came.
  Task<CallResult> Acquire(uint64_t arrival) {
    while (true) {
      const CallResult lease = co_await CheckLease();
      if (lease.code != absl::StatusCode::kOk) co_return lease;
      const Ending unread = co_await ReadKeys();
      if (unread.has_value()) co_return *unread;
      const Ending ending = co_await TakeStep(arrival);
      if (ending.has_value()) co_return *ending;
    }
  }

  Task<CallResult> Release() {
    const CallResult lease = co_await CheckLease();
    if (lease.code != absl::StatusCode::kOk && lease.code != absl::StatusCode::kNotFound)
      co_return lease;
    while (true) {
      const Ending unread = co_await ReadKeys();
      if (unread.has_value()) co_return *unread;
      Commit release;
      if (ticket_.found()) AddLeaving(&release);
      if (Holds()) {
        Compare(request_.key(), &release)->set_version(lock_.version());
        AddOperation(&release)->mutable_delete_()->set_key(request_.key());
      }
      if (release.operations().empty()) co_return CallResult();
      const auto released = co_await Call<Committed>(Rpc::kTxnCommit, release);
      if (!released.ok()) co_return released.refusal;
      if (released->success()) co_return CallResult();
    }
  }

 private:
  using Commit = txn::v1::CommitRequest;
  using Committed = txn::v1::CommitResponse;
  using Rows = kv::v1::ScanResponse;
  // This is the result of the call, or nullopt if the call goes on.
  using Ending = std::optional<CallResult>;

  template <typename Response, typename Request>
  Task<RefusalOr<Response>> Call(Rpc rpc, Request request) {
    const CallResult result = co_await owner_->inner_->Call(call_.id, rpc, request, call_.deadline);
    if (result.code != absl::StatusCode::kOk) co_return result;
    Response response;
    if (response.ParseFromString(std::string(result.body))) co_return response;
    co_return RefuseCall(absl::StatusCode::kDataLoss, rasputin::v1::ERROR_REASON_DATA_LOSS,
                         "the answer of a range cannot be read: see the log of its leader");
  }

  std::string KeyWith(absl::string_view suffix) const {
    return absl::StrCat(request_.key(), suffix);
  }
  std::string TicketKey() const { return absl::StrCat(KeyWith(kTicketBegin), request_.lease_id()); }
  std::string PlaceKey(const std::string& rank) const { return KeyWith(kQueueBegin) + rank; }
  bool Holds() const { return lock_.lease_id() == request_.lease_id(); }

  txn::v1::Comparison* Compare(const std::string& key, Commit* commit) const {
    txn::v1::Comparison* comparison = commit->add_comparisons();
    comparison->set_collection(request_.collection());
    comparison->set_key(key);
    return comparison;
  }
  txn::v1::Operation* AddOperation(Commit* commit) const {
    txn::v1::Operation* operation = commit->add_operations();
    operation->set_collection(request_.collection());
    return operation;
  }
  void AddSet(const std::string& key, const std::string& value, Commit* commit) const {
    kv::v1::SetOperation* set = AddOperation(commit)->mutable_set();
    set->set_key(key);
    set->set_value(value);
    set->set_lease_id(request_.lease_id());
  }
  void AddLeaving(Commit* commit) const {
    CHECK(ticket_.found());
    Compare(TicketKey(), commit)->set_version(ticket_.version());
    AddOperation(commit)->mutable_delete_()->set_key(TicketKey());
    AddOperation(commit)->mutable_delete_()->set_key(PlaceKey(ticket_.value()));
  }

  Task<CallResult> CheckLease() {
    const auto read =
        LeaseRanges::ReadFor(owner_->calls_->CallerOf(call_.id),
                             storage::v1::ClientLeaseRead::KIND_DESCRIBE, request_.lease_id());
    const auto lease = co_await owner_->leases_->Ask(read, call_.deadline);
    co_return JudgeLease(lease, *owner_->router_);
  }

  Task<Ending> ReadKeys() {
    Commit read;
    AddOperation(&read)->mutable_get()->set_key(request_.key());
    AddOperation(&read)->mutable_get()->set_key(TicketKey());
    const auto keys = co_await Call<Committed>(Rpc::kTxnCommit, read);
    if (!keys.ok()) co_return keys.refusal;
    CHECK_EQ(keys->results_size(), 2);
    lock_ = keys->results(0).get();
    lock_.clear_value();
    ticket_ = keys->results(1).get();
    co_return std::nullopt;
  }

  Task<Ending> TakeStep(uint64_t arrival) {
    if (Holds() && !ticket_.found()) co_return AnswerWithToken(lock_.version());
    // A late copy of the call may have joined the queue after another one took the lock.
    if (Holds()) co_return co_await Leave();
    if (ticket_.found()) co_return co_await WaitInQueue();
    // A call whose place was released must not take a new one.
    if (has_waited_) co_return AnswerWithToken(0);
    co_return co_await Arrive(arrival);
  }

  Task<RefusalOr<Rows>> ScanQueue(const std::string& start, uint64_t limit) {
    kv::v1::ScanRequest scan;
    scan.set_collection(request_.collection());
    scan.set_start(start);
    scan.set_end(KeyWith(kQueueEnd));
    scan.set_limit(limit);
    scan.set_keys_only(true);
    scan.set_each_page(true);  // The commit that follows compares what matters.
    return Call<Rows>(Rpc::kKvScan, std::move(scan));
  }

  // Takes the lock if nobody has it or waits for it, and else joins the queue.
  Task<Ending> Arrive(uint64_t arrival) {
    const auto last = co_await ScanQueue(KeyWith(kQueueBegin), 1);
    if (!last.ok()) co_return last.refusal;
    if (last->rows().empty() && !lock_.found()) co_return co_await Take();
    if (request_.no_wait()) co_return AnswerWithToken(0);
    // The clock orders those who arrive together. It may be slow, so the last waiter counts too.
    uint64_t number = arrival;
    uint64_t falling = 0;
    if (!last->rows().empty() &&
        absl::SimpleHexAtoi(last->rows(0).key().substr(KeyWith(kQueueBegin).size(), kRankDigits),
                            &falling)) {
      number = std::max(number, ~falling + 1);
    }
    const std::string rank = FallingDigits(number) + FallingDigits(request_.lease_id());
    Commit join;
    Compare(TicketKey(), &join)->set_absent(true);
    AddSet(TicketKey(), rank, &join);
    AddSet(PlaceKey(rank), "", &join);
    has_waited_ = true;
    co_return co_await TryCommit(std::move(join));
  }

  Task<Ending> WaitInQueue() {
    has_waited_ = true;
    // The rows are the contender's own place and the one before it.
    const auto places = co_await ScanQueue(PlaceKey(ticket_.value()), 2);
    if (!places.ok()) co_return places.refusal;
    if (places->rows().empty() || places->rows(0).key() != PlaceKey(ticket_.value()))
      co_return co_await Leave();
    const bool is_first = places->rows_size() == 1;
    if (is_first && !lock_.found()) co_return co_await Take();
    if (request_.no_wait()) co_return AnswerWithToken(0);

    std::vector<Ending> endings;
    TaskGroup watches(owner_->scheduler_);
    watches.Spawn(Watch(places->rows(0).key(), places->rows(0).version(), &endings));
    watches.Spawn(is_first ? Watch(request_.key(), lock_.version(), &endings)
                           : Watch(places->rows(1).key(), places->rows(1).version(), &endings));
    co_await watches.AwaitAtMost(1);
    co_return endings.front();
  }

  // Waits until the key changes or the time is up, and then appends what follows for the call.
  Task<> Watch(std::string key, uint64_t after, std::vector<Ending>* endings) {
    change::v1::WatchRequest request;
    request.set_collection(request_.collection());
    request.set_key(std::move(key));
    request.set_after(after);
    const auto watch = co_await Call<change::v1::WatchResponse>(Rpc::kChangeWatch, request);
    Ending& ending = endings->emplace_back();
    if (!watch.ok()) {
      ending = watch.refusal;
    } else if (!watch->changed()) {
      ending = AnswerWithToken(0);
    }
  }

  Task<Ending> Take() {
    Commit take;
    Compare(request_.key(), &take)->set_absent(true);
    AddSet(request_.key(), request_.holder(), &take);
    if (ticket_.found()) {
      AddLeaving(&take);
    } else {
      Compare(KeyWith(kQueueBegin), &take)->mutable_interval()->set_end(KeyWith(kQueueEnd));
    }
    const auto taken = co_await Call<Committed>(Rpc::kTxnCommit, std::move(take));
    if (!taken.ok()) co_return taken.refusal;
    if (taken->success()) co_return AnswerWithToken(taken->version());
    co_return std::nullopt;
  }

  Task<Ending> Leave() {
    Commit leave;
    AddLeaving(&leave);
    return TryCommit(std::move(leave));
  }

  // The next look shows whether the comparisons have held.
  Task<Ending> TryCommit(Commit commit) {
    const auto committed = co_await Call<Committed>(Rpc::kTxnCommit, std::move(commit));
    if (!committed.ok()) co_return committed.refusal;
    co_return std::nullopt;
  }

  LockCalls* const owner_;
  const OpenCall call_;
  const lock::v1::AcquireRequest request_;
  // The last look has found these two keys.
  kv::v1::GetResponse lock_;
  kv::v1::GetResponse ticket_;
  bool has_waited_ = false;
};

Task<CallResult> LockCalls::Acquire(OpenCall call, lock::v1::AcquireRequest request) {
  const uint64_t arrival = store_->ClockVersion(now());
  const CallResult checked = co_await Check(&request, call.deadline);
  if (checked.code != absl::StatusCode::kOk) co_return checked;
  Contender contender(this, std::move(call), std::move(request));
  co_return co_await contender.Acquire(arrival);
}

Task<CallResult> LockCalls::Release(OpenCall call, lock::v1::ReleaseRequest request) {
  lock::v1::AcquireRequest lock;
  lock.set_collection(request.collection());
  lock.set_key(request.key());
  lock.set_lease_id(request.lease_id());
  const CallResult checked = co_await Check(&lock, call.deadline);
  if (checked.code != absl::StatusCode::kOk) co_return checked;
  Contender contender(this, std::move(call), std::move(lock));
  co_return co_await contender.Release();
}

Task<CallResult> LockCalls::Check(const lock::v1::AcquireRequest* request, Instant deadline) {
  const absl::Status valid = CheckLockRequest(*request, options_->limits);
  if (!valid.ok()) co_return RefuseInvalid(valid);
  const std::string name = request->collection().empty() ? "default" : request->collection();
  const auto collection =
      co_await items_->Resolve(name, type::v1::COLLECTION_TYPE_KV, AddsData::kNo, deadline);
  co_return collection.ok() ? CallResult() : collection.refusal;
}

}  // namespace rasputin::server
