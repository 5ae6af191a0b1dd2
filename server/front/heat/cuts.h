// Divides a sequence of pieces into few groups of neighbours, so that little of the picture is
// lost.
//
// The parts of a stored column and the rows of a map are both chosen in this way. The function is
// pure.

#ifndef RASPUTIN_SERVER_FRONT_HEAT_CUTS_H_
#define RASPUTIN_SERVER_FRONT_HEAT_CUTS_H_

#include <cstddef>
#include <vector>

namespace rasputin::server::heat_map {

struct Piece {
  double mass = 0;      // Its share of what the groups should have equal amounts of.
  double contrast = 0;  // How much its load for each range differs from that of the piece before.
  bool begins_group = false;
};

// Returns the index of the first piece of each group, ascending. There are at most `groups_max`
// groups, unless more pieces must begin one. The first cuts are those that `begins_group` demands.
// The next ones go to contrasts that stand out from the others, which isolates hot ranges. The rest
// divide the mass evenly.
std::vector<size_t> ChooseCuts(const std::vector<Piece>& pieces, size_t groups_max);

}  // namespace rasputin::server::heat_map

#endif  // RASPUTIN_SERVER_FRONT_HEAT_CUTS_H_
