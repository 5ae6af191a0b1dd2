// Forks the applying of committed entries into tasks, and joins their edits and answers.
//
// A task is a run of replicas whose next entries touch nothing that is shared; see
// Replica::PrepareTask. The cut depends only on the replicas' order and entries, and the results
// are joined in that order. So neither the number of threads nor the order in which the tasks run
// can change a byte. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_TURN_APPLY_TASKS_H_
#define RASPUTIN_RANGE_TURN_APPLY_TASKS_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "absl/status/status.h"
#include "kv/engine/indexed_batch.h"
#include "range/replica/apply_results.h"
#include "range/replica/replica.h"

namespace rasputin::range {

class ApplyTasks {
 public:
  // This gives eight threads two tasks each, and bounds the memory of batches and memtables.
  static constexpr size_t kTasksMax = 16;

  // A replica that belongs to a task.
  struct Member {
    Replica* replica = nullptr;
    uint64_t cost = 0;
    bool reached = false;  // If it is false, the task's share of the batch was full before.
    bool applied = false;  // This is the result of Replica::ApplyCommitted.
  };

  // The context must outlive the object.
  explicit ApplyTasks(ReplicaContext* context) : context_(context) {}

  // Moves the replicas that tasks will apply from `replicas` to members(). Returns false, and moves
  // none, unless there is enough work for two tasks. A replica may be listed more than once.
  bool Plan(std::vector<Replica*>* replicas);
  // Runs the planned tasks, and adds their edits to the empty `batch` and their answers to
  // `results`. They share `bytes_max` by their cost. An error must stop the store [H-18].
  absl::Status Run(uint64_t bytes_max, kv::IndexedBatch* batch, ApplyResults* results);
  const std::vector<Member>& members() const { return members_; }

 private:
  struct Cut {
    size_t first = 0;  // The task has the members [first, end).
    size_t end = 0;
    uint64_t cost = 0;
  };
  // What a task writes to while others run.
  struct alignas(64) Output {
    explicit Output(kv::Engine* engine) : batch(engine) { results.held = &reports; }

    kv::IndexedBatch batch;
    HeldReports reports;
    ApplyResults results;
    absl::Status status;
  };

  void CutMembers();
  absl::Status Apply(const Cut& cut, uint64_t bytes_max, kv::IndexedBatch* batch,
                     ApplyResults* results);
  absl::Status Join(Output* output, kv::IndexedBatch* batch, ApplyResults* results);

  ReplicaContext* const context_;
  std::vector<Member> members_;
  std::vector<Replica*> others_;
  uint64_t cost_ = 0;  // Sums the members' costs.
  std::vector<Cut> cuts_;
  std::vector<std::unique_ptr<Output>> outputs_;  // They are kept for their memory.
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TURN_APPLY_TASKS_H_
