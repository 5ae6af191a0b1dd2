// Gives out ports that stay free while their server is down, so that tests can run side by side.
//
// The system takes the ports of outgoing connections from a range of its own, and these lie below
// it. Each is reserved against other tests until this process ends. The function is thread-safe.

#ifndef RASPUTIN_TESTS_HARNESS_CLUSTER_FREE_PORT_H_
#define RASPUTIN_TESTS_HARNESS_CLUSTER_FREE_PORT_H_

namespace rasputin::process {

int FreePort();

}  // namespace rasputin::process

#endif  // RASPUTIN_TESTS_HARNESS_CLUSTER_FREE_PORT_H_
