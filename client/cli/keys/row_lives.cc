// See row_lives.h.

#include "client/cli/keys/row_lives.h"

#include "absl/strings/numbers.h"
#include "client/versions.h"

namespace rasputin::client {
namespace {

// These lie in 2001 and 2286. Seconds, milliseconds and microseconds since 1970 are below them, and
// nanoseconds above.
constexpr uint64_t kExportedExpiryMin = VersionAtMs(1'000'000'000'000);
constexpr uint64_t kExportedExpiryMax = VersionAtMs(10'000'000'000'000);

}  // namespace

absl::StatusOr<RowLife> RowLives::Judge(const InputRow& row) const {
  // In the files of other programs, fields with these names may hold anything.
  const bool is_export = row.is_of_export || options_.demands_lives;
  const auto is_set = [](const std::string& field) { return !field.empty() && field != "0"; };
  uint64_t lease_id = 0;
  uint64_t expires = 0;
  const bool leased =
      is_set(row.lease_id) && (row.is_of_export || ((is_export || options_.knows_leases) &&
                                                    absl::SimpleAtoi(row.lease_id, &lease_id)));
  const bool expiring = absl::SimpleAtoi(row.expires, &expires) && expires >= kExportedExpiryMin &&
                        expires <= kExportedExpiryMax;
  RowLife life;
  life.is_left_for_lease = leased && !options_.writes_leased;
  if (life.is_left_for_lease) return life;
  if (!options_.keeps_expiry) {
    life.loses_expiry = expiring || (is_export && is_set(row.expires));
  } else if (expiring) {
    const uint64_t now_ms = clock_(row.key);
    life.has_expired = MsOfVersion(expires) <= now_ms;
    if (life.has_expired) return life;
    life.expires_after_ms = MsOfVersion(expires) - now_ms;
  } else if (is_export && is_set(row.expires)) {
    return absl::InvalidArgumentError(
        "its field 'expires' is not a version as `kv export` writes it, which is the milliseconds "
        "since 1970 times 65536; if a spreadsheet has changed it, export with --format "
        "spreadsheet, or add --without-expiry to make the keys permanent");
  }
  life.loses_lease = leased;
  return life;
}

}  // namespace rasputin::client
