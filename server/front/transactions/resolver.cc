// See resolver.h.

#include "server/front/transactions/resolver.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "api/route/full_key.h"
#include "kv/txn/answer.h"
#include "server/front/transactions/parallel_calls.h"

namespace rasputin::server {
namespace {

using storage::v1::TxnAttempt;
using storage::v1::TxnCheckResult;
using storage::v1::TxnOutcome;
using storage::v1::TxnResolve;
using storage::v1::TxnVotes;

RangeCall CallOf(kv::Operation operation, std::string body, const std::string& key,
                 Instant deadline) {
  RangeCall call;
  call.operation = operation;
  call.body = absl::Cord(std::move(body));
  call.first_key = key;
  call.mutates = true;
  call.repeatable = true;
  call.deadline = deadline;
  return call;
}

// Returns what is left of the sites once `range` has resolved all its locks.
std::vector<LockSite> Outside(const range::RangeDescriptor& range, std::vector<LockSite> sites) {
  std::vector<LockSite> left;
  for (LockSite& site : sites) {
    if (api::KeyInBounds(site.key, range.start_key(), range.end_key())) {
      if (range.end_key().empty() || site.end <= range.end_key()) continue;
      site.key = range.end_key();
    }
    left.push_back(std::move(site));
  }
  return left;
}

// A site without a route goes alone, and the dispatcher looks its range up.
std::vector<std::vector<LockSite>> GroupByRange(std::vector<LockSite> sites,
                                                const api::Router& router) {
  std::stable_sort(sites.begin(), sites.end(),
                   [](const LockSite& a, const LockSite& b) { return a.key < b.key; });
  std::vector<std::vector<LockSite>> groups;
  const range::RangeDescriptor* range = nullptr;
  for (LockSite& site : sites) {
    if (range == nullptr || !api::KeyInBounds(site.key, range->start_key(), range->end_key())) {
      range = router.Locate(site.key);
      groups.emplace_back();
    }
    groups.back().push_back(std::move(site));
  }
  return groups;
}

bool HasIntervals(const std::vector<LockSite>& sites) {
  return std::any_of(sites.begin(), sites.end(),
                     [](const LockSite& site) { return !site.end.empty(); });
}

std::string EncodeCheck(const TxnAttempt& attempt, const std::vector<LockSite>& sites) {
  storage::v1::TxnCheck check;
  *check.mutable_attempt() = attempt;
  for (const LockSite& site : sites) {
    storage::v1::TxnParticipant* participant = check.add_participants();
    participant->set_number(site.number);
    participant->set_key(site.key);
  }
  return check.SerializeAsString();
}

}  // namespace

std::vector<LockSite> SitesOf(const storage::v1::TxnOutline& outline) {
  std::vector<LockSite> sites;
  for (int i = 0; i < std::min(outline.keys_size(), outline.ends_size()); ++i) {
    sites.push_back({outline.keys(i), outline.ends(i), static_cast<uint32_t>(i)});
  }
  return sites;
}

Task<Resolver::Ruling> Resolver::ResolvePrimary(TxnResolve resolve, std::vector<LockSite> sites) {
  CHECK(!resolve.home().empty()) << "[T-12] the primary is resolved first";
  RangeCall call = CallOf(kv::Operation::kResolve, resolve.SerializeAsString(), resolve.home(),
                          now().boot + options_->transactions.attempt_duration);
  call.wants_descriptor = true;
  AnswerOr<TxnOutcome> answer = co_await dispatcher_->Ask<TxnOutcome>(std::move(call));
  Ruling ruling;
  ruling.stands = std::move(*answer);
  // A range forgets all votes when its collection is dropped.
  if (!answer.ok() || answer.descriptor.dropped() ||
      answer.descriptor.collection_id() != api::CollectionOf(resolve.home())) {
    ruling.stands.set_unknown(true);
  }
  if (!answer.ok()) co_return ruling;
  resolve.clear_outcome();
  resolve.mutable_outcome()->set_committed_at(ruling.stands.committed_at());
  *resolve.mutable_outcome()->mutable_answers() = ruling.stands.answers();
  ruling.resolve = std::move(resolve);
  ruling.others = Outside(answer.descriptor, std::move(sites));
  co_return ruling;
}

Task<> Resolver::ResolveOthers(Ruling ruling) {
  if (!ruling.resolve.has_value()) co_return;
  TxnResolve carried = *ruling.resolve;
  carried.clear_home();
  const bool all_answered = co_await Carry(std::move(carried), std::move(ruling.others));
  if (all_answered && ruling.resolve->outcome().committed_at() != 0) EndLater(*ruling.resolve);
}

Task<bool> Resolver::Undo(TxnAttempt attempt, std::vector<LockSite> sites) {
  TxnResolve resolve;
  *resolve.mutable_attempt() = std::move(attempt);
  return Carry(std::move(resolve), std::move(sites));
}

Task<bool> Resolver::Carry(TxnResolve resolve, std::vector<LockSite> sites) {
  CHECK(resolve.home().empty()) << "[T-12] only the primary decides";
  const Encode encode = [&resolve](const auto&) { return resolve.SerializeAsString(); };
  const Responses responses = co_await Spread(kv::Operation::kResolve, encode, std::move(sites));
  co_return responses.has_value();
}

Task<std::optional<TxnCheckResult>> Resolver::Check(TxnAttempt attempt,
                                                    std::vector<LockSite> sites) {
  // An interval counts as its start key [T-9].
  for (LockSite& site : sites) site.end.clear();
  const Encode encode = [&attempt](const auto& group) { return EncodeCheck(attempt, group); };
  const Responses responses = co_await Spread(kv::Operation::kCheck, encode, std::move(sites));
  if (!responses.has_value()) co_return std::nullopt;
  TxnCheckResult all;
  all.mutable_votes()->set_verdict(TxnVotes::VERDICT_YES);
  for (const absl::Cord& response : *responses) {
    TxnCheckResult result;
    if (!result.ParseFromString(std::string(response))) co_return std::nullopt;
    if (result.votes().verdict() != TxnVotes::VERDICT_YES)
      all.mutable_votes()->set_verdict(TxnVotes::VERDICT_NO);
    kv::JoinVotes(result.votes(), all.mutable_votes());
    if (!result.has_outline()) continue;
    *all.mutable_outline() = result.outline();
    all.set_committed_at(result.committed_at());
  }
  co_return all;
}

void Resolver::EndLater(const TxnResolve& resolve) {
  CHECK_NE(resolve.outcome().committed_at(), 0u) << "[T-12] an abort has no outcome row";
  if (ending_.empty()) tasks_.Spawn(EndAllAfterDelay());
  ending_primaries_.push_back({resolve.home(), "", static_cast<uint32_t>(ending_.size())});
  ending_.push_back(resolve.attempt());
}

Task<> Resolver::EndAllAfterDelay() {
  co_await Sleep(options_->transactions.end_delay);
  const std::vector<TxnAttempt> attempts = std::exchange(ending_, {});
  std::vector<LockSite> primaries = std::exchange(ending_primaries_, {});
  const Encode encode = [&attempts](const std::vector<LockSite>& group) {
    storage::v1::TxnEnd end;
    for (const LockSite& primary : group) *end.add_attempts() = attempts[primary.number];
    return end.SerializeAsString();
  };
  co_await Spread(kv::Operation::kEnd, encode, std::move(primaries));
}

Task<Resolver::Responses> Resolver::Spread(kv::Operation operation, Encode encode,
                                           std::vector<LockSite> sites) {
  const Instant deadline = now().boot + options_->transactions.attempt_duration;
  ParallelCalls<std::vector<LockSite>> calls(scheduler_, dispatcher_);
  Responses responses(std::in_place);
  while (true) {
    for (std::vector<LockSite>& group : GroupByRange(std::exchange(sites, {}), *router_)) {
      RangeCall call = CallOf(operation, encode(group), group.front().key, deadline);
      call.last_key = group.back().key;
      call.wants_descriptor = HasIntervals(group);
      calls.Send(std::move(call), std::move(group));
    }
    if (calls.under_way() == 0) co_return responses;
    auto arrival = co_await calls.Next();
    auto& [group, answer] = arrival;
    if (answer.must_split) {
      sites = std::move(group);
    } else if (!answer.ok()) {
      responses.reset();
    } else {
      if (responses.has_value()) responses->push_back(std::move(answer.response.body));
      // After a split, an interval's lock continues in the next range.
      if (HasIntervals(group)) sites = Outside(answer.descriptor, std::move(group));
    }
  }
}

}  // namespace rasputin::server
