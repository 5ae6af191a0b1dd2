// See record_calls.h.

#include "server/front/calls/timeseries/record_calls.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "client/route/full_key.h"
#include "kv/format/wire.h"
#include "kv/timeseries/receipt.h"
#include "rasputin/storage/v1/timeseries.pb.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/timeseries/otlp_reader.h"
#include "server/front/calls/timeseries/series_requests.h"
#include "server/front/ports/otlp_envelope.h"

namespace rasputin::server {
namespace {

using storage::v1::RecordCommand;
using storage::v1::RecordedCell;
using timeseries::v1::RecordResponse;

constexpr auto kType = type::v1::COLLECTION_TYPE_TIMESERIES;

std::string Explain(kv::CellFate fate, uint64_t series_max) {
  if (fate == kv::CellFate::kTooOld) {
    return "the time is older than what the collection keeps: check its unit, or keep the last "
           "level for longer";
  }
  if (fate == kv::CellFate::kInFuture) {
    return "the time is more than 10 minutes ahead of the cluster: check its unit, and set the "
           "sender's clock, or that of the nodes if it is wrong";
  }
  return absl::StrCat("the series is new, and its range has ", series_max,
                      " series already (--range-series-max): find the label with too many values "
                      "by `rasputin metrics series`, or split the range");
}

// Brings the cells of one request to their ranges. The callbacks of its parts own it.
class Delivery : public std::enable_shared_from_this<Delivery> {
 public:
  // `response` is valid if the outcome is kOk.
  using Done = std::function<void(const ClockReading& now, const RangeAnswer& answer,
                                  const RecordResponse& response)>;

  Delivery(Items* items, TimeseriesCounters* counters, const Items::Collection& collection,
           ParsedRecord record, const std::optional<kv::RequestId>& id, Instant deadline)
      : items_(items),
        counters_(counters),
        collection_(collection.id()),
        id_(id),
        deadline_(deadline),
        early_(collection.options().durability() == type::v1::DURABILITY_ASYNC &&
               !record.wants_quorum && !record.replace),
        cells_(std::move(record.cells)),
        fates_(cells_.size(), kv::CellFate::kUnseen) {
    *command_.mutable_levels() = LevelsOf(collection);
    command_.set_replace(record.replace);
    command_.set_series_max(items->options().timeseries.range_series_max);
    for (const RecordedCell& cell : cells_) sorted_.push_back(&cell);
    std::stable_sort(
        sorted_.begin(), sorted_.end(),
        [](const RecordedCell* a, const RecordedCell* b) { return a->series() < b->series(); });
  }

  // There must be a cell.
  void Start(const ClockReading& now, Done done) {
    done_ = std::move(done);
    Divide(now, 0, sorted_.size());
  }

 private:
  std::string KeyAt(size_t index) const {
    return client::FullKey(collection_, sorted_[index]->series());
  }

  // Cells without a known range go together, and the dispatcher finds out whether that is right.
  void Divide(const ClockReading& now, size_t begin, size_t end) {
    const client::Router& router = items_->router();
    while (begin < end) {
      const range::RangeDescriptor* const range = router.Locate(KeyAt(begin));
      size_t next = range != nullptr && router.Locate(KeyAt(end - 1)) == range ? end : begin + 1;
      while (next < end && router.Locate(KeyAt(next)) == range) ++next;
      Send(now, begin, next);
      begin = next;
    }
  }

  void Send(const ClockReading& now, size_t begin, size_t end) {
    std::string body = command_.SerializeAsString();
    size_t bytes = body.size();
    for (size_t i = begin; i < end; ++i) bytes += 4 + sorted_[i]->ByteSizeLong();
    body.reserve(bytes);
    for (size_t i = begin; i < end; ++i) {
      kv::AppendBytesHeader(RecordCommand::kCellsFieldNumber, sorted_[i]->GetCachedSize(), &body);
      sorted_[i]->AppendToString(&body);
    }
    RangeCall call = ItemWrite(kv::Operation::kRecord, collection_, sorted_[begin]->series(),
                               absl::Cord(std::move(body)), id_, deadline_);
    call.last_key = KeyAt(end - 1);
    call.early = early_;
    ++open_;
    items_->Send(
        now, std::move(call),
        [self = shared_from_this(), begin, end](const ClockReading& then, RangeAnswer answer) {
          self->OnAnswer(then, begin, end, std::move(answer));
          if (--self->open_ == 0) self->Finish(then);
        });
  }

  void OnAnswer(const ClockReading& now, size_t begin, size_t end, RangeAnswer answer) {
    const range::Outcome outcome = answer.response.outcome;
    maybe_executed_ |= answer.maybe_executed || outcome == range::Outcome::kOk ||
                       outcome == range::Outcome::kOutcomeUnknown ||
                       outcome == range::Outcome::kSessionExpired;
    if (answer.must_split && now.boot < deadline_) {
      ++counters_->records_divided_again;
      return Divide(now, begin, end);
    }
    storage::v1::RecordResult result;
    if (outcome != range::Outcome::kOk ||
        !result.ParseFromString(std::string(answer.response.body))) {
      if (!failure_.has_value()) failure_ = std::move(answer);
      return;
    }
    response_.set_version(std::max(response_.version(), result.version()));
    response_.set_early(response_.early() || result.early());
    for (size_t i = begin; i < end; ++i)
      fates_[sorted_[i]->place()] = kv::FateAt(result.receipt(), sorted_[i]->place());
  }

  void Finish(const ClockReading& now) {
    if (failure_.has_value()) {
      range::Response& response = failure_->response;
      if (maybe_executed_ && response.outcome != range::Outcome::kSessionExpired) {
        response.outcome = range::Outcome::kOutcomeUnknown;
        response.message = absl::StrCat(
            "some cells may have been recorded: repeat the request with the same request_id; a "
            "range said: ",
            response.message);
      }
      return done_(now, *failure_, response_);
    }
    size_t refused = 0;
    for (const kv::CellFate fate :
         {kv::CellFate::kTooOld, kv::CellFate::kInFuture, kv::CellFate::kTooManySeries}) {
      timeseries::v1::Refusal refusal;
      for (size_t place = 0; place < fates_.size(); ++place) {
        if (fates_[place] == fate) refusal.add_cells(static_cast<uint32_t>(place));
      }
      if (refusal.cells().empty()) continue;
      refused += refusal.cells_size();
      refusal.set_reason(static_cast<timeseries::v1::RefusalReason>(fate));
      refusal.set_message(Explain(fate, command_.series_max()));
      *response_.add_refusals() = std::move(refusal);
    }
    counters_->cells_recorded += cells_.size() - refused;
    counters_->cells_refused += refused;
    done_(now, RangeAnswer(), response_);
  }

  Items* const items_;
  TimeseriesCounters* const counters_;
  const uint64_t collection_;
  const std::optional<kv::RequestId> id_;
  const Instant deadline_;
  const bool early_;
  const RecordedCells cells_;
  std::vector<kv::CellFate> fates_;          // They are in the order of `cells_`.
  std::vector<const RecordedCell*> sorted_;  // A part is an interval of these.
  RecordCommand command_;                    // It has what all parts share.
  Done done_;
  int open_ = 0;
  bool maybe_executed_ = false;
  std::optional<RangeAnswer> failure_;
  RecordResponse response_;
};

// Records the portions of one export in turn. They have the sequences 1, 2 and so on of a client
// whose id is the export's fingerprint, so a retry is a repeat for the session tables.
struct Exporting : std::enable_shared_from_this<Exporting> {
  void Continue(const ClockReading& now) {
    if (!items->calls().Contains(call)) return;
    if (reader.AtEnd()) return Finish();
    ParsedRecord record;
    const size_t rejected = reader.rejected();
    record.cells = reader.Next();
    counters->cells_refused += reader.rejected() - rejected;
    const auto self = shared_from_this();
    if (record.cells.empty()) {
      return items->dispatcher().After(now, Duration(1),
                                       [self](const ClockReading& then) { self->Continue(then); });
    }
    ++id.sequence;
    id.issued_at_ms = items->ClockVersion(now) >> 16;
    const auto delivery =
        std::make_shared<Delivery>(items, counters, collection, std::move(record), id, deadline);
    delivery->Start(now, [self](const ClockReading& then, const RangeAnswer& answer,
                                const RecordResponse& response) {
      if (answer.response.outcome != range::Outcome::kOk) return self->Fail(answer);
      for (const timeseries::v1::Refusal& refusal : response.refusals())
        self->reader.Reject(refusal.cells_size(), refusal.message());
      self->Continue(then);
    });
  }

  // Exporters drop their data after UNKNOWN and RESOURCE_EXHAUSTED, but retry after UNAVAILABLE.
  void Fail(const RangeAnswer& answer) const {
    const std::string cause = ToCallResult(answer, items->router()).message;
    items->calls().Finish(
        call, RefuseCall(
                  absl::StatusCode::kUnavailable, rasputin::v1::ERROR_REASON_OUTCOME_UNKNOWN,
                  absl::StrCat("send the same export again, and each point counts once: ", cause)));
  }

  // Some exporters ignore a partial success, so an export of which nothing counts is an error.
  void Finish() const {
    if (reader.rejected() > 0 && reader.rejected() == reader.points()) {
      return items->calls().Finish(call,
                                   RefuseInvalid(absl::InvalidArgumentError(reader.reasons())));
    }
    items->calls().Finish(call, {absl::StatusCode::kOk, {}, reader.Response(), {}});
  }

  Items* items = nullptr;
  TimeseriesCounters* counters = nullptr;
  CallId call = 0;
  Instant deadline;
  Items::Collection collection;
  kv::RequestId id;
  OtlpReader reader;
};

}  // namespace

void RecordCalls::Record(const ClockReading& now, CallId id, absl::Cord request, Instant deadline) {
  absl::StatusOr<ParsedRecord> parsed = ParseRecord(std::move(request));
  if (!parsed.ok()) return items_->calls().Finish(id, RefuseInvalid(parsed.status()));
  const auto record = std::make_shared<ParsedRecord>(*std::move(parsed));
  std::optional<kv::RequestId> request_id;
  if (record->request_id.has_value()) {
    const absl::StatusOr<kv::RequestId> taken = items_->TakeRequestId(id, *record->request_id);
    if (!taken.ok()) return items_->calls().Finish(id, RefuseInvalid(taken.status()));
    request_id = *taken;
  }
  const bool adds = std::any_of(record->cells.begin(), record->cells.end(),
                                [](const RecordedCell& cell) { return !cell.histogram().empty(); });
  const auto deliver = [this, id, record, request_id, deadline](
                           const ClockReading& then, const Items::Collection& collection) {
    const absl::Status fits = CheckReplacements(*record, kv::CellLevels(LevelsOf(collection)));
    if (!fits.ok()) return items_->calls().Finish(id, RefuseInvalid(fits));
    const auto delivery = std::make_shared<Delivery>(items_, counters_, collection,
                                                     std::move(*record), request_id, deadline);
    delivery->Start(then, [this, id](const ClockReading&, const RangeAnswer& answer,
                                     const RecordResponse& response) {
      if (answer.response.outcome != range::Outcome::kOk) return items_->Finish(id, answer);
      items_->calls().Finish(id, OkResult(response));
    });
  };
  items_->Resolve(now, id, std::string(record->collection), kType,
                  adds ? AddsData::kYes : AddsData::kNo, deadline, deliver);
}

void RecordCalls::Export(const ClockReading& now, CallId id, const absl::Cord& request,
                         Instant deadline) {
  const std::string name = OtlpCollection(request);
  if (!std::all_of(name.begin(), name.end(), [](char c) {
        return absl::ascii_isalnum(c) || c == '-' || c == '_' || c == '.';
      })) {
    return items_->calls().Finish(id, RefuseInvalid(absl::InvalidArgumentError(
                                          "the header rasputin-collection must hold just "
                                          "the name of a collection, without quotes")));
  }
  const auto begin = [this, id, request, deadline](const ClockReading& then,
                                                   const Items::Collection& collection) {
    const auto exporting = std::make_shared<Exporting>();
    const absl::Status opened = exporting->reader.Open(OtlpMessage(request));
    if (!opened.ok()) return items_->calls().Finish(id, RefuseInvalid(opened));
    exporting->items = items_;
    exporting->counters = counters_;
    exporting->call = id;
    exporting->deadline = deadline;
    exporting->collection = collection;
    // The first range of a collection may have inherited the sessions of another collection.
    exporting->id.client_id = (exporting->reader.Fingerprint() ^ collection.id() << 1) | 1;
    items_->calls().MaskClientId(id, &exporting->id);
    exporting->Continue(then);
  };
  items_->Resolve(now, id, name, kType, AddsData::kYes, deadline, begin);
}

}  // namespace rasputin::server
