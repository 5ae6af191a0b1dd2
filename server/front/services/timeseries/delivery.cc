// See delivery.h.

#include "server/front/services/timeseries/delivery.h"

#include <glog/logging.h>

#include <algorithm>
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "api/route/full_key.h"
#include "kv/format/wire.h"
#include "kv/timeseries/receipt.h"
#include "range/types/formats.h"

namespace rasputin::server {
namespace {

using storage::v1::RecordCommand;
using storage::v1::RecordedCell;
using timeseries::v1::RecordResponse;

// A few bytes of packed samples can make a thousand rows.
constexpr uint64_t kSliceRowsMax = 50'000;
// This many samples in one row cost as much as another row.
constexpr uint64_t kSamplesLikeARow = 8;

std::string ExplainFate(kv::CellFate fate, const RecordCommand& command) {
  if (fate == kv::CellFate::kTooOld) {
    return "the time is older than what the collection keeps: check its unit, or keep the last "
           "level for longer";
  }
  if (fate == kv::CellFate::kInFuture) {
    return "the time is more than 10 minutes ahead of the cluster: check its unit, and set the "
           "sender's clock, or that of the nodes if it is wrong";
  }
  if (fate == kv::CellFate::kFallen) {
    return "a running total would fall although its start time is the same, so the point is left "
           "out: if forked workers share the stream, set up the SDK after the fork with a "
           "service.instance.id for each; if the sender's clock was set back, keep it steady; if "
           "the source has restarted, give it a new start time";
  }
  if (fate == kv::CellFate::kLeftOut && command.keeps_recorded()) {
    return "a sender has written to the stored cell or may have counted its totals again, so both "
           "cannot be kept: record the values that it lacks without `replace`";
  }
  if (fate == kv::CellFate::kLeftOut) {
    return "this total does not fit the stored ones of its series, or came late and the later ones "
           "are deleted, or the series has too many totals or native histograms in one interval of "
           "the first level: unless you have deleted the series, check the sender's clock, give "
           "each sender its own service.instance.id, and use fewer buckets";
  }
  return absl::StrCat("the series is new, and its metric has ", command.series_max(),
                      " live series already (--metric-series-max): `rasputin doctor` names the "
                      "label with too many values; drop it at the sender, and remove its series "
                      "with `rasputin metrics delete`");
}

// Gives the cell the form that ranges read in a command without `by_identity`.
void DescribeForOlderRanges(RecordedCell* cell) {
  if (cell->lineage() == 0) return;
  storage::v1::RunningTotal more;
  more.set_lineage(cell->lineage());
  CHECK(more.AppendToString(cell->mutable_total()));
  if (cell->former_stream() != 0) cell->set_stream(cell->former_stream());
  cell->clear_lineage();
  cell->clear_former_stream();
}

}  // namespace

class CellSender::Delivery {
 public:
  Delivery(const CellSender* sender, const Items::Collection& collection, Shipment shipment,
           Instant deadline)
      : sender_(sender),
        collection_(collection.id()),
        id_(shipment.id),
        is_idempotent_(shipment.is_idempotent),
        deadline_(deadline),
        early_(collection.options().durability() == type::v1::DURABILITY_ASYNC &&
               !shipment.wants_quorum && !shipment.replace),
        cells_(std::move(shipment.cells)),
        added_(std::move(shipment.added)),
        fates_(cells_.size(), kv::CellFate::kUnseen) {
    *command_.mutable_levels() = LevelsOf(collection);
    command_.set_replace(shipment.replace);
    command_.set_series_max(shipment.is_restored ? UINT64_MAX
                                                 : sender_->options_->timeseries.metric_series_max);
    // Ranges apply a command without these in the ways that stored logs still need.
    command_.set_new_format(true);
    command_.set_packs(true);
    command_.set_keeps_points(true);
    command_.set_by_identity(sender_->version_->in_force() >= range::kDeclaredStreamsVersion);
    command_.set_keeps_samples(shipment.keeps_samples);
    command_.set_keeps_recorded(shipment.keeps_recorded);
    command_.set_serves_deletion(shipment.serves_deletion);
    command_.set_fingerprint(shipment.fingerprint);
    if (shipment.handover.has_value()) *command_.mutable_handover() = *shipment.handover;
    command_.mutable_drained()->Add(shipment.drained.begin(), shipment.drained.end());
    sorted_.reserve(cells_.size());
    for (RecordedCell& cell : cells_) {
      cell.set_place(static_cast<uint32_t>(sorted_.size()));
      sorted_.push_back(&cell);
      if (!command_.by_identity()) DescribeForOlderRanges(&cell);
    }
    // In the order of time, the points of streams let a range decode each cell only once.
    std::stable_sort(sorted_.begin(), sorted_.end(), [](const auto* a, const auto* b) {
      if (const int order = a->series().compare(b->series()); order != 0) return order < 0;
      return (a->stream() == 0 ? 0 : a->time_ms()) < (b->stream() == 0 ? 0 : b->time_ms());
    });
  }

  Task<Delivered> Run() {
    for (size_t begin = 0; begin < sorted_.size() && !failure_.has_value();) {
      const size_t end = EndOfSlice(begin);
      Divide(std::exchange(begin, end), end);
      co_await parts_.Join();
    }
    Delivered delivered{Conclude(), {}, baselines_};
    delivered.cells = std::move(cells_);
    co_return std::move(delivered);
  }

 private:
  std::string KeyAt(size_t index) const {
    return api::FullKey(collection_, sorted_[index]->series());
  }

  size_t EndOfSlice(size_t begin) const {
    if (added_.empty()) return sorted_.size();
    const kv::CellLevels levels(command_.levels());
    size_t end = begin;
    for (uint64_t rows = 0; end < sorted_.size() && rows < kSliceRowsMax; ++end) {
      const AddedSamples& added = added_[sorted_[end]->place()];
      const uint64_t intervals = added.span_ms / levels.IntervalMs(levels.last()) + 2;
      rows += std::max(std::min(added.count, intervals), added.count / kSamplesLikeARow);
    }
    return end;
  }

  // Cells without a known range go together, and the dispatcher finds out whether that is right.
  void Divide(size_t begin, size_t end) {
    while (begin < end) {
      const range::RangeDescriptor* const range = sender_->router_->Locate(KeyAt(begin));
      const auto is_there = [&](const RecordedCell* cell) {
        return sender_->router_->Locate(api::FullKey(collection_, cell->series())) == range;
      };
      const RecordedCell* const* const cells = sorted_.data();
      const size_t next =
          (range == nullptr ? std::find_if_not(cells + begin + 1, cells + end, is_there)
                            : std::partition_point(cells + begin + 1, cells + end, is_there)) -
          cells;
      parts_.Spawn(Send(begin, next));
      begin = next;
    }
  }

  RangeCall CallFor(size_t begin, size_t end) const {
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
    return call;
  }

  Task<> Send(size_t begin, size_t end) {
    const auto result =
        co_await sender_->dispatcher_->Ask<storage::v1::RecordResult>(CallFor(begin, end));
    maybe_executed_ |= result.maybe_executed || result.ok() ||
                       result.outcome() == range::Outcome::kOutcomeUnknown ||
                       result.outcome() == range::Outcome::kSessionExpired;
    if (result.must_split && sender_->scheduler_->now().boot < deadline_) {
      ++sender_->counters_->timeseries.records_divided_again;
      Divide(begin, end);
    } else if (result.ok()) {
      response_.set_version(std::max(response_.version(), result->version()));
      response_.set_early(response_.early() || result->early());
      for (size_t i = begin; i < end; ++i)
        fates_[sorted_[i]->place()] = kv::FateAt(result->receipt(), sorted_[i]->place());
      for (const uint32_t place : result->baselines()) {
        if (place < fates_.size()) baselines_[place] = true;
      }
    } else if (!failure_.has_value()) {
      failure_ = result;
    }
  }

  AnswerOr<RecordResponse> Conclude() {
    if (failure_.has_value()) {
      range::Response& response = failure_->response;
      if (maybe_executed_ && response.outcome != range::Outcome::kSessionExpired) {
        response.outcome = range::Outcome::kOutcomeUnknown;
        response.message = absl::StrCat(
            "some cells may have been recorded: repeat the request with the same request_id; a "
            "range said: ",
            response.message);
      }
      return *failure_;
    }
    size_t refused = 0;
    for (const kv::CellFate fate :
         {kv::CellFate::kTooOld, kv::CellFate::kInFuture, kv::CellFate::kTooManySeries,
          kv::CellFate::kLeftOut, kv::CellFate::kFallen}) {
      timeseries::v1::Refusal refusal;
      for (size_t place = 0; place < fates_.size(); ++place) {
        if (fates_[place] == fate) refusal.add_cells(static_cast<uint32_t>(place));
      }
      if (refusal.cells().empty()) continue;
      refused += refusal.cells_size();
      if (fate < kv::CellFate::kLeftOut)
        refusal.set_reason(static_cast<timeseries::v1::RefusalReason>(fate));
      refusal.set_message(ExplainFate(fate, command_));
      *response_.add_refusals() = std::move(refusal);
    }
    if (!command_.has_handover())
      sender_->counters_->timeseries.cells_recorded += cells_.size() - refused;
    sender_->counters_->timeseries.cells_refused += refused;
    return std::move(response_);
  }

  const CellSender* const sender_;
  const uint64_t collection_;
  const std::optional<kv::RequestId> id_;
  const bool is_idempotent_;
  const Instant deadline_;
  const bool early_;
  RecordedCells cells_;
  const std::vector<AddedSamples> added_;
  std::vector<kv::CellFate> fates_;          // They are in the order of `cells_`.
  std::vector<const RecordedCell*> sorted_;  // A part is an interval of these.
  RecordCommand command_;                    // It has what all parts share.
  std::bitset<api::kRecordCellsMax> baselines_;
  bool maybe_executed_ = false;
  std::optional<RangeAnswer> failure_;
  RecordResponse response_;
  TaskGroup parts_{sender_->scheduler_};
};

Task<Delivered> CellSender::Deliver(Items::Collection collection, Shipment shipment,
                                    Instant deadline) const {
  Delivery delivery(this, collection, std::move(shipment), deadline);
  co_return co_await delivery.Run();
}

}  // namespace rasputin::server
