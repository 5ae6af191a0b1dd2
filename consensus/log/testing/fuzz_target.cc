// Entry point of libFuzzer for the decoders of the shared log.
//
// Build this target with `--config=clang --copt=-fsanitize=fuzzer-no-link`, then run it with a
// folder for its corpus. The checks are in fuzz_input.cc.

#include <cstddef>
#include <cstdint>

#include "consensus/log/testing/fuzz_input.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  rasputin::consensus::log::DecodeAnything({reinterpret_cast<const char*>(data), size});
  return 0;
}
