// The operations that a range executes, and what generic code needs to know about each.
//
// The table in operation.cc has one row for each operation. It is constant, so any thread may ask.
// A number without an enumerator has no family and no traits.

#ifndef RASPUTIN_KV_FORMAT_OPERATION_H_
#define RASPUTIN_KV_FORMAT_OPERATION_H_

#include <array>
#include <cstdint>

namespace rasputin::kv {

// Says what the body of a command or a read holds. The numbers are stored and never change. A new
// operation needs a row in operation.cc, and must be gated by the cluster version.
enum class Operation : uint8_t {
  kNone = 0,
  // Reads never appear in a log.
  kGet = 1,
  kScan = 2,
  // The bodies of these writes are requests of rasputin.kv.v1.
  kSet = 16,
  kCas = 17,
  kDelete = 18,
  kBatch = 19,
  // The bodies of the following reads and writes are in rasputin.storage.v1.
  kChanges = 4,
  kWatch = 5,
  kTxnRead = 6,
  kClientLeaseRead = 7,
  kCommit = 20,
  kPrepare = 21,
  kCheck = 22,
  kResolve = 23,
  kEnd = 24,
  kClose = 25,
  kClientLeaseGrant = 26,
  kClientLeaseEnd = 27,
  // It has no body. Its response is empty unless more clients are due.
  kSessionSweep = 28,
  kIntervalStep = 29,  // The body is an IntervalStep [T-127].
  kBatchRead = 30,     // This read has a BatchRequest with `at` as its body.
  // These belong to kv/log.
  kLogRead = 8,
  kLogAppend = 48,
  kLogTrim = 49,
  kLogRemove = 50,
  // These belong to kv/object.
  kObjectRead = 9,
  kObjectPut = 56,
  kObjectDelete = 57,
  kObjectBegin = 58,
  kObjectProlong = 59,
  kObjectChunk = 60,
  kObjectAbandon = 61,
  kObjectCollect = 62,
  kObjectForget = 63,
  // These belong to kv/timeseries.
  kTimeseriesRead = 10,
  kRecord = 64,
  kRollUp = 65,
  kDeleteSeries = 66,
  kClaimLabels = 70,
  // These belong to kv/timeseries/journal.
  kJournalRead = 67,
  kJournalAppend = 68,
  kJournalUpkeep = 69,
  // These belong to kv/etcd. Their bodies are in keyspace.proto.
  kKeyspaceRead = 12,
  kKeyspaceChanges = 13,  // The body is a KeyspaceRead for changes. Only this operation may wait.
  kKeyspaceLeaseRead = 14,
  kKeyspaceWrite = 80,
  kKeyspaceCompact = 81,
  kKeyspaceSweep = 82,
  kKeyspaceGrant = 83,
  kKeyspaceRevoke = 84,
  kKeyspaceExpire = 85,
  kKeyspaceLoad = 86,
  kKeyspaceUsers = 87,
  // The remaining operations belong to range/, and kv does not interpret their bodies.
  kMetaRead = 3,  // The body is a MetaQuery.
  kSurvey = 11,   // The body is a SurveyRead.
  kSplit = 32,
  kMeta = 33,
  // These are the steps of merging, dropping and fencing ranges (see storage.proto).
  kMergeBegin = 34,
  kFreeze = 35,
  kMerge = 36,
  kMergeAbandon = 37,
  kThaw = 38,
  kMergeEnd = 39,
  kDropRange = 40,
  kFenceRange = 41,
  // These compare the replicas of a range.
  kComparisonRead = 15,  // The body is a ComparisonRead.
  kHash = 44,            // The body is a HashCommand.
  kVerdict = 45,         // The body is a RangeComparison.
};

// The collection type or the part of a range that an operation belongs to.
enum class Family : uint8_t {
  kNone,
  kPairs,
  kTransactions,
  kHistory,
  kClientLeases,
  kSessions,
  kLog,
  kObject,
  kTimeseries,
  kKeyspace,
  kSplits,
  kMerges,
  kMeta,
  kComparisons,
};

enum class Trait : uint8_t {
  kWrite,        // It goes through the log.
  kOfClients,    // A client has asked for it. The others finish what was begun, or manage ranges.
  kOfItems,      // It belongs to a collection type with items.
  kLocal,        // Only the leader's own store proposes it, so it is never forwarded.
  kNeedsRows,    // A dropped range refuses it, as it does all operations of clients.
  kTombstones,   // It may leave a tombstone for each key, instead of deleting a span.
  kBarrier,      // It may change the generation or lock keys, and so refuse later commands [C-16].
  kOneSequence,  // It changes one pair, and uses only the sequence of its request id.
  kReturnsValues,  // Its outcome may hold values, which a brief outcome omits [H-22].
  kRevisable,      // Its remembered outcome may be written again, as votes and receipts are.
  kManyRows,       // It is a read whose cost depends on the rows that it passes.
  kFeed,           // The store's change server answers it [T-20] [T-23].
  kAwaitsNews,     // It is a read that the store may hold back until there is news [E-12].
  kEarnsPermit,    // Served by lease, it earns the range a read permit.
  kCountdowns,     // It may read or change the leader's countdowns of leases [T-25] [E-13].
  kUrgent,         // It is never paced, because a lease must not outlast its time [T-61].
  kSmallRows,      // Even a large body does not count as a write to blob files.
};

struct OperationProperties {
  Family family = Family::kNone;
  uint32_t traits = 0;  // It has one bit for each Trait.
};

// The table, indexed by the number of the operation.
extern const std::array<OperationProperties, 256> kOperationProperties;

inline Family FamilyOf(Operation operation) {
  return kOperationProperties[static_cast<uint8_t>(operation)].family;
}
inline bool HasTrait(Operation operation, Trait trait) {
  const uint32_t traits = kOperationProperties[static_cast<uint8_t>(operation)].traits;
  return (traits & (1U << static_cast<uint8_t>(trait))) != 0;
}

inline bool IsWrite(Operation operation) { return HasTrait(operation, Trait::kWrite); }
inline bool IsOfClients(Operation operation) { return HasTrait(operation, Trait::kOfClients); }
inline bool IsOfItems(Operation operation) { return HasTrait(operation, Trait::kOfItems); }
inline bool IsOfKeyspaces(Operation operation) { return FamilyOf(operation) == Family::kKeyspace; }
// Returns whether the operation works on plain keys, alone or in a transaction.
inline bool IsOfKeys(Operation operation) {
  return FamilyOf(operation) == Family::kPairs || FamilyOf(operation) == Family::kTransactions;
}
// Returns whether the operation is a command that compares replicas.
inline bool IsOfComparisons(Operation operation) {
  return FamilyOf(operation) == Family::kComparisons && IsWrite(operation);
}

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_FORMAT_OPERATION_H_
