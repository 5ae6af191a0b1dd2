// The switch of the deliberate faults that tests/mutants/list.cc lists. One number selects the
// fault for the whole process.
//
// Unless RASPUTIN_MUTANTS is defined, IsOn() is always false. Not thread-safe.

#ifndef RASPUTIN_CONSENSUS_CORE_MUTANTS_H_
#define RASPUTIN_CONSENSUS_CORE_MUTANTS_H_

#include <utility>

namespace rasputin::mutants {

#ifdef RASPUTIN_MUTANTS
constexpr bool kCompiledIn = true;
#else
constexpr bool kCompiledIn = false;
#endif

inline int active_mutant = 0;

static inline bool IsOn(int number) { return kCompiledIn && active_mutant == number; }

// Switches one mutant on while it lives. The number 0 switches all of them off.
class ScopedMutant {
 public:
  explicit ScopedMutant(int number) : previous_(std::exchange(active_mutant, number)) {}
  ~ScopedMutant() { active_mutant = previous_; }

 private:
  const int previous_;
};

}  // namespace rasputin::mutants

#endif  // RASPUTIN_CONSENSUS_CORE_MUTANTS_H_
