// Runs before main() in every program that is linked with the patched sources.
//
// It reads the environment variable RASPUTIN_MUTANT. That is how a fault is switched on in a test
// or a program that knows nothing about mutants.

#include <cstdio>
#include <cstdlib>
#include <string>

#include "tests/mutants/list.h"
#include "tests/mutants/switch.h"

namespace rasputin::mutants {
namespace {

[[gnu::constructor]] void SelectMutantFromEnvironment() {
  internal::built_with_patches = true;
  const char* wanted = std::getenv("RASPUTIN_MUTANT");
  if (wanted == nullptr) return;
  for (const MutantInfo& mutant : AllMutants()) {
    if (std::to_string(mutant.number) != wanted) continue;
    internal::active_mutant = mutant.number;
    return;
  }
  std::fprintf(stderr,
               "RASPUTIN_MUTANT=%s names no mutant: unset it, or use a number that "
               "`tests/mutants/patches.py list` prints\n",
               wanted);
  std::_Exit(2);
}

}  // namespace
}  // namespace rasputin::mutants
