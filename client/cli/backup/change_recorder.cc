// See change_recorder.h.

#include "client/cli/backup/change_recorder.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

namespace rasputin::client::backup {
namespace {

// A kill loses no more work than this, except within one object.
constexpr auto kPieceTimeMax = std::chrono::seconds(10);

bool IsReadByName(const type::v1::Collection& collection) {
  return collection.type() == type::v1::COLLECTION_TYPE_OBJECT ||
         collection.type() == type::v1::COLLECTION_TYPE_ETCD;
}

}  // namespace

ChangeRecorder::ChangeRecorder(Source* source, const SavedCollection& saved,
                               const Cancellation* ended)
    : source_(source),
      number_(saved.number()),
      collection_(saved.collection()),
      ended_(ended),
      journal_(source->backups(), collection_),
      holes_(saved),
      saved_to_(saved.complete_to()) {
  if (const auto make = CopierOf(collection_.type())) {
    copier_ = make(source->cluster(), collection_.name());
    copier_->Continue(saved.revision());
  }
  Unsubscribe();
}

void ChangeRecorder::Unsubscribe() {
  stream_.reset();
  received_ = Changes();
  received_.set_complete_to(saved_to_);
  next_ = 0;
}

void ChangeRecorder::SkipTo(uint64_t version) {
  saved_to_ = version;
  Unsubscribe();
}

absl::StatusOr<Saved> ChangeRecorder::Save(uint64_t to, std::optional<Changes> polled,
                                           bool journal_changed, PieceWriter* writer) {
  CHECK_GT(to, saved_to_);
  // Only a poll names the collection by its id.
  const bool asks_by_name = !polled.has_value() || IsReadByName(collection_);
  if (polled.has_value()) {
    Unsubscribe();
    received_ = *std::move(polled);
    received_.set_complete_to(to);
  }
  const auto should_stop = [this] { return ended_->cancelled(); };
  const absl::Status status = source_->Persist(should_stop, writer, [&](const AddRecord& write) {
    const AddRecord add = [&](const Record& record) {
      holes_.Add(record);
      return write(record);
    };
    absl::Status saved = SaveChanges(&to, add);
    if (saved.ok() && journal_changed) saved = journal_.Save(saved_to_, to, add);
    return saved.ok() && copier_ != nullptr ? copier_->SaveBetween(saved_to_, to, add) : saved;
  });
  if (!status.ok()) return status;
  if (asks_by_name) {
    // [T-105] After a swap, the other collection may have answered for versions before it. Neither
    // a drop nor a lost permission spoils what has arrived.
    absl::Status same = source_->CheckSame(collection_, should_stop);
    if (!same.ok() && !absl::IsNotFound(same) && !absl::IsPermissionDenied(same)) return same;
  }
  absl::StatusOr<Piece> piece = writer->Finish(number_, std::exchange(saved_to_, to), to);
  if (!piece.ok()) return piece.status();
  if (!is_subscribed()) Unsubscribe();
  if (copier_ == nullptr) return Saved{*std::move(piece)};
  if (const std::string note = copier_->TakeNote(); !note.empty()) source_->options().on_note(note);
  return Saved{*std::move(piece), copier_->revision(), /*was_closed=*/false, holes_.List()};
}

absl::Status ChangeRecorder::SaveChanges(uint64_t* to, const AddRecord& add) {
  const auto until = std::chrono::steady_clock::now() + kPieceTimeMax;
  while (true) {
    for (; next_ < received_.changes_size(); ++next_) {
      Record& change = *received_.mutable_changes(next_);
      if (change.version() > *to) return absl::OkStatus();
      // A restore goes by the saved expiry of the key, if the backup has that key at all.
      if (change.expired()) continue;
      change.clear_transaction();
      absl::Status status = copier_ == nullptr ? add(change) : copier_->SaveChange(change, add);
      if (!status.ok()) return status;
      if (std::chrono::steady_clock::now() > until) *to = change.version();
    }
    if (received_.complete_to() >= *to) return absl::OkStatus();
    if (absl::Status status = Receive(); !status.ok()) return status;
  }
}

absl::StatusOr<bool> ChangeRecorder::Subscribe(Changes* first) {
  change::v1::SubscribeRequest request;
  request.set_collection(collection_.name());
  request.set_after(received_.complete_to());
  request.set_late_samples(collection_.type() == type::v1::COLLECTION_TYPE_TIMESERIES);
  request.set_baselines(collection_.type() == type::v1::COLLECTION_TYPE_LOG);
  stream_ = source_->cluster()->client.OpenSubscription(request, {.cancellation = ended_});
  return stream_->Next(first);
}

absl::Status ChangeRecorder::Receive() {
  const bool is_new = !is_subscribed();
  Changes more;
  const absl::StatusOr<bool> found = is_new ? Subscribe(&more) : stream_->Next(&more);
  if (!found.value_or(false)) {
    stream_.reset();
    // A stream that was not read for long has lost its own protected timestamp, but the follower
    // has another.
    return is_new && !found.ok() ? found.status()
                                 : absl::UnavailableError(found.status().message());
  }
  // The stream is ordered and its versions come whole, so it is complete up to its last change.
  const uint64_t last = more.changes().empty() ? 0 : more.changes().rbegin()->version();
  more.set_complete_to(std::max({more.complete_to(), last, received_.complete_to()}));
  received_ = std::move(more);
  next_ = 0;
  return absl::OkStatus();
}

}  // namespace rasputin::client::backup
