// Writes sizes and counts for people, alike in tables, reasons and problems.
//
// Scripts read the command line's tables, so these forms must stay. The functions are pure.

#ifndef RASPUTIN_API_TEXT_AMOUNTS_H_
#define RASPUTIN_API_TEXT_AMOUNTS_H_

#include <cstdint>
#include <string>

namespace rasputin::api {

// Returns a text such as "0 B" or "17.3 MiB".
std::string SizeText(double bytes);
// Returns a text such as "3,100".
std::string CountText(uint64_t number);

}  // namespace rasputin::api

#endif  // RASPUTIN_API_TEXT_AMOUNTS_H_
