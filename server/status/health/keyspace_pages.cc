// See keyspace_pages.h.

#include "server/status/health/keyspace_pages.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "google/protobuf/wrappers.pb.h"
#include "server/loop/intake/call_result.h"
#include "server/loop/runtime/loop_access.h"
#include "server/net/transport/grpc_headers.h"
#include "server/os/clock/clock.h"
#include "server/telemetry/metrics/process_metrics.h"

namespace rasputin::server {
namespace {

constexpr char kKeyspacePagesPath[] = "/metrics/etcd";
constexpr char kKeyspacePagesFolder[] = "/metrics/etcd/";
// Only siblings call this, and they run the same program. It takes the id of a keyspace as a
// UInt64Value, and returns a text as a BytesValue.
constexpr char kReplicaMetricsPath[] = "/rasputin.peer.v1.SiblingService/GetKeyspaceMetrics";
constexpr std::chrono::seconds kReplicaMetricsWait(1);

api::HttpResponse PlainHttpRefusal(int code, std::string sentence) {
  api::HttpResponse response;
  response.code = code;
  response.body = std::move(sentence);
  return response;
}

}  // namespace

KeyspacePages::KeyspacePages(StoreRuntime* runtime, bool shows_names, absl::string_view version,
                             absl::string_view commit, PeerCaller call_peer)
    : runtime_(runtime), shows_names_(shows_names), call_peer_(std::move(call_peer)) {
  AddProcessMetrics(version, commit, &process_);
}

void KeyspacePages::OnKeyspaces(std::vector<KeyspaceSlot> slots) {
  const std::lock_guard<std::mutex> lock(mutex_);
  slots_ = std::move(slots);
  // A port that is still open keeps its meter, in case its keyspace is listed again.
  std::erase_if(entries_, [this](const auto& entry) {
    const auto is_own = [&entry](const KeyspaceSlot& slot) { return slot.keyspace == entry.first; };
    return entry.second.meter.use_count() <= 1 &&
           std::none_of(slots_.begin(), slots_.end(), is_own);
  });
}

std::shared_ptr<KeyspaceMeter> KeyspacePages::MeterOf(uint64_t keyspace) {
  const std::lock_guard<std::mutex> lock(mutex_);
  std::shared_ptr<KeyspaceMeter>& meter = entries_[keyspace].meter;
  if (meter == nullptr) {
    meter = std::make_shared<KeyspaceMeter>(
        [this, keyspace](const KeyspaceMeter::TakePage& take) { Scrape(keyspace, take); });
  }
  return meter;
}

bool KeyspacePages::Handle(const api::HttpRequest& request, const api::HttpReply& reply) {
  if (request.path != kKeyspacePagesPath && !absl::StartsWith(request.path, kKeyspacePagesFolder)) {
    return false;
  }
  const uint64_t keyspace = FindKeyspace(request);
  if (keyspace == 0) {
    const char* const advice = shows_names_ ? "/metrics/etcd/NAME or /metrics/etcd?slot=N"
                                            : "/metrics/etcd?slot=N, as a secured node hides names";
    api::ReplyWith(
        reply,
        PlainHttpRefusal(
            404, absl::StrCat("This node serves no such keyspace. It needs --etcd-ports. Ask for ",
                              advice, ".\n")));
    return true;
  }
  Scrape(keyspace, [reply](const KeyspaceMeter::Page& page) {
    if (page == nullptr) {
      return api::ReplyWith(reply, PlainHttpRefusal(503, "Too many scrapes wait. Ask again.\n"));
    }
    api::ReplyWith(reply,
                   api::HttpResponse{200, "text/plain; version=0.0.4; charset=utf-8", *page});
  });
  return true;
}

uint64_t KeyspacePages::FindKeyspace(const api::HttpRequest& request) {
  absl::string_view name = request.path;
  const bool by_name = absl::ConsumePrefix(&name, kKeyspacePagesFolder);
  const std::string decoded = PercentDecode(name);
  if (by_name && !shows_names_) return 0;
  uint64_t number = 0;
  absl::string_view query = request.query;
  if (!by_name && !query.empty() &&
      !(absl::ConsumePrefix(&query, "slot=") && absl::SimpleAtoi(query, &number))) {
    return 0;
  }
  const std::lock_guard<std::mutex> lock(mutex_);
  for (const KeyspaceSlot& slot : slots_) {
    if (by_name ? slot.name == decoded : slot.slot_number - 1 == number) return slot.keyspace;
  }
  return 0;
}

InboundCallMethod KeyspacePages::PeerMethod() {
  const auto handle = [this](const absl::Cord& bytes, const std::function<void(CallResult)>& done) {
    google::protobuf::UInt64Value request;
    if (!request.ParseFromString(std::string(bytes))) {
      return done(ToResult(absl::InvalidArgumentError("the request is no id of a keyspace")));
    }
    const bool is_queued = Enqueue([this, keyspace = request.value(), done] {
      const std::shared_ptr<const KeyspaceSample> sample = TakeSample(keyspace);
      if (sample == nullptr) return done(ToResult(absl::UnavailableError("the store is busy")));
      google::protobuf::BytesValue text;
      text.set_value(RenderKeyspaceReplica(*sample, runtime_));
      done(ToResult(text));
    });
    if (!is_queued) done(ToResult(absl::UnavailableError("too many scrapes wait")));
  };
  return {kReplicaMetricsPath, handle};
}

void KeyspacePages::Scrape(uint64_t keyspace, const KeyspaceMeter::TakePage& take) {
  const bool is_queued = Enqueue(
      [this, keyspace, take] { take(std::make_shared<const std::string>(Render(keyspace))); });
  if (!is_queued) take(nullptr);
}

bool KeyspacePages::Enqueue(std::function<void()> work) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!thread_.has_value()) thread_.emplace("scrapes", 1);
  return thread_->Add(std::move(work));
}

std::shared_ptr<const KeyspaceSample> KeyspacePages::TakeSample(uint64_t keyspace) {
  std::shared_ptr<const KeyspaceSample> sample;
  if (runtime_->turn_watch().Trouble(Now()).empty()) {
    runtime_->access()->RunWithin(LoopAccess::kPageWaitMax, [&] {
      if (!runtime_->loop()->attached()) return;
      sample = std::make_shared<const KeyspaceSample>(TakeKeyspaceSample(runtime_, keyspace));
    });
  }
  const std::lock_guard<std::mutex> lock(mutex_);
  std::shared_ptr<const KeyspaceSample>& last = entries_[keyspace].sample;
  if (sample != nullptr) last = sample;
  return last;
}

std::string KeyspacePages::Render(uint64_t keyspace) {
  const std::shared_ptr<const KeyspaceSample> sample = TakeSample(keyspace);
  std::string page;
  if (sample != nullptr) page = RenderKeyspacePort(*sample) + RenderReplica(keyspace, *sample);
  return absl::StrCat(page, MeterOf(keyspace)->Render(), process_.Render());
}

std::string KeyspacePages::RenderReplica(uint64_t keyspace, const KeyspaceSample& sample) const {
  if (sample.sibling_address.empty()) return RenderKeyspaceReplica(sample, runtime_);
  google::protobuf::UInt64Value request;
  request.set_value(keyspace);
  google::protobuf::BytesValue text;
  const absl::Status status =
      call_peer_(sample.sibling_address, kReplicaMetricsPath, request, &text, kReplicaMetricsWait);
  return status.ok() ? text.value() : RenderSilentReplica(sample);
}

}  // namespace rasputin::server
