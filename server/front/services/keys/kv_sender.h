// Sends requests of KvService to their ranges, and holds answers back for real-time order [T-26].
//
// Such an answer waits until the highest version that it shows is past. Errors do not wait. The
// class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_KEYS_KV_SENDER_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_KEYS_KV_SENDER_H_

#include <cstdint>
#include <set>

#include "absl/strings/cord.h"
#include "kv/format/command.h"
#include "kv/pairs/fields.h"
#include "server/front/history/real_time_order.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

// Returns the call for a request other than a scan. `fields` describes `request`.
RangeCall KvRangeCall(kv::Operation operation, absl::Cord request, const kv::RequestFields& fields,
                      uint64_t collection, Instant deadline);

class KvSender : public FrontPart {
 public:
  KvSender(PartList* parts, const FrontOptions* options, StorePort* store, Dispatcher* dispatcher,
           RealTimeOrder* order)
      : FrontPart(parts),
        options_(options),
        store_(store),
        dispatcher_(dispatcher),
        order_(order) {}

  bool IsOrdered(const type::v1::Collection& collection) const {
    return order_->AppliesTo(collection);
  }

  // These work like the two forms of Dispatcher::Send. The first finds out by itself whether the
  // collection has real-time order. Only a task may call it, and the request leaves at once.
  Task<RangeAnswer> Send(RangeCall call);
  void Send(const ClockReading& now, RangeCall&& call, bool ordered, Dispatcher::Done done,
            const range::RangeDescriptor* located = nullptr);

 private:
  Task<> AnswerInOrder(kv::Operation operation, RangeAnswer answer, Dispatcher::Done done);
  // [T-19] Repeats a stale read at the leader if half of its bound is used up. The leader then
  // closes an idle range before its followers would have to refuse such reads.
  void RefreshIfAgeing(const ClockReading& now, RangeCall read, const RangeAnswer& answer);
  Task<> Refresh(RangeId range, RangeCall read);

  const FrontOptions* const options_;
  StorePort* const store_;
  Dispatcher* const dispatcher_;
  RealTimeOrder* const order_;
  std::set<RangeId> refreshing_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_KEYS_KV_SENDER_H_
