// See permit_exchange.h.

#include "server/loop/direct/permit_exchange.h"

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "server/loop/direct/permit_table.h"

namespace rasputin::server {
namespace {

// Pausing in proportion keeps the counting to a few percent of the event loop's time.
constexpr consensus::Duration kPausePerLoad = std::chrono::microseconds(20);
constexpr consensus::Duration kPermitSweepInterval = std::chrono::seconds(1);

}  // namespace

PermitExchange::PermitExchange() = default;
PermitExchange::~PermitExchange() = default;

PermitTable* PermitExchange::AddTable() {
  return tables_.emplace_back(std::make_unique<PermitTable>()).get();
}

void PermitExchange::OnPermit(const std::shared_ptr<const range::ReadPermit>& permit) {
  for (const auto& table : tables_) table->Add(permit);
}

void PermitExchange::Run(const consensus::ClockReading& now, range::Store* store) {
  if (now.boot < collect_at_) return;
  std::vector<range::DirectReadLoad> loads;
  for (const auto& table : tables_) table->TakeLoads(&loads);
  for (const range::DirectReadLoad& load : loads) store->OnDirectReads(now, load);
  collect_at_ =
      now.boot + std::min(kPermitSweepInterval, kPausePerLoad * static_cast<int64_t>(loads.size()));
  if (now.boot < sweep_at_) return;
  sweep_at_ = now.boot + kPermitSweepInterval;
  for (const auto& table : tables_) {
    table->SetCluster(store->manifest().cluster_id());
    table->RemoveEnded(now);
  }
}

void PermitExchange::Clear() {
  for (const auto& table : tables_) {
    table->SetCluster(0);
    table->Clear();
  }
}

}  // namespace rasputin::server
