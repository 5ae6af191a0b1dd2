// See log_outcome.h.

#include "range/offline/log_outcome.h"

#include <cstdint>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "consensus/core/configuration_codec.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/command.h"
#include "kv/range_state/range_rows.h"
#include "range/types/descriptor.h"
#include "range/types/merge.h"

namespace rasputin::range {
namespace {

constexpr uint64_t kUnappliedReadBytes = 1 << 20;

class OutcomePredictor {
 public:
  OutcomePredictor(const RangeDescriptor& range, kv::Engine* engine) : rows_(engine) {
    *outcome_.mutable_range() = range;
  }

  absl::Status Apply(const consensus::Entry& entry) {
    if (entry.type == consensus::EntryType::kConfig) return Reconfigure(entry.payload);
    if (entry.type != consensus::EntryType::kCommand) return absl::OkStatus();
    // A replica halts before an entry that it cannot read, until an operator skips it.
    const absl::StatusOr<kv::Command> command = kv::DecodeCommand(entry.payload);
    if (!command.ok() || command->generation != outcome_.range().generation())
      return absl::OkStatus();
    if (command->operation == kv::Operation::kSplit) return SplitOff(std::string(command->body));
    if (IsMergeStep(command->operation))
      TakeMergeStep(command->operation, std::string(command->body));
    return absl::OkStatus();
  }

  const storage::v1::LogOutcome& outcome() const { return outcome_; }

 private:
  absl::Status Reconfigure(const absl::Cord& payload) {
    const auto members = consensus::DecodeConfiguration(payload);
    if (!members.ok()) return members.status();
    RangeDescriptor* range = outcome_.mutable_range();
    SetMembers(*members, range);
    const uint64_t skipped = consensus::IsForcedConfiguration(payload) ? kIdsSkipped : 0;
    range->set_generation(range->generation() + 1 + skipped);
    return absl::OkStatus();
  }

  absl::Status SplitOff(const std::string& body) {
    const RangeDescriptor& parent = outcome_.range();
    storage::v1::SplitCommand split;
    if (!split.ParseFromString(body) ||
        !ValidateSplit(parent, split.split_key(), split.child_collection_id()).ok())
      return absl::OkStatus();
    std::vector<uint64_t> parts = {parent.range_id()};
    for (const auto& merge : outcome_.merges()) {
      if (split.child_range_id() <= merge.right().range_id()) return absl::OkStatus();
      parts.push_back(merge.right().range_id());
    }
    for (const uint64_t part : parts) {
      const absl::StatusOr<uint64_t> absorbed = kv::ReadHighestAbsorbed(part, rows_);
      if (!absorbed.ok() || split.child_range_id() <= *absorbed) return absorbed.status();
    }
    SplitDescriptors halves =
        Split(parent, split.split_key(), split.child_range_id(), split.child_collection_id());
    if (split.child_is_vacant()) SetVacant(true, &halves.right);
    *outcome_.add_children() = halves.right;
    *outcome_.mutable_range() = halves.left;
    return absl::OkStatus();
  }

  void TakeMergeStep(kv::Operation operation, const std::string& body) {
    const absl::StatusOr<RangeDescriptor> after = AfterMergeStep(outcome_.range(), operation, body);
    if (!after.ok() || after->generation() == outcome_.range().generation()) return;
    *outcome_.mutable_range() = *after;
    storage::v1::MergeRanges merge;
    if (operation != kv::Operation::kMerge || !merge.ParseFromString(body)) return;
    storage::v1::LoggedMerge* logged = outcome_.add_merges();
    *logged->mutable_right() = merge.frozen().right();
    logged->set_generation(after->generation());
  }

  kv::IndexedBatch rows_;
  storage::v1::LogOutcome outcome_;
};

}  // namespace

absl::Status VisitUnapplied(const storage::v1::ReplicaReport& replica,
                            const consensus::log::SharedLog& log,
                            absl::FunctionRef<absl::Status(const consensus::Entry&)> visit) {
  const consensus::RangeId range(replica.range().range_id());
  const consensus::Index last(replica.last_index());
  for (auto next = consensus::Index(replica.applied_index()).Next(); next <= last;) {
    const auto entries = log.ReadEntries(range, next, last, kUnappliedReadBytes);
    if (!entries.ok()) return entries.status();
    for (const consensus::Entry& entry : *entries) {
      if (absl::Status status = visit(entry); !status.ok()) return status;
    }
    next = entries->back().index.Next();
  }
  return absl::OkStatus();
}

absl::StatusOr<storage::v1::LogOutcome> PredictOutcome(const storage::v1::ReplicaReport& replica,
                                                       const consensus::log::SharedLog& log,
                                                       kv::Engine* engine) {
  OutcomePredictor predictor(replica.range(), engine);
  absl::Status status = VisitUnapplied(
      replica, log, [&](const consensus::Entry& entry) { return predictor.Apply(entry); });
  if (!status.ok()) return status;
  return predictor.outcome();
}

}  // namespace rasputin::range
