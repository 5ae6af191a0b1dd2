// Simulates one large value on links that need longer for it than any timer of the protocols.
//
// The seed chooses the bandwidth and one of five stories: the value is written through a follower,
// written through a relay, written although its request and appends are lost, read through another
// store, or copied to a new replica. The call must succeed in the time that its bytes need. No link
// may carry the value twice [H-27], no leader may change, and a writer of another range must
// never wait for two seconds [H-28]. The run depends only on its seed.

#ifndef RASPUTIN_TESTS_SIM_SLOW_LINKS_RUN_H_
#define RASPUTIN_TESTS_SIM_SLOW_LINKS_RUN_H_

#include <cstdint>
#include <string>

namespace rasputin::sim {

// Returns the violation, or an empty string.
std::string RunSlowLinks(uint64_t seed);

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_SLOW_LINKS_RUN_H_
