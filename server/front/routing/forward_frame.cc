// See forward_frame.h.
//
// Operations and outcomes are numbered as in kv/format/operation.h and range/types/request.h. The
// numbers never change.

#include "server/front/routing/forward_frame.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "api/text/reason.h"
#include "api/wire/big_endian.h"

namespace rasputin::server {

namespace wire = consensus::wire;

namespace {

bool IsKnownOperation(uint32_t number) {
  if (number > UINT8_MAX) return false;
  const auto operation = static_cast<kv::Operation>(number);
  if (operation == kv::Operation::kNone) return true;
  return kv::FamilyOf(operation) != kv::Family::kNone &&
         !kv::HasTrait(operation, kv::Trait::kLocal);
}

std::string EncodePhases(const range::PhaseTimes& times) {
  std::string encoded(1, static_cast<char>(times.last));
  for (const Duration spent : times.spent) {
    api::AppendBigEndian(spent / std::chrono::microseconds(1), 8, &encoded);
  }
  return encoded;
}

// A newer store may know further phases.
std::optional<range::PhaseTimes> DecodePhases(absl::string_view encoded) {
  constexpr uint64_t kDayUs = 86'400'000'000;
  if (encoded.size() < 1 + 8 * range::kPhaseCount) return std::nullopt;
  range::PhaseTimes times;
  times.last = std::min(static_cast<range::Phase>(encoded[0]), range::Phase::kOther);
  for (size_t i = 0; i < range::kPhaseCount; ++i) {
    const uint64_t spent_us = api::ReadBigEndian(encoded.substr(1 + 8 * i, 8));
    times.spent[i] = std::chrono::microseconds(std::min(spent_us, kDayUs));
  }
  return times;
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
  if (reply.phases.has_value()) frame.phases = EncodePhases(*reply.phases);
  return frame;
}

absl::StatusOr<ForwardRequest> FromFrame(wire::ForwardRequest frame) {
  if (frame.kind < wire::ForwardKind::kRange || frame.kind > wire::ForwardKind::kInquiry) {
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
  reply.response.reason = api::ReasonIn(frame.message);
  reply.response.descriptors = frame.descriptors;
  reply.response.leader_store = frame.leader_store;
  reply.response.retry_after = frame.retry_after;
  reply.phases = DecodePhases(frame.phases);
  return reply;
}

}  // namespace rasputin::server
