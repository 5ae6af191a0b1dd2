// Implements the calls and queries of loop_access.h.

#include "server/loop/runtime/loop_access.h"

#include <future>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "client/route/router.h"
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

// Adds the voters that the directory expects here beyond those in `held`, and the predecessor.
void AddDirectory(FrontEnd* front, const std::set<uint64_t>& held, Arrival::View* view) {
  const type::v1::StoreDescriptor& own = front->options().own_store;
  const bool is_read = front->HasReadDirectory();
  front->ReadDirectorySoon();
  std::set<uint64_t> holders;
  for (const range::RangeDescriptor& range : front->ListRanges()) {
    if (!is_read && range.range_id() == range::kMetaRangeId) view->unread_directory = range;
    for (const type::v1::ReplicaDescriptor& replica : range.replicas()) {
      if (!range::IsVoter(replica)) continue;
      // No wait brings back a range that has no quorum without the predecessor.
      const auto is_other = [&replica](uint64_t store) { return store != replica.store_id(); };
      if (!holders.contains(replica.store_id()) && range::HasQuorumOn(range, is_other))
        holders.insert(replica.store_id());
      if (is_read && replica.store_id() == own.store_id() && !held.contains(range.range_id()))
        view->ranges.push_back(range);
    }
  }
  for (const PeerContact& peer : view->peers) {
    const uint64_t id = peer.store.value();
    const type::v1::StoreDescriptor* store = front->router().FindStore(id);
    if (store == nullptr || store->peer_address() != own.peer_address() || peer.reaches_us)
      continue;
    if (id < own.store_id() && (!is_read || holders.contains(id))) view->predecessor = id;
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
  ports.describe = [this](uint64_t range_id) { return DescribeRange(range_id); };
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
    std::set<uint64_t> held;
    for (const range::ReplicaStatus& replica : loop_->store()->ListReplicas(ReadClocks())) {
      held.insert(replica.descriptor.range_id());
      if (replica.serving || replica.stuck || replica.descriptor.replicas_size() < 2) continue;
      view->ranges.push_back(replica.descriptor);
      view->applied[replica.descriptor.range_id()] = replica.applied.value();
    }
    AddDirectory(loop_->front(), held, &*view);
  });
  return view;
}

std::optional<admin::v1::DescribeRangeResponse> LoopAccess::DescribeRange(uint64_t range_id) {
  admin::v1::DescribeRangeRequest request;
  request.set_range_id(range_id);
  const CallResult answer = Call(Rpc::kClusterDescribeRange, request, kDescribeTimeout);
  admin::v1::DescribeRangeResponse report;
  if (answer.code != absl::StatusCode::kOk || !report.ParseFromString(std::string(answer.body))) {
    return std::nullopt;
  }
  return report;
}

}  // namespace rasputin::server
