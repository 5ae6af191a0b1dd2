// Writes, inspects and amends an encoded page of a scan. The front end so passes rows from a range
// to the client without parsing or copying them.
//
// A page is an encoded rasputin.kv.v1.ScanResponse. The functions are pure and accept any bytes.

#ifndef RASPUTIN_KV_PAIRS_SCAN_PAGE_H_
#define RASPUTIN_KV_PAIRS_SCAN_PAGE_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "kv/format/key.h"

namespace rasputin::kv {

// Adds the row and returns true, unless the page would become too large. The first row always fits.
bool AddScanRow(absl::string_view key, const RowView& row, bool keys_only, uint64_t bytes_max,
                std::string* page);
// Says that the page stands for this many keys, instead of listing them.
void AddScanCount(uint64_t count, std::string* page);
// Appends what follows the rows. With a `resume_key`, the page says that there may be more.
void EndScanPage(const std::optional<std::string>& resume_key, uint64_t read_version,
                 std::string* page);

struct ScanPageSummary {
  uint64_t rows = 0;  // The page lists or counts this many keys.
  bool more = false;
  std::string resume_key;  // Only meaningful if `more` is set.
};

// Returns DATA_LOSS if the page is malformed.
absl::StatusOr<ScanPageSummary> SummarizeScanPage(const absl::Cord& page);

// Replaces the rows of a well-formed page by their number.
void ReplaceRowsByCount(absl::Cord* page);

// Sets `more` and `resume_key` by appending them. In protobuf, the last occurrence of a field wins.
void SetMore(absl::string_view resume_key, absl::Cord* page);

// Appends the fields which say that the page covers [start, end). Call it at most once for a page.
void SetCovered(absl::string_view start, absl::string_view end, absl::Cord* page);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_PAIRS_SCAN_PAGE_H_
