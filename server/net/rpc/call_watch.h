// Watches one stream of a client, and tells the node's tally what that client suffers.
//
// It judges by codes and times alone, so it also sees causes that nobody has foreseen. Errors that
// a caller brings on himself do not count. It belongs to the socket side, so it needs no working
// event loop. A call that succeeds costs it the copy of a collection's name.

#ifndef RASPUTIN_SERVER_NET_RPC_CALL_WATCH_H_
#define RASPUTIN_SERVER_NET_RPC_CALL_WATCH_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "consensus/core/types.h"
#include "server/front/ports/ports.h"
#include "server/telemetry/troubles/trouble_tally.h"

namespace rasputin::server {

struct WatchedMethod {
  // Says where a request names its collection.
  enum class Naming : uint8_t { kNowhere, kFirstField, kEnvelope, kCommit, kSnapshot };

  // `path` is like "/rasputin.kv.v1.KvService/Get". A method that is new needs no entry anywhere,
  // unless it waits on purpose or works for long.
  static WatchedMethod Of(absl::string_view path, bool endless, TroubleTally* tally);

  bool waits_on_purpose() const { return patience == Duration::max(); }

  TroubleTally* tally = nullptr;  // It is null for the calls of operators and probes.
  std::string label;
  Duration patience = Duration::max();  // A longer wait for an answer is a trouble.
  Naming naming = Naming::kNowhere;
};

class CallWatch {
 public:
  // `method` must outlive the watch.
  explicit CallWatch(const WatchedMethod& method) : method_(method) {}

  // These three tell which collection the following events concern.
  void SetCollection(absl::string_view name);
  void ReadCollection(const absl::Cord& request);
  void ReadCollectionOfPipeline(absl::string_view request);

  const std::string& collection() const { return collection_; }

  // The client waits for the node since then, or the node now waits for the client.
  void BeginWait(Instant since) { waits_since_ = since; }
  void EndWait() { waits_since_ = Instant::max(); }

  // Must be called every second, unless the method waits on purpose.
  void Review(Instant now);
  void OnError(Instant now, const CallResult& error);
  // The client has given the call up, or its deadline has passed.
  void OnGone(Instant now, Instant deadline);
  // These three look for failures inside a response. Two return how many operations have failed.
  uint64_t OnBatchResponse(Instant now, const absl::Cord& response);
  uint64_t OnPipelinePage(Instant now, const absl::Cord& page, absl::string_view request);
  void OnEtcdWatchResponse(const absl::Cord& response);

 private:
  Duration Waited(Instant now) const;
  // `detail` is an encoded ErrorDetail, or empty.
  void Judge(Instant now, absl::StatusCode code, absl::string_view message,
             absl::string_view detail, uint64_t count);
  // `error` is an encoded OperationError.
  void JudgeOperations(Instant now, absl::string_view error, uint64_t count);
  void Note(Instant now, Trouble trouble, uint64_t count);

  const WatchedMethod& method_;
  std::string collection_;
  Instant waits_since_ = Instant::max();
  bool wait_counted_ = false;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_RPC_CALL_WATCH_H_
