// See keyspace_countdowns.h.

#include "range/client_leases/keyspace_countdowns.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <string>

#include "kv/etcd/keyspace_type.h"
#include "kv/etcd/keyspace_users_judge.h"

namespace rasputin::range {
namespace {

using consensus::Duration;
using consensus::Instant;
using std::chrono::milliseconds;
using storage::v1::KeyspaceLeaseAnswer;
using storage::v1::KeyspaceLeaseRead;

constexpr size_t kSearchedMax = 1024;

uint64_t CeilMs(Duration time) {
  return static_cast<uint64_t>(std::chrono::ceil<milliseconds>(time).count());
}

}  // namespace

void KeyspaceCountdowns::OnCommand(Instant now, const kv::Command& command) {
  if (command.operation == kv::Operation::kKeyspaceLoad) unsearched_ = 0;
  if (command.operation != kv::Operation::kKeyspaceGrant &&
      command.operation != kv::Operation::kKeyspaceRevoke) {
    return;
  }
  storage::v1::KeyspaceLeaseChange change;
  if (change.ParseFromString(std::string(command.body))) named_[change.id()] = now;
}

absl::StatusOr<KeyspaceLeaseAnswer> KeyspaceCountdowns::Answer(Instant now,
                                                               const kv::RangeScope& scope,
                                                               const KeyspaceLeaseRead& read,
                                                               const kv::Engine& engine) {
  kv::RangeScope in_term = scope;
  in_term.term = term_.value();
  auto state = kv::ReadKeyspaceState(in_term, engine);
  if (!state.ok()) return state.status();
  KeyspaceLeaseAnswer answer;
  *answer.mutable_state() = *std::move(state);
  const Rows rows{now, scope, engine};
  absl::Status status;
  // Nobody can renew a lease during a load, so its time begins afterwards.
  const bool loading = answer.state().loading();
  if (read.kind() == KeyspaceLeaseRead::KIND_LIST_DUE) {
    answer.set_again_ms(read.period_ms());
    if (!loading) status = ListDue(rows, milliseconds(read.period_ms()), &answer);
  } else if (loading) {
    for (int i = 0; i < read.ids_size(); ++i) {
      answer.add_leases()->set_refusal(storage::v1::KEYSPACE_REFUSAL_LOADING);
    }
  } else {
    const auto refusals = kv::JudgeKeyspaceLeaseRead(scope, read, engine);
    if (!refusals.ok()) return refusals.status();
    for (const storage::v1::KeyspaceRefusal refusal : *refusals) {
      const int64_t id = read.ids(answer.leases_size());
      KeyspaceLeaseAnswer::Countdown* const result = answer.add_leases();
      result->set_refusal(refusal);
      if (refusal == storage::v1::KEYSPACE_REFUSAL_UNSPECIFIED)
        status.Update(Ask(rows, read, id, result));
    }
  }
  if (!status.ok()) return status;
  return answer;
}

absl::StatusOr<std::optional<KeyspaceCountdowns::Lease>> KeyspaceCountdowns::Refresh(
    const Rows& rows, int64_t id) {
  auto stored = kv::ReadKeyspaceLease(rows.scope, id, rows.engine);
  // The name must outlast a failed read, because nothing else would lead to this lease again.
  if (!stored.ok()) return stored;
  const auto named = named_.extract(id);
  if (stored->has_value()) {
    Track(named.empty() ? rows.now : named.mapped(), **stored);
  } else if (const auto gone = by_id_.extract(id); !gone.empty()) {
    by_due_.erase({gone.mapped().due, id});
  }
  return stored;
}

void KeyspaceCountdowns::Track(Instant began, const Lease& lease) {
  const auto [place, is_new] = by_id_.try_emplace(lease.id());
  Countdown& countdown = place->second;
  if (is_new || countdown.version != lease.version()) {
    countdown.version = lease.version();
    countdown.run_out = false;
    Restart(began, lease);
  }
  if (lease.ending() && !std::exchange(countdown.run_out, true)) SetDue(lease.id(), began);
}

void KeyspaceCountdowns::Restart(Instant began, const Lease& lease) {
  Countdown& countdown = by_id_.at(lease.id());
  CHECK(!countdown.run_out) << "[E-14] a lease is renewed while its end may be proposed";
  countdown.began = began;
  SetDue(lease.id(), began + pace_.LifeOf(lease.ttl_ms()));
}

void KeyspaceCountdowns::SetDue(int64_t id, Instant due) {
  by_due_.erase({std::exchange(by_id_.at(id).due, due), id});
  by_due_.emplace(due, id);
}

absl::Status KeyspaceCountdowns::Ask(const Rows& rows, const KeyspaceLeaseRead& read, int64_t id,
                                     KeyspaceLeaseAnswer::Countdown* result) {
  const auto stored = Refresh(rows, id);
  if (!stored.ok() || !stored->has_value()) {
    result->set_refusal(storage::v1::KEYSPACE_REFUSAL_LEASE_NOT_FOUND);
    return stored.status();
  }
  const Lease& lease = **stored;
  const bool renews = read.kind() == KeyspaceLeaseRead::KIND_KEEP_ALIVE;
  *result->mutable_lease() = lease;
  const Countdown& countdown = by_id_.at(id);
  result->set_run_out(countdown.run_out);
  if (countdown.run_out) return absl::OkStatus();
  if (renews) Restart(rows.now, lease);
  const uint64_t passed_ms = CeilMs(std::max(rows.now - countdown.began, Duration::zero()));
  result->set_remaining_ms(lease.ttl_ms() - std::min(passed_ms, lease.ttl_ms()));
  return absl::OkStatus();
}

absl::Status KeyspaceCountdowns::Search(const Rows& rows) {
  for (size_t i = 0; i < kSearchedMax && !named_.empty(); ++i) {
    if (const auto stored = Refresh(rows, named_.begin()->first); !stored.ok()) {
      return stored.status();
    }
  }
  if (!unsearched_.has_value()) return absl::OkStatus();
  const auto leases = kv::ListKeyspaceLeases(rows.scope, *unsearched_, kSearchedMax, rows.engine);
  if (!leases.ok()) return leases.status();
  for (const Lease& lease : *leases) Track(rows.now, lease);
  unsearched_.reset();
  // The id -1 is the last one.
  if (leases->size() == kSearchedMax && leases->back().id() != -1) {
    unsearched_ = static_cast<uint64_t>(leases->back().id()) + 1;
  }
  return absl::OkStatus();
}

absl::Status KeyspaceCountdowns::ListDue(const Rows& rows, Duration period,
                                         KeyspaceLeaseAnswer* answer) {
  if (absl::Status status = Search(rows); !status.ok()) return status;
  const Instant horizon = pace_.BeginListing(rows.now, period);
  const auto first_due = [&] { return by_due_.empty() ? Instant::max() : by_due_.begin()->first; };
  for (int i = 0; i < CountdownPace::kListedMax && first_due() <= horizon; ++i) {
    const int64_t id = by_due_.begin()->second;
    auto stored = Refresh(rows, id);
    if (!stored.ok()) return stored.status();
    // The lease has ended, or a new one has its id.
    if (!stored->has_value() || by_id_.at(id).due > horizon) continue;
    by_id_.at(id).run_out = true;
    SetDue(id, rows.now + period);
    KeyspaceLeaseAnswer::Countdown* const listed = answer->add_leases();
    *listed->mutable_lease() = **std::move(stored);
    listed->set_run_out(true);
  }
  const Duration wait =
      pace_.EndListing(rows.now, period, first_due(), !named_.empty() || unsearched_.has_value());
  answer->set_again_ms(CeilMs(wait));
  return absl::OkStatus();
}

}  // namespace rasputin::range
