// The front end: takes any client's call at any node and brings it to the ranges concerned.
//
// Validates, resolves names and keys, serves from the local store or forwards to the leader's,
// heals stale routes within the call's deadline, turns outcomes into gRPC's terms, carries out the
// calls of operators, and keeps the directory up to date for the ranges that this store leads
// . Not responsible for sockets, encoding of peer frames, nor for what operations mean (kv/,
// range/).
//
// A deterministic function of its inputs: time comes as an argument, randomness from a seed,
// effects leave through ports. Not thread-safe: runs under the lock of the shard it belongs to.
// After any inputs, and after each turn of the store, Run() must be called.

#ifndef RASPUTIN_SERVER_FRONT_FRONT_END_H_
#define RASPUTIN_SERVER_FRONT_FRONT_END_H_

#include <cstdint>
#include <memory>
#include <vector>

#include "server/admission/front_counters.h"
#include "server/ports/ports.h"
#include "server/routing/front_options.h"

namespace rasputin::server {

// What the store has of requests of clients.
struct FrontLoad {
  uint64_t waiting_requests = 0;
  uint64_t held_requests = 0;  // Waiting or under way.
  uint64_t held_bytes = 0;
};

class FrontEnd {
 public:
  FrontEnd(const FrontOptions& options, const FrontPorts& ports);
  ~FrontEnd();  // Drops calls unanswered; the store must not answer any more.

  // ---- Clients.
  // Takes a call. Done comes from Run(), never from here.
  CallId Start(const ClockReading& now, ClientCall call);
  // The completion is ready for the next page.
  void Resume(const ClockReading& now, CallId call);
  // The client has gone: its completion is not called any more. What was submitted may still
  // happen.
  void Cancel(CallId call);

  // ---- Peers.
  void OnForward(const ClockReading& now, StoreId from, ForwardRequest request);
  void OnForwardReply(const ClockReading& now, StoreId from, ForwardReply reply);
  // The connection to a store broke: requests sent to it that were not answered may or may not have
  // arrived, and no reply to them will come. `not_sent`: ids of those that certainly have not.
  void OnPeerBroken(const ClockReading& now, StoreId peer,
                    const std::vector<uint64_t>& not_sent = {});

  // ---- The local store's observer; may be called within its turn.
  void OnDescriptor(const range::RangeDescriptor& descriptor, bool leads);
  void OnLeader(RangeId range, StoreId leader);
  void OnRemoved(RangeId range);

  // A store was met that is not known here, or a connection ended: the list of stores is read soon.
  void LookForStores();

  // A turn of the store begins: Run gives it a bounded amount of clients' work.
  void BeginTurn();
  // Does everything that is due: answers, retries, timeouts. Submits to the store and sends to
  // peers.
  void Run(const ClockReading& now);
  // Earliest instant at which Run has something to do without further input; may be in the past.
  Instant NextDeadline() const;
  // Requests wait for nothing but the next turn, which is due at once.
  bool HeldBack() const;

  const FrontCounters& counters() const;
  FrontLoad load() const;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_FRONT_END_H_
