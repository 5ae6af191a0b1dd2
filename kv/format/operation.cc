// The table of operations. See operation.h for what the traits mean.

#include "kv/format/operation.h"

#include <algorithm>
#include <cstddef>
#include <initializer_list>
#include <string_view>
#include <utility>

namespace rasputin::kv {
namespace {
namespace operation_table {

using enum Trait;

struct OperationRow {
  constexpr OperationRow(Operation described, Family family, std::initializer_list<Trait> traits)
      : operation(described), properties{family} {
    for (const Trait trait : traits) properties.traits |= 1U << static_cast<uint8_t>(trait);
  }

  Operation operation;
  OperationProperties properties;
};

constexpr OperationRow kRows[] = {
    {Operation::kNone, Family::kNone, {}},

    {Operation::kGet, Family::kPairs, {kOfClients, kEarnsPermit}},
    {Operation::kScan, Family::kPairs, {kOfClients, kManyRows, kEarnsPermit}},
    {Operation::kSet, Family::kPairs, {kWrite, kOfClients, kOneSequence}},
    {Operation::kCas, Family::kPairs, {kWrite, kOfClients, kOneSequence, kReturnsValues}},
    {Operation::kDelete,
     Family::kPairs,
     {kWrite, kOfClients, kOneSequence, kReturnsValues, kTombstones}},
    {Operation::kBatch, Family::kPairs, {kWrite, kOfClients, kTombstones}},
    {Operation::kBatchRead, Family::kPairs, {kOfClients, kManyRows}},
    {Operation::kIntervalStep, Family::kPairs, {kWrite, kOfClients, kTombstones}},

    {Operation::kTxnRead, Family::kTransactions, {kOfClients, kManyRows}},
    {Operation::kCommit, Family::kTransactions, {kWrite, kOfClients, kReturnsValues, kTombstones}},
    {Operation::kPrepare,
     Family::kTransactions,
     {kWrite, kOfClients, kBarrier, kRevisable, kTombstones}},
    {Operation::kCheck, Family::kTransactions, {kWrite}},
    {Operation::kResolve, Family::kTransactions, {kWrite}},
    {Operation::kEnd, Family::kTransactions, {kWrite}},

    {Operation::kChanges, Family::kHistory, {kOfClients, kFeed}},
    {Operation::kWatch, Family::kHistory, {kOfClients, kFeed}},
    {Operation::kClose, Family::kHistory, {kWrite, kNeedsRows}},

    {Operation::kClientLeaseRead, Family::kClientLeases, {kOfClients, kCountdowns}},
    {Operation::kClientLeaseGrant, Family::kClientLeases, {kWrite, kOfClients, kCountdowns}},
    {Operation::kClientLeaseEnd, Family::kClientLeases, {kWrite, kNeedsRows, kCountdowns}},

    {Operation::kSessionSweep, Family::kSessions, {kWrite}},

    {Operation::kLogRead, Family::kLog, {kOfClients, kOfItems, kManyRows}},
    {Operation::kLogAppend, Family::kLog, {kWrite, kOfClients, kOfItems}},
    {Operation::kLogTrim, Family::kLog, {kWrite, kOfClients, kOfItems}},
    {Operation::kLogRemove, Family::kLog, {kWrite, kOfClients, kOfItems}},

    {Operation::kObjectRead, Family::kObject, {kOfClients, kOfItems, kManyRows}},
    {Operation::kObjectPut, Family::kObject, {kWrite, kOfClients, kOfItems}},
    {Operation::kObjectDelete, Family::kObject, {kWrite, kOfClients, kOfItems}},
    {Operation::kObjectBegin, Family::kObject, {kWrite, kOfClients, kOfItems}},
    {Operation::kObjectProlong, Family::kObject, {kWrite, kOfClients, kOfItems}},
    {Operation::kObjectChunk, Family::kObject, {kWrite, kOfClients, kOfItems}},
    {Operation::kObjectAbandon, Family::kObject, {kWrite, kOfClients, kOfItems}},
    {Operation::kObjectCollect, Family::kObject, {kWrite, kOfClients, kOfItems}},
    {Operation::kObjectForget, Family::kObject, {kWrite, kOfClients, kOfItems}},

    {Operation::kTimeseriesRead, Family::kTimeseries, {kOfClients, kOfItems, kManyRows}},
    {Operation::kRecord,
     Family::kTimeseries,
     {kWrite, kOfClients, kOfItems, kRevisable, kSmallRows, kTombstones}},
    {Operation::kRollUp, Family::kTimeseries, {kWrite, kOfClients, kOfItems}},
    {Operation::kDeleteSeries, Family::kTimeseries, {kWrite, kOfClients, kOfItems, kTombstones}},
    {Operation::kClaimLabels, Family::kTimeseries, {kWrite, kOfClients, kOfItems, kSmallRows}},
    {Operation::kJournalRead, Family::kTimeseries, {kOfClients, kOfItems, kManyRows}},
    {Operation::kJournalAppend, Family::kTimeseries, {kWrite, kOfClients, kOfItems, kSmallRows}},
    {Operation::kJournalUpkeep, Family::kTimeseries, {kWrite, kOfClients, kOfItems}},

    {Operation::kKeyspaceRead, Family::kKeyspace, {kOfClients, kOfItems, kManyRows, kEarnsPermit}},
    {Operation::kKeyspaceChanges,
     Family::kKeyspace,
     {kOfClients, kOfItems, kManyRows, kAwaitsNews}},
    {Operation::kKeyspaceLeaseRead,
     Family::kKeyspace,
     {kOfClients, kOfItems, kManyRows, kCountdowns}},
    {Operation::kKeyspaceWrite, Family::kKeyspace, {kWrite, kOfClients, kOfItems, kCountdowns}},
    {Operation::kKeyspaceCompact, Family::kKeyspace, {kWrite, kOfClients, kOfItems}},
    {Operation::kKeyspaceSweep, Family::kKeyspace, {kWrite, kOfClients, kOfItems}},
    {Operation::kKeyspaceGrant, Family::kKeyspace, {kWrite, kOfClients, kOfItems, kCountdowns}},
    {Operation::kKeyspaceRevoke, Family::kKeyspace, {kWrite, kOfClients, kOfItems, kCountdowns}},
    {Operation::kKeyspaceExpire,
     Family::kKeyspace,
     {kWrite, kOfClients, kOfItems, kCountdowns, kUrgent}},
    {Operation::kKeyspaceUsers, Family::kKeyspace, {kWrite, kOfClients, kOfItems}},
    {Operation::kKeyspaceLoad, Family::kKeyspace, {kWrite, kOfClients, kOfItems, kCountdowns}},

    {Operation::kSurvey, Family::kSplits, {kNeedsRows}},
    {Operation::kSplit, Family::kSplits, {kWrite, kBarrier}},

    {Operation::kMergeBegin, Family::kMerges, {kWrite, kBarrier}},
    {Operation::kFreeze, Family::kMerges, {kWrite, kBarrier}},
    {Operation::kMerge, Family::kMerges, {kWrite, kBarrier}},
    {Operation::kMergeAbandon, Family::kMerges, {kWrite, kBarrier}},
    {Operation::kThaw, Family::kMerges, {kWrite, kBarrier}},
    {Operation::kMergeEnd, Family::kMerges, {kWrite, kBarrier}},
    {Operation::kDropRange, Family::kMerges, {kWrite, kBarrier}},
    {Operation::kFenceRange, Family::kMerges, {kWrite, kBarrier, kNeedsRows}},

    {Operation::kMetaRead, Family::kMeta, {}},
    {Operation::kMeta, Family::kMeta, {kWrite}},

    {Operation::kComparisonRead, Family::kComparisons, {}},
    {Operation::kHash, Family::kComparisons, {kWrite, kLocal}},
    {Operation::kVerdict, Family::kComparisons, {kWrite, kLocal}},
};

// C++20 cannot list enumerators. But in a signature, GCC and Clang print an enumerator by its name,
// and any other value as a number.
template <Operation kOperation>
constexpr bool IsEnumerator() {
  constexpr std::string_view kSignature = __PRETTY_FUNCTION__;
  constexpr std::string_view kPrefix = "Operation::k";
  return std::search(kSignature.begin(), kSignature.end(), kPrefix.begin(), kPrefix.end()) !=
         kSignature.end();
}

template <Operation kOperation>
constexpr OperationProperties Find() {
  static_assert(std::ranges::count(kRows, kOperation, &OperationRow::operation) ==
                    (IsEnumerator<kOperation>() ? 1 : 0),
                "each Operation needs exactly one row in kRows");
  for (const OperationRow& row : kRows) {
    if (row.operation == kOperation) return row.properties;
  }
  return {};
}

template <size_t... kNumbers>
constexpr std::array<OperationProperties, 256> ByNumber(std::index_sequence<kNumbers...>) {
  return {Find<Operation{kNumbers}>()...};
}

}  // namespace operation_table
}  // namespace

constexpr std::array<OperationProperties, 256> kOperationProperties =
    operation_table::ByNumber(std::make_index_sequence<256>());

}  // namespace rasputin::kv
