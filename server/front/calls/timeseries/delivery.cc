// See delivery.h.

#include "server/front/calls/timeseries/delivery.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "client/route/full_key.h"
#include "kv/format/wire.h"
#include "kv/timeseries/receipt.h"
#include "server/front/calls/timeseries/series_requests.h"

namespace rasputin::server {
namespace {

using storage::v1::RecordCommand;
using storage::v1::RecordedCell;
using timeseries::v1::RecordResponse;

std::string ExplainFate(kv::CellFate fate, const RecordCommand& command) {
  if (fate == kv::CellFate::kTooOld) {
    return "the time is older than what the collection keeps: check its unit, or keep the last "
           "level for longer";
  }
  if (fate == kv::CellFate::kInFuture) {
    return "the time is more than 10 minutes ahead of the cluster: check its unit, and set the "
           "sender's clock, or that of the nodes if it is wrong";
  }
  return absl::StrCat("the series is new, and its ", command.new_format() ? "metric" : "range",
                      " has ", command.series_max(),
                      " live series already (--metric-series-max): `rasputin doctor` names the "
                      "label with too many values; drop it at the sender, and remove its series "
                      "with `rasputin metrics delete`");
}

// The callbacks of its parts own it.
class Delivery : public std::enable_shared_from_this<Delivery> {
 public:
  Delivery(Items* items, TimeseriesCounters* counters, const Items::Collection& collection,
           Shipment shipment, Instant deadline)
      : items_(items),
        counters_(counters),
        collection_(collection.id()),
        id_(shipment.id),
        is_idempotent_(shipment.is_idempotent),
        deadline_(deadline),
        early_(collection.options().durability() == type::v1::DURABILITY_ASYNC &&
               !shipment.wants_quorum && !shipment.replace),
        cells_(std::move(shipment.cells)),
        fates_(cells_.size(), kv::CellFate::kUnseen) {
    *command_.mutable_levels() = LevelsOf(collection);
    command_.set_replace(shipment.replace);
    command_.set_series_max(items->options().timeseries.metric_series_max);
    command_.set_new_format(shipment.new_format);
    sorted_.reserve(cells_.size());
    for (RecordedCell& cell : cells_) {
      cell.set_place(static_cast<uint32_t>(sorted_.size()));
      sorted_.push_back(&cell);
    }
    std::stable_sort(
        sorted_.begin(), sorted_.end(),
        [](const RecordedCell* a, const RecordedCell* b) { return a->series() < b->series(); });
  }

  void Start(const ClockReading& now, DeliveryDone done) {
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
      const auto is_there = [&](const RecordedCell* cell) {
        return router.Locate(client::FullKey(collection_, cell->series())) == range;
      };
      const RecordedCell* const* const cells = sorted_.data();
      const size_t next =
          (range == nullptr ? std::find_if_not(cells + begin + 1, cells + end, is_there)
                            : std::partition_point(cells + begin + 1, cells + end, is_there)) -
          cells;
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
      const size_t offset = body.size();
      body.resize(offset + sorted_[i]->GetCachedSize());
      (void)sorted_[i]->SerializeWithCachedSizesToArray(reinterpret_cast<uint8_t*>(&body[offset]));
    }
    RangeCall call = ItemWrite(kv::Operation::kRecord, collection_, sorted_[begin]->series(),
                               absl::Cord(std::move(body)), id_, deadline_);
    call.last_key = KeyAt(end - 1);
    call.early = early_;
    call.repeatable |= is_idempotent_;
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
      return done_(now, {*failure_, response_, cells_});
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
      refusal.set_message(ExplainFate(fate, command_));
      *response_.add_refusals() = std::move(refusal);
    }
    counters_->cells_recorded += cells_.size() - refused;
    counters_->cells_refused += refused;
    done_(now, {RangeAnswer(), response_, cells_});
  }

  Items* const items_;
  TimeseriesCounters* const counters_;
  const uint64_t collection_;
  const std::optional<kv::RequestId> id_;
  const bool is_idempotent_;
  const Instant deadline_;
  const bool early_;
  RecordedCells cells_;
  std::vector<kv::CellFate> fates_;          // They are in the order of `cells_`.
  std::vector<const RecordedCell*> sorted_;  // A part is an interval of these.
  RecordCommand command_;                    // It has what all parts share.
  DeliveryDone done_;
  int open_ = 0;
  bool maybe_executed_ = false;
  std::optional<RangeAnswer> failure_;
  RecordResponse response_;
};

}  // namespace

void DeliverCells(const ClockReading& now, Items* items, TimeseriesCounters* counters,
                  const Items::Collection& collection, Shipment shipment, Instant deadline,
                  DeliveryDone done) {
  std::make_shared<Delivery>(items, counters, collection, std::move(shipment), deadline)
      ->Start(now, std::move(done));
}

}  // namespace rasputin::server
