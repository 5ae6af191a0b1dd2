// Implements StorePort with a real range::Store.
//
// It only passes calls on and converts their results. The server and the simulator both use it. It
// is not thread-safe: the caller holds the lock of the store's event loop.

#ifndef RASPUTIN_SERVER_FRONT_PORTS_RANGE_STORE_PORT_H_
#define RASPUTIN_SERVER_FRONT_PORTS_RANGE_STORE_PORT_H_

#include <optional>
#include <vector>

#include "range/store.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {

class RangeStorePort final : public StorePort {
 public:
  // `store` must outlive the port.
  explicit RangeStorePort(range::Store* store) : store_(store) {}

  void Submit(const ClockReading& now, range::Request request) override;
  absl::Status TransferLease(const ClockReading& now, RangeId range, StoreId target) override;
  void ChangeReplicas(const ClockReading& now, RangeId range, consensus::Generation generation,
                      const range::ReplicaChange& change, range::Completion* completion) override;
  std::optional<ReplicaSummary> FindReplica(const ClockReading& now, RangeId range) const override;
  std::optional<storage::v1::AbsorbedRange> FindAbsorbed(RangeId range) const override;
  ReplicaCounts CountReplicas(const ClockReading& now) const override;
  std::vector<range::RangeReview> ReviewRanges(const ClockReading& now,
                                               const range::ReviewOptions& options,
                                               bool* more) override;
  std::optional<range::RangeReview> DescribeLoad(const ClockReading& now, RangeId range,
                                                 bool briefly) override;
  void CarryLoad(const ClockReading& now, const range::RangeDescriptor& merged,
                 const type::v1::RangeLoad& before) override;
  std::vector<type::v1::RangeLoad> ListLoads(const ClockReading& now, size_t max) override;
  type::v1::RangeLoad TotalLoad(const ClockReading& now) override;
  std::vector<range::RangeTally>* Tallies() override;
  uint64_t ShownDirectly(uint64_t id) const override { return store_->ShownDirectly(id); }
  std::vector<LedRange> ListLed(const ClockReading& now) const override;
  range::CopyReport ReportCopies(const ClockReading& now) const override {
    return store_->ReportCopies(now);
  }
  range::Fitness OwnFitness() const override;
  const range::Health* Health() const override { return &store_->health(); }
  void SetStores(const std::vector<type::v1::StoreDescriptor>& stores) override {
    store_->SetStores(stores);
  }
  std::vector<StoreId> ListSupporting(const ClockReading& now) const override;
  uint64_t ClockVersion(const ClockReading& now) override;
  std::vector<range::StaleLock> TakeStaleLocks(const ClockReading& now) override;
  Instant StaleLocksDue() const override;
  const storage::v1::StoreManifest& manifest() const override;

 private:
  range::Store* const store_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_PORTS_RANGE_STORE_PORT_H_
