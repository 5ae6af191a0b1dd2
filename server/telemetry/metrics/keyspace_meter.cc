// See keyspace_meter.h.

#include "server/telemetry/metrics/keyspace_meter.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "server/telemetry/metrics/metric_text.h"

namespace rasputin::server {
namespace {

// Go's gRPC spells the codes so.
constexpr const char* kGoCodeNames[MethodTally::kCodes] = {
    "OK",       "Canceled",       "Unknown",          "InvalidArgument",   "DeadlineExceeded",
    "NotFound", "AlreadyExists",  "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
    "Aborted",  "OutOfRange",     "Unimplemented",    "Internal",          "Unavailable",
    "DataLoss", "Unauthenticated"};

const char* GoTypeOfMethod(Rpc rpc) {
  if (rpc == Rpc::kEtcdWatch || rpc == Rpc::kEtcdLeaseKeepAlive) return "bidi_stream";
  const bool streams = rpc == Rpc::kEtcdRangeStream || rpc == Rpc::kEtcdSnapshot ||
                       rpc == Rpc::kEtcdObserve || rpc == Rpc::kHealthWatch;
  return streams ? "server_stream" : "unary";
}

std::string GoLabelsOfMethod(Rpc rpc) {
  const std::pair<absl::string_view, absl::string_view> names =
      absl::StrSplit(kRpcPaths[static_cast<size_t>(rpc)] + 1, '/');
  return absl::StrCat("grpc_method=\"", names.second, "\",grpc_service=\"", names.first,
                      "\",grpc_type=\"", GoTypeOfMethod(rpc), "\"");
}

size_t NumberOfCountingThread() {
  static std::atomic<size_t> threads{0};
  thread_local const size_t number = threads++;
  return number;
}

}  // namespace

void MethodTally::OnEnded(absl::StatusCode code, consensus::Duration took) {
  const bool is_known = static_cast<size_t>(code) < kCodes;
  ++ended[static_cast<size_t>(is_known ? code : absl::StatusCode::kUnknown)];
  durations.Record(took);
}

// The ends are read first, so that no sum has more of them than starts.
void MethodTally::Add(const MethodTally& other) {
  for (size_t code = 0; code < kCodes; ++code) ended[code] += other.ended[code];
  started += other.started;
  received_bytes += other.received_bytes;
  sent_bytes += other.sent_bytes;
  durations.Add(other.durations);
}

KeyspaceMeter::~KeyspaceMeter() {
  for (const std::atomic<Stripes*>& method : methods_) delete method.load();
}

MethodTally* KeyspaceMeter::Begin(Rpc rpc) {
  std::atomic<Stripes*>& method = methods_[static_cast<size_t>(rpc)];
  Stripes* stripes = method.load();
  if (stripes == nullptr) {
    auto made = std::make_unique<Stripes>();
    if (method.compare_exchange_strong(stripes, made.get())) stripes = made.release();
  }
  MethodTally* const tally = &(*stripes)[NumberOfCountingThread() % stripes->size()];
  ++tally->started;
  return tally;
}

std::string KeyspaceMeter::Render() const {
  MetricText text;
  MethodTally all;
  uint64_t watch_streams = 0;
  for (size_t number = 0; number < methods_.size(); ++number) {
    const auto rpc = static_cast<Rpc>(number);
    const Stripes* const stripes = methods_[number].load();
    // Dashboards subtract the ended streams of these two from the started ones.
    if (stripes == nullptr && rpc != Rpc::kEtcdWatch && rpc != Rpc::kEtcdLeaseKeepAlive) continue;
    MethodTally sum;
    if (stripes != nullptr) {
      for (const MethodTally& stripe : *stripes) sum.Add(stripe);
    }
    all.Add(sum);
    const std::string labels = GoLabelsOfMethod(rpc);
    text.Counter("grpc_server_started_total", "Calls that have begun at this port.", sum.started,
                 labels);
    uint64_t open = sum.started;
    for (size_t code = 0; code < MethodTally::kCodes; ++code) {
      open -= sum.ended[code];
      text.Counter("grpc_server_handled_total", "Calls that have ended at this port.",
                   sum.ended[code],
                   absl::StrCat("grpc_code=\"", kGoCodeNames[code], "\",", labels));
    }
    text.Histogram("grpc_server_handling_seconds", "Time from the start of a call to its end.",
                   sum.durations, labels);
    if (rpc == Rpc::kEtcdWatch) watch_streams = open;
  }
  text.Gauge("etcd_debugging_mvcc_watch_stream_total", "Open streams of watches at this port.",
             watch_streams);
  text.Counter("etcd_network_client_grpc_received_bytes_total",
               "Size of the requests at this port.", all.received_bytes);
  text.Counter("etcd_network_client_grpc_sent_bytes_total", "Size of the responses at this port.",
               all.sent_bytes);
  return text.Join();
}

}  // namespace rasputin::server
