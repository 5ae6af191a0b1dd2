// See copyset_moves.h.

#include "range/placement/copyset_moves.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

StoreSet StoresBeyond(const StoreSet& all, const StoreSet& others) {
  StoreSet rest;
  std::set_difference(all.begin(), all.end(), others.begin(), others.end(),
                      std::back_inserter(rest));
  return rest;
}

}  // namespace

CopysetMoves::CopysetMoves(const PlacementModel& model) : model_(model) {
  if (!model.is_strained()) return;
  StoreSet staying;
  std::vector<Domains> domains;
  for (uint32_t i = 0; i < model.stores().size(); ++i) {
    const PlacementModel::Store& store = model.stores()[i];
    if (store.dead || store.leaving) continue;
    if (store.view->number > 1) return;
    staying.push_back(i);
    domains.push_back(store.domains);
  }
  rows_ = Copysets(staying, domains, model.rules().replication_factor).Rows();
}

bool CopysetMoves::Covers(const Range& range) const {
  return !rows_.empty() && range.demand > 0 && range.voters.size() == rows_.front().size() &&
         range.view->id.value() != kMetaRangeId && !range.view->is_never_split && !range.paired;
}

bool CopysetMoves::IsInRow(const Range& range) const {
  return std::find(rows_.begin(), rows_.end(), range.voters) != rows_.end();
}

std::optional<RangeMove> CopysetMoves::Plan(const Range& range, const StoreSet& row) const {
  StoreSet sources = StoresBeyond(range.voters, row);
  StoreSet targets = StoresBeyond(row, range.voters);
  if (sources.empty()) return std::nullopt;
  std::stable_partition(sources.begin(), sources.end(),
                        [&range](uint32_t store) { return store != range.leader; });
  RangeMove move;
  std::vector<Domains> domains;
  for (const uint32_t store : range.voters) domains.push_back(model_.stores()[store].domains);
  const Collisions before = CountCollisions(domains);
  for (const uint32_t from : sources) {
    Domains& replaced =
        domains[std::find(range.voters.begin(), range.voters.end(), from) - range.voters.begin()];
    // No step may leave the range less spread than it is.
    const auto to = std::find_if(targets.begin(), targets.end(), [&](uint32_t store) {
      replaced = model_.stores()[store].domains;
      return CountCollisions(domains) <= before;
    });
    if (to == targets.end() || !model_.MayBalance(range, from, *to)) return std::nullopt;
    move.steps.push_back({from, *to});
    move.gain += model_.HoldGain(range, from, *to);
    targets.erase(to);
  }
  return move;
}

std::vector<RangeMove> CopysetMoves::List(const Range& range, uint32_t store) const {
  std::vector<RangeMove> moves;
  if (!Covers(range)) return moves;
  const bool holds = std::binary_search(range.voters.begin(), range.voters.end(), store);
  for (const StoreSet& row : rows_) {
    if (std::binary_search(row.begin(), row.end(), store) == holds) continue;
    if (std::optional<RangeMove> move = Plan(range, row)) moves.push_back(*std::move(move));
  }
  return moves;
}

std::optional<RangeMove> CopysetMoves::FindRest(const Range& range) const {
  if (!Covers(range) || !range.left.IsSet() || IsInRow(range)) return std::nullopt;
  const auto key_of = [](const RangeMove& one) { return std::pair(one.steps.size(), -one.gain); };
  std::optional<RangeMove> best;
  for (const StoreSet& row : rows_) {
    std::optional<RangeMove> move = Plan(range, row);
    if (!move.has_value() || move->steps.size() == row.size()) continue;
    if (!best.has_value() || key_of(*move) < key_of(*best)) best = std::move(move);
  }
  return best;
}

}  // namespace rasputin::range
