// Orders the requests of clients fairly, and limits how many a range, collection or node holds.
//
// The order is deficit round robin on two levels: first over *tenants* (collections), then over a
// tenant's *lanes* (the reads, or the writes, of one range). A request is charged an estimated
// cost, which is corrected when it ends. A request is *held* while it waits or runs. The queue does
// not look into requests (admission.h does), takes time as an argument, and is not thread-safe.
//
// Invariants: A lane keeps its order. A tenant without debt waits for at most one quantum and one
// further request of each other tenant. A full collection or node refuses requests of its largest
// user. The debt of an idle tenant falls as if it were active, and no debt is left when nothing is
// held.

#ifndef RASPUTIN_SERVER_FRONT_ADMISSION_FAIR_QUEUE_H_
#define RASPUTIN_SERVER_FRONT_ADMISSION_FAIR_QUEUE_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "consensus/core/types.h"
#include "server/front/admission/lazy_max_heap.h"

namespace rasputin::server {

// Where a setting has a flag, both have the same default.
struct FairOptions {
  // These limit the number and the bytes of held requests.
  uint64_t range_requests_max = 4096;
  uint64_t range_bytes_max = 32 << 20;
  uint64_t collection_requests_max = 8192;
  uint64_t collection_bytes_max = 64 << 20;
  uint64_t node_requests_max = 16384;
  uint64_t node_bytes_max = 256 << 20;
  // A request is refused if it would wait longer than this in its lane. The value must be below
  // FrontOptions::attempt_wait, or other front ends would take the store for unreachable.
  consensus::Duration wait_max = std::chrono::milliseconds(500);
  // A turn dispatches this much cost, and at most one request more. One unit of cost is about the
  // processor time of a small read, which was measured as 15 us.
  int64_t turn_cost = 64;
  int64_t lane_cost_max = 512;  // Limits the cost of a lane's running requests.
  // A lane may always run this many requests. Otherwise large writes would wait for each other's
  // sync.
  uint64_t lane_requests_min = 4;
  int64_t quantum = 16;  // The credit that each round adds.
};

// The limit that caused a refusal.
enum class FairLimit : uint8_t {
  kRangeRequests = 1,
  kRangeBytes = 2,
  kCollectionRequests = 3,
  kCollectionBytes = 4,
  kNodeRequests = 5,
  kNodeBytes = 6,
  kWait = 7,
};
inline constexpr int kFairLimits = 8;  // Greater than every FairLimit.

struct FairItem {
  uint64_t id = 0;  // The caller chooses it.
  uint64_t collection = 0;
  uint64_t range = 0;
  bool writes = false;
  int64_t cost = 1;  // At least 1.
  uint64_t bytes = 0;
  consensus::Instant deadline = consensus::Instant::max();
  uint64_t requests = 1;  // The item counts as this many requests. At least 1.
};

struct FairRefusal {
  FairLimit limit = FairLimit::kRangeRequests;
  uint64_t limit_value = 0;  // Counts requests, bytes or milliseconds, depending on `limit`.
  consensus::Duration retry_after{};  // Estimated from the rate at which the lane drains.
};

class FairQueue {
 public:
  // Every `retry_after` lies between these two.
  static constexpr consensus::Duration kRetryAfterMin = std::chrono::milliseconds(10);
  static constexpr consensus::Duration kRetryAfterMax = std::chrono::seconds(1);

  explicit FairQueue(const FairOptions& options) : options_(options) {}

  // A waiting item that was refused to make room for a new one.
  struct Evicted {
    uint64_t id = 0;
    FairRefusal refusal;
  };
  // Queues the item, or returns its refusal. To make room, Push may instead refuse the newest
  // waiting
  // items of the largest user, and append them to `evicted`. Refused items are forgotten.
  std::optional<FairRefusal> Push(consensus::Instant now, const FairItem& item,
                                  std::vector<Evicted>* evicted);
  // Renews the budget of cost that Pop may dispatch.
  void BeginTurn() { turn_left_ = options_.turn_cost; }
  // An item that left the queue. An expired item costs nothing and must not be executed. Any other
  // item counts as running until Done.
  struct Popped {
    FairItem item;
    bool expired = false;
  };
  // Returns the next item, or nullopt if none can be dispatched now.
  std::optional<Popped> Pop(consensus::Instant now);
  // Ends a running item. `cost` is its actual cost.
  void Done(const FairItem& item, int64_t cost);

  // Returns true if the turn has budget left and a tenant is active.
  bool Ready() const { return turn_left_ > 0 && !active_.empty(); }
  // Returns true if items wait only because the turn's budget is spent.
  bool WaitsForNextTurn() const { return turn_left_ <= 0 && !active_.empty(); }

  uint64_t waiting() const { return waiting_; }
  uint64_t held_requests() const { return held_.requests; }
  uint64_t held_writes() const { return held_.writes; }
  uint64_t held_bytes() const { return held_.bytes; }
  size_t lanes() const;
  // Counts the collections that hold requests or have a debt.
  size_t collections() const { return tenants_.size(); }

 private:
  struct Usage {
    uint64_t requests = 0;
    uint64_t writes = 0;  // This many of the requests are writes.
    uint64_t bytes = 0;
    void Add(const FairItem& item);
    void Remove(const FairItem& item);
  };
  // The key is 2 * range + writes, so the two lanes of a range are neighbours.
  using LaneKey = uint64_t;
  struct Lane {
    std::deque<FairItem> waiting;
    Usage held;
    int64_t waiting_cost = 0;
    int64_t running_cost = 0;
    uint64_t running = 0;
    int64_t deficit = 0;
    bool active = false;   // The lane is in its tenant's round.
    bool visited = false;  // The lane is first in the round and has received its quantum.
    // These fields measure the cost per second that leaves the lane. The measurement restarts
    // whenever the lane has run empty. A rate of 0 means unknown.
    std::optional<consensus::Instant> measured_from;
    int64_t drained = 0;
    double first_rate = 0;
    double drain_rate = 0;
  };
  struct Tenant {
    std::map<LaneKey, Lane> lanes;  // Idle lanes are removed.
    std::deque<LaneKey> round;
    Usage held;
    int64_t deficit = 0;  // A negative value is a debt, which is kept while the tenant is idle.
    // The virtual time at which the deficit of an inactive tenant was last updated.
    int64_t as_of = 0;
    bool active = false;
    bool visited = false;
    LazyMaxHeap by_requests;  // The two heaps rank the tenant's ranges while the tenant is full.
    LazyMaxHeap by_bytes;
  };
  // A limit that a new item would exceed.
  struct ExceededLimit {
    FairLimit limit = FairLimit::kRangeRequests;
    uint64_t limit_value = 0;
    bool in_bytes = false;
  };

  static LaneKey KeyOf(const FairItem& item) { return 2 * item.range + (item.writes ? 1 : 0); }
  static Usage UsageOfRange(const Tenant& tenant, uint64_t range);
  static std::optional<ExceededLimit> FindExceededLimit(const Usage& held, const FairItem& item,
                                                        FairLimit requests, uint64_t requests_max,
                                                        FairLimit bytes, uint64_t bytes_max);
  // Finds or makes the lane.
  Lane& LaneOf(Tenant* tenant, LaneKey key);
  bool CanDispatch(const Lane& lane) const;
  void Activate(uint64_t collection, Tenant* tenant, LaneKey key, Lane* lane);
  static void MeasureDrainRate(consensus::Instant now, int64_t cost, Lane* lane);
  // Removes the first item of the first lane in the tenant's round.
  Popped Take(consensus::Instant now, uint64_t collection, Tenant* tenant);
  std::optional<FairRefusal> RefuseByRange(consensus::Instant now, const FairItem& item) const;
  // Evicts items until the collection and the node have room for `item`, or returns its refusal.
  std::optional<FairRefusal> MakeRoom(const FairItem& item, std::vector<Evicted>* evicted);
  // Evicts the newest waiting item of the tenant's largest range. Returns false if the range
  // `newcomer` is just as large, or if the largest range has no waiting item.
  bool EvictFrom(Tenant* tenant, uint64_t newcomer, const ExceededLimit& exceeded,
                 std::vector<Evicted>* evicted);
  static LazyMaxHeap::Entry LargestRange(Tenant* tenant, bool in_bytes);
  Tenant* LargestTenant(bool in_bytes);
  // Tells the heaps that the item's range and collection have grown.
  void UpdateHeaps(const FairItem& item, Tenant* tenant);
  FairRefusal Refuse(const ExceededLimit& exceeded, const Lane* lane) const;
  static consensus::Duration ExpectedWait(const Lane& lane);
  // Gives credit to the tenant that is first in the round.
  void Credit(int64_t cost, Tenant* tenant);
  // Ends the first tenant's visit, and advances the virtual time by the credit that it used.
  void EndVisit(int64_t unspent);
  // Reduces the debt of an inactive tenant by the virtual time that has passed.
  void DecayDebt(Tenant* tenant) const;
  static int64_t PaidAt(const Tenant& tenant) { return tenant.as_of - tenant.deficit; }
  void ForgetIfIdle(uint64_t collection, Tenant* tenant, LaneKey key);
  // Removes a tenant that holds nothing. If it has a debt, it stays until that is paid.
  void ForgetTenantIfIdle(uint64_t collection, Tenant* tenant);

  const FairOptions options_;
  std::map<uint64_t, Tenant> tenants_;  // The key is the collection id.
  std::deque<uint64_t> active_;         // The round of tenants that have an item to dispatch.
  // Idle lanes are reused, since a new one costs three allocations.
  std::vector<std::map<LaneKey, Lane>::node_type> spare_lanes_;
  // Idle collections with a debt, ordered by the virtual time at which it is paid.
  std::set<std::pair<int64_t, uint64_t>> debtors_;
  // The clock of start-time fair queueing: the average cost that each active tenant has spent.
  int64_t virtual_time_ = 0;
  int64_t spent_ = 0;     // The remainder that is too small to advance the virtual time.
  int64_t credited_ = 0;  // The credit given during the current visit.
  int64_t turn_left_ = 0;
  uint64_t waiting_ = 0;
  Usage held_;
  LazyMaxHeap by_requests_;  // The two heaps rank the collections while the node is full.
  LazyMaxHeap by_bytes_;
};

// These two estimate the cost of a request from the size of its answer or of its body.
int64_t CostOfRead(uint64_t answer_bytes);
int64_t CostOfWrite(uint64_t request_bytes);
// Converts a measured time to cost. The result is capped, because the whole machine may have
// stalled.
int64_t CostOfTime(consensus::Duration took);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ADMISSION_FAIR_QUEUE_H_
