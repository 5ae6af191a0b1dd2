// Connects a store with the permit tables of all executors.
//
// It gives each new permit to every table, and brings the load that the executors have served back
// to the store. It belongs to the event loop and is not thread-safe.

#ifndef RASPUTIN_SERVER_LOOP_DIRECT_PERMIT_EXCHANGE_H_
#define RASPUTIN_SERVER_LOOP_DIRECT_PERMIT_EXCHANGE_H_

#include <memory>
#include <vector>

#include "consensus/core/types.h"
#include "range/store.h"
#include "range/types/read_permit.h"

namespace rasputin::server {

class PermitTable;

class PermitExchange {
 public:
  PermitExchange();
  ~PermitExchange();

  // Returns the table for one more executor. Call it before the store runs.
  PermitTable* AddTable();
  void OnPermit(const std::shared_ptr<const range::ReadPermit>& permit);
  // Call this at the beginning of each turn.
  void Run(const consensus::ClockReading& now, range::Store* store);
  // Drops all permits, because the store is about to close.
  void Clear();

 private:
  std::vector<std::unique_ptr<PermitTable>> tables_;
  consensus::Instant collect_at_;
  consensus::Instant sweep_at_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_DIRECT_PERMIT_EXCHANGE_H_
