// Chooses the number of threads if --executors leaves that to the node.
//
// The functions are thread-safe.

#ifndef RASPUTIN_SERVER_LOOP_RUNTIME_EXECUTOR_COUNT_H_
#define RASPUTIN_SERVER_LOOP_RUNTIME_EXECUTOR_COUNT_H_

#include <cstddef>

namespace rasputin::server {

// Returns how many cores the process may use, by its affinity and the quotas of its control groups.
// The stores of a node get equal shares.
double UsableCores();
// Call it before the first thread starts.
void ShareCoresAmong(size_t stores);

// Half of the cores are left to the log writer, the engine and the kernel.
size_t ExecutorsFor(double cores);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_RUNTIME_EXECUTOR_COUNT_H_
