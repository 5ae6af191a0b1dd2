// Sends a close command [T-3] to every range of some intervals, however stale the routes are.
//
// A range has one command of each kind under way. All callers that arrive meanwhile share the next
// one, so each gets the result of a command that was sent after his call. The class does not check
// the cluster version, and is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_HISTORY_RANGE_CLOSER_H_
#define RASPUTIN_SERVER_FRONT_HISTORY_RANGE_CLOSER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "kv/history/history_start.h"
#include "rasputin/storage/v1/history.pb.h"
#include "server/front/directory/meta_client.h"
#include "server/front/history/collection_interval.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

// Returns the call that brings a command to the range of `full_key`.
RangeCall CloseCall(const storage::v1::CloseCommand& command, std::string full_key,
                    Instant deadline);
// Decodes the answer to such a call. A close changes no key, so an unknown outcome becomes a
// refusal that may be retried.
AnswerOr<storage::v1::CloseResult> ReadCloseResult(RangeAnswer answer);

class RangeCloser : public FrontPart {
 public:
  // See storage.v1.CloseCommand.
  struct Request {
    uint64_t at = 0;
    bool await_locks = false;
    std::optional<uint64_t> retention_ms;
    // Gives this node's protected timestamp when a command leaves. It is null or the same for all
    // callers with one `end_before`.
    std::function<storage::v1::HoldRequest(uint64_t collection)> hold;
    uint64_t end_before = 0;
    uint64_t seal = 0;
  };
  struct Result {
    uint64_t floor = 0;      // The highest of all ranges.
    uint64_t horizon = 0;    // The highest of all ranges.
    kv::HistoryStart start;  // The latest of all ranges.
    // These two need a request with `at`. The first is the lowest version at which all ranges can
    // be read and have all that they had then [T-119]. The second has the floor of each range.
    uint64_t complete_at = 0;
    std::vector<std::pair<CollectionInterval, uint64_t>> floors;
    uint32_t ranges = 0;  // Ranges that have just merged may still count as two.
    // Has one protected timestamp for each holder that covers all of his, unless the request has a
    // protected timestamp itself.
    std::map<uint64_t, storage::v1::Hold> holds;
    std::map<uint64_t, uint64_t> ended_before;  // The key is the collection id [T-63].
  };

  RangeCloser(PartList* parts, Dispatcher* dispatcher, MetaClient* meta,
              const ClusterVersion* version)
      : FrontPart(parts), dispatcher_(dispatcher), meta_(meta), version_(version) {}

  // The intervals may overlap, and there must be one. An empty interval stands for its start. A
  // failure is the first one; the other ranges were still tried, and the result is theirs. If the
  // task is cancelled, some ranges may get no command.
  Task<AnswerOr<Result>> Close(std::vector<CollectionInterval> intervals, Request request,
                               Instant deadline);
  // Does the same for all ranges of a collection.
  Task<AnswerOr<Result>> CloseCollection(uint64_t collection, Request request, Instant deadline) {
    return Close({{collection, "", ""}}, std::move(request), deadline);
  }

  // Returns whether closes may mark windows for the change index [T-121].
  bool Indexes() const;

 private:
  // The full keys from `start` to just before `end`, in one collection.
  struct Span {
    std::string start;
    std::string end;
  };
  struct Job;
  struct Waiter {
    std::weak_ptr<Job> job;  // It has expired if its caller waits no longer.
    Span span;
  };
  // Commands are shared within a lane: collection, range, and the kind of request. So neither a
  // lock nor a version that is ahead delays the renewal of a protected timestamp.
  using Lane =
      std::tuple<uint64_t, uint64_t, bool, bool, bool, std::optional<uint64_t>, uint64_t, uint64_t>;

  void Enqueue(const std::shared_ptr<Job>& job, Span span, const range::RangeDescriptor& range);
  // Sends the commands of a lane, one after the other, until nobody waits.
  Task<> Drain(Lane lane);
  // Returns the call that serves all of the waiters. There must be one, and none may have expired.
  RangeCall SharedCall(const std::vector<Waiter>& waiters) const;

  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  const ClusterVersion* const version_;
  std::map<Lane, std::vector<Waiter>> lanes_;  // Lists the busy lanes with those who come next.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_HISTORY_RANGE_CLOSER_H_
