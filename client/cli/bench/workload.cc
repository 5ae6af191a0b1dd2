// See workload.h.

#include "client/cli/bench/workload.h"

#include "absl/strings/str_format.h"
#include "client/cli/bench/rows.h"

namespace rasputin::client {

std::string BenchKey(uint64_t index) { return absl::StrFormat("bench-%010d", index); }

std::string BenchValue(uint64_t index, size_t bytes) {
  std::string value(bytes, '\0');
  WriteBenchValue(index, bytes, value.data());
  return value;
}

}  // namespace rasputin::client
