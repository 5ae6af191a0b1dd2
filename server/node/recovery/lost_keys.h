// Names the keys that a recovery has lost, on the terminal.
//
// Keys go nowhere else, and never to AUDIT. The cluster itself remembers the loss.

#ifndef RASPUTIN_SERVER_NODE_RECOVERY_LOST_KEYS_H_
#define RASPUTIN_SERVER_NODE_RECOVERY_LOST_KEYS_H_

#include <ostream>
#include <vector>

#include "range/offline/lost_ranges.h"

namespace rasputin::server {

void ShowLostRanges(const std::vector<range::NewRange>& ranges, bool are_made, std::ostream* out);
void AdviseOnLostRanges(std::ostream* out);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_RECOVERY_LOST_KEYS_H_
