// Lays the descriptors of all leaders over the key space, and finds gaps and overlaps.
//
// Stores answer at different moments, so a split or a handover can show either in one survey. The
// function is pure, and its result refers to the survey.

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_COVERAGE_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_COVERAGE_H_

#include <cstdint>
#include <map>
#include <set>

#include "server/status/inspection/survey.h"

namespace rasputin::server {

struct Coverage {
  std::map<uint64_t, const type::v1::RangeDescriptor*> led;  // The key is the range's id.
  bool has_gap = false;
  std::set<uint64_t> overlapping;
};

Coverage FindCoverage(const Survey& survey);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_COVERAGE_H_
