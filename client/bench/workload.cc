// See workload.h.

#include "client/bench/workload.h"

#include "absl/strings/str_format.h"
#include "client/bench/rows.h"

namespace rasputin::client {

const char* NameOf(BenchOperation operation) {
  switch (operation) {
    case BenchOperation::kGet:
      return "get";
    case BenchOperation::kSet:
      return "set";
    case BenchOperation::kCas:
      return "cas";
  }
  return "?";
}

std::string BenchKey(uint64_t index) { return absl::StrFormat("bench-%010d", index); }

std::string BenchValue(uint64_t index, size_t bytes) {
  std::string value(bytes, '\0');
  WriteBenchValue(index, bytes, value.data());
  return value;
}

}  // namespace rasputin::client
