// The mutants: what each breaks, and the instrument that shows it.
//
// Numbers below 61 are those of the project's list of faults that its tests must notice, the others
// were added since; they are never used again. The patches ask for them by number
// (switch.h). Values; stateless.

#ifndef RASPUTIN_TESTS_MUTANTS_LIST_H_
#define RASPUTIN_TESTS_MUTANTS_LIST_H_

#include <cstdint>
#include <vector>

namespace rasputin::mutants {

enum class Instrument : uint8_t {
  kSimulator,     // Safety mode; `with`: the profile (profiles.h), empty: what the seed draws.
  kTopologies,    // The simulator's liveness mode.
  kUpgrades,      // An upgrade in the simulator (tests/sim/upgrade_run.h); `with`: "hold" or empty.
  kOlderStores,   // tests/sim/older_directory_run.h
  kDisasters,     // tests/sim/disasters/disaster_run.h
  kSettings,      // tests/sim/settings_run.h
  kRestores,      // tests/sim/restores_run.h
  kRepeats,       // tests/sim/repeats_run.h
  kRecoveries,    // A lost majority (tests/sim/recovery_run.h); `with`: "keyspace" or empty.
  kFoundings,     // New collections in the simulator (tests/sim/founding_run.h).
  kSickness,      // Gray failures (tests/sim/sickness_run.h); `with`: "machines" or empty.
  kClocks,        // Wrong wall clocks in the simulator (tests/sim/clock_run.h).
  kSlowLinks,     // tests/sim/slow_links_run.h
  kTransactions,  // The simulator with transactions; `with`: the focus (focuses.h).
  kCollections,   // The simulator with collections; `with`: the focus (collection_focuses.h).
  kKeyspaces,     // The simulator with a keyspace; `with`: as for collections.
  kCores,         // A cluster of cores; `with`: the run (consensus/core/testing/core_runs.h).
  kStores,        // Whole stores; `with`: the situation (store_runs.h).
  kLeases,        // Store leases under faults (consensus/lease/testing/lease_model.h).
  kDirectory,     // Random histories told to the directory (range/testing/directory_runs.h).
  kLogCrashes,    // The shared log on a disk that crashes (consensus/log/testing/crash_run.h).
  kLogDamage,     // The shared log on a disk that changes a byte.
  kComparison,    // `with`: the scenario (tests/sim/compare/scenarios.h).
  kOwnTest,       // It is not hunted; `with`: the test of this package that catches it.
};
const char* ToString(Instrument instrument);

struct Hunt {
  Instrument instrument;
  const char* with;
  uint64_t tries_max;  // The number of seeds.
  bool quick;          // Caught within a second or two: hunted in every run of the suite.
};

struct MutantInfo {
  int number;
  const char* breaks;
  Hunt hunt;
};
// By number.
const std::vector<MutantInfo>& AllMutants();

}  // namespace rasputin::mutants

#endif  // RASPUTIN_TESTS_MUTANTS_LIST_H_
