// See row_lives.h.

#include "client/cli/keys/row_lives.h"

#include "absl/strings/numbers.h"
#include "client/versions.h"

namespace rasputin::client {
namespace {

// This lies in 2001. Seconds and milliseconds since 1970 are far below it.
constexpr uint64_t kExportedExpiryMin = VersionAtMs(1'000'000'000'000);

}  // namespace

absl::StatusOr<std::optional<uint64_t>> RowLives::Judge(const InputRow& row, uint64_t line,
                                                        uint64_t now_ms) {
  using Life = std::optional<uint64_t>;
  // In the files of other programs, fields with these names may hold anything.
  uint64_t lease_id = 0;
  uint64_t expires = 0;
  const bool leased = absl::SimpleAtoi(row.lease_id, &lease_id) && lease_id != 0;
  const bool expiring = absl::SimpleAtoi(row.expires, &expires) && expires >= kExportedExpiryMin;
  if (leased) {
    leased_.AddRow(line);
    return keeps_expiry_ ? Life() : Life(0);
  }
  if (!keeps_expiry_) {
    if (expiring) expiring_.AddRow(line);
    return Life(0);
  }
  if (row.expires.empty() || row.expires == "0") return Life(0);
  if (!expiring) {
    return absl::InvalidArgumentError(
        "its field 'expires' is not a version as `kv export` writes it, which is the milliseconds "
        "since 1970 times 65536");
  }
  if (MsOfVersion(expires) > now_ms) return Life(MsOfVersion(expires) - now_ms);
  expiring_.AddRow(line);
  return Life();
}

std::vector<std::string> RowLives::Remarks() const {
  std::vector<std::string> remarks;
  expiring_.Tell(keeps_expiry_
                     ? "the key has expired, and was left out; if the collection has it already, "
                       "it stays there"
                     : "the key has lost its expiry, and is permanent; to keep the "
                       "expiry, remove these keys, and import the file again with --keep-expiry",
                 &remarks);
  leased_.Tell(keeps_expiry_
                   ? "the key had a client lease, like a held lock or its waiter, and was left out"
                   : "the key has lost its client lease, and is permanent. If it is a held lock or "
                     "its waiter, nobody gets that lock until you remove the key with `kv del`; "
                     "--keep-expiry leaves such keys out",
               &remarks);
  return remarks;
}

void RowLives::AddCounts(Json* result) const {
  if (expiring_.count() != 0) {
    (*result)[keeps_expiry_ ? "expired_left_out" : "expiries_lost"] = expiring_.count();
  }
  if (leased_.count() != 0) {
    (*result)[keeps_expiry_ ? "leased_left_out" : "leases_lost"] = leased_.count();
  }
}

}  // namespace rasputin::client
