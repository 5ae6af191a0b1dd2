// Reads and sends one answer that has lists of keys, within the memory that all answers share.
//
// The survey comes first, and finds the size of each list [E-10]. The owner then says what stands
// between the lists, and the answer goes to the client: whole if it is small, and else in parts,
// while the missing keys are read. Up to 64 lists are read side by side.
//
// An answer that waits for the budget of parts holds no share of either budget, and one that waits
// for the budget of surveys holds none of that. So answers never wait for each other in a circle.
// The class is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_LISTED_ANSWER_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_LISTED_ANSWER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/cord.h"
#include "server/front/routing/budget_queue.h"
#include "server/front/routing/front_part.h"
#include "server/front/routing/revision_pins.h"
#include "server/front/services/etcd/keys/key_reads.h"
#include "server/front/services/etcd/keys/range_listing.h"

namespace rasputin::server {

// Returns the encoded first field of a response, which is its whole header.
std::string EtcdHeaderField(const Keyspaces& keyspaces, uint64_t keyspace, uint64_t revision);

class ListedAnswer {
 public:
  // Makes the listing of a list, as often as it is asked.
  using NewListing = std::function<RangeListing(size_t index)>;

  // `request_share` may be null. It is given back if the client stops reading.
  ListedAnswer(KeyReads* reads, const KeyCall& call, size_t lists, NewListing new_listing,
               BudgetQueue::Share* request_share = nullptr);

  // Lets the survey go on with the first list, of which the owner has read a page. The share is one
  // of KeyReads::surveys, or empty.
  void Adopt(RangeListing listing, BudgetQueue::Share share);
  // Keeps sweeps below the revision. The revisions that the survey meets are pinned anyway.
  void Pin(uint64_t revision);

  // Returns the error, if there is one. Nothing has gone to the client then.
  Task<std::optional<CallResult>> Survey();
  const std::vector<ListedKeys>& lists() const { return lists_; }
  // Follows a survey without an error. `frame` has the bytes before each list, and those behind the
  // last. The result ends the call.
  Task<CallResult> Send(std::vector<std::string> frame);

  // Sends the only list as the pages of RangeStream, without a survey. As in etcd, a compaction may
  // end that.
  Task<CallResult> Stream();

 private:
  struct Active {
    size_t index = 0;
    std::unique_ptr<RangeListing> listing;
    RangeListing::Room room;
  };

  bool MayActivate() const;
  RangeListing* Activate(size_t index);
  // Makes one read for each active listing, and notes the first error.
  Task<> ReadRound();
  Task<> ReadOnce(Active* active);
  uint64_t CountSortingBytes() const;
  void ForgetKept();
  // Notes an error if an answer cannot have this many bytes.
  void CheckSize(uint64_t bytes);

  // These are the steps of Survey.
  Task<> AwaitSurveyShare();
  void ResetSurvey();
  void CollectSurveyed();

  // These are the steps of Send.
  uint64_t PlanNextPart();
  Task<> AwaitPartShare(uint64_t bytes);
  void ActivateMissing();
  void CollectDelivered();
  // Moves what is at hand and next in order to `unsent_`.
  void Emit();
  // Passes that to the client, and waits until it has taken it.
  Task<> Flush();

  KeyReads* const reads_;
  const AnswerSizes& sizes_;
  const KeyCall call_;
  const NewListing new_listing_;
  BudgetQueue::Share* const request_share_;
  BudgetQueue::Share share_;
  std::optional<RevisionPins::Pin> pin_;
  uint64_t pinned_ = UINT64_MAX;

  std::vector<ListedKeys> lists_;
  std::vector<Active> active_;  // They are in the order of their lists.
  size_t next_ = 0;             // The survey activates this list next, or it is being sent.
  uint64_t kept_bytes_ = 0;     // The lists keep this much, apart from the active listings.
  std::optional<CallResult> error_;

  bool is_cramped_ = false;      // The answer is not small, so the survey needs a share.
  bool lacks_keys_ = false;      // Some keys are missing.
  uint64_t surveyed_bytes_ = 0;  // The size of the lists whose survey has ended.

  std::vector<std::string> frame_;
  uint64_t unannounced_bytes_ = 0;  // The size of the answer, until the client is told.
  uint64_t sorting_bytes_max_ = 0;  // The share has this much for sorting.
  absl::Cord unsent_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_KEYS_LISTED_ANSWER_H_
