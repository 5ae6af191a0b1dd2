// Serves the messages of KvService.Pipeline, each of which arrives as a call of its own.
//
// Every operation becomes a single call of KvCalls, and so has that call's guarantees. The results
// that are ready together leave as one page. Sets start at once. The other operations may return
// large values, so they start as their stream's results allow; see "Pipeline" in server/README.md.
// The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_KEYS_KV_PIPELINE_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_KEYS_KV_PIPELINE_CALLS_H_

#include <cstdint>
#include <memory>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/string_view.h"
#include "server/front/calls/call_table.h"
#include "server/front/routing/front_part.h"
#include "server/front/services/keys/kv_calls.h"

namespace rasputin::server {

class KvPipelineCalls : public FrontPart {
 public:
  KvPipelineCalls(PartList* parts, const FrontOptions* options, api::Router* router,
                  CallTable* calls, KvCalls* kv_calls);
  ~KvPipelineCalls() override;

  // Starts a message. The call fails only if it is unreadable, and then nothing is executed. Its
  // deadline is that of the stream, and so may be Instant::max().
  void Pipeline(const ClockReading& now, OpenCall call);
  void Cancel(CallId id);
  // Sends the results that CallTable::Deliver has brought, and starts the operations that waited
  // for them. Returns true if there was anything to do.
  bool Run(const ClockReading& now);
  bool HasWork() const { return !awake_.empty(); }

 private:
  struct Operation;
  struct Lane;
  struct Message;
  struct Window;
  struct Stream;

  // Returns the id of the range that a single request is for, or 0 if that is not cached.
  uint64_t RangeOf(absl::string_view request) const;
  void StartOperation(const ClockReading& now, Operation* operation);
  // Starts what there is room for, and has the message woken later if operations still wait.
  void StartWaiting(const ClockReading& now, Message* message);
  Task<> LookAgainAt(Instant at, CallId id);
  std::shared_ptr<Stream> JoinStream(uint64_t number);
  // Destroys the message, and its stream if it was the last.
  void Remove(Message* message);
  void OnResult(Operation* operation, CallResult result);
  // Has Run look at the message.
  void Wake(Message* message);

  const FrontOptions* const options_;
  api::Router* const router_;
  CallTable* const calls_;
  KvCalls* const kv_calls_;
  absl::flat_hash_map<CallId, std::unique_ptr<Message>> messages_;  // This map is never iterated.
  absl::flat_hash_map<uint64_t, std::shared_ptr<Stream>> streams_;  // Neither is this one.
  std::vector<CallId> awake_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_KEYS_KV_PIPELINE_CALLS_H_
