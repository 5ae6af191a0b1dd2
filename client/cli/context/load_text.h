// Loads of ranges and decisions about them, in words, tables and JSON.
//
// Pure functions; `now_ms` is this machine's time in milliseconds since 1970, against which ages of
// decisions are counted. Texts are for people and may change; JSON has the fields of the API.

#ifndef RASPUTIN_CLIENT_CLI_CONTEXT_LOAD_TEXT_H_
#define RASPUTIN_CLIENT_CLI_CONTEXT_LOAD_TEXT_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "client/cli/output/output.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/type/v1/load.pb.h"

namespace rasputin::client {

// "0", "12.5", "3,100".
std::string RateText(double per_second);
// "42 s", "17 min", "3 h", "5 d".
std::string TimeText(uint64_t seconds);

Columns LoadColumns(const type::v1::RangeLoad& load);
// "12 s ago: split, done: ..."
std::string DecisionText(const type::v1::Decision& decision, uint64_t now_ms);

// What a key's range is and does, and why it is as it is. `shown_key` as the user typed it.
std::string ExplainText(const std::string& shown_key, const std::string& collection,
                        const admin::v1::DescribeRangeResponse& report, bool hex, uint64_t now_ms);
// The lines of `range describe`, and the fields that it has in common with `explain`.
Columns ReportColumns(const admin::v1::DescribeRangeResponse& report, bool hex, uint64_t now_ms);

// The stores, the busiest ranges, their hot keys, `callers` (see CallersOf) and the newest
// decisions. The text has at most `rows` ranges and decisions, and CulpritRows(rows) keys.
Printout TopOf(const admin::v1::ListLoadsResponse& loads, const Printout& callers, size_t rows,
               bool hex, uint64_t now_ms);
inline size_t CulpritRows(size_t rows) { return (rows + 3) / 4; }

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_CONTEXT_LOAD_TEXT_H_
