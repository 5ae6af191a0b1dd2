// Makes a commit with an idempotency key take effect at most once [T-97].
//
// It adds the steps that write the key's row, and answers from that row if the commit fails. It is
// not responsible for carrying the commit out (txn_calls.h). Only a task of the client's call may
// use it, and the arguments must outlive that task. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TRANSACTIONS_IDEMPOTENCY_KEYS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TRANSACTIONS_IDEMPOTENCY_KEYS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "rasputin/txn/v1/txn.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/call_table.h"
#include "server/front/calls/inner_calls.h"
#include "server/front/history/range_closer.h"
#include "server/front/history/real_time_order.h"
#include "server/front/routing/front_part.h"
#include "server/front/services/transactions/idempotency_row.h"
#include "server/front/services/transactions/txn_request.h"
#include "server/front/tasks/condition.h"

namespace rasputin::server {

inline constexpr uint64_t kIdempotencyKeyLifeMs = uint64_t{24} * 60 * 60 * 1000;

// What must be known of such a commit after its request has been turned into steps.
struct KeyedCommit {
  CallId call = 0;
  Instant deadline;
  std::string row_key;
  std::string digest;  // See IdempotencyRow for this and the next one.
  std::string origin;
  uint64_t comparisons = 0;      // The comparison of the row follows this many others.
  bool writes = false;           // Otherwise the commit does not use the key up.
  bool only_asks = false;        // The request has no steps.
  bool was_turned_away = false;  // See CommitCall.
};

class IdempotencyKeys : public FrontPart {
 public:
  IdempotencyKeys(PartList* parts, StoreId self, StorePort* store, api::Router* router,
                  MetaClient* meta, CallTable* calls, InnerCalls* inner, RealTimeOrder* order,
                  RangeCloser* closer)
      : FrontPart(parts),
        self_(self),
        store_(store),
        router_(router),
        meta_(meta),
        calls_(calls),
        inner_(inner),
        order_(order),
        closer_(closer) {}

  // The request's id must be masked, and its collections not yet bound.
  KeyedCommit Describe(const OpenCall& call, const TxnRequest& request) const;
  // Extends the transaction of `request`, whose appends have got these `places`. The first use in a
  // cluster creates the collection of the rows. Returns a refusal, or kOk.
  Task<CallResult> AddSteps(const KeyedCommit* commit,
                            const std::vector<txn::v1::LogAppended>* places, TxnRequest* request);
  // Returns what the client gets in place of the commit's `result`.
  Task<CallResult> Review(const KeyedCommit* commit, CallResult result);

 private:
  Task<RefusalOr<type::v1::Collection>> FindOrCreateCollection(const KeyedCommit* commit);
  // Waits for the lock of an earlier attempt. The value is empty if there is no row.
  Task<RefusalOr<std::optional<std::string>>> ReadRow(const KeyedCommit* commit);
  Task<CallResult> AnswerFromRow(const KeyedCommit* commit, std::string value);
  // Refuses a row whose writes may be gone. The value says whether [T-26] applies to them.
  Task<RefusalOr<bool>> CheckCollections(const IdempotencyRow* row,
                                         const txn::v1::CommitResponse* answer, Instant deadline);
  // `newest` is the highest id among the collections that the commit writes.
  std::string SettingOf(uint64_t collection_of_rows, uint64_t newest) const;

  const StoreId self_;
  StorePort* const store_;
  api::Router* const router_;
  MetaClient* const meta_;
  CallTable* const calls_;
  InnerCalls* const inner_;
  RealTimeOrder* const order_;
  RangeCloser* const closer_;
  bool is_creating_ = false;  // One call creates the collection, and the others wait for it.
  Condition created_{scheduler_};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TRANSACTIONS_IDEMPOTENCY_KEYS_H_
