// See pairs_type.h.

#include "kv/pairs/pairs_type.h"

#include <optional>
#include <string>

#include "kv/format/key.h"
#include "kv/format/wire.h"
#include "kv/history/row_writer.h"
#include "kv/pairs/fields.h"
#include "kv/pairs/request_parser.h"
#include "kv/pairs/response.h"
#include "kv/pairs/state_machine.h"

namespace rasputin::kv {
namespace {

// No limit may refuse a leader-only command when it is applied [C-16].
bool KeepsTooMuch(const RangeScope& scope, const Command& command, const ParsedRequest& parsed,
                  const Engine& engine) {
  if (!command.bounded || !MayKeepTooMuch(scope, command.version, parsed.operations.size()))
    return false;
  const CordBytes bytes(command.body);
  std::string scratch;
  uint64_t kept = 0;
  for (const ParsedOperation& operation : parsed.operations) {
    const auto head =
        engine.GetHead(DataKey(scope.collection_id, bytes.View(operation.key, &scratch)));
    if (!head.ok()) return true;
    if (head->has_value()) kept += (*head)->size;
  }
  return kept > kKeptBytesMax;
}

class Pairs final : public CollectionType {
 public:
  bool Owns(Operation operation) const override { return FamilyOf(operation) == Family::kPairs; }

  absl::StatusOr<Outcome> Apply(const RangeScope& scope, const Command& command,
                                IndexedBatch* batch) const override {
    return kv::Apply(scope, command, batch);
  }

  Growth GrowthOf(Operation operation, const absl::Cord& body) const override {
    if (operation == Operation::kBatch) {
      const BatchCount count = CountOperations(body);
      return count.mutations == count.deletes ? Growth::kNone : Growth::kRows;
    }
    const bool sets = operation == Operation::kSet || operation == Operation::kCas;
    return sets ? Growth::kRows : Growth::kNone;
  }

  // Only a set has an answer that does not depend on the rows.
  std::optional<LeaderOnlyAck> AckLeaderOnly(const RangeScope& scope, const Command& command,
                                             const Engine& engine) const override {
    ParsedRequest parsed;
    if (!ParseRequest(command.operation, command.body, &parsed).ok()) return std::nullopt;
    if (KeepsTooMuch(scope, command, parsed, engine)) return std::nullopt;
    std::string one = EncodeSetResponse(command.version);
    AppendNumberField(2, 1, &one);  // SetResponse.early.
    if (command.operation == Operation::kBatch) {
      std::string result;
      AppendBytesField(2, one, &result);  // BatchResult.set.
      one.clear();
      AppendBytesField(1, result, &one);  // BatchResponse.results.
    }
    LeaderOnlyAck answer{"", parsed.operations.size(), {}, ListOwnIds(parsed)};
    for (const ParsedOperation& operation : parsed.operations) {
      if (operation.kind != Operation::kSet || operation.lease_id != 0 || operation.keep_expiry)
        return std::nullopt;
      answer.response += one;
      answer.positions.push_back(operation.position);
    }
    return answer;
  }

  ReadPlan PlanRead(Operation operation, const absl::Cord& body) const override {
    if (operation != Operation::kScan) {
      ParsedRequest get;
      if (!ParseRequest(operation, body, &get).ok()) return {};
      return {get.at, get.staleness_max_ms, get.at_least_version};
    }
    ParsedScan scan;
    if (!ParseScan(body, &scan).ok()) return {};
    return {scan.at, scan.staleness_max_ms, scan.at_least_version, /*any_state=*/false,
            /*is_long=*/scan.large_slice};
  }

  absl::StatusOr<Outcome> Read(const RangeScope& scope, Operation operation, const absl::Cord& body,
                               const Engine& engine) const override {
    if (operation == Operation::kGet) return Get(scope, body, engine);
    if (operation == Operation::kBatchRead) return ReadBatch(scope, body, engine);
    return ScanPage(scope, scope.start, scope.end, body, engine, scope.scan_passes_max,
                    scope.empty_spans);
  }

  absl::StatusOr<std::string> SplitPosition(const RangeScope&, absl::string_view,
                                            absl::string_view position,
                                            const IndexedBatch&) const override {
    return std::string(position);
  }

  RowRole RoleOf(absl::string_view) const override { return RowRole::kChanging; }

  absl::Status ListChanges(absl::string_view user_key, const RowView& row,
                           ChangeVisitor visit) const override {
    visit(user_key, row.version, std::string(row.payload));
    return absl::OkStatus();
  }
};

constexpr Pairs kPairs{};

}  // namespace

const CollectionType& PairsType() { return kPairs; }

}  // namespace rasputin::kv
