// Inspects and amends an encoded page of a scan. The front end uses this to pass rows from a range
// to the client without parsing or copying them.
//
// A page is an encoded rasputin.kv.v1.ScanResponse. The functions are pure and accept any bytes.

#ifndef RASPUTIN_KV_PAIRS_SCAN_PAGE_H_
#define RASPUTIN_KV_PAIRS_SCAN_PAGE_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"

namespace rasputin::kv {

struct ScanPageSummary {
  uint64_t rows = 0;
  bool more = false;
  std::string resume_key;  // Only meaningful if `more` is set.
};

// Returns DATA_LOSS if the page is malformed.
absl::StatusOr<ScanPageSummary> SummarizeScanPage(const absl::Cord& page);

// Sets `more` and `resume_key` by appending them. In protobuf, the last occurrence of a field wins.
void SetMore(absl::string_view resume_key, absl::Cord* page);

// Appends the fields which say that the page covers [start, end). Call it at most once for a page.
void SetCovered(absl::string_view start, absl::string_view end, absl::Cord* page);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_PAIRS_SCAN_PAGE_H_
