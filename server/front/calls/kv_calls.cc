// Validates requests, and serves single keys and scans; see kv_calls.h. Batches are in kv_batch.cc.

#include "server/front/calls/kv_calls.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/match.h"
#include "client/route/full_key.h"
#include "kv/format/waiter_key.h"
#include "kv/format/wire.h"
#include "kv/pairs/pairs_type.h"
#include "kv/pairs/request_parser.h"
#include "range/types/formats.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/collection_checks.h"
#include "server/front/calls/kv_calls_internal.h"
#include "server/front/calls/kv_ordered_answer.h"
#include "server/front/calls/txn_calls.h"

namespace rasputin::server {

using range::Outcome;

namespace {

// A scan without rows tells its client how far it has come after this time, or after a quarter of
// what is left until its deadline.
constexpr Duration kScanSilenceMax = std::chrono::milliseconds(100);

Instant NextReportOfScan(Instant now, Instant deadline) {
  return now + (std::clamp(deadline, now, now + 4 * kScanSilenceMax) - now) / 4;
}

// Returns a key close below the end of a scan. The very last one would have 8 KiB.
std::string KeyNearEnd(const kv::v1::ScanRequest& scan, size_t key_bytes_max) {
  constexpr size_t kPaddingBytes = 8;
  std::string key = scan.end();
  if (!key.empty() && key.back() == '\0') {
    key.pop_back();
  } else {
    if (!key.empty()) --key.back();
    key.resize(std::min(key.size() + kPaddingBytes, key_bytes_max), '\xff');
  }
  return std::max(key, scan.start());
}

bool EndsBeforeScan(const range::RangeDescriptor& range, uint64_t collection,
                    absl::string_view end) {
  return client::CollectionOf(range.end_key()) == collection &&
         (end.empty() || client::UserKeyOf(range.end_key()) < end);
}

// [T-29] Only the bound towards which a scan moves is the same in all of its calls.
bool AsksForWaiters(const kv::v1::ScanRequest& scan) {
  return scan.reverse() ? absl::EndsWith(scan.start(), kv::kQueueBegin)
                        : absl::EndsWith(scan.end(), kv::kQueueEnd);
}

// Even a 0 counts. Older replicas do not know the field, so it must never reach the log.
bool HasLeaseField(const absl::Cord& cas) {
  for (kv::WireReader reader(cas); reader.Next();) {
    if (reader.field() == kv::v1::CasRequest::kLeaseIdFieldNumber) return true;
  }
  return false;
}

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
                 FrontCounters* counters, ClusterVersion* cluster_version, Holds* holds,
                 RealTimeOrder* order, TxnCalls* txn_calls)
    : limits_(options.limits),
      page_wait_(options.call_duration_max),
      snapshot_hold_(options.history.snapshot_hold),
      calls_(calls),
      meta_(meta),
      dispatcher_(dispatcher),
      combiner_(combiner),
      router_(router),
      counters_(counters),
      cluster_version_(cluster_version),
      holds_(holds),
      order_(order),
      txn_calls_(txn_calls) {}

KvCalls::~KvCalls() = default;

void KvCalls::Start(const ClockReading& now, CallId id, Method method, absl::Cord request,
                    Instant deadline) {
  if (method == Method::kSet && combiner_->Add(id, &request, deadline)) return;
  const kv::Operation operation = OperationOf(method);
  absl::StatusOr<kv::RequestFields> fields = kv::ReadFields(operation, request);
  if (!fields.ok()) return calls_->Finish(id, RefuseInvalid(fields.status()));
  const absl::Status within = kv::CheckLimits(*fields, limits_);
  if (!within.ok()) return calls_->Finish(id, RefuseInvalid(within));
  if (operation == kv::Operation::kCas && fields->needs_version_3 && HasLeaseField(request))
    return txn_calls_->Cas(now, id, request, deadline);
  if (fields->needs_version_4) {
    if (cluster_version_->in_force() < range::kCollectionsClusterVersion) {
      return StartAfterUpgrade(now, range::kCollectionsClusterVersion, id, method,
                               std::move(request), deadline);
    }
    const absl::Status reached = holds_->CheckNotAhead(now, fields->at_least_version);
    if (!reached.ok()) return calls_->Finish(id, RefuseChecked(reached));
  }
  if (fields->needs_version_3) {
    if (operation == kv::Operation::kSet && fields->lease_id != 0) {
      return txn_calls_->Set(now, id, request, deadline);
    }
    if (cluster_version_->in_force() < range::kTransactionsClusterVersion) {
      return StartAfterUpgrade(now, range::kTransactionsClusterVersion, id, method,
                               std::move(request), deadline);
    }
    const absl::Status reached = holds_->CheckNotAhead(now, fields->at);
    if (!reached.ok()) return calls_->Finish(id, RefuseChecked(reached));
  }
  // Ranges take the id from the header of the command, so the body stays as it is.
  if (fields->request_id.has_value()) calls_->MaskClientId(id, &*fields->request_id);

  const absl::string_view name =
      fields->collection.empty() ? absl::string_view("default") : fields->collection;
  const type::v1::Collection* known = router_->FindCollection(name);
  if (known != nullptr && known->type() == type::v1::COLLECTION_TYPE_KV) {
    return Begin(now, id, operation, std::move(request), *std::move(fields), *known, deadline);
  }
  const std::string collection = fields->collection;
  // A cached name of another type may just have passed to a new collection.
  (meta_->*(known == nullptr ? &MetaClient::FindCollection : &MetaClient::ReadCollection))(
      now, collection, WaitUntil(now, deadline),
      [this, id, operation, request = std::move(request), fields = *std::move(fields), deadline](
          const ClockReading& when, RangeAnswer answer, type::v1::Collection found) {
        if (answer.response.outcome != Outcome::kOk) {
          return calls_->Finish(id, ToCallResult(answer, *router_));
        }
        if (found.type() != type::v1::COLLECTION_TYPE_KV) {
          return calls_->Finish(id, RefuseOtherType(found, type::v1::COLLECTION_TYPE_KV));
        }
        if (calls_->Contains(id)) {
          Begin(when, id, operation, request, kv::RequestFields(fields), found, deadline);
        }
      });
}

void KvCalls::StartAfterUpgrade(const ClockReading& now, uint32_t version, CallId id, Method method,
                                absl::Cord request, Instant deadline) {
  cluster_version_->Require(now, version, WaitUntil(now, deadline),
                            [this, id, method, request = std::move(request), deadline](
                                const ClockReading& when, const RangeAnswer& answer) {
                              if (answer.response.outcome != Outcome::kOk) {
                                return calls_->Finish(id, ToCallResult(answer, *router_));
                              }
                              if (calls_->Contains(id)) Start(when, id, method, request, deadline);
                            });
}

void KvCalls::Begin(const ClockReading& now, CallId id, kv::Operation operation, absl::Cord request,
                    kv::RequestFields&& fields, const type::v1::Collection& collection,
                    Instant deadline) {
  if (collection.over_quota() &&
      kv::PairsType().GrowthOf(operation, request) != kv::Growth::kNone) {
    return calls_->Finish(id, RefuseOverQuota(collection));
  }
  if (operation == kv::Operation::kScan) {
    return BeginScan(now, id, request, fields, collection.id(), deadline);
  }
  fields.may_be_early &= collection.options().durability() == type::v1::DURABILITY_ASYNC;
  SendWhole(now, id, operation, std::move(request), fields, collection.id(),
            order_->AppliesTo(collection), deadline);
}

void KvCalls::Send(const ClockReading& now, RangeCall&& call, bool ordered, Dispatcher::Done done) {
  if (ordered) done = InRealTimeOrder(order_, call.operation, std::move(done));
  dispatcher_->Send(now, std::move(call), std::move(done));
}

void KvCalls::SendWhole(const ClockReading& now, CallId id, kv::Operation operation,
                        absl::Cord request, const kv::RequestFields& fields, uint64_t collection,
                        bool ordered, Instant deadline) {
  RangeCall call;
  call.operation = operation;
  call.body = request;
  call.id = fields.request_id;
  call.first_key = client::FullKey(collection, fields.first_key);
  call.last_key = client::FullKey(collection, fields.last_key);
  call.read_index = fields.read_index;
  call.mutates = fields.mutates;
  call.early = fields.may_be_early;
  call.repeatable = !fields.mutates || fields.request_id.has_value();
  call.deadline = deadline;
  call.any_replica = fields.at != 0 || fields.staleness_max_ms != 0;
  if (fields.at != 0) {
    return Send(now, std::move(call), ordered,
                [this, id, at = fields.at](const ClockReading& when, RangeAnswer answer) {
                  holds_->Explain(when, 0, at, &answer);
                  calls_->Finish(id, ToCallResult(answer, *router_));
                });
  }
  if (operation != kv::Operation::kBatch) {
    return Send(now, std::move(call), ordered, [this, id](const ClockReading&, RangeAnswer answer) {
      calls_->Finish(id, ToCallResult(answer, *router_));
    });
  }
  Send(now, std::move(call), ordered,
       [this, id, request = std::move(request), fields, collection, deadline](
           const ClockReading& when, RangeAnswer answer) {
         if (!answer.must_split) {
           return calls_->Finish(id, ToCallResult(answer, *router_));
         }
         if (!calls_->Contains(id)) return;
         BeginBatch(when, id, request, fields, collection, deadline, answer.maybe_executed);
       });
}

void KvCalls::BeginScan(const ClockReading& now, CallId id, const absl::Cord& request,
                        const kv::RequestFields& fields, uint64_t collection, Instant deadline) {
  auto scan = std::make_unique<Scan>();
  if (!scan->request.ParseFromString(std::string(request))) {
    return calls_->Finish(
        id, RefuseInvalid(absl::InvalidArgumentError("the request is not an encoded ScanRequest")));
  }
  const bool is_upgraded = cluster_version_->in_force() >= range::kIntegrityClusterVersion;
  if (scan->request.reverse() && !is_upgraded) {
    return StartAfterUpgrade(now, range::kIntegrityClusterVersion, id, Method::kScan, request,
                             deadline);
  }
  scan->without_waiters = is_upgraded && !AsksForWaiters(scan->request);
  scan->collection = collection;
  scan->read_index = fields.read_index;
  scan->deadline = deadline;
  scan->rows_left = scan->request.limit();
  scan->covered_start = scan->request.start();
  scan->reports_at = NextReportOfScan(now.boot, deadline);
  scans_[id] = std::move(scan);
  if (fields.snapshot) return HoldScan(now, id);
  NextPage(now, id);
}

void KvCalls::HoldScan(const ClockReading& now, CallId id) {
  Scan& scan = *scans_.at(id);
  // Client libraries ask for one page at a time, and hold their snapshot themselves. A hold for
  // each page would write to all ranges that the scan has yet to read.
  constexpr uint64_t kUnheldRowsMax = 1000;
  if (!scan.request.snapshot() && scan.rows_left != 0 && scan.rows_left <= kUnheldRowsMax) return;
  scan.hold = holds_->Take(
      now, HoldFor::kScan, {{scan.collection, scan.request.start(), scan.request.end()}},
      scan.request.at(), snapshot_hold_, std::min(scan.deadline, now.boot + page_wait_),
      [this, id](const ClockReading& when, const RangeAnswer& answer, uint64_t version) {
        Scan& held = *scans_.at(id);
        const bool ok = answer.response.outcome == Outcome::kOk;
        if (!held.request.snapshot()) {
          // The pages go on meanwhile. The next one tries again if that can help.
          if (IsNotExecuted(answer.response.outcome)) held.hold = 0;
          return;
        }
        if (!ok) return EndScan(id, ToCallResult(answer, *router_));
        held.request.clear_snapshot();
        held.request.set_at(version);
        NextPage(when, id);
      });
}

void KvCalls::NextPage(const ClockReading& now, CallId id) {
  Scan& scan = *scans_.at(id);
  scan.request.set_limit(scan.rows_left);
  RangeCall call;
  call.operation = kv::Operation::kScan;
  std::string body = scan.request.SerializeAsString();
  if (scan.without_waiters) kv::AppendNumberField(kv::kWithoutWaitersField, 1, &body);
  call.body = absl::Cord(std::move(body));
  if (scan.request.reverse() && scan.route.empty())
    scan.route = client::FullKey(scan.collection, KeyNearEnd(scan.request, limits_.key_bytes_max));
  call.first_key = scan.request.reverse() ? std::exchange(scan.route, {})
                                          : client::FullKey(scan.collection, scan.request.start());
  call.read_index = scan.read_index;
  call.repeatable = true;
  call.wants_descriptor = true;
  call.deadline = WaitUntil(now, scan.deadline);
  call.any_replica = scan.request.at() != 0 || scan.request.staleness_max_ms() != 0;
  Send(now, std::move(call), order_->AppliesTo(scan.collection),
       [this, id](const ClockReading& when, RangeAnswer answer) {
         if (scans_.count(id) != 0) OnPage(when, id, std::move(answer));
       });
}

bool KvCalls::Advance(const kv::ScanPageSummary& read, const range::RangeDescriptor& range,
                      Scan* scan, absl::Cord* page) {
  if (scan->request.reverse()) {
    if (read.more) scan->request.set_end(read.resume_key);
    return read.more;
  }
  if (read.more) {
    scan->request.set_start(read.resume_key);
    return true;
  }
  // The range is exhausted. The scan continues at its end, if that is within the scan's bounds.
  if (!EndsBeforeScan(range, scan->collection, scan->request.end())) return false;
  const absl::string_view next = client::UserKeyOf(range.end_key());
  scan->request.set_start(std::string(next));
  kv::SetMore(next, page);
  return true;
}

void KvCalls::OnPage(const ClockReading& now, CallId id, RangeAnswer answer) {
  Scan& scan = *scans_.at(id);
  holds_->Explain(now, scan.hold, scan.request.at(), &answer);
  if (answer.response.outcome != Outcome::kOk) return EndScan(id, ToCallResult(answer, *router_));
  const bool reverse = scan.request.reverse();
  const std::string end = scan.request.end();
  if (reverse && EndsBeforeScan(answer.descriptor, scan.collection, end)) {
    scan.route = answer.descriptor.end_key();
    return NextPage(now, id);
  }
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
  const bool sends_page = read->rows > 0 || last || now.boot >= scan.reports_at;
  const std::string& reached = reverse ? scan.request.end() : scan.request.start();
  bool ready = true;
  // Most empty pages are not sent. The next response must not claim to cover their keys, because
  // they may have been written by the time that the next page is read.
  if (sends_page) {
    scan.reports_at = NextReportOfScan(now.boot, scan.deadline);
    kv::SetCovered(more && reverse ? reached : scan.covered_start, more && !reverse ? reached : end,
                   &page);
    ready = calls_->Page(id, std::move(page));
  } else if (client::FullKey(scan.collection, reached) !=
             (reverse ? answer.descriptor.start_key() : answer.descriptor.end_key())) {
    ++counters_->empty_pages;
  }
  if (last) return EndScan(id, CallResult());
  scan.covered_start = scan.request.start();
  // A scan of one page needs no hold, and so no log entry.
  if (scan.request.at() != 0 && scan.hold == 0) HoldScan(now, id);
  if (ready) return NextPage(now, id);
  scan.held = true;
  holds_->SetStalled(now, scan.hold, true);
}

void KvCalls::Resume(const ClockReading& now, CallId id) {
  const auto it = scans_.find(id);
  if (it == scans_.end() || !it->second->held) return;
  it->second->held = false;
  holds_->SetStalled(now, it->second->hold, false);
  NextPage(now, id);
}

void KvCalls::EndScan(CallId id, CallResult result) {
  Cancel(id);
  calls_->Finish(id, std::move(result));
}

void KvCalls::Cancel(CallId id) {
  if (const auto scan = scans_.extract(id)) holds_->Release(scan.mapped()->hold);
  batches_.erase(id);
}

}  // namespace rasputin::server
