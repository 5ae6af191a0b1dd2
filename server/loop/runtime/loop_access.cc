// Implements the calls and queries of loop_access.h.

#include "server/loop/runtime/loop_access.h"

#include <algorithm>
#include <future>
#include <memory>
#include <set>
#include <utility>

#include "api/route/router.h"
#include "range/types/descriptor.h"
#include "server/loop/runtime/callback_completion.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

constexpr consensus::Duration kDescribeTimeout = std::chrono::seconds(1);
constexpr consensus::Duration kViewWaitMax = std::chrono::milliseconds(100);

CallResult Unavailable(const char* message) {
  CallResult result;
  result.code = absl::StatusCode::kUnavailable;
  result.message = message;
  return result;
}

// No wait brings back a range that has no quorum without the store, so such a one does not count.
bool HoldsVoters(const FrontEnd& front, uint64_t store) {
  const auto is_other = [store](uint64_t id) { return id != store; };
  for (const range::RangeDescriptor& range : front.ListRanges()) {
    for (const type::v1::ReplicaDescriptor& replica : range.replicas()) {
      if (replica.store_id() == store && range::IsVoter(replica) &&
          range::HasQuorumOn(range, is_other)) {
        return true;
      }
    }
  }
  return false;
}

// Adds whether the directory is unread, and the predecessor.
void AddDirectory(FrontEnd* front, Arrival::View* view) {
  const type::v1::StoreDescriptor& own = front->options().own_store;
  const bool is_read = front->HasReadDirectory();
  front->ReadDirectorySoon();
  const range::RangeDescriptor* meta = front->router().Find(range::kMetaRangeId);
  if (!is_read && meta != nullptr) view->unread_directory = *meta;
  for (const PeerContact& peer : view->peers) {
    const uint64_t id = peer.store.value();
    const type::v1::StoreDescriptor* store = front->router().FindStore(id);
    if (store == nullptr || store->peer_address() != own.peer_address() || peer.reaches_us)
      continue;
    if (id < own.store_id() && (!is_read || HoldsVoters(*front, id))) view->predecessor = id;
  }
}

}  // namespace

void LoopAccess::Run(const std::function<void()>& work) { loop_->Run(work); }

bool LoopAccess::RunWithin(consensus::Duration wait, const std::function<void()>& work) {
  return loop_->RunWithin(wait, work);
}

void LoopAccess::StartCall(Rpc method, const absl::Cord& request, consensus::Duration timeout,
                           const std::function<void(CallResult)>& done) {
  Run([&] {
    if (!loop_->attached()) return done(Unavailable("this node's store is not open"));
    const ClockReading now = ReadClocks();
    ClientCall call;
    call.method = method;
    call.request = request;
    call.deadline = now.boot + timeout;
    call.completion = new CallbackCompletion(done);
    loop_->front()->Start(now, std::move(call));
  });
}

CallResult LoopAccess::Call(Rpc method, const google::protobuf::MessageLite& request,
                            consensus::Duration timeout) {
  // The promise is shared because the answer may come after this function has given up.
  auto answer = std::make_shared<std::promise<CallResult>>();
  std::future<CallResult> result = answer->get_future();
  StartCall(method, absl::Cord(request.SerializeAsString()), timeout,
            [answer](CallResult done) { answer->set_value(std::move(done)); });
  if (result.wait_for(2 * timeout) == std::future_status::ready) return result.get();
  return Unavailable("no answer");
}

bool LoopAccess::RangesHaveLeaders() {
  bool led = false;
  Run([this, &led] {
    if (!loop_->attached()) return;
    led = true;
    for (const range::ReplicaStatus& replica : loop_->store()->ListReplicas(ReadClocks())) {
      led = led && replica.leader_store.IsSet();
    }
  });
  return led;
}

std::optional<std::vector<range::ReplicaStatus>> LoopAccess::ListReplicas() {
  std::vector<range::ReplicaStatus> replicas;
  const bool entered = RunWithin(kPageWaitMax, [this, &replicas] {
    if (loop_->attached()) replicas = loop_->store()->ListReplicas(ReadClocks());
  });
  if (!entered) return std::nullopt;
  return replicas;
}

Arrival::Ports LoopAccess::ArrivalPorts() {
  Arrival::Ports ports;
  ports.view = [this] { return ArrivalView(); };
  ports.list = [this] { return ListFollowed(); };
  ports.ask = [this](const Arrival::Ranges& ranges) { return AskLeaders(ranges); };
  ports.now = Now;
  return ports;
}

std::optional<Arrival::View> LoopAccess::ArrivalView() {
  std::optional<Arrival::View> view;
  RunWithin(kViewWaitMax, [this, &view] {
    // The node may have stopped while this thread waited for the event loop.
    if (!loop_->attached()) return;
    view.emplace().peers = loop_->Contacts();
    view->snapshot_bytes_staged = loop_->store()->counters().snapshot_bytes_staged;
    view->lacks_values = loop_->store()->LacksValues();
    view->damaged_values_found = loop_->store()->counters().damaged_values_found;
    AddDirectory(loop_->front(), &*view);
  });
  return view;
}

std::optional<Arrival::Ranges> LoopAccess::ListFollowed() {
  std::optional<Arrival::Ranges> ranges;
  RunWithin(kViewWaitMax, [this, &ranges] {
    if (!loop_->attached()) return;
    ranges.emplace();
    std::set<uint64_t> held;
    for (range::ReplicaStatus& replica : loop_->store()->ListReplicas(ReadClocks())) {
      held.insert(held.end(), replica.descriptor.range_id());
      if (replica.serving || replica.stuck || replica.descriptor.replicas_size() < 2) continue;
      ranges->push_back(std::move(replica.descriptor));
    }
    const FrontEnd& front = *loop_->front();
    if (!front.HasReadDirectory()) return;
    const auto is_own_voter = [self = front.options().own_store.store_id()](const auto& replica) {
      return replica.store_id() == self && range::IsVoter(replica);
    };
    for (range::RangeDescriptor& range : front.ListRanges()) {
      if (!held.contains(range.range_id()) &&
          std::any_of(range.replicas().begin(), range.replicas().end(), is_own_voter)) {
        ranges->push_back(std::move(range));
      }
    }
  });
  return ranges;
}

std::vector<Arrival::Answer> LoopAccess::AskLeaders(const Arrival::Ranges& ranges) {
  using Reports = std::vector<admin::v1::DescribeRangeResponse>;
  // The promise is shared because the reports may come after this function has given up.
  auto promise = std::make_shared<std::promise<Reports>>();
  std::future<Reports> future = promise->get_future();
  RunWithin(kDescribeTimeout, [&] {
    if (!loop_->attached()) return promise->set_value(Reports(ranges.size()));
    loop_->front()->DescribeRanges(ranges, Now() + kDescribeTimeout, [promise](Reports reports) {
      promise->set_value(std::move(reports));
    });
  });
  std::vector<Arrival::Answer> answers(ranges.size());
  if (future.wait_for(2 * kDescribeTimeout) != std::future_status::ready) return answers;
  Reports reports = future.get();
  RunWithin(kDescribeTimeout, [&] {
    if (!loop_->attached()) return;
    const ClockReading now = ReadClocks();
    for (size_t i = 0; i < ranges.size(); ++i) {
      answers[i].report = std::move(reports[i]);
      if (const auto own = loop_->store()->DescribeReplica(now, RangeId(ranges[i].range_id())))
        answers[i].applied = own->applied.value();
    }
  });
  return answers;
}

bool LoopAccess::ReachesMetaLeader() {
  Arrival::Ranges meta(1);
  meta.front().set_range_id(range::kMetaRangeId);  // The route cache knows its members.
  return AskLeaders(meta).front().report.serving();
}

}  // namespace rasputin::server
