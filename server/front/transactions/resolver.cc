// See resolver.h.

#include "server/front/transactions/resolver.h"

#include <glog/logging.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "client/route/full_key.h"
#include "kv/txn/answer.h"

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
    if (client::KeyInBounds(site.key, range.start_key(), range.end_key())) {
      if (range.end_key().empty() || site.end <= range.end_key()) continue;
      site.key = range.end_key();
    }
    left.push_back(std::move(site));
  }
  return left;
}

}  // namespace

// One kind of command on its way to all ranges that have sites.
struct Resolver::Round {
  kv::Operation operation = kv::Operation::kNone;
  std::function<std::string(const std::vector<LockSite>& sites)> encode;
  std::function<bool(const absl::Cord& response)> decode;  // It may be null.
  Done done;
  Instant deadline;
  size_t under_way = 0;
  bool ok = true;
};

std::vector<LockSite> SitesOf(const storage::v1::TxnOutline& outline) {
  std::vector<LockSite> sites;
  for (int i = 0; i < std::min(outline.keys_size(), outline.ends_size()); ++i) {
    sites.push_back({outline.keys(i), outline.ends(i), static_cast<uint32_t>(i)});
  }
  return sites;
}

void Resolver::Resolve(const ClockReading& now, TxnResolve resolve, std::vector<LockSite> sites,
                       Decided decided, Done done) {
  CHECK(!resolve.home().empty()) << "[T-12] the home is resolved first";
  RangeCall call = CallOf(kv::Operation::kResolve, resolve.SerializeAsString(), resolve.home(),
                          now.boot + options_->attempt_duration);
  call.wants_descriptor = true;
  auto on_home = [this, resolve = std::move(resolve), sites = std::move(sites),
                  decided = std::move(decided), done = std::move(done)](
                     const ClockReading& when, const RangeAnswer& answer) mutable {
    TxnOutcome stands;
    const bool answered = answer.response.outcome == range::Outcome::kOk &&
                          stands.ParseFromString(std::string(answer.response.body));
    // A range forgets all votes when its collection is dropped.
    if (!answered || answer.descriptor.dropped() ||
        answer.descriptor.collection_id() != client::CollectionOf(resolve.home())) {
      stands.set_unknown(true);
    }
    if (decided != nullptr) decided(when, stands);
    if (!answered) return done(when, false);
    resolve.clear_outcome();
    resolve.mutable_outcome()->set_committed_at(stands.committed_at());
    TxnResolve others = resolve;
    others.clear_home();
    Carry(when, others, Outside(answer.descriptor, std::move(sites)),
          [this, resolve = std::move(resolve), done = std::move(done)](const ClockReading& then,
                                                                       bool ok) {
            if (ok && resolve.outcome().committed_at() != 0) EndLater(then, resolve);
            done(then, ok);
          });
  };
  dispatcher_->Send(now, std::move(call), std::move(on_home));
}

void Resolver::Undo(const ClockReading& now, const TxnAttempt& attempt, std::vector<LockSite> sites,
                    Done done) {
  TxnResolve resolve;
  *resolve.mutable_attempt() = attempt;
  Carry(now, resolve, std::move(sites), std::move(done));
}

void Resolver::Carry(const ClockReading& now, const TxnResolve& resolve,
                     std::vector<LockSite> sites, Done done) {
  CHECK(resolve.home().empty()) << "[T-12] only the home decides";
  const auto round = NewRound(now, kv::Operation::kResolve, std::move(done));
  round->encode = [body = resolve.SerializeAsString()](const std::vector<LockSite>&) {
    return body;
  };
  Spread(now, round, std::move(sites));
}

void Resolver::Check(const ClockReading& now, const TxnAttempt& attempt,
                     std::vector<LockSite> sites, Checked done) {
  // An interval counts as its start key [T-9].
  for (LockSite& site : sites) site.end.clear();
  const auto all = std::make_shared<TxnCheckResult>();
  all->mutable_votes()->set_verdict(TxnVotes::VERDICT_YES);
  const auto round = NewRound(now, kv::Operation::kCheck,
                              [all, done = std::move(done)](const ClockReading& when, bool ok) {
                                done(when, ok ? std::optional(std::move(*all)) : std::nullopt);
                              });
  round->encode = [attempt](const std::vector<LockSite>& group) {
    storage::v1::TxnCheck check;
    *check.mutable_attempt() = attempt;
    for (const LockSite& site : group) {
      storage::v1::TxnParticipant* participant = check.add_participants();
      participant->set_number(site.number);
      participant->set_key(site.key);
    }
    return check.SerializeAsString();
  };
  round->decode = [all](const absl::Cord& response) {
    TxnCheckResult result;
    if (!result.ParseFromString(std::string(response))) return false;
    if (result.votes().verdict() != TxnVotes::VERDICT_YES)
      all->mutable_votes()->set_verdict(TxnVotes::VERDICT_NO);
    kv::JoinVotes(result.votes(), all->mutable_votes());
    if (!result.has_outline()) return true;
    *all->mutable_outline() = result.outline();
    all->set_committed_at(result.committed_at());
    return true;
  };
  Spread(now, round, std::move(sites));
}

void Resolver::EndLater(const ClockReading& now, const TxnResolve& resolve) {
  CHECK_NE(resolve.outcome().committed_at(), 0u) << "[T-12] an abort has no outcome row";
  if (ending_.empty()) {
    dispatcher_->After(now, options_->end_delay,
                       [this](const ClockReading& when) { EndAll(when); });
  }
  ending_homes_.push_back({resolve.home(), "", static_cast<uint32_t>(ending_.size())});
  ending_.push_back(resolve.attempt());
}

void Resolver::EndAll(const ClockReading& now) {
  const auto round = NewRound(now, kv::Operation::kEnd, [](const ClockReading&, bool) {});
  round->encode = [attempts = std::exchange(ending_, {})](const std::vector<LockSite>& homes) {
    storage::v1::TxnEnd end;
    for (const LockSite& home : homes) *end.add_attempts() = attempts[home.number];
    return end.SerializeAsString();
  };
  Spread(now, round, std::exchange(ending_homes_, {}));
}

std::shared_ptr<Resolver::Round> Resolver::NewRound(const ClockReading& now,
                                                    kv::Operation operation, Done done) const {
  auto round = std::make_shared<Round>();
  round->operation = operation;
  round->done = std::move(done);
  round->deadline = now.boot + options_->attempt_duration;
  return round;
}

void Resolver::Spread(const ClockReading& now, const std::shared_ptr<Round>& round,
                      std::vector<LockSite> sites) {
  std::stable_sort(sites.begin(), sites.end(),
                   [](const LockSite& a, const LockSite& b) { return a.key < b.key; });
  for (auto first = sites.begin(); first != sites.end();) {
    // A site without a route goes alone, and the dispatcher looks its range up.
    const range::RangeDescriptor* range = router_->Locate(first->key);
    const auto end = std::find_if(first + 1, sites.end(), [range](const LockSite& site) {
      return range == nullptr ||
             !client::KeyInBounds(site.key, range->start_key(), range->end_key());
    });
    Send(now, round, {std::make_move_iterator(first), std::make_move_iterator(end)});
    first = end;
  }
  if (round->under_way == 0) round->done(now, round->ok);
}

void Resolver::Send(const ClockReading& now, const std::shared_ptr<Round>& round,
                    std::vector<LockSite> sites) {
  RangeCall call =
      CallOf(round->operation, round->encode(sites), sites.front().key, round->deadline);
  call.last_key = sites.back().key;
  const bool has_intervals = std::any_of(sites.begin(), sites.end(),
                                         [](const LockSite& site) { return !site.end.empty(); });
  call.wants_descriptor = has_intervals;
  ++round->under_way;
  auto on_answer = [this, round, has_intervals, sites = std::move(sites)](
                       const ClockReading& when, const RangeAnswer& answer) mutable {
    CHECK_GT(round->under_way, 0u);
    --round->under_way;
    if (answer.must_split) return Spread(when, round, std::move(sites));
    const bool ok = answer.response.outcome == range::Outcome::kOk &&
                    (round->decode == nullptr || round->decode(answer.response.body));
    round->ok &= ok;
    // After a split, an interval's lock continues in the next range.
    if (!ok || !has_intervals) sites.clear();
    Spread(when, round, Outside(answer.descriptor, std::move(sites)));
  };
  dispatcher_->Send(now, std::move(call), std::move(on_answer));
}

}  // namespace rasputin::server
