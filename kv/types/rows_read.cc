// See rows_read.h.

#include "kv/types/rows_read.h"

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kv/format/key.h"
#include "kv/format/wire.h"
#include "kv/history/row_writer.h"
#include "kv/history/window.h"
#include "kv/locks/lock_rows.h"
#include "kv/locks/lock_table.h"
#include "kv/pairs/batch_division.h"
#include "kv/pairs/request_parser.h"
#include "kv/range_state/session_table.h"
#include "kv/types/table.h"
#include "rasputin/storage/v1/history.pb.h"
#include "rasputin/storage/v1/txn.pb.h"

namespace rasputin::kv {
namespace {

class RowLister {
 public:
  RowLister(const RangeScope& scope, const Command& command)
      : scope_(scope),
        command_(command),
        keeps_history_(scope.window != nullptr && scope.window->IsOpen(command.version)) {}

  RowsRead List() {
    const Operation operation = command_.operation;
    switch (FamilyOf(operation)) {
      case Family::kPairs:
        read_.finds_more = operation == Operation::kIntervalStep;
        AddPairs();
        break;
      case Family::kTransactions:
        LimitValues(kBatchAnswerBytesMax, /*writes=*/true);
        if (operation == Operation::kCommit) AddCommit();
        if (operation == Operation::kPrepare) AddPrepare();
        if (operation == Operation::kResolve) AddResolve();
        break;
      case Family::kHistory:
        AddGarbage();
        break;
      case Family::kClientLeases:
      case Family::kSessions:
        read_.finds_more = true;
        break;
      default:
        if (const CollectionType* type = FindOwner(operation)) AddItems(*type);
    }
    return std::move(read_);
  }

 private:
  template <typename Message>
  Message Parse() const {
    Message message;
    if (!message.ParseFromString(std::string(command_.body))) message.Clear();
    return message;
  }

  // A command needs the values that it answers with, that it compares, and that it keeps.
  void LimitValues(uint64_t answer_bytes, bool writes) {
    read_.whole_bytes_max =
        answer_bytes + command_.body.size() + (writes && keeps_history_ ? kKeptBytesMax : 0);
  }

  void AddFull(const std::string& full_key) { read_.rows.push_back({kDataSpace + full_key}); }

  void AddRequestId(const RequestId& id, absl::Span<const uint32_t> positions = {0}) {
    std::vector<std::string> keys;
    SessionTable(scope_, command_.version, nullptr).ListReads(id, positions, &keys);
    for (std::string& key : keys) read_.rows.push_back({std::move(key)});
  }

  void AddPairs() {
    ParsedRequest parsed;
    if (!ParseRequest(command_.operation, command_.body, &parsed).ok()) return;
    const CordBytes bytes(command_.body);
    std::string scratch;
    std::vector<uint32_t> positions;
    for (const ParsedOperation& operation : parsed.operations) {
      if (operation.kind != Operation::kSet || operation.keep_expiry || keeps_history_) {
        read_.rows.push_back({DataKey(scope_.collection_id, bytes.View(operation.key, &scratch))});
      }
      if (operation.kind != Operation::kGet) positions.push_back(operation.position);
    }
    LimitValues(parsed.share_bytes.value_or(kBatchAnswerBytesMax), !positions.empty());
    for (const RequestId& id : parsed.own_ids) AddRequestId(id);
    if (command_.session && parsed.own_ids.empty()) {
      AddRequestId(*command_.session, positions);
    }
  }

  void AddItems(const CollectionType& type) {
    std::optional<RowForecast> forecast = type.ForecastRows(scope_, command_);
    read_.finds_more = !forecast.has_value() || forecast->finds_more;
    if (!forecast.has_value()) return;
    if (command_.session) AddRequestId(*command_.session);
    for (std::string& key : forecast->engine_keys) read_.rows.push_back({std::move(key)});
  }

  void AddCommit() {
    const auto transaction = Parse<storage::v1::Transaction>();
    if (command_.session) AddRequestId(*command_.session);
    for (const auto& comparison : transaction.comparisons()) {
      read_.finds_more |= comparison.has_interval();
      if (!comparison.has_interval()) AddFull(comparison.key());
    }
    for (const auto* branch : {&transaction.operations(), &transaction.otherwise()}) {
      for (const auto& operation : *branch) {
        read_.finds_more |= operation.kind() == storage::v1::TxnOperation::KIND_APPEND;
        if (!IsBlind(operation)) AddFull(operation.key());
      }
    }
  }

  // The list includes the rows that the resolve will read, because locks are held until then.
  void AddPrepare() {
    const auto part = Parse<storage::v1::TxnPart>();
    if (part.outline().has_request_id()) {
      const auto& id = part.outline().request_id();
      AddRequestId({id.client_id(), id.sequence(), id.acked_below()});
    }
    for (const auto& participant : part.participants()) {
      if (const auto& id = participant.request_id(); participant.has_request_id())
        AddRequestId({id.client_id(), id.sequence(), id.acked_below()});
      AddRequestId({part.attempt().client_id() + participant.number() / kSessionSlots,
                    part.attempt().first_sequence() + participant.number()});
      if (!participant.comparisons().empty() && participant.comparisons(0).has_interval()) {
        read_.finds_more = true;
      } else if (!participant.comparisons().empty() || !participant.guards().empty() ||
                 participant.gets() > 0 || !IsBlind(participant.write())) {
        AddFull(participant.key());
      }
    }
  }

  void AddResolve() {
    if (scope_.locks == nullptr) return;
    const auto locks =
        scope_.locks->attempts().find(IdOf(Parse<storage::v1::TxnResolve>().attempt()));
    if (locks == scope_.locks->attempts().end()) return;
    for (const Lock& lock : locks->second) {
      read_.rows.push_back({lock.row_key});
      if (keeps_history_ && lock.kind == LockKind::kWrite) {
        read_.rows.push_back({DataKey(scope_.collection_id, lock.key)});
      }
    }
  }

  void AddGarbage() {
    const auto close = Parse<storage::v1::CloseCommand>();
    const bool logs_expiries = keeps_history_ && scope_.window->indexed_since() != 0;
    if (logs_expiries) LimitValues(0, /*writes=*/true);
    for (const std::string& key : close.garbage().rows()) {
      if (!key.empty() && key[0] == kDataSpace) read_.rows.push_back({key, logs_expiries});
    }
    for (const std::string& key : close.expired())
      read_.rows.push_back({DataKey(scope_.collection_id, key), logs_expiries});
  }

  bool IsBlind(const storage::v1::TxnOperation& operation) const {
    return operation.kind() == storage::v1::TxnOperation::KIND_SET && !operation.keeps_expiry() &&
           !keeps_history_;
  }

  const RangeScope& scope_;
  const Command& command_;
  const bool keeps_history_;
  RowsRead read_;
};

}  // namespace

RowsRead ListRowsRead(const RangeScope& scope, const Command& command) {
  return RowLister(scope, command).List();
}

}  // namespace rasputin::kv
