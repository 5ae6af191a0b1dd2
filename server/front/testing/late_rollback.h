// A situation of front ends in which the rollback of a merge comes late. The test of the merger and
// the hunt for a mutant share it. It is stateless.

#ifndef RASPUTIN_SERVER_FRONT_TESTING_LATE_ROLLBACK_H_
#define RASPUTIN_SERVER_FRONT_TESTING_LATE_ROLLBACK_H_

#include <string>

namespace rasputin::server {

// A rollback goes by key. Here its left range was absorbed, and the absorber merges with the same
// neighbour. A thaw in the name of the absorbed range would leave that neighbour frozen for good.
// Returns what was violated, or an empty string.
std::string RollsBackLate();

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TESTING_LATE_ROLLBACK_H_
