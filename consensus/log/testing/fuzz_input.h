// Feeds arbitrary bytes to the log's decoders of headers, frames, records and whole segments.
//
// The libFuzzer target and tests/system/fuzz both use it. It aborts if a decoder contradicts itself
// or, under a sanitizer, reads outside its input.

#ifndef RASPUTIN_CONSENSUS_LOG_TESTING_FUZZ_INPUT_H_
#define RASPUTIN_CONSENSUS_LOG_TESTING_FUZZ_INPUT_H_

#include "absl/strings/string_view.h"

namespace rasputin::consensus::log {

// Returns the number of records found in whole frames.
int DecodeAnything(absl::string_view bytes);

}  // namespace rasputin::consensus::log

#endif  // RASPUTIN_CONSENSUS_LOG_TESTING_FUZZ_INPUT_H_
