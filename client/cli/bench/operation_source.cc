// See operation_source.h.

#include "client/cli/bench/operation_source.h"

#include <algorithm>
#include <cmath>

namespace rasputin::client {
namespace {

constexpr double kTheta = 0.99;
constexpr uint64_t kScanRowsMax = 100;
constexpr uint64_t kRecentKeysMax = 100'000;
// This prime is above any number of keys, so multiplying by it permutes them.
constexpr uint64_t kScatter = 2'654'435'761;

constexpr Mix kMixes[] = {
    {"get", Action::kGet},
    {"set", Action::kSet},
    {"cas", Action::kCas},
    {"update", Action::kUpdate},
    {"scan", Action::kScan},
    {"txn", Action::kTxn},
    {"transfer", Action::kTransferRead},
    {"increment", Action::kIncrement},
    {"ycsb-a", Action::kGet, Action::kSet, 50, Distribution::kZipfian},
    {"ycsb-b", Action::kGet, Action::kSet, 5, Distribution::kZipfian},
    {"ycsb-c", Action::kGet, Action::kGet, 0, Distribution::kZipfian},
    {"ycsb-d", Action::kGet, Action::kInsert, 5, Distribution::kTail},
    {"ycsb-e", Action::kScan, Action::kInsert, 5, Distribution::kZipfian},
    {"ycsb-f", Action::kGet, Action::kGetThenSet, 50, Distribution::kZipfian},
};

// Sums the weights of the first ranks. An integral stands in for those beyond a thousand.
double Zeta(uint64_t ranks) {
  const uint64_t exact = std::min<uint64_t>(ranks, 1000);
  double sum = 0;
  for (uint64_t i = 1; i <= exact; ++i) sum += std::pow(static_cast<double>(i), -kTheta);
  const auto integral = [](uint64_t rank) {
    return std::pow(static_cast<double>(rank) + 0.5, 1 - kTheta) / (1 - kTheta);
  };
  return sum + (integral(ranks) - integral(exact));
}

}  // namespace

const char* NameOf(Distribution distribution) {
  constexpr const char* kNames[] = {"uniform", "zipfian", "hot", "tail"};
  return kNames[static_cast<size_t>(distribution)];
}

std::optional<Distribution> FindDistribution(absl::string_view name) {
  for (const Distribution one :
       {Distribution::kUniform, Distribution::kZipfian, Distribution::kHot, Distribution::kTail}) {
    if (name == NameOf(one)) return one;
  }
  return std::nullopt;
}

std::optional<Mix> FindMix(absl::string_view name) {
  for (const Mix& mix : kMixes) {
    if (name == mix.name) return mix;
  }
  return std::nullopt;
}

OperationSource::OperationSource(const Mix& mix, uint64_t keys, std::atomic<uint64_t>* next_new_key,
                                 uint64_t seed)
    : mix_(mix), keys_(keys), next_new_key_(next_new_key), random_(seed | 1), ranks_(keys) {
  if (mix.distribution == Distribution::kTail) {
    ranks_ = std::min(keys, kRecentKeysMax);
    for (uint64_t key = keys - ranks_; key < keys; ++key) recent_.push_back(key);
    newest_ = ranks_ - 1;
  }
  zeta_ = Zeta(ranks_);
  if (ranks_ > 2) {
    eta_ = (1 - std::pow(2 / static_cast<double>(ranks_), 1 - kTheta)) / (1 - Zeta(2) / zeta_);
  }
}

PlannedOperation OperationSource::Next() {
  PlannedOperation operation;
  operation.action = Below(100) < mix_.other_percent ? mix_.other : mix_.usual;
  if (operation.action == Action::kSet && mix_.distribution == Distribution::kTail) {
    operation.action = Action::kInsert;
  }
  operation.key = operation.action == Action::kInsert ? next_new_key_->fetch_add(1) : ExistingKey();
  if (operation.action == Action::kScan) {
    operation.rows = static_cast<uint32_t>(1 + Below(kScanRowsMax));
  }
  return operation;
}

void OperationSource::Inserted(uint64_t key) {
  if (recent_.empty()) return;
  newest_ = (newest_ + 1) % ranks_;
  recent_[newest_] = key;
}

double OperationSource::Random() {
  random_ ^= random_ << 13;
  random_ ^= random_ >> 7;
  random_ ^= random_ << 17;
  return static_cast<double>(random_ >> 12) * 0x1p-52;
}

uint64_t OperationSource::Below(uint64_t bound) {
  return static_cast<uint64_t>(Random() * static_cast<double>(bound));
}

uint64_t OperationSource::ZipfianRank() {
  const double u = Random();
  if (u * zeta_ < 1) return 0;
  if (u * zeta_ < 1 + std::pow(0.5, kTheta)) return 1;
  const double share = std::pow(eta_ * u - eta_ + 1, 1 / (1 - kTheta));
  return std::min(ranks_ - 1, static_cast<uint64_t>(static_cast<double>(ranks_) * share));
}

uint64_t OperationSource::ExistingKey() {
  switch (mix_.distribution) {
    case Distribution::kZipfian:
      return (ZipfianRank() + 1) * kScatter % keys_;
    case Distribution::kHot:
      return Below(10) != 0 ? keys_ / 2 : Below(keys_);
    case Distribution::kTail:
      return recent_[(newest_ + ranks_ - ZipfianRank()) % ranks_];
    case Distribution::kUniform:
      break;
  }
  return Below(keys_);
}

}  // namespace rasputin::client
