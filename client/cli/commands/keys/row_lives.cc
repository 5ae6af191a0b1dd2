// See row_lives.h.

#include "client/cli/commands/keys/row_lives.h"

#include "absl/strings/numbers.h"
#include "absl/strings/str_replace.h"
#include "client/versions.h"

namespace rasputin::client {
namespace {

// These lie in 2001 and 2191. Seconds, milliseconds and microseconds since 1970 are below them, and
// nanoseconds and the ticks of .NET above.
constexpr uint64_t kExportedExpiryMin = VersionAtMs(1'000'000'000'000);
constexpr uint64_t kExportedExpiryMax = VersionAtMs(7'000'000'000'000);
// No export has an earlier expiry than this one in 2020.
constexpr uint64_t kSaneExpiryMsMin = 1'577'836'800'000;
constexpr uint64_t kExpiryYearMs = uint64_t{36'525} * 24 * 36'000;
constexpr uint64_t kExportedLifeMsMax = 100 * kExpiryYearMs;  // This is the limit of the nodes.
// A FILETIME of Windows from 1990 to 2100 reads like a version from 2029 to 2046.
constexpr uint64_t kForeignLifeMsMax = 2 * kExpiryYearMs;

// Also takes the forms that spreadsheets and data frames give to numbers, like 1,18E+17 or 7.0.
bool LiesBetween(const std::string& field, uint64_t min, uint64_t max) {
  double number = 0;
  return !field.empty() && absl::SimpleAtod(absl::StrReplaceAll(field, {{",", "."}}), &number) &&
         number >= static_cast<double>(min) && number <= static_cast<double>(max);
}

// `is_export` says that the header or the user vouches for the field.
absl::Status CheckSaneExpiry(const InputRow& row, bool is_export, uint64_t expires_ms,
                             uint64_t now_ms) {
  if (expires_ms < kSaneExpiryMsMin || expires_ms > now_ms + kExportedLifeMsMax) {
    return absl::InvalidArgumentError(
        "its field 'expires' reads as a time before 2020 or over 100 years ahead, which no key "
        "has; give the milliseconds since 1970 times 65536, or add --without-expiry to make the "
        "keys permanent");
  }
  const bool has_version = LiesBetween(row.version, kExportedExpiryMin, kExportedExpiryMax);
  if (is_export || has_version || expires_ms <= now_ms + kForeignLifeMsMax) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "its field 'expires' reads as a time over two years ahead, as a FILETIME of Windows does, "
      "and the row is not as `kv export` writes it; add --keep-expiry if it is the "
      "milliseconds since 1970 times 65536, or --without-expiry to make the keys permanent");
}

}  // namespace

absl::StatusOr<RowLife> RowLives::Judge(const InputRow& row) const {
  // In the files of other programs, fields with these names may hold anything.
  const bool is_export = row.is_of_export || options_.demands_lives;
  const auto is_set = [](const std::string& field) { return !field.empty() && field != "0"; };
  uint64_t expires = 0;
  const bool may_be_export = is_export || options_.knows_leases;
  const bool leased = (row.is_of_export && is_set(row.lease_id)) ||
                      (may_be_export && LiesBetween(row.lease_id, 1, UINT64_MAX));
  const bool had_expiry =
      (is_export && is_set(row.expires)) ||
      (may_be_export && LiesBetween(row.expires, kExportedExpiryMin, kExportedExpiryMax));
  const bool expiring = absl::SimpleAtoi(row.expires, &expires) && expires >= kExportedExpiryMin &&
                        expires <= kExportedExpiryMax;
  RowLife life;
  life.is_left_for_lease = leased && !options_.writes_leased;
  if (life.is_left_for_lease) return life;
  if (!options_.keeps_expiry) {
    life.loses_expiry = expiring || had_expiry;
  } else if (expiring) {
    const uint64_t now_ms = clock_(row.key);
    const absl::Status sane = CheckSaneExpiry(row, is_export, MsOfVersion(expires), now_ms);
    if (!sane.ok()) return sane;
    life.has_expired = MsOfVersion(expires) <= now_ms;
    if (life.has_expired) return life;
    life.expires_after_ms = MsOfVersion(expires) - now_ms;
  } else if (had_expiry) {
    return absl::InvalidArgumentError(
        "its field 'expires' is not a version as `kv export` writes it, which is the milliseconds "
        "since 1970 times 65536; if a spreadsheet has changed it, export with --format "
        "spreadsheet, or add --without-expiry to make the keys permanent");
  }
  life.loses_lease = leased;
  return life;
}

}  // namespace rasputin::client
