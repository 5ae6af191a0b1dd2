// See ingestion.h.

#include "server/front/services/timeseries/ingestion.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/restores/closed_name.h"
#include "api/timeseries/cell_writer.h"
#include "api/timeseries/packed_samples.h"
#include "api/timeseries/series.h"
#include "range/types/formats.h"
#include "server/front/calls/call_status.h"
#include "server/front/ports/otlp_envelope.h"
#include "server/front/services/timeseries/otlp_labels.h"

namespace rasputin::server {
namespace {

// This many portions of a call are under way at a time. Their order does not matter [C-13] [C-24].
constexpr size_t kPortionsInFlight = 4;
constexpr size_t kAnsweredReasonBytes = 1024;

bool IsCollectionName(absl::string_view name) {
  return std::all_of(name.begin(), name.end(), [](char c) {
    return absl::ascii_isalnum(c) || c == '-' || c == '_' || c == '.';
  });
}

absl::string_view WithoutClosing(absl::string_view escaped) {
  return escaped.substr(0, escaped.size() - 2);
}

RefusedPoints DescribeRefusedCell(const std::vector<CellPortion::Sender>& senders, size_t place,
                                  absl::string_view series, const std::string& reason) {
  RefusedPoints refused{"", api::Unescaped(api::TakeEscaped(&series)), reason};
  const auto after = std::partition_point(
      senders.begin(), senders.end(), [place](const auto& one) { return one.first_cell <= place; });
  if (after != senders.begin()) {
    refused.sender = std::prev(after)->name;
    return refused;
  }
  api::LabelViews labels;
  api::ForEachLabel(series, [&labels](absl::string_view name, absl::string_view value) {
    labels.emplace_back(WithoutClosing(name), WithoutClosing(value));
  });
  refused.sender = NameSender(labels);
  return refused;
}

// The reason of a cell that was accepted is null.
std::vector<const std::string*> ListRefusalReasons(const Delivered& delivered) {
  std::vector<const std::string*> reasons(delivered.cells.size());
  for (const timeseries::v1::Refusal& refusal : delivered.response->refusals()) {
    for (const uint32_t place : refusal.cells()) reasons[place] = &refusal.message();
  }
  return reasons;
}

// Takes the earliest successor of each lease.
std::vector<storage::v1::RecordedCell> TakeFirstSuccessors(CellPortion* portion) {
  std::ranges::stable_sort(portion->successors, {}, [](const storage::v1::RecordedCell& cell) {
    return std::pair(cell.time_ms(), cell.nanoseconds());
  });
  std::set<uint64_t> unbegun;
  std::vector<storage::v1::RecordedCell> first;
  for (storage::v1::RecordedCell& cell : std::exchange(portion->successors, {})) {
    const bool waits = unbegun.contains(portion->cells[cell.place()].stream());
    unbegun.insert(cell.stream());
    (waits ? portion->successors : first).push_back(std::move(cell));
  }
  return first;
}

// They are in the order of their cells.
std::vector<const StartedPoint*> ListPointsOfEndingTerms(
    const CellPortion& portion, const std::vector<storage::v1::RecordedCell>& successors) {
  const auto chain_of = [&portion](size_t cell) {
    return std::pair(portion.cells[cell].stream(), absl::string_view(portion.cells[cell].series()));
  };
  std::set<std::pair<uint64_t, absl::string_view>> chains;
  for (const storage::v1::RecordedCell& cell : successors) chains.insert(chain_of(cell.place()));
  std::vector<const StartedPoint*> points;
  for (const StartedPoint& point : portion.started) {
    if (chains.contains(chain_of(point.cell))) points.push_back(&point);
  }
  std::ranges::sort(points, {}, &StartedPoint::cell);
  return points;
}

}  // namespace

// Serves one call. If the source has a fingerprint, the portions have the sequences 1, 2 and so on
// of a client with that id, so a retry is a repeat for the session tables.
class Ingestion::Job {
 public:
  Job(Ingestion* owner, const OpenCall& call, std::unique_ptr<CellSource> source)
      : owner_(owner),
        call_(call.id),
        deadline_(call.deadline),
        name_(OtlpCollection(call.request)),
        address_(OtlpSender(call.request)),
        port_refusal_(OtlpRefusal(call.request)),
        message_(OtlpMessage(call.request)),
        source_(std::move(source)) {}

  Task<> Run() {
    if (!port_refusal_.empty())
      co_return RefuseUnopened(RefuseInvalid(absl::InvalidArgumentError(port_refusal_)));
    if (!IsCollectionName(api::NameWithoutId(name_))) {
      co_return RefuseUnopened(
          RefuseInvalid(absl::InvalidArgumentError("the header rasputin-collection must hold just "
                                                   "the name of a collection, without quotes")));
    }
    auto found = co_await owner_->items_->Resolve(name_, type::v1::COLLECTION_TYPE_TIMESERIES,
                                                  AddsData::kYes, deadline_);
    if (!found.ok()) co_return RefuseUnresolved(std::move(found.refusal));
    // The client id below needs the caller, whom only an open call has.
    if (!owner_->calls_->Contains(call_)) co_return;
    collection_ = std::move(*found);
    IngestTarget target{collection_.options(), owner_->journal_.GateOf(collection_)};
    is_bypassing_ = target.gate.known == nullptr;
    const absl::Status opened = source_->Open(std::move(message_), std::move(target));
    if (!opened.ok()) co_return RefuseOpened(RefuseInvalid(opened));
    if (const std::optional<uint64_t> fingerprint = source_->Fingerprint()) {
      // The first range of a collection may have inherited the sessions of another collection.
      id_.emplace().client_id = (*fingerprint ^ collection_.id() << 1) | 1;
      owner_->calls_->MaskClientId(call_, &*id_);
    }
    co_await DeliverAll();
  }

 private:
  // The first portion tells who sent what.
  void RefuseUnopened(CallResult result) {
    static_cast<void>(source_->Open(std::move(message_), {}));
    RefuseOpened(std::move(result));
  }

  void RefuseOpened(CallResult result) {
    CellPortion portion = source_->AtEnd() ? CellPortion() : source_->Next();
    for (size_t i = 0; i + portion.implied < portion.cells.size(); ++i) {
      portion.refused.push_back(
          DescribeRefusedCell(portion.senders, i, portion.cells[i].series(), ""));
    }
    if (portion.refused.empty()) portion.refused.push_back({"", "", "", 0});
    for (RefusedPoints& refused : portion.refused) {
      refused.reason = result.message;
      Refuse(refused);
    }
    owner_->calls_->Finish(call_, std::move(result));
  }

  void RefuseUnresolved(CallResult result) {
    if (result.code == absl::StatusCode::kUnavailable ||
        result.code == absl::StatusCode::kDeadlineExceeded) {
      return owner_->calls_->Finish(call_, std::move(result));
    }
    if (result.code == absl::StatusCode::kNotFound) {
      result = RefuseCall(result.code, rasputin::v1::ERROR_REASON_NOT_FOUND,
                          absl::StrCat("there is no collection '", name_,
                                       "': run `rasputin collection create ", name_,
                                       " --type timeseries`, or name another in the header "
                                       "rasputin-collection"));
    }
    blames_collection_ = true;
    RefuseUnopened(std::move(result));
  }

  // Each turn reads one portion, so that other calls do not wait long.
  Task<> DeliverAll() {
    while (!source_->AtEnd() && IsWanted()) {
      CellPortion portion = source_->Next();
      FollowStreams(&portion);
      if (!portion.started.empty() &&
          owner_->version_->in_force() >= range::kDeclaredStreamsVersion) {
        if (!co_await FollowLeases(&portion)) break;
      }
      Ship(std::move(portion));
      if (source_->AtEnd()) break;
      co_await deliveries_.AwaitAtMost(kPortionsInFlight - 1);
      co_await owner_->Sleep(Duration(1));
    }
    co_await deliveries_.Join();
    if (IsWanted()) owner_->calls_->Finish(call_, source_->Answer(result_));
  }

  bool IsWanted() const { return !failed_ && owner_->calls_->Contains(call_); }

  // With other resource attributes, a stream goes on in a new series.
  uint64_t Target() const {
    return collection_.id() + (collection_.options().resource_attributes_changed_ms() << 20);
  }

  void FollowStreams(CellPortion* portion) {
    const Instant at = owner_->now().boot;
    for (const StartlessPoint& point : portion->startless)
      owner_->refusals_.AddStartless(at, name_, address_, point);
    for (const SdkExport& sent : portion->exports)
      owner_->senders_.Add(at, Target(), collection_, sent);
    owner_->births_.Judge(at, Target(), portion);
  }

  Task<bool> FollowLeases(CellPortion* portion) {
    const RangeAnswer led =
        co_await owner_->leases_.Lead(&collection_, portion, owner_->now(), deadline_);
    if (!led.ok()) Fail(led);
    while (!failed_ && !portion->successors.empty()) co_await BeginTerms(portion);
    co_return !failed_;
  }

  // Ends the old terms, and gives the new ones their baselines before any later points. The portion
  // then repeats these points, and the answer speaks only of that.
  Task<> BeginTerms(CellPortion* portion) {
    std::vector<storage::v1::RecordedCell> successors = TakeFirstSuccessors(portion);
    const std::vector<const StartedPoint*> points = ListPointsOfEndingTerms(*portion, successors);
    Shipment ends;
    for (const StartedPoint* const point : points)
      ends.cells.push_back(portion->cells[point->cell]);
    ends.is_idempotent = true;
    const Delivered ended =
        co_await owner_->sender_->Deliver(collection_, std::move(ends), deadline_);
    for (size_t i = 0; i < points.size(); ++i) {
      if (ended.baselines[i]) NoteBaseline(*points[i], ended.cells[i].series(), *portion);
    }
    if (!ended.response.ok()) co_return Fail(ended.response);
    const std::vector<const std::string*> reasons = ListRefusalReasons(ended);
    Shipment baselines;
    for (storage::v1::RecordedCell& cell : successors) {
      const auto end = std::ranges::lower_bound(points, cell.place(), {}, &StartedPoint::cell);
      // From a total that was refused as too low, the stream's past would count again.
      if (reasons[end - points.begin()] == nullptr) baselines.cells.push_back(std::move(cell));
    }
    if (baselines.cells.empty()) co_return;
    baselines.is_idempotent = true;
    const Delivered begun =
        co_await owner_->sender_->Deliver(collection_, std::move(baselines), deadline_);
    if (!begun.response.ok()) Fail(begun.response);
  }

  void Ship(CellPortion portion) {
    for (const RefusedPoints& refused : portion.refused) Refuse(refused);
    if (!portion.samples.empty()) deliveries_.Spawn(Append(std::move(portion.samples)));
    if (portion.cells.empty()) return;
    if (id_.has_value()) {
      ++id_->sequence;
      id_->issued_at_ms = owner_->store_->ClockVersion(owner_->now()) >> 16;
    }
    Shipment shipment;
    shipment.cells = std::move(portion.cells);
    shipment.id = id_;
    shipment.is_idempotent = !id_.has_value();
    // The points of OTLP have no journal to bypass.
    if (is_bypassing_ && !id_.has_value()) {
      owner_->counters_->timeseries.samples_bypassed += shipment.cells.size();
      owner_->bypasses_.Add(owner_->now().boot, collection_.name(), shipment.cells.size());
    }
    deliveries_.Spawn(Deliver(std::move(shipment), std::move(portion)));
  }

  Task<> Append(std::vector<KnownSample> samples) {
    const size_t count = samples.size();
    const auto left = co_await owner_->journal_.Append(&collection_, std::move(samples),
                                                       source_.get(), deadline_);
    if (!left.ok()) co_return Fail(left);
    result_.recorded += count - left->size();
    owner_->counters_->timeseries.cells_recorded += count - left->size();
    is_bypassing_ |= !left->empty();
    Bypass(*left);
  }

  void Bypass(const std::vector<KnownSample>& samples) {
    CellPortion portion;
    for (const KnownSample& one : samples) {
      if (portion.cells.size() == api::kRecordCellsMax) Ship(std::exchange(portion, {}));
      storage::v1::RecordedCell& cell = portion.cells.emplace_back();
      cell.set_series(source_->KeyOf(one.spelling));
      cell.set_time_ms(one.sample.time_ms);
      cell.set_histogram(api::CellOfPacked(api::PackSamples({one.sample})));
    }
    Ship(std::move(portion));
  }

  // The portion has given its cells to the shipment.
  Task<> Deliver(Shipment shipment, CellPortion portion) {
    const Delivered delivered =
        co_await owner_->sender_->Deliver(collection_, std::move(shipment), deadline_);
    for (const StartedPoint& point : portion.started) {
      if (delivered.baselines[point.cell])
        NoteBaseline(point, delivered.cells[point.cell].series(), portion);
    }
    if (!delivered.response.ok()) co_return Fail(delivered.response);
    const size_t sent = delivered.cells.size() - portion.implied;
    result_.recorded += sent;
    const std::vector<const std::string*> reasons = ListRefusalReasons(delivered);
    if (!delivered.response->refusals().empty()) NoteRefusedCells(delivered, reasons, &portion);
    for (const auto& [place, hash] : portion.unknown) {
      if (reasons[place] == nullptr) owner_->journal_.Learn(hash);
    }
  }

  // The answer has no partial success for these, since Go's SDK would make that an error of the
  // program's ForceFlush or Shutdown.
  void NoteBaseline(const StartedPoint& point, absl::string_view series,
                    const CellPortion& portion) {
    const std::string certain =
        "a first total is only a baseline, because it holds what its host or its sender had "
        "counted before: later points count, so nothing needs to be done";
    const std::string likely = absl::StrCat(
        "a first total is only a baseline, because its values may have been counted under other "
        "labels: if such values are new, as those of a job that exports at its end, give the "
        "sender the resource attribute ",
        kCountFirstTotals, "=true");
    const std::string& reason = point.proof == StartedPoint::Proof::kNone ? certain : likely;
    owner_->refusals_.Add(owner_->now().boot, name_, address_,
                          DescribeRefusedCell(portion.senders, point.cell, series, reason));
  }

  // A point is refused if any of its cells is.
  void NoteRefusedCells(const Delivered& delivered, const std::vector<const std::string*>& reasons,
                        CellPortion* portion) {
    portion->points.resize(delivered.cells.size() - portion->implied);
    bool is_noted = false;
    for (size_t place = 0; place < portion->points.size(); ++place) {
      const CellPortion::Points& points = portion->points[place];
      is_noted &= points.continues;
      if (reasons[place] == nullptr) continue;
      --result_.recorded;
      if (std::exchange(is_noted, true)) continue;
      RefusedPoints refused = DescribeRefusedCell(portion->senders, place,
                                                  delivered.cells[place].series(), *reasons[place]);
      refused.points = points.count;
      (points.is_native ? result_.natives_left_out : result_.samples_left_out) += points.count;
      Note(refused);
    }
  }

  // Exporters drop their data after UNKNOWN and RESOURCE_EXHAUSTED, but retry after UNAVAILABLE.
  void Fail(const RangeAnswer& answer) {
    if (std::exchange(failed_, true)) return;
    const std::string cause = ToCallResult(answer, *owner_->router_).message;
    owner_->calls_->Finish(
        call_,
        RefuseCall(
            absl::StatusCode::kUnavailable, rasputin::v1::ERROR_REASON_OUTCOME_UNKNOWN,
            absl::StrCat("send the same export again, and each point counts once: ", cause)));
  }

  // A delivery counts the cells that ranges refuse by itself.
  void Refuse(const RefusedPoints& refused) {
    owner_->counters_->timeseries.cells_refused += refused.points;
    Note(refused);
  }

  void Note(const RefusedPoints& refused) {
    owner_->refusals_.Add(owner_->now().boot, name_, address_, refused, blames_collection_);
    result_.refused += refused.points;
    std::string& reasons = result_.reasons;
    if (reasons.size() >= kAnsweredReasonBytes || absl::StrContains(reasons, refused.reason))
      return;
    absl::StrAppend(&reasons, reasons.empty() ? "" : "; ", refused.reason);
  }

  Ingestion* const owner_;
  const CallId call_;
  const Instant deadline_;
  const std::string name_;
  const std::string address_;
  const std::string port_refusal_;
  absl::Cord message_;
  const std::unique_ptr<CellSource> source_;
  bool is_bypassing_ = false;
  Items::Collection collection_;
  std::optional<kv::RequestId> id_;
  bool failed_ = false;
  bool blames_collection_ = false;
  IngestResult result_;
  TaskGroup deliveries_{owner_->scheduler_};
};

void Ingestion::Start(OpenCall call, std::unique_ptr<CellSource> source) {
  const CallId id = call.id;
  tasks_.SpawnFor(id, Ingest(std::move(call), std::move(source)));
}

Task<> Ingestion::Ingest(OpenCall call, std::unique_ptr<CellSource> source) {
  Job job(this, call, std::move(source));
  call.request.Clear();
  co_await job.Run();
}

Task<RangeAnswer> Ingestion::RestoreLeases(uint64_t collection, std::vector<LeasedPoint> points,
                                           absl::Span<const storage::v1::RecordedCell> cells,
                                           Instant deadline) {
  const RangeAnswer allowed = co_await version_->Require(range::kDeclaredStreamsVersion, deadline);
  if (!allowed.ok()) co_return allowed;
  co_return co_await leases_.Restore(collection, std::move(points), cells, deadline);
}

std::vector<inspection::v1::RefusedMetrics> Ingestion::ListRefusals(const ClockReading& now) const {
  return refusals_.List(now.boot, [this](absl::string_view name) {
    return items_->Cached(name, type::v1::COLLECTION_TYPE_TIMESERIES, AddsData::kYes) != nullptr;
  });
}

}  // namespace rasputin::server
