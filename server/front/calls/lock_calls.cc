// See lock_calls.h. server/front/client_leases/README.md describes the keys.

#include "server/front/calls/lock_calls.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "kv/format/waiter_key.h"
#include "rasputin/change/v1/change.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/lock/v1/lock.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/client_lease_calls.h"
#include "server/front/calls/strict_request.h"

namespace rasputin::server {
namespace {

using kv::FallingDigits;
using kv::kQueueBegin;
using kv::kQueueEnd;
using kv::kRankDigits;
using kv::kTicketBegin;

constexpr size_t kPlaceSuffixBytes = kQueueBegin.size() + 2 * kRankDigits;
constexpr size_t kHolderBytesMax = 64 << 10;

absl::Status ParseLockRequest(Method method, const absl::Cord& encoded, const kv::Limits& limits,
                              lock::v1::AcquireRequest* request) {
  const std::string bytes(encoded);
  // A release has the first fields of an AcquireRequest.
  lock::v1::ReleaseRequest release;
  absl::Status status =
      method == Method::kLockRelease ? ParseRequest(bytes, &release) : absl::OkStatus();
  if (status.ok()) status = ParseRequest(bytes, request);
  if (!status.ok()) return status;
  const size_t key_bytes_max = limits.key_bytes_max - kPlaceSuffixBytes;
  if (request->key().empty() || request->key().size() > key_bytes_max) {
    return absl::InvalidArgumentError(absl::StrCat("the key of the lock has ",
                                                   request->key().size(),
                                                   " bytes; it must have 1 to ", key_bytes_max));
  }
  if (request->holder().size() > kHolderBytesMax) {
    return absl::InvalidArgumentError(absl::StrCat("the holder has ", request->holder().size(),
                                                   " bytes; the limit is ", kHolderBytesMax));
  }
  if (request->lease_id() != 0) return absl::OkStatus();
  return absl::InvalidArgumentError("lease_id is 0: get a client lease from LeaseService.Grant");
}

}  // namespace

// Carries out one call. It looks at the keys, takes one step, and looks again.
class LockCalls::Contender : public std::enable_shared_from_this<Contender> {
 public:
  Contender(const LockCalls& parts, CallId id, bool releases, lock::v1::AcquireRequest request,
            uint64_t arrival, Instant deadline)
      : parts_(parts),
        id_(id),
        releases_(releases),
        request_(std::move(request)),
        arrival_(arrival),
        deadline_(deadline) {}

  void Look(const ClockReading& now) {
    const auto then = [this, self = shared_from_this()](const ClockReading& when,
                                                        const RangeAnswer& answer,
                                                        const LeaseRanges::Result& lease) {
      if (!parts_.items_->calls().Contains(id_)) return;
      CallResult verdict = JudgeLease(answer, lease, parts_.items_->router());
      const bool is_harmless = releases_ && verdict.code == absl::StatusCode::kNotFound;
      if (verdict.code == absl::StatusCode::kOk || is_harmless) return ReadKeys(when);
      parts_.inner_->Finish(id_, std::move(verdict));
    };
    parts_.leases_->Ask(
        now,
        LeaseRanges::ReadFor(parts_.items_->calls().CallerOf(id_),
                             storage::v1::ClientLeaseRead::KIND_DESCRIBE, request_.lease_id()),
        deadline_, then);
  }

 private:
  using Commit = txn::v1::CommitRequest;
  using Committed = txn::v1::CommitResponse;
  using Rows = kv::v1::ScanResponse;
  template <typename Response>
  using Step = void (Contender::*)(const ClockReading& now, const Response& response);

  // A failure ends the call. Its client may send it again, whatever the outcome was.
  template <typename Response>
  void Call(const ClockReading& now, Method method, const google::protobuf::Message& request,
            Step<Response> step) {
    const auto then = [this, self = shared_from_this(), step](const ClockReading& when,
                                                              CallResult result) {
      Response response;
      if (result.code == absl::StatusCode::kOk &&
          response.ParseFromString(std::string(result.body)))
        return (this->*step)(when, response);
      if (result.code == absl::StatusCode::kOk) {
        result = RefuseCall(absl::StatusCode::kDataLoss, rasputin::v1::ERROR_REASON_DATA_LOSS,
                            "the answer of a range cannot be read: see the log of its leader");
      }
      parts_.inner_->Finish(id_, std::move(result));
    };
    parts_.inner_->Call(now, id_, method, request, deadline_, then);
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

  void ReadKeys(const ClockReading& now) {
    Commit read;
    AddOperation(&read)->mutable_get()->set_key(request_.key());
    AddOperation(&read)->mutable_get()->set_key(TicketKey());
    Call(now, Method::kCommit, read, &Contender::OnKeys);
  }

  void OnKeys(const ClockReading& now, const Committed& keys) {
    CHECK_EQ(keys.results_size(), 2);
    lock_ = keys.results(0).get();
    lock_.clear_value();
    ticket_ = keys.results(1).get();
    if (releases_) return Release(now);
    // A late copy of the call may have joined the queue after another one took the lock.
    if (Holds()) return ticket_.found() ? Leave(now) : Answer(lock_.version());
    if (ticket_.found()) {
      has_waited_ = true;
      return ScanQueue(now, PlaceKey(ticket_.value()), 2, &Contender::OnPlace);
    }
    // A call whose place was released must not take a new one.
    if (has_waited_) return Answer(0);
    ScanQueue(now, KeyWith(kQueueBegin), 1, &Contender::OnLastWaiter);
  }

  void ScanQueue(const ClockReading& now, const std::string& start, uint64_t limit,
                 Step<Rows> step) {
    kv::v1::ScanRequest scan;
    scan.set_collection(request_.collection());
    scan.set_start(start);
    scan.set_end(KeyWith(kQueueEnd));
    scan.set_limit(limit);
    scan.set_keys_only(true);
    Call(now, Method::kScan, scan, step);
  }

  void OnLastWaiter(const ClockReading& now, const Rows& last) {
    if (last.rows().empty() && !lock_.found()) return Take(now);
    if (request_.no_wait()) return Answer(0);
    // The clock orders those who arrive together. It may be slow, so the last waiter counts too.
    uint64_t number = arrival_;
    uint64_t falling = 0;
    if (!last.rows().empty() &&
        absl::SimpleHexAtoi(last.rows(0).key().substr(KeyWith(kQueueBegin).size(), kRankDigits),
                            &falling)) {
      number = std::max(number, ~falling + 1);
    }
    const std::string rank = FallingDigits(number) + FallingDigits(request_.lease_id());
    Commit join;
    Compare(TicketKey(), &join)->set_absent(true);
    AddSet(TicketKey(), rank, &join);
    AddSet(PlaceKey(rank), "", &join);
    has_waited_ = true;
    Call(now, Method::kCommit, join, &Contender::LookAgain);
  }

  // The rows are the contender's own place and the one before it.
  void OnPlace(const ClockReading& now, const Rows& places) {
    if (places.rows().empty() || places.rows(0).key() != PlaceKey(ticket_.value()))
      return Leave(now);
    const bool is_first = places.rows_size() == 1;
    if (is_first && !lock_.found()) return Take(now);
    if (request_.no_wait()) return Answer(0);
    Watch(now, places.rows(0).key(), places.rows(0).version());
    if (is_first) return Watch(now, request_.key(), lock_.version());
    Watch(now, places.rows(1).key(), places.rows(1).version());
  }

  void Watch(const ClockReading& now, const std::string& key, uint64_t after) {
    change::v1::WatchRequest watch;
    watch.set_collection(request_.collection());
    watch.set_key(key);
    watch.set_after(after);
    Call(now, Method::kWatch, watch, &Contender::OnWatch);
  }

  void OnWatch(const ClockReading& now, const change::v1::WatchResponse& watch) {
    if (!watch.changed()) return Answer(0);
    parts_.inner_->Cancel(id_);
    Look(now);
  }

  void Take(const ClockReading& now) {
    Commit take;
    Compare(request_.key(), &take)->set_absent(true);
    AddSet(request_.key(), request_.holder(), &take);
    if (ticket_.found()) {
      AddLeaving(&take);
    } else {
      Compare(KeyWith(kQueueBegin), &take)->mutable_interval()->set_end(KeyWith(kQueueEnd));
    }
    Call(now, Method::kCommit, take, &Contender::OnTaken);
  }

  void OnTaken(const ClockReading& now, const Committed& taken) {
    if (taken.success()) return Answer(taken.version());
    Look(now);
  }

  void Leave(const ClockReading& now) {
    Commit leave;
    AddLeaving(&leave);
    Call(now, Method::kCommit, leave, &Contender::LookAgain);
  }

  void LookAgain(const ClockReading& now, const Committed& /*response*/) { Look(now); }

  void Release(const ClockReading& now) {
    Commit release;
    if (ticket_.found()) AddLeaving(&release);
    if (Holds()) {
      Compare(request_.key(), &release)->set_version(lock_.version());
      AddOperation(&release)->mutable_delete_()->set_key(request_.key());
    }
    if (release.operations().empty()) return parts_.inner_->Finish(id_, CallResult());
    Call(now, Method::kCommit, release, &Contender::OnReleased);
  }

  void OnReleased(const ClockReading& now, const Committed& released) {
    if (released.success()) return parts_.inner_->Finish(id_, CallResult());
    ReadKeys(now);
  }

  // The token 0 says that the lock is not held.
  void Answer(uint64_t token) {
    lock::v1::AcquireResponse response;
    response.set_acquired(token != 0);
    response.set_token(token);
    parts_.inner_->Finish(id_, OkResult(response));
  }

  const LockCalls& parts_;
  const CallId id_;
  const bool releases_;
  const lock::v1::AcquireRequest request_;
  const uint64_t arrival_;
  const Instant deadline_;
  // The last look has found these two keys.
  kv::v1::GetResponse lock_;
  kv::v1::GetResponse ticket_;
  bool has_waited_ = false;
};

void LockCalls::Start(const ClockReading& now, CallId id, Method method, const absl::Cord& request,
                      Instant deadline) {
  lock::v1::AcquireRequest parsed;
  const absl::Status valid = ParseLockRequest(method, request, items_->options().limits, &parsed);
  if (!valid.ok()) return items_->calls().Finish(id, RefuseInvalid(valid));
  const std::string name = parsed.collection().empty() ? "default" : parsed.collection();
  const auto contender =
      std::make_shared<Contender>(*this, id, method == Method::kLockRelease, std::move(parsed),
                                  items_->ClockVersion(now), deadline);
  items_->Resolve(
      now, id, name, type::v1::COLLECTION_TYPE_KV, AddsData::kNo, deadline,
      [contender](const ClockReading& when, const Items::Collection&) { contender->Look(when); });
}

}  // namespace rasputin::server
