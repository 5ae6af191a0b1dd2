// The switch that selects one deliberate fault for the whole process.
//
// The files in patches/ add calls of IsOn() to copies of the sources, and list.cc says what each
// number means. Change the selection only while no other thread runs patched code.

#ifndef RASPUTIN_TESTS_MUTANTS_SWITCH_H_
#define RASPUTIN_TESTS_MUTANTS_SWITCH_H_

#include <utility>

namespace rasputin::mutants {
namespace internal {

inline int active_mutant = 0;
inline bool built_with_patches = false;  // Set by startup.cc.

}  // namespace internal

// Returns whether this program was linked with the patched sources. If it was not, switching a
// mutant on has no effect.
inline bool BuiltWithPatches() { return internal::built_with_patches; }

// Patches pass a literal number, so that patches.py can find every switch.
inline bool IsOn(int number) { return internal::active_mutant == number; }

// Switches one mutant on until the end of the scope. The number 0 switches all mutants off.
class ScopedMutant {
 public:
  explicit ScopedMutant(int number) : previous_(std::exchange(internal::active_mutant, number)) {}
  ScopedMutant(const ScopedMutant&) = delete;
  ScopedMutant& operator=(const ScopedMutant&) = delete;
  ~ScopedMutant() { internal::active_mutant = previous_; }

 private:
  const int previous_;
};

}  // namespace rasputin::mutants

#endif  // RASPUTIN_TESTS_MUTANTS_SWITCH_H_
