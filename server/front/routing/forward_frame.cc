// See forward_frame.h.
//
// Operations and outcomes are numbered as in kv/format/command.h and range/types/request.h. The
// numbers never change.

#include "server/front/routing/forward_frame.h"

#include <string>
#include <utility>

namespace rasputin::server {

namespace wire = consensus::wire;

namespace {

bool IsKnownOperation(uint32_t number) {
  switch (static_cast<kv::Operation>(number)) {
    case kv::Operation::kNone:
    case kv::Operation::kGet:
    case kv::Operation::kScan:
    case kv::Operation::kMetaRead:
    case kv::Operation::kSurvey:
    case kv::Operation::kComparisonRead:
    case kv::Operation::kSet:
    case kv::Operation::kCas:
    case kv::Operation::kDelete:
    case kv::Operation::kBatch:
    case kv::Operation::kChanges:
    case kv::Operation::kWatch:
    case kv::Operation::kTxnRead:
    case kv::Operation::kClientLeaseRead:
    case kv::Operation::kCommit:
    case kv::Operation::kPrepare:
    case kv::Operation::kCheck:
    case kv::Operation::kResolve:
    case kv::Operation::kEnd:
    case kv::Operation::kClose:
    case kv::Operation::kClientLeaseGrant:
    case kv::Operation::kClientLeaseEnd:
    case kv::Operation::kSessionSweep:
    case kv::Operation::kLogRead:
    case kv::Operation::kLogAppend:
    case kv::Operation::kLogTrim:
    case kv::Operation::kLogRemove:
    case kv::Operation::kObjectRead:
    case kv::Operation::kObjectPut:
    case kv::Operation::kObjectDelete:
    case kv::Operation::kObjectBegin:
    case kv::Operation::kObjectProlong:
    case kv::Operation::kObjectPiece:
    case kv::Operation::kObjectAbandon:
    case kv::Operation::kObjectCollect:
    case kv::Operation::kObjectForget:
    case kv::Operation::kTimeseriesRead:
    case kv::Operation::kRecord:
    case kv::Operation::kRollUp:
    case kv::Operation::kDeleteSeries:
    case kv::Operation::kKeyspaceRead:
    case kv::Operation::kKeyspaceChanges:
    case kv::Operation::kKeyspaceLeaseRead:
    case kv::Operation::kKeyspaceWrite:
    case kv::Operation::kKeyspaceCompact:
    case kv::Operation::kKeyspaceSweep:
    case kv::Operation::kKeyspaceGrant:
    case kv::Operation::kKeyspaceRevoke:
    case kv::Operation::kKeyspaceExpire:
    case kv::Operation::kKeyspaceLoad:
    case kv::Operation::kSplit:
    case kv::Operation::kMeta:
    case kv::Operation::kMergeBegin:
    case kv::Operation::kFreeze:
    case kv::Operation::kMerge:
    case kv::Operation::kMergeAbandon:
    case kv::Operation::kThaw:
    case kv::Operation::kMergeEnd:
    case kv::Operation::kDropRange:
      return number <= 255;
    case kv::Operation::kHash:
    case kv::Operation::kVerdict:
      break;  // Only the leader's own store proposes these.
  }
  return false;
}

}  // namespace

wire::ForwardRequest ToFrame(ForwardRequest request) {
  return wire::ConvertRequest<uint32_t, wire::ForwardRequestId>(std::move(request));
}

wire::ForwardReply ToFrame(const ForwardReply& reply) {
  wire::ForwardReply frame;
  frame.id = reply.id;
  frame.outcome = static_cast<uint32_t>(reply.response.outcome);
  frame.body = reply.response.body;
  frame.message = reply.response.message;
  frame.descriptors = reply.response.descriptors;
  frame.leader_store = reply.response.leader_store;
  frame.retry_after = reply.response.retry_after;
  return frame;
}

absl::StatusOr<ForwardRequest> FromFrame(wire::ForwardRequest frame) {
  if (frame.kind < wire::ForwardKind::kRange || frame.kind > wire::ForwardKind::kTurn) {
    return absl::InvalidArgumentError("a forwarded request of an unknown kind");
  }
  const bool needs_operation = frame.kind == wire::ForwardKind::kRange;
  if (!IsKnownOperation(frame.payload.operation) ||
      (needs_operation && frame.payload.operation == 0)) {
    return absl::InvalidArgumentError("operation " + std::to_string(frame.payload.operation) +
                                      " is not known to this version");
  }
  return wire::ConvertRequest<kv::Operation, kv::RequestId>(std::move(frame));
}

ForwardReply FromFrame(const wire::ForwardReply& frame) {
  ForwardReply reply;
  reply.id = frame.id;
  const bool known = frame.outcome >= static_cast<uint32_t>(range::Outcome::kOk) &&
                     frame.outcome <= static_cast<uint32_t>(range::Outcome::kClocksDiffer);
  reply.response.outcome =
      known ? static_cast<range::Outcome>(frame.outcome) : range::Outcome::kOutcomeUnknown;
  reply.response.body = frame.body;
  reply.response.message = frame.message;
  reply.response.descriptors = frame.descriptors;
  reply.response.leader_store = frame.leader_store;
  reply.response.retry_after = frame.retry_after;
  return reply;
}

}  // namespace rasputin::server
