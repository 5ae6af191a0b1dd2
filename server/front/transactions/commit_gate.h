// Admits a job to all its ranges at once, or lets it wait while it holds nothing.
//
// README.md has the rules: the windows of the ranges [T-109], ranges that are down [T-111], and the
// memory for the values that jobs have read [T-112]. The gate only saves work and memory, so no
// guarantee rests on it. It is not responsible for the order of attempts on the same keys
// (commit_queue.h). Nothing here is thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TRANSACTIONS_COMMIT_GATE_H_
#define RASPUTIN_SERVER_FRONT_TRANSACTIONS_COMMIT_GATE_H_

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "rasputin/storage/v1/txn.pb.h"
#include "server/front/routing/budget_queue.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/tasks/condition.h"
#include "server/front/transactions/plan.h"
#include "server/front/transactions/range_window.h"

namespace rasputin::server {

class CommitGate {
  struct Flow;

 public:
  // What one attempt of a job holds. It gives all back when it is destroyed, and must not outlive
  // the gate. Otherwise only a task may use it.
  class Pass {
   public:
    explicit Pass(CommitGate* gate) : gate_(gate) {}
    Pass(const Pass&) = delete;
    ~Pass();

    // Takes the places in all ranges without waiting, unless the pass has them.
    void Occupy();
    // Gives the places back, because the job waits for other transactions, or its attempt is over.
    void Vacate();
    // Gives back the place in the range that has answered a prepare.
    void OnVote(const RangeAnswer& answer);
    bool NeedsRangeThatIsDown() const;

    // Returns false if the node has no memory for this many further bytes of values. The caller
    // must then drop them.
    bool Keep(uint64_t bytes);
    // Returns the bytes that the next pass should reserve. It is 0 unless Keep has failed.
    uint64_t lacked_bytes() const { return has_dropped_ ? value_bytes_ : 0; }

   private:
    friend class CommitGate;

    struct Place {
      Flow* flow = nullptr;
      int64_t cost = 0;
      bool is_held = false;
    };

    void Return(Place* place);

    CommitGate* const gate_;
    absl::InlinedVector<Place, 4> places_;
    uint64_t collection_ = 0;  // The job waits in the queue of this collection.
    bool is_new_ = false;
    Instant occupied_at_;
    BudgetQueue::Share memory_;
    uint64_t reserved_bytes_ = 0;
    uint64_t value_bytes_ = 0;
    bool has_dropped_ = false;
  };

  // The gate's own work runs in `tasks`. Only a task may call the methods.
  CommitGate(const FrontOptions* options, FrontCounters* counters, api::Router* router,
             Scheduler* scheduler, Dispatcher* dispatcher, TaskGroup* tasks);

  // Finds the branch's ranges, as far as their routes are cached. Only a job that `is_new` waits
  // for room in their windows.
  std::shared_ptr<Pass> PassFor(const storage::v1::Transaction& transaction, const Branch& branch,
                                bool is_new);
  // Returns false if the job has to wait.
  bool TryAdmit(Pass* pass);
  // Returns nothing once the job is admitted. That job holds `bytes` of memory meanwhile. If the
  // result is kOverloaded the node has turned it away, and otherwise a range was down until then.
  Task<std::optional<RangeAnswer>> Admit(Pass* pass, uint64_t bytes, Instant until);
  // Waits for memory for the values that the job will read. Returns the refusal, if any.
  Task<std::optional<RangeAnswer>> Reserve(Pass* pass, uint64_t bytes, uint64_t rank,
                                           Instant until);

  // Learns from the answer to a prepare or a read of `key` whether its range is down.
  void OnAnswer(const std::string& key, const RangeAnswer& answer, Duration took);

 private:
  // What the gate knows of a range.
  struct Flow {
    uint64_t range = 0;
    RangeWindow window;
    uint32_t passes = 0;
    bool was_used = true;     // A pass has named it since the last sweep.
    bool is_awaited = false;  // It is listed in `awaited_`.
    bool is_probed = false;
    std::unique_ptr<RangeAnswer> failure;  // It is set while the range is down.
    Instant down_since;
    std::string key;  // The probes go to this key.
  };
  struct Usage {
    uint64_t jobs = 0;
    uint64_t bytes = 0;
  };
  struct Waiter;
  struct Queue {
    std::list<Waiter*> waiters;
    Usage usage;
    uint64_t served_at = 0;  // See `admissions_`.
    uint64_t admitted = 0;
    // This many jobs a second were admitted while the last one waited, if that took long.
    std::optional<double> rate;
  };
  // A queue is that of a range which is down, or else that of a collection.
  using QueueKey = std::pair<bool, uint64_t>;
  using Queues = std::map<QueueKey, Queue>;

  Flow* FlowOf(uint64_t range);
  // Adds the ranges from `key` to `end`, which is empty for a single key.
  void AddPlaces(const std::string& key, const std::string& end, uint64_t bytes, Pass* pass);
  void Sweep();
  // Returns a range of the pass that is down, or else one without room, or null. Unless the job
  // `is_queued`, a range that others wait for has no room.
  Flow* ObstacleOf(const Pass& pass, bool is_queued) const;
  // `patience` is the time for which the job can wait.
  bool HasRoomIn(const QueueKey& key, Duration patience) const;
  RangeAnswer TurnAway(const Flow& obstacle);
  void Await(Flow* flow);
  void WakeIfOpen(const Flow& flow);
  Task<> ServeQueues();
  void AdmitWaiters();
  bool TryAdmitWaiter(Waiter* waiter, bool is_first);
  void StartProbing(Flow* flow);
  Task<> Probe(Flow* flow);
  BudgetQueue& MemoryFor(uint64_t bytes);

  const FrontOptions* const options_;
  FrontCounters* const counters_;
  api::Router* const router_;
  Scheduler* const scheduler_;
  Dispatcher* const dispatcher_;
  TaskGroup* const tasks_;
  std::map<uint64_t, Flow> flows_;  // The key is the range's id.
  int64_t busy_ranges_ = 0;
  Instant next_sweep_;

  Queues queues_;
  Usage waiting_;
  Usage waiting_for_down_;      // This is a part of `waiting_`.
  std::vector<Flow*> awaited_;  // The waiters are looked at again when one of these opens.
  uint64_t admissions_ = 0;     // Counts the waiters that were admitted.
  Wakeup opened_{scheduler_};
  bool is_serving_ = false;

  // Large values have memory of their own, so that a few of them hold up no small ones.
  BudgetQueue small_values_;
  BudgetQueue large_values_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TRANSACTIONS_COMMIT_GATE_H_
