// Adapters from hunts to the instruments; see instruments.h.

#include "tests/mutants/instruments.h"

#include <glog/logging.h>

#include <map>
#include <memory>

#include "consensus/core/testing/core_runs.h"
#include "consensus/lease/testing/lease_model.h"
#include "consensus/log/shared_log.h"
#include "consensus/log/testing/crash_run.h"
#include "consensus/log/testing/memory_directory.h"
#include "range/testing/directory_runs.h"
#include "tests/mutants/collection_focuses.h"
#include "tests/mutants/focuses.h"
#include "tests/mutants/profiles.h"
#include "tests/mutants/store_runs.h"
#include "tests/mutants/switch.h"
#include "tests/sim/clock_run.h"
#include "tests/sim/compare/scenarios.h"
#include "tests/sim/disasters/disaster_run.h"
#include "tests/sim/founding_run.h"
#include "tests/sim/older_directory_run.h"
#include "tests/sim/recovery_run.h"
#include "tests/sim/repeats_run.h"
#include "tests/sim/restores_run.h"
#include "tests/sim/settings_run.h"
#include "tests/sim/sickness_run.h"
#include "tests/sim/simulation.h"
#include "tests/sim/skew_run.h"
#include "tests/sim/slow_links_run.h"
#include "tests/sim/swaps_run.h"
#include "tests/sim/upgrade_run.h"

namespace rasputin::mutants {
namespace {

constexpr sim::RealTime kSimulatedLength = 30 * sim::kSecond;

std::string Simulated(const Hunt& hunt, uint64_t seed) {
  sim::SimulationOptions options;
  options.seed = seed;
  options.transactions = hunt.instrument == Instrument::kTransactions;
  options.collections = hunt.instrument == Instrument::kCollections;
  options.length =
      options.transactions || options.collections ? sim::kTransactionsLength : kSimulatedLength;
  options.keyspaces = hunt.instrument == Instrument::kKeyspaces;
  if (options.keyspaces) options.length = sim::kKeyspacesLength;
  options.liveness = hunt.instrument == Instrument::kTopologies;
  if (options.transactions) {
    options.focus = FindFocus(hunt.with)->focus;
  } else if (options.collections || options.keyspaces) {
    options.aim = FindCollectionFocus(hunt.with)->aim;
  } else {
    options.adjust = FindProfile(hunt.with)->adjust;
  }
  const sim::Report report = sim::Simulate(options);
  if (!report.violation.has_value()) return "";
  return report.violation->guarantee + ": " + report.violation->details;
}

std::string LogCrashes(uint64_t seed) {
  consensus::log::CrashRun run(seed);
  for (int cycle = 0; cycle < 12; ++cycle) {
    const bool recovered = run.Reopen();
    if (recovered) run.Work(30);
    if (!run.failure().empty()) return "Durability: " + run.failure();
    if (!recovered) return "Durability: a log could not be opened after a crash";
    run.Crash();
  }
  return "";
}

// A byte of what was acknowledged is changed between two processes, with more behind it.
std::string LogDamage(uint64_t seed) {
  using consensus::Index;
  constexpr uint64_t kEntries = 8;
  consensus::log::MemoryDirectory directory;
  consensus::log::LogOptions options;
  options.store = consensus::StoreId(7);
  options.segment_bytes = 8 << 10;
  options.reserve_bytes = 0;
  consensus::log::Recovered recovered;
  auto log = consensus::log::SharedLog::Open(options, &directory, &recovered);
  CHECK(log.ok());
  for (uint64_t i = 1; i <= kEntries; ++i) {
    consensus::log::RangeAppend append;
    append.range = consensus::RangeId(1);
    append.entries.push_back({consensus::Term(1), Index(i), consensus::EntryType::kCommand,
                              absl::Cord(std::string(100, 'p'))});
    (*log)->Append({append});
    std::unique_ptr<consensus::log::WriteJob> job = (*log)->TakeWrite();
    CHECK((*log)->Execute(job.get()).ok());
    (*log)->FinishWrite(std::move(job));
  }
  log->reset();
  directory.Damage("segment-0000000000000001", 300 + seed % 200);
  auto again = consensus::log::SharedLog::Open(options, &directory, &recovered);
  if (!again.ok()) return "";
  if (recovered.ranges[consensus::RangeId(1)].last.index == Index(kEntries)) return "";
  return "Durability: acknowledged entries are gone and the log opens";
}

const compare::Scenario* FindScenario(const std::string& name) {
  for (const compare::Scenario& scenario : compare::Scenarios()) {
    if (name == scenario.name) return &scenario;
  }
  return nullptr;
}

std::string Compared(const Hunt& hunt, uint64_t seed) {
  const compare::Scenario& scenario = *FindScenario(hunt.with);
  compare::TrialOptions options;
  options.seed = seed;
  const std::string why = compare::Shortfall(scenario.required, compare::Play(scenario, options));
  return why.empty() ? "" : "Liveness: " + why;
}

}  // namespace

std::string Try(const Hunt& hunt, int mutant, uint64_t seed) {
  const ScopedMutant switched_on(mutant);
  switch (hunt.instrument) {
    case Instrument::kSimulator:
    case Instrument::kTopologies:
    case Instrument::kTransactions:
    case Instrument::kCollections:
    case Instrument::kKeyspaces:
      return Simulated(hunt, seed);
    case Instrument::kUpgrades:
      return (*hunt.with == '\0' ? sim::RunUpgrade(seed) : sim::RunHeldUpgrade(seed)).violation;
    case Instrument::kOlderStores: {
      std::map<std::string, uint64_t> totals;
      return sim::RunOlderDirectories(seed, &totals);
    }
    case Instrument::kDisasters: {
      std::map<std::string, uint64_t> totals;
      return sim::RunDisaster(seed, &totals);
    }
    case Instrument::kSettings:
      return sim::RunSettings(seed);
    case Instrument::kRepeats:
      return sim::RunRepeats(seed);
    case Instrument::kRestores:
      if (std::string(hunt.with) == "swaps") return sim::RunSwaps(seed);
      return (*hunt.with == '\0' ? sim::RunRestores : sim::RunLostRange)(seed);
    case Instrument::kRecoveries:
      return sim::RunRecovery(seed, /*trace=*/false, /*keyspace=*/*hunt.with != '\0').violation;
    case Instrument::kFoundings:
      return sim::RunFoundings(seed).violation;
    case Instrument::kSickness:
      return (*hunt.with == '\0' ? sim::RunSickness(seed) : sim::RunSickMachines(seed)).violation;
    case Instrument::kClocks:
      if (std::string(hunt.with) == "skew") return sim::RunSkewedClocks(seed).violation;
      return (*hunt.with == '\0' ? sim::RunWrongClocks : sim::RunUnconfirmedDate)(seed).violation;
    case Instrument::kSlowLinks:
      return sim::RunSlowLinks(seed);
    case Instrument::kCores:
      return consensus::RunCores(*consensus::CoreRunOf(hunt.with), seed).violation;
    case Instrument::kStores:
      return FindStoreRun(hunt.with)->run(seed);
    case Instrument::kLeases: {
      consensus::lease::LeaseModelOptions options;
      options.seed = seed;
      return consensus::lease::LeaseModel(options).Run().violation;
    }
    case Instrument::kDirectory:
      return range::RunDirectory(seed);
    case Instrument::kLogCrashes:
      return LogCrashes(seed);
    case Instrument::kLogDamage:
      return LogDamage(seed);
    case Instrument::kComparison:
      return Compared(hunt, seed);
    case Instrument::kOwnTest:
      break;
  }
  LOG(FATAL) << "a hunt names an unknown instrument";
}

bool Knows(const Hunt& hunt) {
  switch (hunt.instrument) {
    case Instrument::kSimulator:
      return FindProfile(hunt.with) != nullptr;
    case Instrument::kCollections:
    case Instrument::kKeyspaces:
      return FindCollectionFocus(hunt.with) != nullptr;
    case Instrument::kTransactions:
      return FindFocus(hunt.with) != nullptr;
    case Instrument::kCores:
      return consensus::CoreRunOf(hunt.with).has_value();
    case Instrument::kStores:
      return FindStoreRun(hunt.with) != nullptr;
    case Instrument::kComparison:
      return FindScenario(hunt.with) != nullptr;
    case Instrument::kUpgrades:
      return hunt.with[0] == '\0' || std::string(hunt.with) == "hold";
    case Instrument::kRecoveries:
      return hunt.with[0] == '\0' || std::string(hunt.with) == "keyspace";
    case Instrument::kRestores:
      return hunt.with[0] == '\0' || std::string(hunt.with) == "swaps" ||
             std::string(hunt.with) == "loss";
    case Instrument::kSickness:
      return hunt.with[0] == '\0' || std::string(hunt.with) == "machines";
    case Instrument::kClocks:
      return hunt.with[0] == '\0' || std::string(hunt.with) == "lone" ||
             std::string(hunt.with) == "skew";
    default:
      return hunt.with[0] == '\0';
  }
}

}  // namespace rasputin::mutants
