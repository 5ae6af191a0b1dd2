// See request_claims.h.

#include "range/replica/request_claims.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "kv/format/wire.h"
#include "kv/history/reverse_reader.h"
#include "kv/log/log_commands.h"
#include "kv/log/log_keys.h"
#include "kv/pairs/interval_step.h"
#include "kv/pairs/request_parser.h"
#include "range/types/descriptor.h"
#include "rasputin/storage/v1/txn.pb.h"

namespace rasputin::range {
namespace {

using kv::Claim;
using kv::LockKind;
using kv::Operation;

// Unlike UserKey, this accepts the keys of malformed requests.
std::string WithoutCollection(const std::string& full_key) {
  return full_key.substr(std::min(full_key.size(), sizeof(uint64_t)));
}

bool ByKey(const Claim& a, const Claim& b) { return a.key < b.key; }

std::vector<Claim> ClaimsOfPairs(const Request& request) {
  std::vector<Claim> claims;
  kv::ParsedRequest parsed;
  if (!kv::ParseRequest(request.operation, request.body, &parsed).ok()) return claims;
  claims.reserve(parsed.operations.size());
  for (const kv::ParsedOperation& operation : parsed.operations) {
    claims.push_back({operation.kind == Operation::kGet ? LockKind::kRead : LockKind::kWrite,
                      std::string(request.body.Subcord(operation.key.offset, operation.key.size)),
                      {}});
  }
  return claims;
}

std::vector<Claim> ClaimsOfScan(const PendingRequest& scan, const kv::LockTable& locks,
                                uint64_t floor) {
  kv::ParsedScan parsed;
  const absl::Cord& body = scan.request.body;
  const auto bound = [&](kv::ByteSpan span) {
    return std::string(body.Subcord(span.offset, span.size));
  };
  const kv::Lock* first =
      kv::ParseScan(body, &parsed).ok() && parsed.reverse
          ? kv::LastLockOfScan(locks, {bound(parsed.start), bound(parsed.end), scan.at}, floor)
          : locks.BlocksScan(UserKey(scan.request.first_key), {}, scan.at, floor);
  if (first == nullptr) return {};
  return {Claim{LockKind::kRead, first->key, {}}};
}

// Without this claim, transactions could pass a head on to each other and starve its readers.
std::vector<Claim> ClaimsOfLogRead(const Request& read, const kv::LockTable& locks) {
  const std::string key = WithoutCollection(read.first_key);
  const std::optional<kv::LogKeyParts> parts = kv::ParseLogKey(key);
  if (!parts.has_value()) return {};
  std::string head = kv::LogHeadKey(kv::LogPartitionKey(parts->stream, parts->partition));
  if (locks.BlocksRead(head) == nullptr) return {};
  return {Claim{LockKind::kRead, std::move(head), {}}};
}

bool Covers(const Claim& claim, const std::string& key) {
  if (claim.kind != LockKind::kInterval) return key == claim.key;
  return key >= claim.key && (claim.end.empty() || key < claim.end);
}

bool WritesInto(const std::vector<Claim>& writer, const std::vector<Claim>& other) {
  for (const Claim& claim : other) {
    auto it = std::lower_bound(writer.begin(), writer.end(), claim, ByKey);
    for (; it != writer.end() && Covers(claim, it->key); ++it) {
      if (it->kind == LockKind::kWrite) return true;
    }
  }
  return false;
}

}  // namespace

kv::Claims ClaimsOf(const PendingRequest& pending, const kv::LockTable* locks, uint64_t floor) {
  const Request& request = pending.request;
  kv::Claims claims;
  switch (kv::FamilyOf(request.operation)) {
    case kv::Family::kPairs:
      if (request.operation == Operation::kIntervalStep) {
        // A step stops before any other locked key, and the next one begins there.
        if (std::optional<std::string> key = kv::FirstKeyOfStep(request.body))
          claims.claims.push_back({LockKind::kWrite, *std::move(key), {}});
      } else if (request.operation != Operation::kScan) {
        claims.claims = ClaimsOfPairs(request);
      } else if (locks != nullptr) {
        claims.claims = ClaimsOfScan(pending, *locks, floor);
      }
      break;
    case kv::Family::kClientLeases:
      // An end with several keys does not wait, but leaves the locked ones out.
      if (request.operation == Operation::kClientLeaseEnd &&
          request.first_key == request.last_key) {
        claims.claims.push_back({LockKind::kWrite, WithoutCollection(request.first_key), {}});
      }
      break;
    case kv::Family::kLog:
      if (kv::IsWrite(request.operation)) {
        claims.claims.push_back({LockKind::kWrite, kv::HeadKeyOfLogCommand(request.body), {}});
      } else if (locks != nullptr) {
        claims.claims = ClaimsOfLogRead(request, *locks);
      }
      break;
    default:
      claims = kv::ClaimsOf(request.operation, request.body, request.id);
  }
  std::stable_sort(claims.claims.begin(), claims.claims.end(), ByKey);
  return claims;
}

std::vector<Claim> LocksAskedBy(const absl::Cord& prepare) {
  std::vector<Claim> claims;
  storage::v1::TxnPart part;
  if (!part.ParseFromString(std::string(prepare))) return claims;
  for (const auto& participant : part.participants()) {
    Claim& claim = claims.emplace_back();
    claim.kind = participant.exclusive() ? LockKind::kWrite : LockKind::kRead;
    claim.key = WithoutCollection(participant.key());
    if (participant.comparisons().empty() || !participant.comparisons(0).has_interval()) continue;
    claim.kind = LockKind::kInterval;
    claim.end = WithoutCollection(participant.comparisons(0).interval().end());
  }
  std::stable_sort(claims.begin(), claims.end(), ByKey);
  return claims;
}

uint64_t LowestRankAwaitedBy(const absl::Cord& prepare) {
  storage::v1::TxnPart part;
  if (!part.ParseFromString(std::string(prepare)) || !part.holds_locks()) return 0;
  return part.attempt().rank() != 0 ? part.attempt().rank() : UINT64_MAX;
}

// The last occurrence of a field counts. No encoder writes a false, so `waits` is spelt out.
void MakeYield(absl::Cord* prepare) {
  std::string addition;
  kv::AppendVarint(storage::v1::TxnPart::kWaitsFieldNumber << 3, &addition);
  kv::AppendVarint(0, &addition);
  kv::AppendNumberField(storage::v1::TxnPart::kYieldsFieldNumber, 1, &addition);
  prepare->Append(addition);
}

bool Conflict(const std::vector<Claim>& a, const std::vector<Claim>& b) {
  return WritesInto(a, b) || WritesInto(b, a);
}

}  // namespace rasputin::range
