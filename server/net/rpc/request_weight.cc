// See request_weight.h.

#include "server/net/rpc/request_weight.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <iterator>

#include "absl/strings/string_view.h"
#include "api/wire/cord_fields.h"
#include "server/front/access/rules.h"
#include "server/front/rpc_table.h"

namespace rasputin::server {
namespace {

// Counts the fields with the numbers below 8 that hold any bytes. The index is the number.
std::array<size_t, 8> CountFilledFields(const absl::Cord& message) {
  std::array<size_t, 8> counts{};
  for (api::CordFields fields(message); fields.Next();) {
    const bool is_filled = fields.type() == api::WireType::kBytes && fields.span().size > 0;
    if (is_filled && fields.field() < counts.size()) ++counts[fields.field()];
  }
  return counts;
}

}  // namespace

// Each field of these messages is a tag of one byte and a varint, which for the entries is the
// length of what follows.
size_t CountEntries(const absl::Cord& message) {
  constexpr uint8_t kEntryTag = 0x0a;
  size_t count = 0;
  uint8_t tag = 0;  // It is 0 between fields.
  uint32_t number = 0;
  uint32_t weight = 1;
  size_t at = 0;
  for (const absl::string_view chunk : message.Chunks()) {
    while (at < chunk.size()) {
      const auto byte = static_cast<uint8_t>(chunk[at++]);
      if (tag == 0) {
        tag = byte;
        number = 0;
        weight = 1;
        continue;
      }
      number += (byte & 0x7f) * weight;
      weight <<= 7;
      if (byte >= 0x80) continue;
      if (tag == kEntryTag) {
        ++count;
        at += number;
      }
      tag = 0;
    }
    at -= chunk.size();
  }
  return count;
}

size_t CountOperations(Rpc rpc, const absl::Cord& request) {
  if (rpc != Rpc::kKvBatch && rpc != Rpc::kTxnCommit && rpc != Rpc::kEtcdTxn) return 1;
  const std::array<size_t, 8> fields = CountFilledFields(request);
  size_t count = fields[4];  // These are the `operations` of a batch.
  // A commit runs `operations` and `appends`, or `otherwise`. etcd runs `success` or `failure`.
  if (rpc == Rpc::kTxnCommit) count = std::max(fields[3] + fields[6], fields[4]);
  if (rpc == Rpc::kEtcdTxn) count = std::max(fields[2], fields[3]);
  return std::max<size_t>(count, 1);
}

size_t CountLateOperations(Rpc rpc, const absl::Cord& response) {
  if (rpc != Rpc::kKvDeleteInterval && rpc != Rpc::kEtcdDeleteRange) return 0;
  const uint32_t deleted_field = rpc == Rpc::kKvDeleteInterval ? 1 : 2;
  for (api::CordFields fields(response); fields.Next();) {
    if (fields.field() == deleted_field && fields.type() != api::WireType::kBytes)
      return std::max<uint64_t>(fields.number(), 1) - 1;
  }
  return 0;
}

bool IsLimited(Rpc rpc) {
  constexpr Rpc kFreeCalls[] = {
      Rpc::kLockRelease,       Rpc::kTxnAwaitTurn,       Rpc::kObjectProlongUpload,
      Rpc::kChangeAcknowledge, Rpc::kEtcdLeaseKeepAlive, Rpc::kEtcdLeaseGrant,
      Rpc::kEtcdLeaseRevoke,   Rpc::kEtcdUnlock,         Rpc::kEtcdResign,
      Rpc::kEtcdAuthenticate,  Rpc::kEtcdStatus,         Rpc::kEtcdAlarm,
      Rpc::kEtcdMemberList};
  constexpr Demand kFreeDemands[] = {Demand::kNothing,      Demand::kUser,    Demand::kAnyKeys,
                                     Demand::kClientLeases, Demand::kInspect, Demand::kLookupRange,
                                     Demand::kGetCollection};
  const Rule& rule = RowOf(rpc).rule;
  return !rule.audited() && std::count(std::begin(kFreeCalls), std::end(kFreeCalls), rpc) == 0 &&
         std::count(std::begin(kFreeDemands), std::end(kFreeDemands), rule.demand) == 0;
}

bool CarriesTurn(Rpc rpc, const absl::Cord& request) {
  return rpc == Rpc::kTxnCommit && CountFilledFields(request)[7] > 0;
}

}  // namespace rasputin::server
