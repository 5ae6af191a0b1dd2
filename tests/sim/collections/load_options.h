// What the clients and the operator of a run with collections do.
//
// These are plain values. Each seed draws them, and a hunt may change them
// (SimulationOptions::aim).

#ifndef RASPUTIN_TESTS_SIM_COLLECTIONS_LOAD_OPTIONS_H_
#define RASPUTIN_TESTS_SIM_COLLECTIONS_LOAD_OPTIONS_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "tests/sim/scheduler.h"

namespace rasputin::sim::collections {

struct LoadOptions {
  std::set<std::string> workloads;
  // Replaces what Stage::Setting would draw. Each value is cut to the setting's bounds.
  std::map<std::string, int64_t> settings;
  // The clients of each workload come in bursts, so that few operations give many conflicts.
  int clients = 2;
  int actions = 3;  // This many follow each other for each client of a burst.
  RealTime burst_interval_mean = 400 * kMillisecond;
  double subscribers = 0.5;  // This share of the collections has a subscriber.
  double snapshots = 0.2;    // This share of the bursts has a reader of a snapshot.
  double repeated = 0.2;     // This share of the writes goes to two nodes.
  double reshaped = 0.3;     // This share of the bursts meets a split, merge, move or handover.
  double aimed = 0;          // This share of the bursts meets a blow to one of its stores.
  double held_back = 0;      // This share of the requests between nodes comes late.
  RealTime held_back_mean = 100 * kMillisecond;
  RealTime clock_offset_max = 0;  // No wall clock is further from the true time.
  bool upgrade = false;  // The cluster has the oldest version until some moment of the faults.
  int flips = 0;         // This many bits are flipped in the blob files of one store.
};

}  // namespace rasputin::sim::collections

#endif  // RASPUTIN_TESTS_SIM_COLLECTIONS_LOAD_OPTIONS_H_
