// See request_budgets.h.

#include "server/front/services/etcd/keys/request_budgets.h"

namespace rasputin::server {
namespace {

constexpr uint64_t kRequestBudgetBytes = 8 << 20;
constexpr uint64_t kSmallEtcdRequestBytesMax = 64 << 10;
constexpr int kShortRequestElementsMax = 512;
// A call, and each element of its request, take about this much memory once they are parsed.
constexpr uint64_t kParsedCallBytes = 1536;
constexpr uint64_t kParsedElementBytes = 512;

}  // namespace

RequestBudgets::Demand RequestBudgets::DemandOf(uint64_t keyspace, uint64_t bytes, int elements) {
  const uint64_t parsed_bytes =
      bytes + kParsedCallBytes + kParsedElementBytes * static_cast<uint64_t>(elements);
  const Kind kind = elements > kShortRequestElementsMax        ? Kind::kLong
                    : parsed_bytes > kSmallEtcdRequestBytesMax ? Kind::kLarge
                                                               : Kind::kSmall;
  const auto budget = budgets_.try_emplace({keyspace, kind}, scheduler_, kRequestBudgetBytes).first;
  return {&budget->second, parsed_bytes, kind == Kind::kLong};
}

}  // namespace rasputin::server
