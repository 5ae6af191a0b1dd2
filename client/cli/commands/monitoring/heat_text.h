// Draws a heat map in characters: keys go down, and time goes to the right.
//
// The functions are pure. Keys stand at the end of their lines, so that characters of any width
// leave the cells in line. Colours only repeat what the characters say.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_HEAT_TEXT_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_HEAT_TEXT_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "client/cli/output/output.h"
#include "rasputin/admin/v1/inspection.pb.h"

namespace rasputin::client {

struct HeatStyle {
  size_t width = 80;  // No line is longer, unless this is less than 40.
  bool utf8 = false;
  bool colours = false;
  bool hex = false;
  std::string measure = "requests";  // As the flag --measure names it.
};

// The names of collections by their ids. Any may be missing.
using CollectionNames = std::map<uint64_t, std::string>;

// Returns how many columns of time fit into lines of this width.
uint32_t HeatColumnsFor(size_t width);

// Keys and names are escaped, so the only control sequences are those of the colours.
std::string HeatMapText(const admin::v1::GetHeatMapResponse& map, const CollectionNames& names,
                        const HeatStyle& style);
Json HeatMapJson(const admin::v1::GetHeatMapResponse& map, const CollectionNames& names,
                 const std::string& measure);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_HEAT_TEXT_H_
