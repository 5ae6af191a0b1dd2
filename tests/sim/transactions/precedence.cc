// See precedence.h.

#include "tests/sim/transactions/precedence.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace rasputin::sim::transactions {

namespace {

bool HasBit(const std::vector<uint64_t>& bits, size_t event) {
  return (bits[event / 64] >> (event % 64) & 1) != 0;
}

}  // namespace

void Precedence::Add(size_t before, size_t after) {
  if (before == after) return;
  edges_.resize(std::max({edges_.size(), before + 1, after + 1}));
  edges_[before].push_back(after);
}

std::vector<size_t> Precedence::FindCycle() {
  marks_.assign(edges_.size(), Mark::kNew);
  for (size_t event = 0; event < edges_.size(); ++event) {
    if (Visit(event)) break;
  }
  return path_;
}

bool Precedence::Visit(size_t event) {
  if (marks_[event] == Mark::kDone) return false;
  if (marks_[event] == Mark::kOnPath) {
    path_.erase(path_.begin(), std::find(path_.begin(), path_.end(), event));
    return true;
  }
  marks_[event] = Mark::kOnPath;
  path_.push_back(event);
  for (const size_t next : edges_[event]) {
    if (Visit(next)) return true;
  }
  path_.pop_back();
  marks_[event] = Mark::kDone;
  return false;
}

bool Precedence::Leads(size_t from, size_t to) {
  if (std::max(from, to) >= edges_.size()) return from == to;
  following_.resize(edges_.size());
  return HasBit(Following(from), to);
}

const Precedence::Bits& Precedence::Following(size_t event) {
  Bits& bits = following_[event];
  if (!bits.empty()) return bits;
  bits.resize(edges_.size() / 64 + 1);
  bits[event / 64] = uint64_t{1} << (event % 64);
  for (const size_t next : edges_[event]) {
    if (HasBit(bits, next)) continue;
    const Bits& more = Following(next);
    for (size_t i = 0; i < bits.size(); ++i) bits[i] |= more[i];
  }
  return bits;
}

}  // namespace rasputin::sim::transactions
