// Submits requests to this store, and keeps its answers until they are taken.
//
// A request is an attempt of a call of this front end, or another front end has forwarded it. The
// store may answer at any time, even before the submission returns. The class is not responsible
// for what an answer means. It is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ROUTING_LOCAL_ATTEMPTS_H_
#define RASPUTIN_SERVER_FRONT_ROUTING_LOCAL_ATTEMPTS_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "server/front/admission/admission.h"
#include "server/front/ports/ports.h"
#include "server/front/routing/id_sequence.h"
#include "server/front/routing/range_call.h"
#include "server/front/routing/store_request_handler.h"

namespace rasputin::server {

class LocalAttempts {
 public:
  // A request of the store `from`, which waits for the reply until `deadline`.
  struct Forwarded {
    StoreId from;
    Instant deadline;
    ForwardRequest request;
  };
  // Tells who waits for an answer. Exactly one of `call_id` and `forwarded` is set.
  struct Origin {
    uint64_t attempt_id = 0;
    uint64_t call_id = 0;
    std::optional<Forwarded> forwarded;
    range::PhaseClock phases;
  };
  struct Ticket {
    uint64_t attempt_id = 0;
    uint64_t admission_id = 0;  // It is 0 if the request has bypassed the queue of admission.
  };

  // All pointers must outlive the object, and the store must not answer after it is destroyed.
  LocalAttempts(Admission* admission, StoreRequestHandler* handler, IdSequence* ids)
      : admission_(admission), handler_(handler), ids_(ids) {}
  LocalAttempts(const LocalAttempts&) = delete;

  Ticket Submit(const ClockReading& now, uint64_t call_id, const RangeCall& call);
  // The request must be for a range, or of a kind that is answered later.
  void SubmitForwarded(const ClockReading& now, StoreId from, Instant deadline,
                       ForwardRequest&& request);
  // Returns true if the store has not received the request. After its deadline it never will.
  bool IsQueued(uint64_t admission_id) const { return admission_->IsQueued(admission_id); }
  // Returns the request of `from` with this id, or null if its answer has been taken.
  const Origin* FindForwarded(StoreId from, uint64_t id) const;
  // Returns null unless this is an attempt at this store, and its answer has not been taken.
  const range::PhaseClock* PhasesOf(uint64_t attempt_id) const;

  bool HasAnswers() const { return !answers_.empty(); }
  // Calls `take(Origin*, range::Response&&)` for each answer in the order of arrival, and returns
  // true if there were any. Answers that arrive meanwhile wait for the next call.
  template <typename Take>
  bool TakeAnswers(const Take& take) {
    if (answers_.empty()) return false;
    Answers taken = std::exchange(answers_, std::move(spare_answers_));
    for (auto& [attempt_id, response] : taken) {
      const std::unique_ptr<Attempt> attempt = Remove(attempt_id);
      take(&attempt->origin, std::move(response));
    }
    taken.clear();
    spare_answers_ = std::move(taken);
    return true;
  }

 private:
  using Answers = std::vector<std::pair<uint64_t, range::Response>>;

  // It lives until the store has answered, even if its call has ended before.
  struct Attempt final : range::Completion {
    explicit Attempt(Answers* answers) : sink(answers) {}

    void Done(range::Response response) override;
    void OnPhase(Instant now, range::Phase phase) override { origin.phases.Enter(now, phase); }

    Answers* const sink;
    Origin origin;
  };

  Attempt* Add(Instant now, ForwardKind kind);
  std::unique_ptr<Attempt> Remove(uint64_t attempt_id);

  Admission* const admission_;
  StoreRequestHandler* const handler_;
  IdSequence* const ids_;
  absl::flat_hash_map<uint64_t, std::unique_ptr<Attempt>> attempts_;  // It is never iterated.
  // The key is the sender's store and id. The map is never iterated.
  absl::flat_hash_map<std::pair<uint64_t, uint64_t>, const Origin*> forwarded_;
  Answers answers_;
  Answers spare_answers_;  // It is empty, and keeps memory for `answers_`.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ROUTING_LOCAL_ATTEMPTS_H_
