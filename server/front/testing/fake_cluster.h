// A cluster of real front ends over fake stores without consensus, for tests.
//
// All stores share one true state: the ranges, their leaders, and real kv and meta data in one
// memory engine. The leader of a range executes each request at once. Tests can hold, break and
// count the messages of the network. tests/sim covers the real store. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TESTING_FAKE_CLUSTER_H_
#define RASPUTIN_SERVER_FRONT_TESTING_FAKE_CLUSTER_H_

#include <glog/logging.h>

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "kv/engine/testing/memory_engine.h"
#include "kv/range_state/range_scope.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/type/v1/collection.pb.h"
#include "rasputin/v1/error.pb.h"
#include "server/front/front_end.h"
#include "server/front/ports/call_timeline.h"

namespace rasputin::server {

// Records what a call answers.
struct FakeCall final : CallCompletion {
  bool Page(absl::Cord response) override;
  // The parts are joined, so a test sees one body, or one page of a watch.
  void AnnounceResponse(uint64_t bytes) override;
  void Done(CallResult call_result) override;
  CallInput TakeInput() override { return {std::exchange(input.messages, {}), input.ended}; }
  bool IsPageWaiting() const override { return page_waits; }
  void OnStep(const CallStep& step) override {
    if (timeline.has_value()) timeline->Add(step);
  }

  bool ok() const { return result.has_value() && result->code == absl::StatusCode::kOk; }
  rasputin::v1::ErrorDetail Detail() const;
  template <typename Message>
  Message Body() const {
    Message message;
    CHECK(message.ParseFromString(std::string(result.value().body)));
    return message;
  }
  // Removes the pages that have come so far, and returns them decoded.
  template <typename Message>
  std::vector<Message> TakePages() {
    std::vector<Message> messages;
    for (const std::string& page : std::exchange(encoded_pages, {})) {
      CHECK(messages.emplace_back().ParseFromString(page));
    }
    return messages;
  }

  std::optional<CallResult> result;
  std::vector<kv::v1::ScanResponse> pages;  // The decoded pages of a scan.
  std::vector<std::string> encoded_pages;   // The raw pages of any stream.
  bool takes_pages = true;                  // Page returns this.
  bool page_waits = false;                  // See FakeCluster::TakeWaitingPage.
  CallInput input{{}, true};                // The messages that the front end has not taken.
  std::vector<size_t> part_sizes;           // It has all parts of announced responses.
  uint64_t announced_bytes = 0;             // The size of the response that is not whole yet.
  absl::Cord joined_parts;
  std::optional<CallTimeline> timeline;  // It gets the steps if the test sets it.
  Rpc method = Rpc::kKvGet;
  uint64_t store = 0;
  CallId id = 0;
};

class FakeCluster {
 public:
  // Sees a request before its store; an answer returned here replaces the execution.
  using Interceptor =
      std::function<std::optional<range::Response>(StoreId store, const range::Request& request)>;

  // The ranges have replicas on the first `members` stores, or on all if that is 0.
  explicit FakeCluster(uint64_t stores = 3, FrontOptions options = {}, uint64_t members = 0);
  ~FakeCluster();

  FrontEnd& front(uint64_t store);
  // Returns the port of a fake store. It is valid until RestartFront.
  StorePort* store_port(uint64_t store);
  // Starts a call at the node of `store` without running it.
  void Start(uint64_t store, Rpc method, const std::string& request, FakeCall* call,
             Duration timeout = std::chrono::seconds(10));
  // Starts a call and runs the cluster until it is answered; CHECKs that it is.
  template <typename Request>
  FakeCall Call(uint64_t store, Rpc method, const Request& request) {
    FakeCall call;
    Start(store, method, request.SerializeAsString(), &call);
    RunUntilDone(call);
    return call;
  }
  // Creates a keyspace of etcd and sets `keyspace` to it. The
  // fake stores count no time for leases.
  type::v1::Collection CreateKeyspace(const std::string& name,
                                      const type::v1::CollectionOptions& options = {});
  // The next four concern streams in which both sides send, and each settles the cluster. This one
  // starts a stream without a deadline.
  void Open(uint64_t store, Rpc method, const google::protobuf::MessageLite& first, FakeCall* call);
  void Send(const google::protobuf::MessageLite& message, FakeCall* call);
  void EndInput(FakeCall* call);
  // Lets the page follow that waits because of `takes_pages`.
  void TakeWaitingPage(FakeCall* call);
  // Delivers messages and runs front ends until nothing is left to do at this instant.
  void Settle();
  // Settles, and lets time pass, timer by timer, until the call is answered or a minute has passed.
  void RunUntilDone(const FakeCall& call);
  void Advance(Duration by);
  // Delivers the replies that wait for this store, but no messages that they cause.
  void DeliverOnly(uint64_t store);
  // Replaces a node's front end by a new one that knows only its manifest, and has another seed.
  void RestartFront(uint64_t store);
  // Starts the call, and restarts the front end just before it would get answer number `answers`
  // from another store. That request was executed, but the call never learns it.
  void CrashDuring(uint64_t store, Rpc method, const std::string& request, int answers);

  // Splits a range in the true state, without telling observers or the directory.
  range::RangeDescriptor SplitSilently(const std::string& full_key, uint64_t child_id);
  // Merges a range with its right neighbour, also without telling anybody.
  void MergeSilently(uint64_t left);
  // Gives the key's range these marks, and tells the directory and all observers.
  void Mark(const std::string& full_key, uint64_t lost_at, uint64_t fence);
  const range::RangeDescriptor* RangeOf(const std::string& full_key) const;
  size_t RangeCount() const { return ranges_.size(); }
  void SetLeader(uint64_t range, uint64_t store);  // Store 0 means that nobody leads.
  uint64_t Leader(uint64_t range) const;
  // Gives the next write a version of this time. Each later one is a millisecond further.
  void SetVersionTime(uint64_t unix_ms) { next_version_ = unix_ms; }
  // Changes the meta range without telling anybody.
  void ApplyToMeta(const storage::v1::MetaCommand& command);
  // Returns the true state of all ranges.
  kv::MemoryEngine* engine() { return &engine_; }
  // Returns the directory's descriptor of the range that holds the key.
  range::RangeDescriptor InDirectory(const std::string& full_key);
  // Calls OnDescriptor at every front end, or OnRemoved if the range has gone.
  void TellObservers(uint64_t range);

  // Executes a request. An interceptor can call this and then lose the answer.
  range::Response Execute(StoreId store, const range::Request& request);

  // The load that each range's leader reports, by range id. The descriptor is filled in.
  std::map<uint64_t, range::RangeReview> reviews;
  // Records the last call of StorePort::ReviewRanges, by store id.
  std::map<uint64_t, range::ReviewOptions> review_options;
  // Records the calls of StorePort::CarryLoad, by range id.
  std::map<uint64_t, type::v1::RangeLoad> carried;
  int handovers_to_refuse = 0;  // This many of the next lease transfers are refused.
  // Maps a range to the store whose replica needs a snapshot.
  std::map<uint64_t, uint64_t> lagging;
  std::map<uint64_t, range::CopyReport> copies;  // Each store reports these.
  // These stores keep requests unanswered until Release executes them.
  std::set<uint64_t> stores_that_hold;
  void Release(uint64_t store);
  Interceptor intercept;
  bool copies_catch_up = true;       // Learners may become voters.
  int steps_taken = 0;               // Counts the applied changes of members.
  bool members_hold_freezes = true;  // If this is false, freezes fail.
  int described = 0;  // Counts the calls of StorePort::DescribeLoad that were not brief.
  int described_briefly = 0;
  std::set<uint64_t> stores_away;  // Leaders say that these do not support them.
  // The list that each node's StoresPort received last.
  std::map<uint64_t, std::vector<type::v1::StoreDescriptor>> reported_stores;
  bool give_hints = true;               // Refusals of stores that do not lead name the leader.
  const Caller* caller = nullptr;       // Makes the calls that start from now on.
  const EtcdUser* etcd_user = nullptr;  // See ClientCall.
  uint64_t keyspace = 0;                // Its port takes the calls of etcd's API from now on.
  bool needs_leader = false;            // See ClientCall.
  // RestartFront gives these ports to the new front ends, by store id.
  std::map<uint64_t, PermissionsPort*> permissions_ports;

  // These sets control the network. Each pair is (from, to).
  std::set<std::pair<uint64_t, uint64_t>> disconnected;  // Forward returns false.
  std::set<std::pair<uint64_t, uint64_t>> held;  // Messages are kept, neither lost nor sent.
  // Drops all messages from and to the store, and tells the others that the connection broke. With
  // `not_sent`, they also learn that their dropped requests were never sent.
  void BreakConnectionsOf(uint64_t store, bool not_sent = false);
  uint64_t requests_executed(kv::Operation operation) const;
  std::map<std::pair<uint64_t, uint64_t>, int> forwards;  // Counts requests by (from, to).
  uint32_t hops_seen_max = 0;

  ClockReading now;

 private:
  struct Node;
  struct Frame {
    uint64_t from = 0;
    uint64_t to = 0;
    std::optional<ForwardRequest> request;
    std::optional<ForwardReply> reply;
  };

  storage::v1::StoreManifest ManifestOf(uint64_t store) const;
  range::Response ChangeReplicas(uint64_t store, RangeId range, consensus::Generation generation,
                                 const range::ReplicaChange& change);
  range::Response ExecuteAdmitted(const range::Request& request,
                                  const range::RangeDescriptor& range);
  range::Response ExecuteWrite(const range::Request& request, const range::RangeDescriptor& range);
  range::Response ExecuteSplit(const range::Request& request);
  // These execute the steps of a merge, each at once.
  range::Response ExecuteMergeStep(const range::Request& request);
  range::Response MergeBegin(const range::Request& request, range::RangeDescriptor* left);
  range::Response Freeze(const range::Request& request, range::RangeDescriptor* right);
  range::Response Absorb(const range::Request& request, range::RangeDescriptor* left);
  void Absorb(range::RangeDescriptor* left, const range::RangeDescriptor& right);
  range::Response RollBack(const range::Request& request, range::RangeDescriptor* range);
  range::Response ExecuteDrop(uint64_t range);
  kv::RangeScope ScopeOf(const range::RangeDescriptor& range) const;
  bool AnyReplicaAnswers(uint64_t store, const range::Request& request,
                         const range::RangeDescriptor& range) const;
  // Returns for how long a read of changes may wait, or 0 if it can be answered now.
  Duration WaitForChanges(const range::Request& request) const;
  bool WakeWaitingReads();
  void Resume(const FakeCall& call);
  bool DeliverOne();
  void RunFront(uint64_t store);  // Runs turns until no request waits for the next one.

  const FrontOptions options_;
  const uint64_t members_;
  storage::v1::BootstrapRecord record_;
  kv::MemoryEngine engine_;
  uint64_t next_version_ = 1;
  uint64_t front_ends_started_ = 0;
  std::map<uint64_t, range::RangeDescriptor> ranges_;
  std::map<uint64_t, storage::v1::AbsorbedRange> absorbed_;
  // The highest id that each range's keys have absorbed.
  std::map<uint64_t, uint64_t> highest_absorbed_;
  std::map<uint64_t, uint64_t> leaders_;
  std::map<kv::Operation, uint64_t> executed_;
  std::deque<Frame> frames_;
  std::map<uint64_t, std::unique_ptr<Node>> nodes_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TESTING_FAKE_CLUSTER_H_
