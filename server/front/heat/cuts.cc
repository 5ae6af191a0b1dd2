// See cuts.h.

#include "server/front/heat/cuts.h"

#include <algorithm>
#include <functional>
#include <numeric>
#include <queue>
#include <utility>

namespace rasputin::server::heat_map {
namespace {

// Returns a contrast that at most `cuts_max` pieces exceed. It is twice that of the next piece. If
// many contrasts are alike, none exceeds it: taking some of them would distort a staircase, and
// would spend keys on noise.
double OutstandingContrast(const std::vector<Piece>& pieces, size_t cuts_max) {
  std::vector<double> contrasts;
  contrasts.reserve(pieces.size());
  for (size_t i = 1; i < pieces.size(); ++i) {
    if (!pieces[i].begins_group) contrasts.push_back(pieces[i].contrast);
  }
  if (contrasts.size() <= cuts_max) return 0;
  const auto next = contrasts.begin() + static_cast<ptrdiff_t>(cuts_max);
  std::nth_element(contrasts.begin(), next, contrasts.end(), std::greater<>());
  return 2 * *next;
}

// Returns into how many groups each segment between two `bounds` is divided. Each of the `spare`
// cuts goes to the segment whose groups are the heaviest.
std::vector<size_t> ShareOut(const std::vector<size_t>& bounds, const std::vector<double>& below,
                             size_t spare) {
  std::vector<size_t> groups(bounds.size() - 1, 1);
  std::priority_queue<std::pair<double, size_t>> heaviest;
  const auto offer = [&](size_t segment) {
    const size_t begin = bounds[segment];
    const size_t end = bounds[segment + 1];
    const double mass = below[end] - below[begin];
    if (mass > 0 && groups[segment] < end - begin) {
      heaviest.emplace(mass / static_cast<double>(groups[segment]), segment);
    }
  };
  for (size_t segment = 0; segment < groups.size(); ++segment) offer(segment);
  for (; spare > 0 && !heaviest.empty(); --spare) {
    const size_t segment = heaviest.top().second;
    heaviest.pop();
    ++groups[segment];
    offer(segment);
  }
  return groups;
}

// Appends the beginnings of `groups` groups of about equal mass between `begin` and `end`.
void CutEvenly(const std::vector<double>& below, size_t begin, size_t end, size_t groups,
               std::vector<size_t>* cuts) {
  for (; groups > 1; --groups) {
    cuts->push_back(begin);
    const double goal = below[begin] + (below[end] - below[begin]) / static_cast<double>(groups);
    // Each later group needs a piece.
    const double* const first = below.data() + begin + 1;
    const double* cut = std::lower_bound(first, below.data() + end - (groups - 1), goal);
    if (cut != first && goal - cut[-1] < *cut - goal) --cut;
    begin = static_cast<size_t>(cut - below.data());
  }
  cuts->push_back(begin);
}

}  // namespace

std::vector<size_t> ChooseCuts(const std::vector<Piece>& pieces, size_t groups_max) {
  std::vector<size_t> cuts;
  if (pieces.size() <= groups_max) {
    cuts.resize(pieces.size());
    std::iota(cuts.begin(), cuts.end(), 0);
    return cuts;
  }
  std::vector<double> below(pieces.size() + 1);  // The mass of all pieces before an index.
  size_t demanded = 0;
  for (size_t i = 0; i < pieces.size(); ++i) {
    below[i + 1] = below[i] + pieces[i].mass;
    demanded += i == 0 || pieces[i].begins_group;
  }
  const size_t free = groups_max - std::min(groups_max, demanded);
  const double outstanding = OutstandingContrast(pieces, free - free / 8);
  std::vector<size_t> bounds;
  for (size_t i = 0; i < pieces.size(); ++i) {
    if (i == 0 || pieces[i].begins_group || pieces[i].contrast > outstanding) bounds.push_back(i);
  }
  const size_t spare = groups_max - std::min(groups_max, bounds.size());
  bounds.push_back(pieces.size());
  const std::vector<size_t> groups = ShareOut(bounds, below, spare);
  for (size_t i = 0; i < groups.size(); ++i) {
    CutEvenly(below, bounds[i], bounds[i + 1], groups[i], &cuts);
  }
  return cuts;
}

}  // namespace rasputin::server::heat_map
