// Serves the calls for named subscribers, and gives their streams a start and a claim [T-125].
//
// The rows lie in the meta range, which compares the claims. The streams themselves are the job of
// change_calls.h. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_CHANGES_NAMED_SUBSCRIBERS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_CHANGES_NAMED_SUBSCRIBERS_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "rasputin/change/v1/change.pb.h"
#include "rasputin/storage/v1/subscriber.pb.h"
#include "rasputin/type/v1/request.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/call_table.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/directory/meta_client.h"
#include "server/front/history/positions.h"
#include "server/front/history/protected_timestamps.h"
#include "server/front/history/real_time_order.h"
#include "server/front/ports/feed_position.h"
#include "server/front/routing/front_part.h"
#include "server/front/tasks/semaphore.h"

namespace rasputin::server {

class NamedSubscribers : public FrontPart {
 public:
  NamedSubscribers(PartList* parts, StorePort* store, api::Router* router, MetaClient* meta,
                   ClusterVersion* version, CallTable* calls, ProtectedTimestamps* protections,
                   RealTimeOrder* order, Positions* positions)
      : FrontPart(parts),
        store_(store),
        router_(router),
        meta_(meta),
        version_(version),
        calls_(calls),
        protections_(protections),
        order_(order),
        positions_(positions) {}

  Task<CallResult> Create(OpenCall call, change::v1::CreateSubscriberRequest request);
  Task<CallResult> Acknowledge(OpenCall call, change::v1::AcknowledgeRequest request);
  Task<CallResult> List(OpenCall call, change::v1::ListSubscribersRequest request);
  Task<CallResult> Remove(OpenCall call, change::v1::RemoveSubscriberRequest request);

  // Returns where the stream of a request with a `name` begins, with its claim. Without a position,
  // which is `given` otherwise, it takes the name over if the history is still there.
  Task<AnswerOr<FeedPosition>> Admit(CallId id, change::v1::SubscribeRequest request,
                                     type::v1::Collection collection, FeedPosition given,
                                     Instant deadline);
  // Adds to a failure with kHistoryGone what the user of a name must do.
  static void AdviseIfGone(RangeAnswer* answer);

 private:
  using Command = storage::v1::SubscriberCommand;
  using Record = storage::v1::SubscriberRecord;

  // The meta range admits all that it is sent, so a node holds further requests back.
  static constexpr size_t kRequestsAtOnceMax = 256;

  std::string UserOf(CallId id) const;
  // Returns a text that only the repeats of a call share.
  std::string NameRequest(CallId id, const type::v1::RequestId& request_id) const;
  change::v1::Subscriber Describe(const Record& record, bool with_keys) const;

  // Returns the checkpoint of `position` if the collection has its history, or else a failure. A
  // position without a cluster stands for a new snapshot.
  Task<AnswerOr<uint64_t>> CheckHistory(type::v1::Collection collection, Record record,
                                        FeedPosition position, Instant deadline);
  Task<AnswerOr<FeedPosition>> TakeOver(type::v1::Collection collection, Record record,
                                        Instant deadline);
  Task<AnswerOr<Record>> Change(Command::Kind kind, Record record, Instant deadline);
  Task<AnswerOr<MetaClient::QueryResult>> Read(storage::v1::SubscriberQuery query,
                                               Instant deadline);

  StorePort* const store_;
  api::Router* const router_;
  MetaClient* const meta_;
  ClusterVersion* const version_;
  CallTable* const calls_;
  ProtectedTimestamps* const protections_;
  RealTimeOrder* const order_;
  Positions* const positions_;
  Semaphore requests_{scheduler_, kRequestsAtOnceMax};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_CHANGES_NAMED_SUBSCRIBERS_H_
