// The command that a log entry holds: a small header followed by the client's request, verbatim.
//
// "Formats" in kv/README.md gives the encoding with an example. The types are plain values. The
// body is reference-counted and never copied.

#ifndef RASPUTIN_KV_FORMAT_COMMAND_H_
#define RASPUTIN_KV_FORMAT_COMMAND_H_

#include <cstdint>
#include <optional>

#include "absl/status/statusor.h"
#include "absl/strings/cord.h"

namespace rasputin::kv {

// Says what the body of a command or a read holds. The numbers are stored and never change. A new
// operation must be gated by the cluster version.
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
  // The following reads and writes need cluster version 3. Their bodies are in rasputin.storage.v1.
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
  // It needs cluster version 8, and has no body. Its response is empty unless more clients are due.
  kSessionSweep = 28,
  // These belong to kv/log, and need cluster version 4.
  kLogRead = 8,
  kLogAppend = 48,
  kLogTrim = 49,
  kLogRemove = 50,
  // These belong to kv/object, and need cluster version 4.
  kObjectRead = 9,
  kObjectPut = 56,
  kObjectDelete = 57,
  kObjectBegin = 58,
  kObjectProlong = 59,
  kObjectPiece = 60,
  kObjectAbandon = 61,
  kObjectCollect = 62,
  kObjectForget = 63,
  // These belong to kv/timeseries, and need cluster version 4.
  kTimeseriesRead = 10,
  kRecord = 64,
  kRollUp = 65,
  kDeleteSeries = 66,  // It needs cluster version 7.
  // These belong to kv/etcd, and need cluster version 6. Their bodies are in keyspace.proto.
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
  // The remaining operations belong to range/, and kv does not interpret their bodies.
  kMetaRead = 3,  // The body is a MetaQuery.
  kSurvey = 11,   // The body is a SurveyRead. It needs cluster version 4.
  kSplit = 32,
  kMeta = 33,
  // These are the steps of merging and dropping ranges (see storage.proto).
  kMergeBegin = 34,
  kFreeze = 35,
  kMerge = 36,
  kMergeAbandon = 37,
  kThaw = 38,
  kMergeEnd = 39,
  kDropRange = 40,
  // These compare the replicas of a range, and need cluster version 8.
  kComparisonRead = 15,  // The body is a ComparisonRead.
  kHash = 44,            // The body is a HashCommand.
  kVerdict = 45,         // The body is a RangeComparison.
};

// Returns whether the operation goes through the log.
constexpr bool IsWrite(Operation operation) { return operation >= Operation::kSet; }
constexpr bool IsOfComparisons(Operation operation) {
  return operation == Operation::kHash || operation == Operation::kVerdict;
}
constexpr bool IsOfKeyspaces(Operation operation) {
  return (operation >= Operation::kKeyspaceRead && operation <= Operation::kKeyspaceLeaseRead) ||
         (operation >= Operation::kKeyspaceWrite && operation <= Operation::kKeyspaceLoad);
}
// Returns whether the operation belongs to a log, an object, a time series or a keyspace.
constexpr bool IsOfItems(Operation operation) {
  const auto number = static_cast<uint8_t>(operation);
  return (number >= 8 && number <= 10) || (number >= 48 && number <= 67) ||
         IsOfKeyspaces(operation);
}
// Returns whether a client has asked for this operation on keys. The others finish what was begun,
// or manage ranges.
constexpr bool IsOfClients(Operation operation) {
  switch (operation) {
    case Operation::kGet:
    case Operation::kScan:
    case Operation::kSet:
    case Operation::kCas:
    case Operation::kDelete:
    case Operation::kBatch:
    case Operation::kChanges:
    case Operation::kWatch:
    case Operation::kTxnRead:
    case Operation::kClientLeaseRead:
    case Operation::kCommit:
    case Operation::kPrepare:
    case Operation::kClientLeaseGrant:
    case Operation::kLogRead:
    case Operation::kLogAppend:
    case Operation::kLogTrim:
    case Operation::kLogRemove:
    case Operation::kObjectRead:
    case Operation::kObjectPut:
    case Operation::kObjectDelete:
    case Operation::kObjectBegin:
    case Operation::kObjectProlong:
    case Operation::kObjectPiece:
    case Operation::kObjectAbandon:
    case Operation::kObjectCollect:
    case Operation::kObjectForget:
    case Operation::kTimeseriesRead:
    case Operation::kRecord:
    case Operation::kRollUp:
    case Operation::kDeleteSeries:
      return true;
    default:
      return IsOfItems(operation);
  }
}

// The fields of rasputin.type.v1.RequestId. A request without one is not deduplicated.
struct RequestId {
  uint64_t client_id = 0;
  uint64_t sequence = 0;
  uint64_t acked_below = 0;
  uint64_t issued_at_ms = 0;
};

struct Command {
  uint64_t generation = 0;  // The range's generation when the command was proposed.
  uint64_t version = 0;     // A hybrid timestamp: 48 bits of Unix milliseconds, 16 of a fraction.
  uint64_t origin = 0;      // The proposing store, which finds the caller by `origin_sequence`.
  uint64_t origin_sequence = 0;
  std::optional<RequestId> session;
  Operation operation = Operation::kNone;
  absl::Cord body;
  // The leader may have answered already, so no limit may refuse the command any more [C-16].
  bool early = false;
  // The leader knew cluster version 8 to be in force. The command then forgets acknowledged
  // outcomes [H-21], and keeps to the bounds on what it stores [H-22] [H-23].
  bool bounded = false;
  // These count the early writes of the leader's term, including this command's, and those of them
  // that it had not applied yet. Both are 0 if the second is.
  uint64_t early_writes = 0;
  uint64_t early_writes_open = 0;
  bool has_checksum = false;  // It needs cluster version 8 [H-25].
  // No quorum had room, so the command keeps little history [T-64]. It needs cluster version 8.
  bool frugal = false;
  // A single node's clock was so far ahead of `version` [T-70]. It needs cluster version 8.
  uint64_t unconfirmed_ms = 0;
};

absl::Cord EncodeCommand(const Command& command);
// Returns whether the command has a checksum that it does not match.
bool IsDamagedCommand(const absl::Cord& encoded);
// Returns DATA_LOSS for such a command, and INVALID_ARGUMENT if the bytes are malformed or have a
// newer format.
absl::StatusOr<Command> DecodeCommand(const absl::Cord& encoded);
// Returns the operation that DecodeCommand finds if it succeeds, and checks nothing.
Operation PeekOperation(const absl::Cord& encoded);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_FORMAT_COMMAND_H_
