// Tells which rows a command will read, so that they can be loaded before it is applied.
//
// The answer is a forecast. Applying reads for itself, so a wrong one costs time but changes no
// result. The function is pure.

#ifndef RASPUTIN_KV_TYPES_ROWS_READ_H_
#define RASPUTIN_KV_TYPES_ROWS_READ_H_

#include <cstdint>
#include <string>
#include <vector>

#include "kv/format/command.h"
#include "kv/range_state/range_scope.h"

namespace rasputin::kv {

struct RowsRead {
  struct Row {
    std::string key;    // This is an engine key.
    bool whole = true;  // Otherwise the head of the value is enough.
  };

  std::vector<Row> rows;
  // [T-115] Once the rows add up to this size, the heads of the further ones are enough.
  uint64_t whole_bytes_max = UINT64_MAX;
  // The command also reads rows that it finds through other rows. Only a trial reveals those.
  bool finds_more = false;
};

// A malformed command reads no data rows.
RowsRead ListRowsRead(const RangeScope& scope, const Command& command);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_TYPES_ROWS_READ_H_
