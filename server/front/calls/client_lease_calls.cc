// See client_lease_calls.h.

#include "server/front/calls/client_lease_calls.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "client/route/full_key.h"
#include "kv/client_leases/lease_keys.h"
#include "kv/format/key.h"
#include "range/types/formats.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/lease/v1/lease.pb.h"
#include "rasputin/storage/v1/client_lease.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/items.h"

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
// Timers cannot be cancelled, so a long deadline is approached in steps of this length.
constexpr Duration kTimerMax = std::chrono::seconds(1);

absl::StatusOr<uint64_t> ReadTtl(const absl::Cord& request, uint64_t min_ms) {
  const auto grant = DecodeRequest<lease::v1::GrantRequest>(request);
  if (!grant.ok()) return grant.status();
  if (grant->ttl_ms() >= min_ms && grant->ttl_ms() <= kTtlMaxMs) return grant->ttl_ms();
  return absl::InvalidArgumentError(absl::StrCat("ttl_ms is ", grant->ttl_ms(),
                                                 "; it must be from ", min_ms, " to ", kTtlMaxMs,
                                                 " milliseconds (365 days)"));
}

template <typename Request>
absl::StatusOr<uint64_t> ReadLeaseId(const absl::Cord& request) {
  const auto decoded = DecodeRequest<Request>(request);
  if (!decoded.ok()) return decoded.status();
  if (decoded->lease_id() != 0) return decoded->lease_id();
  return absl::InvalidArgumentError("lease_id is 0; pass the id that Grant has returned");
}

bool Sees(const Caller* caller, const std::string& collection, const std::string& full_key) {
  if (caller == nullptr || caller->sight == nullptr) return true;
  range::RangeDescriptor one_key;
  one_key.set_collection_id(client::CollectionOf(full_key));
  one_key.set_start_key(full_key);
  one_key.set_end_key(full_key + '\0');
  return caller->sight->Cut(collection, &one_key);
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

CallResult JudgeLease(const RangeAnswer& answer, const Result& result,
                      const client::Router& router) {
  if (answer.response.outcome != Outcome::kOk) return ToCallResult(answer, router);
  if (result.state() == Result::STATE_ALIVE) return {};
  if (result.state() == Result::STATE_FOREIGN) return RefuseForeignLease();
  return RefuseCall(absl::StatusCode::kNotFound, rasputin::v1::ERROR_REASON_NOT_FOUND,
                    "the client lease has ended: grant a new one");
}

struct ClientLeaseCalls::Listing {
  Call call;
  lease::v1::GetResponse response;
  size_t bytes = 0;
  LeaseRanges::Rows page;
  size_t next = 0;  // The keys of the page before this place are dealt with.
  std::string resume_key;
  std::map<uint64_t, std::string> names;  // A dropped collection has an empty name.
};

ClientLeaseCalls::ClientLeaseCalls(const FrontOptions* options, CallTable* calls, MetaClient* meta,
                                   ClusterVersion* version, Dispatcher* dispatcher,
                                   const client::Router* router, ClientLeaseIds* ids,
                                   LeaseRanges* ranges, LeaseSweeper* sweeper,
                                   FrontCounters* counters)
    : ttl_min_ms_(
          static_cast<uint64_t>(options->client_lease_ttl_min / std::chrono::milliseconds(1))),
      calls_(calls),
      meta_(meta),
      version_(version),
      dispatcher_(dispatcher),
      router_(router),
      ids_(ids),
      ranges_(ranges),
      sweeper_(sweeper),
      counters_(counters) {}

void ClientLeaseCalls::Start(const ClockReading& now, CallId id, Method method,
                             const absl::Cord& request, Instant deadline) {
  absl::StatusOr<uint64_t> argument;
  Step step = &ClientLeaseCalls::Get;
  const char* too_late = nullptr;
  if (method == Method::kGrantClientLease) {
    argument = ReadTtl(request, ttl_min_ms_);
    step = &ClientLeaseCalls::Grant;
    too_late =
        "the range of the client leases did not answer in time: grant again; if this lease was "
        "made, it expires unused";
  } else if (method == Method::kKeepClientLeaseAlive) {
    argument = ReadLeaseId<lease::v1::KeepAliveRequest>(request);
    step = &ClientLeaseCalls::KeepAlive;
  } else if (method == Method::kRevokeClientLease) {
    argument = ReadLeaseId<lease::v1::RevokeRequest>(request);
    step = &ClientLeaseCalls::Revoke;
    too_late =
        "the client lease may or may not have ended, and its keys may still exist: revoke it again";
  } else {
    argument = ReadLeaseId<lease::v1::GetRequest>(request);
  }
  if (!argument.ok()) return calls_->Finish(id, RefuseInvalid(argument.status()));
  const Call call = {id, *argument, deadline};
  version_->Require(now, range::kTransactionsClusterVersion, deadline,
                    [=, this](const ClockReading& when, const RangeAnswer& answer) {
                      if (Fails(call, answer)) return;
                      if (too_late != nullptr) EndAtDeadline(when, call, too_late);
                      (this->*step)(when, call);
                    });
}

void ClientLeaseCalls::Grant(const ClockReading& now, const Call& call) {
  storage::v1::ClientLeaseGrant grant;
  grant.mutable_lease()->set_ttl_ms(call.argument);
  if (const Caller* caller = calls_->CallerOf(call.id))
    grant.mutable_lease()->set_user(caller->user);
  // Nobody learns the id of a try that has failed, so it does not matter whether that took effect.
  const auto fails = [=, this](const ClockReading& when, const RangeAnswer& answer) {
    const Outcome outcome = answer.response.outcome;
    if (outcome == Outcome::kOk || outcome == Outcome::kOverloaded || outcome == Outcome::kDataLoss)
      return Fails(call, answer);
    Repeat(when, call, &ClientLeaseCalls::Grant);
    return true;
  };
  ids_->Take(now, [=, this](const ClockReading& when, const RangeAnswer& taken,
                            uint64_t id) mutable {
    if (fails(when, taken)) return;
    grant.set_lease_id(id);
    ranges_->Grant(when, grant, std::min(call.deadline, when.boot + kGrantTime),
                   [=, this](const ClockReading& later, const RangeAnswer& answer, const Result&) {
                     if (fails(later, answer)) return;
                     ++counters_->client_leases_granted;
                     lease::v1::GrantResponse response;
                     response.set_lease_id(id);
                     calls_->Finish(call.id, OkResult(response));
                   });
  });
}

void ClientLeaseCalls::KeepAlive(const ClockReading& now, const Call& call) {
  const ClientLeaseRead read = LeaseRanges::ReadFor(
      calls_->CallerOf(call.id), ClientLeaseRead::KIND_KEEP_ALIVE, call.argument);
  ranges_->Ask(now, read, call.deadline,
               [=, this](const ClockReading&, const RangeAnswer& answer, const Result& result) {
                 if (Fails(call, answer, result)) return;
                 lease::v1::KeepAliveResponse response;
                 response.set_ttl_ms(result.lease().ttl_ms());
                 calls_->Finish(call.id, OkResult(response));
               });
}

// The lease first runs out at its leader. That stops new attaches, whose locks could hold up the
// end for ever, and the leader's node finishes the work if this one dies.
void ClientLeaseCalls::Revoke(const ClockReading& now, const Call& call) {
  ClientLeaseRead read =
      LeaseRanges::ReadFor(calls_->CallerOf(call.id), ClientLeaseRead::KIND_REVOKE, call.argument);
  read.set_period_ms(ttl_min_ms_);
  const auto on_end = [=, this](const ClockReading& when, const LeaseSweeper::Ids& ended) {
    if (ended.empty()) return Repeat(when, call, &ClientLeaseCalls::Revoke);
    ++counters_->client_leases_revoked;
    Sweep(when, call);
  };
  ranges_->Ask(
      now, read, call.deadline,
      [=, this](const ClockReading& when, const RangeAnswer& answer, const Result& result) {
        if (answer.response.outcome != Outcome::kOk)
          return Repeat(when, call, &ClientLeaseCalls::Revoke);
        switch (result.state()) {
          case Result::STATE_ABSENT:
            return calls_->Finish(call.id, CallResult());
          case Result::STATE_RUN_OUT:
            return sweeper_->End(when, result.leadership(), {call.argument}, on_end);
          case Result::STATE_ENDED:
            return Sweep(when, call);
          default:
            return calls_->Finish(call.id, RefuseForeignLease());
        }
      });
}

void ClientLeaseCalls::Sweep(const ClockReading& now, const Call& call) {
  sweeper_->Sweep(now, {call.argument}, [=, this](const ClockReading& when, bool complete) {
    if (!complete) return Repeat(when, call, &ClientLeaseCalls::Sweep);
    calls_->Finish(call.id, CallResult());
  });
}

void ClientLeaseCalls::Get(const ClockReading& now, const Call& call) {
  const ClientLeaseRead read = LeaseRanges::ReadFor(calls_->CallerOf(call.id),
                                                    ClientLeaseRead::KIND_DESCRIBE, call.argument);
  ranges_->Ask(
      now, read, call.deadline,
      [=, this](const ClockReading& when, const RangeAnswer& answer, const Result& result) {
        if (Fails(call, answer, result)) return;
        const auto listing = std::make_shared<Listing>();
        listing->call = call;
        listing->response.set_ttl_ms(result.lease().ttl_ms());
        listing->response.set_remaining_ms(result.remaining_ms());
        listing->response.set_user(result.lease().user());
        ListPage(when, listing);
      });
}

void ClientLeaseCalls::List(const ClockReading& now, CallId id, const absl::Cord& request,
                            Instant deadline) {
  const auto list = DecodeRequest<lease::v1::ListRequest>(request);
  if (!list.ok()) return calls_->Finish(id, RefuseInvalid(list.status()));
  const Call call = {id, list->after(), deadline};
  const auto on_found = [=, this](const ClockReading& when, const RangeAnswer& answer,
                                  const MetaClient::Collection& leases) {
    if (Fails(call, answer)) return;
    if (!leases.ready() || call.argument == ~uint64_t{0}) return calls_->Finish(id, CallResult());
    ScanLeases(when, call);
  };
  version_->Require(now, range::kTransactionsClusterVersion, deadline,
                    [=, this](const ClockReading& when, const RangeAnswer& answer) {
                      if (!Fails(call, answer)) ranges_->FindCollection(when, deadline, on_found);
                    });
}

void ClientLeaseCalls::ScanLeases(const ClockReading& now, const Call& call) {
  kv::v1::ScanRequest scan;
  scan.set_start(kv::ClientLeaseKey(call.argument + 1));
  dispatcher_->Send(now,
                    ItemRead(kv::Operation::kScan, ranges_->collection_id(), scan.start(),
                             absl::Cord(scan.SerializeAsString()), call.deadline),
                    [=, this](const ClockReading&, RangeAnswer answer) {
                      auto page = DecodeRangeAnswer<kv::v1::ScanResponse>(&answer);
                      if (Fails(call, answer)) return;
                      if (const auto next = KeyAfterRange(answer.descriptor, "");
                          next.has_value() && !page.more()) {
                        page.set_more(true);
                        page.set_resume_key(*next);
                      }
                      calls_->Finish(call.id, OkResult(LeasesIn(page, calls_->CallerOf(call.id))));
                    });
}

void ClientLeaseCalls::ListPage(const ClockReading& now, const std::shared_ptr<Listing>& listing) {
  const Call call = listing->call;
  const auto on_checked = [=, this](const ClockReading& when, const RangeAnswer& failure,
                                    LeaseRanges::Rows keys) {
    if (Fails(call, failure)) return;
    listing->page = std::move(keys);
    listing->next = 0;
    ListKeys(when, listing);
  };
  sweeper_->ReadPage(now, {call.argument}, listing->resume_key, call.deadline,
                     [=, this](const ClockReading& when, const RangeAnswer& answer,
                               LeaseRanges::Rows keys, const std::string& resume_key) {
                       if (Fails(call, answer)) return;
                       listing->resume_key = resume_key;
                       ranges_->CheckKeys(when, std::move(keys), call.deadline, on_checked);
                     });
}

void ClientLeaseCalls::ListKeys(const ClockReading& now, const std::shared_ptr<Listing>& listing) {
  lease::v1::GetResponse& response = listing->response;
  for (; listing->next < listing->page.size(); ++listing->next) {
    const LeaseRanges::Row& row = listing->page[listing->next];
    // A key that stays locked is listed, because it may well name the lease.
    if (row.verdict == LeaseRanges::Verdict::kUnmatched) continue;
    const uint64_t collection = client::CollectionOf(row.full_key);
    if (const std::string* cached = router_->CollectionName(collection))
      listing->names.try_emplace(collection, *cached);
    if (listing->names.count(collection) == 0) return FindName(now, listing, collection);
    const std::string& name = listing->names[collection];
    if (name.empty() || !Sees(calls_->CallerOf(listing->call.id), name, row.full_key)) continue;
    const absl::string_view key = client::UserKeyOf(row.full_key);
    listing->bytes += key.size();
    response.set_more_keys(response.keys_size() == kListedKeysMax ||
                           listing->bytes > kListedBytesMax);
    if (response.more_keys()) break;
    lease::v1::LeasedKey* listed = response.add_keys();
    listed->set_collection(name);
    listed->set_key(std::string(key));
  }
  if (!response.more_keys() && !listing->resume_key.empty()) return ListPage(now, listing);
  calls_->Finish(listing->call.id, OkResult(response));
}

void ClientLeaseCalls::FindName(const ClockReading& now, const std::shared_ptr<Listing>& listing,
                                uint64_t collection_id) {
  storage::v1::MetaQuery query;
  query.set_collection_id(collection_id);
  meta_->Query(now, query, listing->call.deadline,
               [=, this](const ClockReading& when, const RangeAnswer& answer,
                         const storage::v1::MetaQueryResult& result) {
                 if (Fails(listing->call, answer)) return;
                 listing->names[collection_id] =
                     result.collections().empty() ? "" : result.collections(0).name();
                 ListKeys(when, listing);
               });
}

void ClientLeaseCalls::Repeat(const ClockReading& now, const Call& call, Step step) {
  dispatcher_->After(now, kPause, [=, this](const ClockReading& when) {
    if (calls_->Contains(call.id)) (this->*step)(when, call);
  });
}

void ClientLeaseCalls::EndAtDeadline(const ClockReading& now, const Call& call,
                                     const char* message) {
  if (!calls_->Contains(call.id)) return;
  if (now.boot >= call.deadline) {
    return calls_->Finish(call.id, RefuseCall(absl::StatusCode::kUnknown,
                                              rasputin::v1::ERROR_REASON_OUTCOME_UNKNOWN, message));
  }
  dispatcher_->After(now, std::min(kTimerMax, call.deadline - now.boot),
                     [=, this](const ClockReading& when) { EndAtDeadline(when, call, message); });
}

// A call that has gone fails too. Its caller would pass for an anonymous one, who may do anything.
bool ClientLeaseCalls::Fails(const Call& call, const RangeAnswer& answer) {
  if (answer.response.outcome == Outcome::kOk) return !calls_->Contains(call.id);
  calls_->Finish(call.id, ToCallResult(answer, *router_));
  return true;
}

bool ClientLeaseCalls::Fails(const Call& call, const RangeAnswer& answer, const Result& result) {
  if (Fails(call, answer)) return true;
  if (result.state() == Result::STATE_ALIVE) return false;
  calls_->Finish(call.id, JudgeLease(answer, result, *router_));
  return true;
}

}  // namespace rasputin::server
