// See ingestion.h.

#include "server/front/calls/timeseries/ingestion.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/series.h"
#include "range/types/formats.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/timeseries/delivery.h"
#include "server/front/ports/otlp_envelope.h"

namespace rasputin::server {
namespace {

// So many portions of a call are under way at a time. Their order does not matter [C-13] [C-21].
constexpr int kPortionsInFlight = 4;
constexpr size_t kAnsweredReasonBytes = 1024;
// During an upgrade, writes wait at most so long for the cluster version, and ask at most so often.
constexpr Duration kFormatWait = std::chrono::seconds(1);
constexpr Duration kFormatAskedEvery = std::chrono::seconds(5);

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

}  // namespace

// Serves one call. If the source has a fingerprint, the portions have the sequences 1, 2 and so on
// of a client with that id, so a retry is a repeat for the session tables. Its callbacks own it.
class Ingestion::Job : public std::enable_shared_from_this<Job> {
 public:
  Job(Ingestion* owner, CallId call, const absl::Cord& request, Instant deadline,
      std::unique_ptr<CellSource> source)
      : items_(owner->items_),
        counters_(owner->counters_),
        tally_(&owner->refusals_),
        call_(call),
        deadline_(deadline),
        name_(OtlpCollection(request)),
        address_(OtlpSender(request)),
        message_(OtlpMessage(request)),
        source_(std::move(source)) {}

  void Begin(const ClockReading& now, bool new_format) {
    if (!IsCollectionName(name_)) {
      return RefuseUnopened(now, RefuseInvalid(absl::InvalidArgumentError(
                                     "the header rasputin-collection must hold just the name of a "
                                     "collection, without quotes")));
    }
    // Senders keep their data, and try again, only after UNAVAILABLE.
    if (!new_format && source_->NeedsNewFormat()) {
      return RefuseUnopened(
          now,
          RefuseCall(absl::StatusCode::kUnavailable, rasputin::v1::ERROR_REASON_FAILED_PRECONDITION,
                     "this needs cluster version 7: upgrade all nodes, then run `rasputin "
                     "cluster upgrade --finish`"));
    }
    new_format_ = new_format;
    const auto self = shared_from_this();
    items_->Resolve(
        now, call_, name_, type::v1::COLLECTION_TYPE_TIMESERIES, AddsData::kYes, deadline_,
        [self](const ClockReading& then, const auto& found) { self->Open(then, found); },
        [self](const ClockReading& then, CallResult result) {
          self->OnUnresolved(then, std::move(result));
        });
  }

  // The first portion tells who sent what.
  void RefuseUnopened(const ClockReading& now, CallResult result) {
    IngestTarget target;
    target.new_format = true;
    static_cast<void>(source_->Open(std::move(message_), target));
    RefuseOpened(now, std::move(result));
  }

 private:
  void RefuseOpened(const ClockReading& now, CallResult result) {
    CellPortion portion = source_->AtEnd() ? CellPortion() : source_->Next();
    for (size_t i = 0; i < portion.cells.size(); ++i) {
      portion.refused.push_back(
          DescribeRefusedCell(portion.senders, i, portion.cells[i].series(), ""));
    }
    if (portion.refused.empty()) portion.refused.push_back({"", "", "", 0});
    for (RefusedPoints& refused : portion.refused) {
      refused.reason = result.message;
      Refuse(now, refused);
    }
    items_->calls().Finish(call_, std::move(result));
  }

  void OnUnresolved(const ClockReading& now, CallResult result) {
    if (result.code == absl::StatusCode::kUnavailable ||
        result.code == absl::StatusCode::kDeadlineExceeded) {
      return items_->calls().Finish(call_, std::move(result));
    }
    if (result.code == absl::StatusCode::kNotFound) {
      result = RefuseCall(result.code, rasputin::v1::ERROR_REASON_NOT_FOUND,
                          absl::StrCat("there is no collection '", name_,
                                       "': run `rasputin collection create ", name_,
                                       " --type timeseries`, or name another in the header "
                                       "rasputin-collection"));
    }
    blames_collection_ = true;
    RefuseUnopened(now, std::move(result));
  }

  void Open(const ClockReading& now, const Items::Collection& collection) {
    collection_ = collection;
    const absl::Status opened =
        source_->Open(std::move(message_), {collection.options(), new_format_});
    if (!opened.ok()) return RefuseOpened(now, RefuseInvalid(opened));
    if (const std::optional<uint64_t> fingerprint = source_->Fingerprint()) {
      // The first range of a collection may have inherited the sessions of another collection.
      id_.emplace().client_id = (*fingerprint ^ collection.id() << 1) | 1;
      items_->calls().MaskClientId(call_, &*id_);
    }
    Continue(now);
  }

  // Each turn reads one portion, so that other calls do not wait long.
  void Continue(const ClockReading& now) {
    if (failed_ || !items_->calls().Contains(call_)) return;
    if (!source_->AtEnd() && in_flight_ < kPortionsInFlight) Deliver(now, source_->Next());
    if (failed_) return;
    if (source_->AtEnd()) {
      if (in_flight_ == 0) items_->calls().Finish(call_, source_->Answer(result_));
    } else if (in_flight_ < kPortionsInFlight) {
      ContinueSoon(now);
    }
  }

  void ContinueSoon(const ClockReading& now) {
    if (std::exchange(continues_, true)) return;
    items_->dispatcher().After(now, Duration(1),
                               [self = shared_from_this()](const ClockReading& then) {
                                 self->continues_ = false;
                                 self->Continue(then);
                               });
  }

  void Deliver(const ClockReading& now, CellPortion portion) {
    for (const RefusedPoints& refused : portion.refused) Refuse(now, refused);
    for (const StartlessPoint& point : portion.startless)
      tally_->AddStartless(now.boot, name_, address_, point);
    if (portion.cells.empty()) return;
    if (id_.has_value()) {
      ++id_->sequence;
      id_->issued_at_ms = items_->ClockVersion(now) >> 16;
    }
    Shipment shipment;
    shipment.cells = std::move(portion.cells);
    shipment.id = id_;
    shipment.is_idempotent = !id_.has_value();
    shipment.new_format = new_format_;
    ++in_flight_;
    DeliverCells(now, items_, counters_, collection_, std::move(shipment), deadline_,
                 [self = shared_from_this(), senders = std::move(portion.senders)](
                     const ClockReading& then, const Delivered& delivered) {
                   self->OnDelivered(then, senders, delivered);
                 });
  }

  void OnDelivered(const ClockReading& now, const std::vector<CellPortion::Sender>& senders,
                   const Delivered& delivered) {
    --in_flight_;
    if (delivered.answer.response.outcome != range::Outcome::kOk) return Fail(delivered.answer);
    result_.recorded += delivered.cells.size();
    for (const timeseries::v1::Refusal& refusal : delivered.response.refusals()) {
      result_.recorded -= refusal.cells_size();
      for (const uint32_t place : refusal.cells()) {
        Note(now, DescribeRefusedCell(senders, place, delivered.cells[place].series(),
                                      refusal.message()));
      }
    }
    if (source_->AtEnd()) return Continue(now);
    ContinueSoon(now);
  }

  // Exporters drop their data after UNKNOWN and RESOURCE_EXHAUSTED, but retry after UNAVAILABLE.
  void Fail(const RangeAnswer& answer) {
    if (std::exchange(failed_, true)) return;
    const std::string cause = ToCallResult(answer, items_->router()).message;
    items_->calls().Finish(
        call_,
        RefuseCall(
            absl::StatusCode::kUnavailable, rasputin::v1::ERROR_REASON_OUTCOME_UNKNOWN,
            absl::StrCat("send the same export again, and each point counts once: ", cause)));
  }

  // A delivery counts the cells that ranges refuse by itself.
  void Refuse(const ClockReading& now, const RefusedPoints& refused) {
    counters_->cells_refused += refused.points;
    Note(now, refused);
  }

  void Note(const ClockReading& now, const RefusedPoints& refused) {
    tally_->Add(now.boot, name_, address_, refused, blames_collection_);
    result_.refused += refused.points;
    std::string& reasons = result_.reasons;
    if (reasons.size() >= kAnsweredReasonBytes || absl::StrContains(reasons, refused.reason))
      return;
    absl::StrAppend(&reasons, reasons.empty() ? "" : "; ", refused.reason);
  }

  Items* const items_;
  TimeseriesCounters* const counters_;
  RefusalTally* const tally_;
  const CallId call_;
  const Instant deadline_;
  const std::string name_;
  const std::string address_;
  absl::Cord message_;
  const std::unique_ptr<CellSource> source_;
  bool new_format_ = false;
  Items::Collection collection_;
  std::optional<kv::RequestId> id_;
  int in_flight_ = 0;
  bool continues_ = false;  // A timer will call Continue.
  bool failed_ = false;
  bool blames_collection_ = false;
  IngestResult result_;
};

void Ingestion::Start(const ClockReading& now, CallId id, const absl::Cord& request,
                      Instant deadline, std::unique_ptr<CellSource> source) {
  const auto job = std::make_shared<Job>(this, id, request, deadline, std::move(source));
  if (const std::string refusal = OtlpRefusal(request); !refusal.empty())
    return job->RefuseUnopened(now, RefuseInvalid(absl::InvalidArgumentError(refusal)));
  FindFormat(now, deadline,
             [job](const ClockReading& then, bool new_format) { job->Begin(then, new_format); });
}

std::vector<inspection::v1::RefusedMetrics> Ingestion::ListRefusals(const ClockReading& now) const {
  return refusals_.List(now.boot, [this](absl::string_view name) {
    return items_->Cached(name, type::v1::COLLECTION_TYPE_TIMESERIES, AddsData::kYes) != nullptr;
  });
}

void Ingestion::FindFormat(const ClockReading& now, Instant deadline, FormatKnown then) {
  if (version_->in_force() >= range::kSeriesClusterVersion) return then(now, true);
  if (old_format_until_.has_value() && now.boot < *old_format_until_) return then(now, false);
  version_->Require(
      now, range::kSeriesClusterVersion, std::min(deadline, now.boot + kFormatWait),
      [this, then = std::move(then)](const ClockReading& when, const RangeAnswer& answer) {
        const bool new_format = answer.response.outcome == range::Outcome::kOk;
        if (!new_format) old_format_until_ = when.boot + kFormatAskedEvery;
        then(when, new_format);
      });
}

}  // namespace rasputin::server
