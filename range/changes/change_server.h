// Answers the reads kChanges [T-20] and kWatch [T-23] for all replicas of a store.
//
// It keeps the recent changes and the requests that wait for news. A range without an open window
// and without such requests costs nothing. Jobs read the catch-ups, and load the rows of watches.
// The class proposes no command, and is not thread-safe.

#ifndef RASPUTIN_RANGE_CHANGES_CHANGE_SERVER_H_
#define RASPUTIN_RANGE_CHANGES_CHANGE_SERVER_H_

#include <cstdint>
#include <functional>
#include <memory>

#include "absl/status/status.h"
#include "kv/engine/engine.h"
#include "range/changes/change_source.h"
#include "range/types/change_options.h"
#include "range/types/readers.h"
#include "range/types/request.h"

namespace rasputin::range {

class ChangeServer {
 public:
  // Queues an answer. It must not call back into the server.
  using Reply = std::function<void(Completion* completion, Response response)>;

  // The engine must outlive the server, and the server its jobs. Without `readers`, Run finishes
  // its jobs itself.
  ChangeServer(const ChangeOptions& options, const kv::Engine* engine, Reply reply,
               Readers* readers = nullptr);
  ~ChangeServer();

  // Takes a request whose range and first key were checked. Run answers it within its `wait_us`,
  // unless it has to wait for the disk.
  void Submit(const consensus::ClockReading& now, ChangeSource* source, Request request);

  // Call this after a replica was made, after each close that it applies, and after each of its
  // batches. The batch need not be written yet. A scope without window and sink needs no call.
  void OnApplied(ChangeSource* source);
  // Passes the parent's recent changes on to a child that has applied nothing yet. It follows
  // OnApplied of the batch that split the parent.
  void OnSplit(RangeId parent, ChangeSource* child);
  // Call this before a replica is destroyed. Its requests are answered with kNotLeader.
  void Forget(RangeId range);

  // Does a bounded amount of work. `clock_version` is the store's version clock. With `stalled`,
  // the replicas are ahead of the engine, so nothing is read. An error stops the store [H-18].
  absl::Status Run(const consensus::ClockReading& now, uint64_t clock_version, bool stalled);
  consensus::Instant NextDeadline() const;

  ChangeCounters counters() const;

 private:
  class Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_CHANGES_CHANGE_SERVER_H_
