// Validates requests, and serves single keys and scans; see kv_calls.h. Batches are in kv_batch.cc.

#include "server/calls/kv_calls.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "client/route/full_key.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "server/calls/call_status.h"
#include "server/calls/kv_calls_internal.h"

namespace rasputin::server {

using range::Outcome;

namespace {

kv::Operation OperationOf(Method method) {
  switch (method) {
    case Method::kGet:
      return kv::Operation::kGet;
    case Method::kSet:
      return kv::Operation::kSet;
    case Method::kCas:
      return kv::Operation::kCas;
    case Method::kDelete:
      return kv::Operation::kDelete;
    case Method::kScan:
      return kv::Operation::kScan;
    case Method::kBatch:
      return kv::Operation::kBatch;
    default:
      LOG(FATAL) << "not a method of KvService: " << static_cast<int>(method);
  }
}

}  // namespace

KvCalls::KvCalls(const FrontOptions& options, CallTable* calls, MetaClient* meta,
                 Dispatcher* dispatcher, SetCombiner* combiner, const client::Router* router,
                 FrontCounters* counters)
    : limits_(options.limits),
      page_wait_(options.call_duration_max),
      calls_(calls),
      meta_(meta),
      dispatcher_(dispatcher),
      combiner_(combiner),
      router_(router),
      counters_(counters) {}

KvCalls::~KvCalls() = default;

void KvCalls::Start(const ClockReading& now, CallId id, Method method, absl::Cord request,
                    Instant deadline) {
  if (method == Method::kSet && combiner_->Add(id, &request, deadline)) return;
  const kv::Operation operation = OperationOf(method);
  absl::StatusOr<kv::RequestFields> fields = kv::ReadFields(operation, request);
  if (!fields.ok()) return calls_->Finish(id, RefuseInvalid(fields.status()));
  const absl::Status within = kv::CheckLimits(*fields, limits_);
  if (!within.ok()) return calls_->Finish(id, RefuseInvalid(within));
  // Ranges take the id from the header of the command, so the body stays as it is.
  if (fields->request_id.has_value()) calls_->MaskClientId(id, &*fields->request_id);

  const absl::string_view name =
      fields->collection.empty() ? absl::string_view("default") : fields->collection;
  const type::v1::Collection* known = router_->FindCollection(name);
  if (known != nullptr && known->type() == type::v1::COLLECTION_TYPE_KV) {
    return Begin(now, id, operation, std::move(request), *fields, known->id(), deadline);
  }
  const std::string collection = fields->collection;
  meta_->FindCollection(
      now, collection, WaitUntil(now, deadline),
      [this, id, operation, request = std::move(request), fields = *std::move(fields), deadline](
          const ClockReading& when, RangeAnswer answer, type::v1::Collection found) {
        if (answer.response.outcome != Outcome::kOk) {
          return calls_->Finish(id, ToCallResult(answer, *router_));
        }
        if (found.type() != type::v1::COLLECTION_TYPE_KV) {
          return calls_->Finish(
              id, RefuseInvalid(absl::InvalidArgumentError("the collection is not of type kv")));
        }
        if (calls_->Contains(id)) {
          Begin(when, id, operation, request, fields, found.id(), deadline);
        }
      });
}

void KvCalls::Begin(const ClockReading& now, CallId id, kv::Operation operation, absl::Cord request,
                    const kv::RequestFields& fields, uint64_t collection, Instant deadline) {
  if (operation == kv::Operation::kScan) {
    return BeginScan(now, id, request, fields, collection, deadline);
  }
  SendWhole(now, id, operation, std::move(request), fields, collection, deadline);
}

void KvCalls::SendWhole(const ClockReading& now, CallId id, kv::Operation operation,
                        absl::Cord request, const kv::RequestFields& fields, uint64_t collection,
                        Instant deadline) {
  RangeCall call;
  call.operation = operation;
  call.body = request;
  call.id = fields.request_id;
  call.first_key = client::FullKey(collection, fields.first_key);
  call.last_key = client::FullKey(collection, fields.last_key);
  call.read_index = fields.read_index;
  call.mutates = fields.mutates;
  call.repeatable = !fields.mutates || fields.request_id.has_value();
  call.deadline = deadline;
  if (operation != kv::Operation::kBatch) {
    return dispatcher_->Send(now, std::move(call),
                             [this, id](const ClockReading&, RangeAnswer answer) {
                               calls_->Finish(id, ToCallResult(answer, *router_));
                             });
  }
  dispatcher_->Send(now, std::move(call),
                    [this, id, request = std::move(request), fields, collection, deadline](
                        const ClockReading& when, RangeAnswer answer) {
                      if (!answer.must_split) {
                        return calls_->Finish(id, ToCallResult(answer, *router_));
                      }
                      if (!calls_->Contains(id)) return;
                      BeginBatch(when, id, request, fields, collection, deadline,
                                 answer.maybe_executed);
                    });
}

void KvCalls::BeginScan(const ClockReading& now, CallId id, const absl::Cord& request,
                        const kv::RequestFields& fields, uint64_t collection, Instant deadline) {
  auto scan = std::make_unique<Scan>();
  if (!scan->request.ParseFromString(std::string(request))) {
    return calls_->Finish(
        id, RefuseInvalid(absl::InvalidArgumentError("the request is not an encoded ScanRequest")));
  }
  scan->collection = collection;
  scan->read_index = fields.read_index;
  scan->deadline = deadline;
  scan->rows_left = scan->request.limit();
  scan->covered_start = scan->request.start();
  scans_[id] = std::move(scan);
  NextPage(now, id);
}

void KvCalls::NextPage(const ClockReading& now, CallId id) {
  Scan& scan = *scans_.at(id);
  scan.request.set_limit(scan.rows_left);
  RangeCall call;
  call.operation = kv::Operation::kScan;
  call.body = absl::Cord(scan.request.SerializeAsString());
  call.first_key = client::FullKey(scan.collection, scan.request.start());
  call.read_index = scan.read_index;
  call.repeatable = true;
  call.wants_descriptor = true;
  call.deadline = WaitUntil(now, scan.deadline);
  dispatcher_->Send(now, std::move(call), [this, id](const ClockReading& when, RangeAnswer answer) {
    if (scans_.count(id) != 0) OnPage(when, id, std::move(answer));
  });
}

bool KvCalls::Advance(const kv::ScanPageSummary& read, const range::RangeDescriptor& range,
                      Scan* scan, absl::Cord* page) {
  if (read.more) {
    scan->request.set_start(read.resume_key);
    return true;
  }
  // The range is exhausted. The scan continues at its end, if that is within the scan's bounds.
  if (client::CollectionOf(range.end_key()) != scan->collection) return false;
  const absl::string_view next = client::UserKeyOf(range.end_key());
  const std::string& end = scan->request.end();
  if (!end.empty() && next >= absl::string_view(end)) return false;
  scan->request.set_start(std::string(next));
  kv::SetMore(next, page);
  return true;
}

void KvCalls::OnPage(const ClockReading& now, CallId id, RangeAnswer answer) {
  if (answer.response.outcome != Outcome::kOk) return EndScan(id, ToCallResult(answer, *router_));
  Scan& scan = *scans_.at(id);
  absl::Cord page = std::move(answer.response.body);
  const auto read = kv::SummarizeScanPage(page);
  if (!read.ok()) {
    return EndScan(id, RefuseCall(absl::StatusCode::kDataLoss, rasputin::v1::ERROR_REASON_DATA_LOSS,
                                  std::string(read.status().message())));
  }
  const bool limit_reached = scan.rows_left != 0 && read->rows >= scan.rows_left;
  if (scan.rows_left != 0) scan.rows_left -= std::min(read->rows, scan.rows_left);
  const bool more = Advance(*read, answer.descriptor, &scan, &page);
  const bool last = !more || limit_reached;
  const bool sends_page = read->rows > 0 || last;
  bool ready = true;
  // An empty page is not sent unless it is the last. The next response must not claim to cover its
  // keys, because they may have been written by the time that the next page is read.
  if (sends_page) {
    kv::SetCovered(scan.covered_start, more ? scan.request.start() : scan.request.end(), &page);
    ready = calls_->Page(id, std::move(page));
  } else if (client::FullKey(scan.collection, scan.request.start()) !=
             answer.descriptor.end_key()) {
    ++counters_->empty_pages;
  }
  if (last) return EndScan(id, CallResult());
  scan.covered_start = scan.request.start();
  if (ready) return NextPage(now, id);
  scan.held = true;
}

void KvCalls::Resume(const ClockReading& now, CallId id) {
  const auto it = scans_.find(id);
  if (it == scans_.end() || !it->second->held) return;
  it->second->held = false;
  NextPage(now, id);
}

void KvCalls::EndScan(CallId id, CallResult result) {
  scans_.erase(id);
  calls_->Finish(id, std::move(result));
}

void KvCalls::Cancel(CallId id) {
  scans_.erase(id);
  batches_.erase(id);
}

}  // namespace rasputin::server
