// See keyspace_slices.h.

#include "kv/etcd/keyspace_slices.h"

#include <glog/logging.h>

#include <cstdint>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "kv/etcd/keyspace_bodies.h"
#include "kv/etcd/keyspace_writer.h"
#include "kv/etcd/sliced_lease_ends.h"
#include "kv/etcd/sliced_transaction.h"
#include "kv/etcd/transaction_rules.h"
#include "rasputin/storage/v1/keyspace.pb.h"

namespace rasputin::kv {
namespace {

class KeyspaceSlices {
 public:
  // Jobs may outlive the replica, so the scope keeps none of its pointers.
  KeyspaceSlices(const RangeScope& scope, Command command, std::shared_ptr<Outcome> outcome)
      : scope_{scope.range_id, scope.collection_id},
        command_(std::move(command)),
        outcome_(std::move(outcome)) {
    scope_.term = scope.term;
  }

  absl::Status Run(const IndexedBatch& rows, Slice* slice) {
    slice->cursor.key = "more";
    KeyspaceWriter writer(scope_, command_.version, rows, suspended_, &slice->edits);
    // The rows of another command that is unfinished must be gone before this one reads any.
    if (writer.found_unfinished() != 0 && writer.found_unfinished() != command_.version) {
      writer.TakeBackUnfinished();
      return writer.Finish();
    }
    if (sliced_ == nullptr && !Begin(&writer)) {
      if (writer.rows().ok()) slice->cursor.key.clear();
      *outcome_ = RefuseMalformedKeyspaceRequest();
      return writer.rows().status();
    }
    SliceAllowance allowance(slice->rows_left());
    std::optional<storage::v1::KeyspaceResult> result = sliced_->Advance(&allowance, &writer);
    if (!writer.rows().ok()) return writer.rows().status();
    if (!result.has_value()) {
      suspended_ = writer.Suspend();
      return absl::OkStatus();
    }
    slice->cursor.key.clear();
    *result->mutable_state() = writer.state().Describe(scope_.term);
    *outcome_ = {OutcomeCode::kOk, absl::Cord(result->SerializeAsString()), {}};
    sliced_.reset();  // So no turn has to free a large request.
    return writer.Finish();
  }

 private:
  // Returns false if the command is malformed or the rows have failed.
  bool Begin(KeyspaceWriter* writer) {
    if (!writer->rows().ok()) return false;
    if (command_.operation == Operation::kKeyspaceWrite) {
      auto write = std::make_unique<ParsedKeyspaceWrite>(command_.body);
      if (write->requests().empty()) return false;
      sliced_ = std::make_unique<SlicedTransaction>(std::move(write), writer);
    } else {
      sliced_ = std::make_unique<SlicedLeaseEnds>(ListEndingLeases(&writer->rows()));
    }
    if (!writer->rows().ok()) sliced_.reset();
    return sliced_ != nullptr;
  }

  // The end of a lease is only found too long once nothing can refuse it.
  std::vector<uint64_t> ListEndingLeases(KeyspaceRows* rows) const {
    if (command_.operation == Operation::kKeyspaceRevoke) {
      storage::v1::KeyspaceLeaseChange revoke;
      CHECK(ParseKeyspaceBody(command_.body, &revoke));
      return {static_cast<uint64_t>(revoke.id())};
    }
    storage::v1::KeyspaceExpire expire;
    CHECK(command_.operation == Operation::kKeyspaceExpire &&
          ParseKeyspaceBody(command_.body, &expire));
    std::vector<uint64_t> ids;
    std::set<int64_t> named;
    for (const storage::v1::KeyspaceLease& due : expire.leases()) {
      if (HasDueLease(due, rows) && named.insert(due.id()).second) {
        ids.push_back(static_cast<uint64_t>(due.id()));
      }
    }
    return ids;
  }

  RangeScope scope_;
  const Command command_;
  const std::shared_ptr<Outcome> outcome_;
  std::unique_ptr<SlicedCommand> sliced_;
  std::optional<KeyspaceWriter::Suspended> suspended_;
};

}  // namespace

SlicedWork PlanKeyspaceSlices(const RangeScope& scope, const Command& command,
                              std::shared_ptr<Outcome> outcome) {
  SlicedWork work;
  work.phases.emplace_back(
      [slices = std::make_shared<KeyspaceSlices>(scope, command, std::move(outcome))](
          const IndexedBatch& rows, Slice* slice) { return slices->Run(rows, slice); });
  return work;
}

}  // namespace rasputin::kv
