// The front end of one simulated process: the real server::FrontEnd over the store, with its calls
// and its peers.
//
// Collects inputs until the executor's turn, as the server's event loop does. Connections between
// front ends break when an answer does not come for a while. Belongs to one process; destroyed with
// it. Not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_FRONT_DESK_H_
#define RASPUTIN_TESTS_SIM_FRONT_DESK_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "range/store.h"
#include "server/front/front_end.h"
#include "server/front/ports/range_store_port.h"
#include "server/loop/direct/direct_reader.h"
#include "server/loop/direct/permit_exchange.h"
#include "tests/sim/scheduler.h"

namespace rasputin::sim {

// How a client's call to a front end ended.
struct FrontAnswer {
  server::CallResult result;
  std::vector<absl::Cord> pages;   // Of a scan or a pipeline.
  std::vector<RealTime> pages_at;  // When each was there.
};

// The client's end of a call whose pages are taken one by one. The next turn sees the flags.
struct FrontStream {
  // Takes a page. After false, the next one waits for `resumed`.
  std::function<bool(const absl::Cord&)> page;
  bool resumed = false;
  bool cancelled = false;
  bool page_waits = false;  // `page` has returned false. The client clears it before it resumes.
  server::CallInput input{{}, true};  // The client adds its later messages, and sets `resumed`.
  server::EtcdUser etcd_user;         // It makes the call, if that has a keyspace and no caller.
};

class FrontDesk : private server::PeerPort,
                  private server::DecisionsPort,
                  private server::StoresPort {
 public:
  using Answered = std::function<void(FrontAnswer)>;
  using Admitted = std::shared_ptr<const server::Caller>;  // Null means anonymous.

  struct Hooks {
    std::function<void(int to, server::ForwardRequest)> forward;
    std::function<void(int to, server::ForwardReply)> reply;
    std::function<bool(int to, uint64_t id)> is_held_back;
    // Calls CheckConnection(to) in a while.
    std::function<void(int to)> watch;
    std::function<void(const type::v1::Decision&)> decided;
    std::function<void()> left;  // A client has left a call that was under way.
    std::function<RealTime()> now;
    range::Clock* clock = nullptr;
    server::VersionPort* versions = nullptr;         // It may be null.
    server::PermissionsPort* permissions = nullptr;  // It may be null.
    server::DirectReader::Report served_directly;
    // The list of stores was read; see server::StoresPort.
    std::function<void(storage::v1::StoreBook)> listed;
  };

  // `store` outlives it, but is destroyed without answering any more.
  FrontDesk(range::Store* store, const server::FrontOptions& options, Hooks hooks);
  ~FrontDesk() override;

  // With `direct`, reads under a read permit are answered at once. Returns true if anything is left
  // for the next turn. Unless `turns` is 0, the client leaves after the call has had so many turns,
  // and sees a timeout.
  bool Call(server::Rpc method, absl::Cord request, consensus::Instant deadline, bool direct,
            Answered answered, Admitted caller, std::shared_ptr<FrontStream> stream,
            uint64_t keyspace, int turns);
  void OnReadPermit(const std::shared_ptr<const range::ReadPermit>& permit) {
    if (front_.AllowsDirectGets(*permit)) permits_.OnPermit(permit);
  }
  // Inputs, taken at the next turn.
  void OnForward(int from, server::ForwardRequest request);
  void OnForwardReply(int from, server::ForwardReply reply);
  void OnPeerBroken(int peer) { broken_.insert(peer); }
  // True if the connection has just been found broken: an old request is still unanswered.
  bool CheckConnection(int peer);
  void OnDescriptor(const range::RangeDescriptor& descriptor, bool leads) {
    front_.OnDescriptor(descriptor, leads);
  }
  void OnLeader(range::RangeId range, range::StoreId leader) { front_.OnLeader(range, leader); }
  void OnRemoved(range::RangeId range) { front_.OnRemoved(range); }

  void TakeInputs(const consensus::ClockReading& now);
  void Run(const consensus::ClockReading& now);
  consensus::Instant NextDeadline() const;
  const server::FrontEnd& front() const { return front_; }
  const server::FrontCounters& counters() const { return front_.counters(); }
  bool WaitsForNextTurn() const { return front_.WaitsForNextTurn(); }

 private:
  struct Completion;
  struct NewCall {
    server::Rpc method;
    absl::Cord request;
    consensus::Instant deadline;
    Answered answered;
    FrontAnswer so_far;
    Admitted caller;
    std::shared_ptr<FrontStream> stream;
    uint64_t keyspace;
    int turns;
  };

  void OnDecision(const type::v1::Decision& decision) override { hooks_.decided(decision); }
  void OnStores(const std::vector<type::v1::StoreDescriptor>& stores,
                const range::RangeDescriptor& meta_range) override;
  void SteerCalls();
  bool Forward(range::StoreId to, server::ForwardRequest request) override;
  void Reply(range::StoreId to, server::ForwardReply reply) override;
  bool IsHeldBack(range::StoreId to, uint64_t id) const override {
    return hooks_.is_held_back(static_cast<int>(to.value()) - 1, id);
  }

  Hooks hooks_;
  range::Store* const store_;
  server::PermitExchange permits_;
  server::DirectReader reader_;
  server::RangeStorePort store_port_;
  server::FrontEnd front_;
  std::vector<NewCall> new_calls_;
  std::vector<std::pair<int, server::ForwardRequest>> requests_;
  std::vector<std::pair<int, server::ForwardReply>> replies_;
  std::set<int> broken_;
  // Sent to a peer and not answered: id to how often it was seen so by CheckConnection.
  std::map<int, std::map<uint64_t, int>> unanswered_;
  std::vector<std::unique_ptr<Completion>> completions_;
};

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_FRONT_DESK_H_
