// Reads the usual form of a ScanRequest, and answers it if one small response is all of the answer.
//
// The response has the bytes that kv::ScanPage and KvScan would give. Everything else is
// left to the front end, which alone reports errors. The functions are thread-safe.

#ifndef RASPUTIN_SERVER_LOOP_DIRECT_PLAIN_SCAN_H_
#define RASPUTIN_SERVER_LOOP_DIRECT_PLAIN_SCAN_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "range/types/read_permit.h"

namespace rasputin::server {

// A scan is given up when the keys and values that it has met exceed this size.
inline constexpr uint64_t kPlainScanBytesMax = 64 << 10;
// It is also given up beyond this many deleted or expired rows. That is far below
// kv::kPagePassesMax, so the event loop would not have ended the page among them.
inline constexpr uint64_t kPlainScanPassesMax = 512;

// The views point into the request.
struct PlainScan {
  absl::string_view collection;
  absl::string_view start;
  absl::string_view end;  // An empty `end` is the end of the collection.
  uint64_t limit = 0;
  uint64_t page_rows_max = 0;  // This and the next are never 0.
  uint64_t page_bytes_max = 0;
  bool keys_only = false;
};

// Flattens the request. Returns nullopt unless it is valid, and asks for the newest state of an
// interval that is not empty, in ascending order and by lease.
std::optional<PlainScan> ParsePlainScan(absl::Cord* request);

struct PlainPage {
  enum class State : uint8_t {
    kWhole = 1,    // Only then do the other fields count.
    kUnread = 2,   // No row was read.
    kGivenUp = 3,  // Rows were read in vain.
  };

  State state = State::kUnread;
  absl::Cord response;
  std::string covered_end;  // It is empty at the end of the collection.
  uint64_t expires = 0;     // The first of the rows that were met expires then. 0 means never.
};

// Reads without waiting for the disk. The permit must cover `scan.start`. Afterwards the caller
// must check that it still holds, and that `expires` has not come. `scratch` saves
// allocations.
PlainPage ReadPlainScan(const range::ReadPermit& permit, const PlainScan& scan,
                        std::string* scratch);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_DIRECT_PLAIN_SCAN_H_
