// Finds the stores that do not answer, and the ranges that lack a leader or a replica.
//
// A healthy cluster shows each of these for a moment, for example during a handover. So an outage
// becomes a problem only if two surveys in a row have found it. The functions are pure.

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_OUTAGES_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_OUTAGES_H_

#include <cstdint>
#include <set>
#include <vector>

#include "server/status/inspection/problem_kinds.h"
#include "server/status/inspection/survey.h"

namespace rasputin::server {

struct Outages {
  size_t size() const {
    return silent_stores.size() + unled_ranges.size() + short_ranges.size() +
           overlapping_ranges.size();
  }

  std::set<uint64_t> silent_stores;
  std::set<uint64_t> unled_ranges;
  std::set<uint64_t> short_ranges;
  std::set<uint64_t> overlapping_ranges{};
};

Outages FindOutages(const Survey& survey);
// Returns for each range of the survey the stores whose voters are up and need no snapshot.
std::vector<std::vector<uint64_t>> ListWorkingVoters(const Survey& survey);
// Returns the outages that both have.
Outages Lasting(const Outages& before, const Outages& now);
// `outages` must be among those of `survey`.
void DescribeOutages(const Survey& survey, const Outages& outages, Problems* problems);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_OUTAGES_H_
