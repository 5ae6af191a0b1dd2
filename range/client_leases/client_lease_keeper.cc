// See client_lease_keeper.h.

#include "range/client_leases/client_lease_keeper.h"

#include <chrono>
#include <string>

#include "kv/client_leases/lease_keys.h"
#include "kv/client_leases/lease_rows.h"
#include "kv/etcd/keyspace_type.h"
#include "kv/history/row_reader.h"
#include "kv/range_state/range_scope.h"
#include "range/client_leases/countdowns.h"
#include "range/client_leases/keyspace_countdowns.h"
#include "rasputin/storage/v1/client_lease.pb.h"

namespace rasputin::range {
namespace {

using storage::v1::ClientLeaseEnd;
using storage::v1::ClientLeaseRead;
using storage::v1::ClientLeaseResult;

kv::Outcome Malformed() {
  return {kv::OutcomeCode::kInvalidArgument, {}, "the request about client leases is malformed"};
}

kv::Outcome Unsettled() {
  return {kv::OutcomeCode::kResourceExhausted,
          {},
          "the leader has yet to apply its log; not executed, try again"};
}

bool IsWellFormed(const storage::v1::KeyspaceLeaseRead& read) {
  using Read = storage::v1::KeyspaceLeaseRead;
  constexpr uint64_t kPeriodMsMax = 3'600'000;
  if (read.kind() == Read::KIND_LIST_DUE) {
    return read.period_ms() > 0 && read.period_ms() <= kPeriodMsMax;
  }
  return (read.kind() == Read::KIND_DESCRIBE || read.kind() == Read::KIND_KEEP_ALIVE) &&
         read.ids_size() <= ClientLeaseKeeper::kKeyspaceIdsMax;
}

absl::StatusOr<kv::Outcome> ToOutcome(const absl::Status& status, const ClientLeaseResult& result) {
  if (!status.ok()) return status;
  return kv::Outcome{kv::OutcomeCode::kOk, absl::Cord(result.SerializeAsString()), ""};
}

}  // namespace

ClientLeaseKeeper::ClientLeaseKeeper() = default;
ClientLeaseKeeper::~ClientLeaseKeeper() = default;

absl::StatusOr<kv::Outcome> ClientLeaseKeeper::Apply(consensus::Instant now, consensus::Term term,
                                                     const kv::RangeScope& scope,
                                                     const kv::Command& command,
                                                     kv::IndexedBatch* edits) {
  if (kv::IsOfKeyspaces(command.operation)) {
    OnKeyspaceCommand(now, term, command);
    return kv::KeyspaceType().Apply(scope, command, edits);
  }
  if (countdowns_ != nullptr && countdowns_->term() < term) countdowns_.reset();
  ClientLeaseResult result;
  if (command.operation == kv::Operation::kClientLeaseGrant) {
    storage::v1::ClientLeaseGrant grant;
    if (!grant.ParseFromString(std::string(command.body))) return Malformed();
    if (countdowns_ != nullptr && grant.lease_id() != 0) {
      countdowns_->OnGranted(now, grant.lease_id(), grant.lease());
    }
    return ToOutcome(kv::GrantClientLease(scope, command.version, grant, edits, &result), result);
  }
  ClientLeaseEnd end;
  if (!end.ParseFromString(std::string(command.body)) ||
      end.step() == ClientLeaseEnd::STEP_UNSPECIFIED) {
    return Malformed();
  }
  // The command may have been forwarded to a new leader, which has kept the lease alive since.
  const bool same_leadership = end.leadership().range_id() == scope.range_id &&
                               end.leadership().generation() == command.generation &&
                               end.leadership().term() == term.value();
  if (end.step() == ClientLeaseEnd::STEP_END_LEASES && !same_leadership) {
    return kv::Outcome{kv::OutcomeCode::kFailedPrecondition,
                       {},
                       "the range of the client lease has changed or has a new leader; try again"};
  }
  const absl::Status status = kv::EndClientLeases(scope, command.version, end, edits, &result);
  // A single row holds up no others, so it waits for its turn as a deletion does [T-14].
  if (end.rows_size() == 1 && result.locked_size() == 1) return kv::RefuseLocked();
  if (countdowns_ != nullptr && end.step() == ClientLeaseEnd::STEP_REMOVE_ROWS) {
    for (const uint32_t position : result.matched()) {
      const storage::v1::ClientLeaseRow& row = end.rows(static_cast<int>(position));
      if (row.key().size() == kv::kClientLeaseKeyBytes) countdowns_->Forget(row.lease_id());
    }
  }
  return ToOutcome(status, result);
}

absl::StatusOr<kv::Outcome> ClientLeaseKeeper::Answer(const Moment& moment,
                                                      const kv::RangeScope& scope,
                                                      kv::Operation operation,
                                                      const absl::Cord& request,
                                                      const kv::Engine& engine) {
  return kv::IsOfKeyspaces(operation) ? ReadKeyspace(moment, scope, request, engine)
                                      : Read(moment, scope, request, engine);
}

absl::StatusOr<kv::Outcome> ClientLeaseKeeper::Read(const Moment& moment,
                                                    const kv::RangeScope& scope,
                                                    const absl::Cord& request,
                                                    const kv::Engine& engine) {
  ClientLeaseRead read;
  if (!read.ParseFromString(std::string(request))) return Malformed();
  if (!moment.settled) return Unsettled();
  ClientLeaseResult result;
  switch (read.kind()) {
    case ClientLeaseRead::KIND_LIST_ATTACHMENTS:
      return ToOutcome(kv::ListAttachments(scope, read, engine, &result), result);
    case ClientLeaseRead::KIND_CHECK_KEYS:
      return ToOutcome(kv::CheckLeasedKeys(scope, read, engine, &result), result);
    case ClientLeaseRead::KIND_COUNT:
      result.set_counted(countdowns_ == nullptr ? 0 : countdowns_->size());
      result.set_resume_key(std::string(scope.end));
      return ToOutcome(absl::OkStatus(), result);
    case ClientLeaseRead::KIND_LIST_DUE:
      if (read.period_ms() == 0) return Malformed();
      break;
    case ClientLeaseRead::KIND_DESCRIBE:
    case ClientLeaseRead::KIND_KEEP_ALIVE:
    case ClientLeaseRead::KIND_REVOKE:
      if (read.lease_ids_size() != 1) return Malformed();
      break;
    default:
      return Malformed();
  }
  if (countdowns_ == nullptr || countdowns_->term() != moment.term) {
    countdowns_ = std::make_unique<Countdowns>(moment.term, moment.clock_rate_error_max);
  }
  result.mutable_leadership()->set_range_id(scope.range_id);
  result.mutable_leadership()->set_generation(moment.generation.value());
  result.mutable_leadership()->set_term(moment.term.value());
  if (read.kind() != ClientLeaseRead::KIND_LIST_DUE) {
    return ToOutcome(countdowns_->Ask(moment.now, scope, read, engine, &result), result);
  }
  const std::chrono::milliseconds period(read.period_ms());
  return ToOutcome(countdowns_->ListDue(moment.now, scope, period, engine, &result), result);
}

void ClientLeaseKeeper::OnBoundsChanged(const kv::RangeScope& scope) {
  if (countdowns_ != nullptr) countdowns_->OnBoundsChanged(scope);
}

void ClientLeaseKeeper::OnKeyspaceCommand(consensus::Instant now, consensus::Term term,
                                          const kv::Command& command) {
  if (keyspace_ != nullptr && keyspace_->term() < term) keyspace_.reset();
  if (keyspace_ != nullptr) keyspace_->OnCommand(now, command);
}

absl::StatusOr<kv::Outcome> ClientLeaseKeeper::ReadKeyspace(const Moment& moment,
                                                            const kv::RangeScope& scope,
                                                            const absl::Cord& request,
                                                            const kv::Engine& engine) {
  storage::v1::KeyspaceLeaseRead read;
  if (!read.ParseFromString(std::string(request)) || !IsWellFormed(read)) return Malformed();
  if (!moment.settled) return Unsettled();
  if (keyspace_ == nullptr || keyspace_->term() != moment.term) {
    keyspace_ = std::make_unique<KeyspaceCountdowns>(moment.term, moment.clock_rate_error_max);
  }
  const auto answer = keyspace_->Answer(moment.now, scope, read, engine);
  if (!answer.ok()) return answer.status();
  return kv::Outcome{kv::OutcomeCode::kOk, absl::Cord(answer->SerializeAsString()), ""};
}

}  // namespace rasputin::range
