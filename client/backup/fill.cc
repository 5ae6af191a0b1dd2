// See fill.h.

#include "client/backup/fill.h"

#include <algorithm>
#include <chrono>
#include <fstream>
#include <functional>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <sstream>
#include <thread>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "absl/hash/hash.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "client/admin.h"
#include "client/archive/pruning.h"
#include "client/backup/item_copier.h"
#include "client/backup/legacy_samples.h"
#include "client/backup/live_writes.h"
#include "client/backup/lost_rows.h"
#include "client/backup/record_lanes.h"
#include "client/backup/recounted_streams.h"
#include "client/backup/restore_point.h"
#include "client/backup/retention_forecast.h"
#include "client/backup/sample_journal.h"
#include "client/client.h"
#include "client/route/full_key.h"
#include "client/storage/file_error.h"
#include "client/versions.h"
#include "google/protobuf/util/json_util.h"

namespace rasputin::client::backup {
namespace {

absl::StatusOr<LossReport> ReadLossReport(const std::string& path) {
  std::ifstream file(path);
  if (!file) return storage::FileError("read", path);
  std::stringstream text;
  text << file.rdbuf();
  google::protobuf::util::JsonParseOptions options;
  options.ignore_unknown_fields = true;
  LossReport loss;
  const bool parsed = google::protobuf::util::JsonStringToMessage(text.str(), &loss, options).ok();
  if (parsed && !loss.ranges().empty()) return loss;
  return absl::FailedPreconditionError(
      absl::StrCat(absl::CEscape(path),
                   " lists no lost ranges; name the LOST.json that `rasputind recover` wrote"));
}

// A full list of backups evicts the entries that have no time at which they are overdue.
constexpr uint64_t kCenturyMs = uint64_t{100} * 365 * 86'400'000;

// Nodes may roll cells up by former options for two seconds.
constexpr auto kOptionsKept = std::chrono::milliseconds(2500);

constexpr char kLostAt[] = " the ranges that were lost at ";
// This word is no number, so it is not taken for the time of a level.
constexpr char kPointWord[] = " at-";
// [C-57] The fill began below cluster version 15, so its cells look like those of senders.
constexpr char kReplacingWord[] = " replacing";

size_t HashOfRow(absl::string_view key, absl::string_view value) {
  return absl::HashOf(key, value);
}

bool RollsUp(const type::v1::CollectionOptions& options) {
  return std::any_of(options.levels().begin(), options.levels().end(),
                     [](const type::v1::Level& level) { return level.keep_ms() != 0; });
}

// Fills the lost ranges of one collection.
class CollectionFill {
 public:
  CollectionFill(Cluster* cluster, const BackupReader* reader, const RestoreOptions& options,
                 const SavedCollection& saved, const std::vector<LostRange>& ranges,
                 Restored* result)
      : cluster_(cluster),
        reader_(reader),
        replay_{&reader->BaseFor(result->mark), result->mark, {&saved}},
        options_(options),
        saved_(saved),
        name_(saved.collection().name()),
        ranges_(ranges),
        lost_(ranges.front()),
        result_(result),
        rows_(cluster->client.options(), saved.collection(), ranges),
        client_(cluster->client),
        admin_(cluster->admin) {}

  // Reads the files. Returns false if the collection was dropped after the loss.
  absl::StatusOr<bool> Check() {
    const auto found = admin_.GetCollection(name_);
    if (!found.ok() && !absl::IsNotFound(found.status())) return found.status();
    if (!found.ok() || found->collection().id() != saved_.collection().id()) return false;
    present_ = found->collection().options();
    if (saved_.collection().type() == type::v1::COLLECTION_TYPE_KV) {
      if (absl::Status recalled = RecallFillOfKeys(); !recalled.ok()) return recalled;
    }
    RetentionForecast forecast(saved_.collection().type(), FinalOptions(), result_->mark,
                               options_.now_ms);
    const uint64_t rows_at = VersionOfRows(saved_, *replay_.base);
    LegacySamples shown(reader_->manifest(), saved_, *replay_.base, result_->mark);
    const bool has_series = saved_.collection().type() == type::v1::COLLECTION_TYPE_TIMESERIES;
    if (has_series) RecallFillOfSeries();
    if (!refusal_.ok()) return true;
    if (has_series) ChooseWaitingSamples();
    absl::Status status = Read([&](Record* record) {
      options_.on_checked(++records_, 0);
      rows_.Survey(*record, /*is_change=*/record->version() > rows_at);
      if (has_series && IsJournalRecord(*record)) {
        forecast.Add(*record);
        shown.Add(*record);
        return absl::OkStatus();
      }
      if (!rows_.MayBeLost(*record)) return absl::OkStatus();
      if (!live_rows_.empty() && !record->deleted() &&
          live_rows_.contains(HashOfRow(record->key(), record->value())))
        RefuseAsRepeat("have values of this backup");
      forecast.Add(*record);
      shown.Add(*record);
      if (has_series) recounted_.Survey(*record);
      return absl::OkStatus();
    });
    if (status.ok() && shown.must_compare()) {
      status = Read([&shown](const Record* record) {
        shown.Compare(*record);
        return absl::OkStatus();
      });
    }
    live_rows_ = {};
    if (status.ok() && has_series) status = RefuseBesideCountedTotals();
    if (!status.ok()) return status;
    if (const std::string aged = forecast.Describe(lacks_samples_); !aged.empty())
      options_.on_aged(name_, aged);
    if (shown.may_lack_batches()) rows_.TakeEarlierStates();
    if (!WasFilled())
      shown.Report(result_, [this](absl::string_view series) { return rows_.LacksSeries(series); });
    return true;
  }

  // Doing it again would bring deleted keys and objects back, and set groups and cells back.
  bool WasFilled() const { return absl::StartsWith(present_.restore_note(), Note("restored")); }

  // Takes the place of Run then. It counts as done only if the earlier fill has done the same.
  void Skip() {
    if (present_.restore_note() == FinalOptions().restore_note()) {
      result_->left_out.push_back(
          absl::StrCat("the lost ranges of ", name_, " were filled before, and stay as they are"));
      result_->collections.push_back(name_);
      return;
    }
    result_->left_out.push_back(
        absl::StrCat("nothing is restored into ", name_, ", because an earlier command ",
                     absl::CEscape(present_.restore_note()),
                     "; to get what is missing, restore a copy with --collection and --into"));
    result_->incomplete = true;
  }

  // Returns whether the collection must be left out, and says why.
  bool Refuse() {
    if (refusal_.ok()) return false;
    result_->left_out.emplace_back(refusal_.message());
    result_->incomplete = true;
    return true;
  }

  absl::Status Run() {
    const auto make = CopierOf(saved_.collection().type());
    if (make == nullptr) return FillKeys();
    const std::unique_ptr<ItemCopier> copier = make(cluster_, name_);
    copier->SpareLiveWrites();
    if (!is_replacing_) copier->KeepRecorded();
    absl::Status status = SetOptions(/*is_final=*/false);
    if (status.ok()) {
      if (!present_.levels().empty()) std::this_thread::sleep_for(kOptionsKept);
      status = FindRecountedStreams();
    }
    if (status.ok())
      status = Load([&](const NextRecord& next) { return copier->Load(next); }, copier.get());
    if (status.ok()) status = copier->LoadRest(lacks_samples_);
    left_out_ = rows_.left_out();
    left_out_.insert({copier->TakeNote(), recounted_.Note(name_)});
    left_out_.erase("");
    if (status.ok()) status = SetOptions(/*is_final=*/true);
    result_->left_out.insert(result_->left_out.end(), left_out_.begin(), left_out_.end());
    result_->incomplete |= !left_out_.empty();
    return status;
  }

 private:
  // [C-56] A lost journal may have had the waiting samples of surviving series too. But the runs of
  // an old backup had long ended, and would only bring deleted series back.
  void ChooseWaitingSamples() {
    // The recovery may come long after the loss, which a continuous backup has seen.
    // A single backup of an earlier format does not say which samples waited.
    const bool is_recent = reader_->manifest().last_mark() > reader_->manifest().first_mark() ||
                           (!reader_->has_earlier_format() &&
                            result_->mark + VersionAtMs(kRunsEndedMs) > lost_.version());
    lacks_samples_ = [this, is_recent](absl::string_view series) {
      return rows_.LacksSeries(series) || (is_recent && rows_.LacksJournal());
    };
    if (!rows_.LacksJournal() || WasFilled()) return;
    options_.on_note(absl::StrCat(
        "the journal of ", name_, " is lost, ",
        is_recent ? "so surviving series get samples too; repeat any deletion of series since the "
                    "restore point"
                  : "but surviving series get no samples; if the loss came within hours of this "
                    "backup, restore a copy with --collection and --into"));
  }

  absl::Status ScanLiveStreams() {
    return recounted_.Scan(&cluster_->timeseries, name_,
                           [this](absl::string_view series) { return rows_.LacksSeries(series); });
  }

  // Senders may have resumed before the upgrade was finished. After its first attempt, a fill would
  // find its own cells.
  absl::Status RefuseBesideCountedTotals() {
    if (options_.senders_are_stopped || !reader_->manifest().history().empty() || WasFilled() ||
        absl::StartsWith(present_.restore_note(), Note("restoring")))
      return absl::OkStatus();
    absl::Status status = ScanLiveStreams();
    if (!recounted_.has_counted_totals()) return status;
    refusal_ = absl::FailedPreconditionError(absl::StrCat(
        "nothing is restored into ", name_, ", because senders of OTLP have resumed before the ",
        "upgrade was finished, so totals that they have repeated could count twice; accept that ",
        "with --senders-stopped, or restore a copy with --collection and --into"));
    return status;
  }

  absl::Status FindRecountedStreams() {
    absl::Status status = ScanLiveStreams();
    if (!status.ok() || recounted_.empty()) return status;
    return Read([this](const Record* record) {
      recounted_.Compare(*record);
      return absl::OkStatus();
    });
  }

  // Where the note cannot stand in the options, it stands in the list of backups behind this text.
  std::string ListedPrefix() const { return name_ + ": "; }

  // If the backup is from before the upgrade, an older program may have filled without a note. What
  // it wrote is still there, or was replaced or deleted.
  absl::Status RecallFillOfKeys() {
    const auto listed = cluster_->backups.List();
    if (!listed.ok()) return listed.status();
    for (const service::Backup& one : *listed) {
      is_listed_as_begun_ |= one.name() == ListedPrefix() + Note("restoring");
      if (absl::StartsWith(one.name(), ListedPrefix() + Note("restored")))
        present_.set_restore_note(one.name().substr(ListedPrefix().size()));
    }
    const bool is_begun =
        is_listed_as_begun_ || absl::StartsWith(present_.restore_note(), Note("restoring"));
    const bool may_be_unnoted = reader_->manifest().history().empty() && !is_begun;
    if (options_.senders_are_stopped || !may_be_unnoted || WasFilled()) return absl::OkStatus();
    const absl::StatusOr<bool> is_whole = IsWholeSinceLoss();
    if (!is_whole.ok()) return is_whole.status();
    if (*is_whole) return ReadLiveRows();
    RefuseAsRepeat("cannot rule out that keys were deleted since the recovery");
    return absl::OkStatus();
  }

  absl::StatusOr<bool> IsWholeSinceLoss() {
    for (const LostRange& lost : ranges_) {
      const std::string& end = lost.range().end_key();
      for (std::string key = lost.range().start_key();;) {
        admin::v1::LookupRangeRequest request;
        request.set_collection(name_);
        request.set_key(std::string(UserKeyOf(key)));
        const auto found = admin_.LookupRange(request);
        if (!found.ok()) return found.status();
        const auto state = admin_.DescribeRange(found->route().range().range_id());
        if (!state.ok()) return state.status();
        const auto& range = state->range();
        // A merged range may have the later start of its two histories.
        const bool is_part = range.start_key() == key &&
                             (end.empty() || (!range.end_key().empty() && range.end_key() <= end));
        if (!is_part || !state->serving() || !state->is_whole_since_loss()) return false;
        key = range.end_key();
        if (key.size() <= kKeyPrefixBytes || (!end.empty() && key >= end)) break;
      }
    }
    return true;
  }

  // A fill skips the cells that are gone at its restore point, so it would leave those that another
  // fill has written. One that has not noted its restore point is older, and has written all.
  void RecallFillOfSeries() {
    const std::string& note = present_.restore_note();
    const bool is_begun = absl::StartsWith(note, Note("restoring"));
    if (is_begun && RollsUp(present_)) {
      refusal_ = absl::FailedPreconditionError(absl::StrCat(
          "nothing is restored into ", name_, ", because its levels have got times during the ",
          "fill, so values could count twice; give it up with `rasputin collection open`, and ",
          "restore a copy with --collection and --into"));
      return;
    }
    is_replacing_ = is_begun && absl::StrContains(note, kReplacingWord);
    point_ = absl::StrCat(is_replacing_ ? kReplacingWord : "", kPointWord, result_->mark);
    if (is_begun && !absl::EndsWith(note, point_)) {
      if (const size_t at = note.find(kPointWord); at != std::string::npos) {
        refusal_ = absl::FailedPreconditionError(absl::StrCat(
            "nothing is restored into ", name_, ", because a fill from another restore point is ",
            "unfinished; finish it with its backup and --at ",
            absl::CEscape(note.substr(at + sizeof(kPointWord) - 1)),
            ", or give it up for good with `rasputin collection open`"));
        return;
      }
      point_.clear();
      is_replacing_ = true;
      rows_.TakeAllCells();
    }
    if (!is_replacing_ || options_.senders_are_stopped) return;
    refusal_ = absl::FailedPreconditionError(absl::StrCat(
        "nothing is restored into ", name_, ", because an older fill is unfinished, which can ",
        "replace or delete what senders have recorded since the loss, and count values twice; ",
        "stop the senders, and give its backup, its restore point and --senders-stopped"));
  }

  absl::Status ReadLiveRows() {
    for (const LostRange& lost : ranges_) {
      kv::v1::ScanRequest scan;
      scan.set_collection(name_);
      scan.set_each_page(true);  // Each row is judged alone.
      scan.set_start(std::string(UserKeyOf(lost.range().start_key())));
      if (lost.range().end_key().size() > kKeyPrefixBytes)
        scan.set_end(std::string(UserKeyOf(lost.range().end_key())));
      absl::Status status = client_.Scan(scan, [this](const kv::v1::KeyValue& row) {
        live_rows_.insert(HashOfRow(row.key(), row.value()));
        return true;
      });
      if (!status.ok()) return status;
    }
    return absl::OkStatus();
  }

  absl::Status NoteInList(const std::string& note) {
    service::Backup entry;
    entry.set_name(ListedPrefix() + note);
    entry.set_overdue_after_ms(kCenturyMs);
    return cluster_->backups.Report(entry);
  }

  void RefuseAsRepeat(const char* trace) {
    refusal_ = absl::FailedPreconditionError(
        absl::StrCat("nothing is restored into ", name_, ", because its lost ranges ", trace,
                     ", and may have been filled before; if this is the first fill, or no client "
                     "has deleted a key since, give --senders-stopped"));
  }

  absl::Status FillKeys() {
    if (absl::Status status = ReadClusterClock(); !status.ok()) return status;
    absl::Status noted = SetOptions(/*is_final=*/false);
    // A fill of keys needs no right `manage`.
    if (!noted.ok() && !absl::IsFailedPrecondition(noted) && !absl::IsPermissionDenied(noted))
      return noted;
    // This entry shows a repeat that the fill is unfinished. A full list refuses it in good time.
    const absl::Status begun =
        noted.ok() || is_listed_as_begun_ ? absl::OkStatus() : NoteInList(Note("restoring"));
    if (!begun.ok() && !absl::IsFailedPrecondition(begun)) return begun;
    if (!begun.ok() && !options_.senders_are_stopped) {
      return absl::FailedPreconditionError(absl::StrCat(
          "the fill of ", name_,
          " cannot be noted, so a repeat would bring deleted keys back; use the permission "
          "`manage`, or give --senders-stopped and never repeat it: ",
          begun.message()));
    }
    const auto set = [this](const NextRecord& next) {
      return SetAbsentKeys(
          &client_, name_, [this] { return ClusterMs(); }, next);
    };
    if (absl::Status status = Load(set, nullptr); !status.ok()) return status;
    if (noted.ok()) return SetOptions(/*is_final=*/true);
    absl::Status listed = NoteInList(FinalOptions().restore_note());
    if (listed.ok() || absl::IsFailedPrecondition(listed)) {
      cluster_->backups.Forget(ListedPrefix() + Note("restoring")).IgnoreError();
      // That entry may have had the last place.
      if (!listed.ok()) listed = NoteInList(FinalOptions().restore_note());
    }
    if (listed.ok() || !options_.senders_are_stopped) return listed;
    options_.on_note(absl::StrCat("DO NOT REPEAT THIS once clients use ", name_,
                                  ", because keys that they have deleted would come back; the "
                                  "cluster cannot remember that it is filled: ",
                                  listed.message()));
    return absl::OkStatus();
  }

  absl::Status Read(const TakeRecord& take) const {
    return reader_->Read(replay_, [&](const Batch& batch) { return batch.read(take); });
  }

  std::string Note(const char* verb) const { return absl::StrCat(verb, kLostAt, lost_.version()); }

  // A roll-up during the fill would count values twice. The note keeps the times of the levels, in
  // case the fill breaks off.
  type::v1::CollectionOptions OptionsWhileFilling() const {
    type::v1::CollectionOptions options = FinalOptions();
    options.set_restore_note(Note("restoring"));
    for (type::v1::Level& level : *options.mutable_levels()) {
      absl::StrAppend(options.mutable_restore_note(), " ", level.keep_ms());
      level.clear_keep_ms();
    }
    options.mutable_restore_note()->append(point_);
    return options;
  }

  type::v1::CollectionOptions FinalOptions() const {
    type::v1::CollectionOptions options = OptionsAfterFill(present_);
    options.set_restore_note(absl::StrCat(Note("restored"), " from restore point ", result_->mark,
                                          options_.with_leased_keys ? " with leased keys" : "",
                                          left_out_.empty() ? "" : " in part"));
    return options;
  }

  // Reads the options again, because an operator may change them during the fill.
  absl::Status SetOptions(bool is_final) {
    const auto found = admin_.GetCollection(name_);
    if (!found.ok()) return found.status();
    admin::v1::UpdateCollectionRequest request;
    request.set_name(name_);
    request.set_basis(found->basis());
    if (!is_final && found->collection().options().restore_note() != present_.restore_note()) {
      return absl::AbortedError(
          absl::StrCat("another restore has begun in ", name_, "; let that one end"));
    }
    const type::v1::CollectionOptions& now = found->collection().options();
    if (is_final && !now.levels().empty() &&
        (RollsUp(now) || !absl::StartsWith(now.restore_note(), Note("restoring")))) {
      return absl::AbortedError(absl::StrCat("another command has ended the fill of ", name_,
                                             "; compare it with a copy made with --into"));
    }
    present_ = found->collection().options();
    *request.mutable_options() = is_final ? FinalOptions() : OptionsWhileFilling();
    request.set_allow_deletion(is_final);  // The levels get back the times that they had before.
    return admin_.UpdateCollection(request).status();
  }

  // Expiry goes by the cluster's clock, since that of this machine may be wrong.
  absl::Status ReadClusterClock() {
    txn::v1::SnapshotRequest request;
    txn::v1::Interval* interval = request.add_intervals();
    interval->set_collection(name_);
    interval->set_start(std::string(UserKeyOf(lost_.range().start_key())));
    interval->set_end(interval->start() + '\0');
    const auto snapshot = client_.Snapshot(request);
    if (!snapshot.ok()) return snapshot.status();
    cluster_ms_ = MsOfVersion(snapshot->version());
    cluster_ms_at_ = std::chrono::steady_clock::now();
    return absl::OkStatus();
  }

  uint64_t ClusterMs() const {
    return cluster_ms_ +
           (std::chrono::steady_clock::now() - cluster_ms_at_) / std::chrono::milliseconds(1);
  }

  // `copier` is null for kv.
  absl::Status Load(const std::function<absl::Status(const NextRecord&)>& load,
                    ItemCopier* copier) {
    RecordLanes lanes(load);
    uint64_t done = 0;
    const absl::Status status = Read([&](Record* record) {
      options_.on_loaded(++done, records_);
      const absl::StatusOr<bool> takes = rows_.Takes(*record);
      if (!takes.ok() || !*takes || recounted_.LeavesOut(*record)) return takes.status();
      const bool leased = GoesWithLease(*record, options_);
      const bool expired = copier == nullptr && record->expires() != 0 &&
                           MsOfVersion(record->expires()) <= ClusterMs();
      ++(leased ? result_->leased : expired ? result_->expired : result_->written);
      if (leased || expired) return absl::OkStatus();
      return copier == nullptr ? lanes.Add(done / kAbsentKeysMax, std::move(*record))
                               : copier->Feed(record, &lanes);
    });
    return lanes.Finish(status.ok() && copier != nullptr ? copier->Drain(&lanes) : status);
  }

  Cluster* const cluster_;
  const BackupReader* const reader_;
  const Replay replay_;
  const RestoreOptions& options_;
  const SavedCollection& saved_;
  const std::string name_;
  const std::vector<LostRange> ranges_;
  const LostRange lost_;  // The first of the lost ranges.
  Restored* const result_;
  LostRows rows_;
  RecountedStreams recounted_;
  ItemCopier::KeyTest lacks_samples_;
  Client& client_;
  Admin& admin_;
  uint64_t records_ = 0;
  bool is_listed_as_begun_ = false;
  bool is_replacing_ = false;  // It fills time series without regard to recorded values.
  std::set<std::string> left_out_;
  std::string point_;  // The note of an unfinished fill of time series ends with this.
  absl::flat_hash_set<size_t> live_rows_;  // Hashes of what the lost ranges have again.
  absl::Status refusal_;                   // It leaves out only this collection.
  type::v1::CollectionOptions present_;
  uint64_t cluster_ms_ = 0;
  std::chrono::steady_clock::time_point cluster_ms_at_;
};

// Ids of collections and bounds of ranges mean something only within one cluster.
absl::Status CheckLossFits(uint64_t cluster_id, const Manifest& manifest, const LossReport& loss,
                           uint64_t mark) {
  if (manifest.cluster_id() != 0 && manifest.cluster_id() != loss.cluster_id()) {
    return absl::FailedPreconditionError(
        "the backup is of another cluster than the lost ranges; name another backup, or restore "
        "whole collections with --collection and --into");
  }
  if (cluster_id != loss.cluster_id()) {
    return absl::FailedPreconditionError(
        "the ranges were lost in another cluster than this one; check --endpoints");
  }
  for (const LostRange& lost : loss.ranges()) {
    if (mark < lost.version()) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        "the restore point is after the loss; choose a backup or a restore point from before ",
        MarkText(lost.version())));
  }
  return absl::OkStatus();
}

// Returns the lost ranges by the id of their collection. Client leases are in no backup.
absl::StatusOr<std::map<uint64_t, std::vector<LostRange>>> ChooseLostRanges(
    const LossReport& loss, const std::vector<std::string>& names) {
  std::map<uint64_t, std::vector<LostRange>> chosen;
  std::set<std::string> unknown(names.begin(), names.end());
  for (const LostRange& lost : loss.ranges()) {
    const std::string& name = lost.collection();
    if (name.empty() || absl::StartsWith(name, "@")) continue;
    if (!names.empty() && std::count(names.begin(), names.end(), name) == 0) continue;
    if (lost.range().start_key().size() < kKeyPrefixBytes) continue;
    unknown.erase(name);
    chosen[lost.range().collection_id()].push_back(lost);
  }
  if (unknown.empty()) return chosen;
  return absl::FailedPreconditionError(absl::StrCat(
      "the collection '", absl::CEscape(*unknown.begin()), "' has lost no range; leave it out"));
}

}  // namespace

bool IsNoteOfFill(absl::string_view listed_name) {
  return absl::StrContains(listed_name, absl::StrCat(": restored", kLostAt));
}

type::v1::CollectionOptions OptionsAfterFill(type::v1::CollectionOptions options) {
  const std::string note = options.restore_note();
  options.clear_restore_note();
  absl::string_view rest = note;
  if (!absl::ConsumePrefix(&rest, absl::StrCat("restoring", kLostAt))) return options;
  // The first word is the version of the loss.
  const std::vector<absl::string_view> words = absl::StrSplit(rest, ' ', absl::SkipEmpty());
  // Roll-ups now move its values, so another fill would count them twice.
  if (!options.levels().empty() && !words.empty())
    options.set_restore_note(absl::StrCat("restored", kLostAt, words[0], " in part"));
  // An operator has set these during the fill.
  if (RollsUp(options)) return options;
  for (int i = 0; i < options.levels_size() && i + 1 < std::ssize(words); ++i) {
    if (uint64_t keep_ms = 0; absl::SimpleAtoi(words[i + 1], &keep_ms))
      options.mutable_levels(i)->set_keep_ms(keep_ms);
  }
  return options;
}

absl::Status Fill(const ClientOptions& cluster, const BackupReader& reader,
                  const RestoreOptions& options, const std::string& loss_path, Restored* result) {
  const absl::StatusOr<LossReport> loss = ReadLossReport(loss_path);
  if (!loss.ok()) return loss.status();
  const Manifest& manifest = reader.manifest();
  const absl::StatusOr<uint64_t> mark = ChooseMark(reader, options);
  if (!mark.ok()) return mark.status();
  result->mark = *mark;
  Cluster clients(cluster);
  if (absl::Status recent = clients.CheckNodesForRestore(); !recent.ok()) return recent;
  const auto state = clients.admin.GetStatus();
  if (!state.ok()) return state.status();
  if (absl::Status fits = CheckLossFits(state->cluster_id(), manifest, *loss, *mark); !fits.ok())
    return fits;
  const auto chosen = ChooseLostRanges(*loss, options.collections);
  if (!chosen.ok()) return chosen.status();
  std::vector<std::unique_ptr<CollectionFill>> fills;
  for (const auto& [id, ranges] : *chosen) {
    const std::string& name = ranges.front().collection();
    const auto& all = manifest.collections();
    const auto saved =
        std::find_if(all.begin(), all.end(), [&, id = id](const SavedCollection& one) {
          return one.collection().id() == id && one.collection().name() == name &&
                 one.version() <= *mark && *mark <= one.complete_to();
        });
    if (saved == all.end()) {
      result->left_out.push_back(
          absl::StrCat("the backup lacks ", name, " at this restore point; use another"));
      result->incomplete = true;
      continue;
    }
    if (saved->collection().type() == type::v1::COLLECTION_TYPE_ETCD) {
      result->left_out.push_back(absl::StrCat(
          "the keyspace ", name, " was lost as a whole; restore it with --collection"));
      result->incomplete = true;
      continue;
    }
    auto fill =
        std::make_unique<CollectionFill>(&clients, &reader, options, *saved, ranges, result);
    const absl::StatusOr<bool> exists = fill->Check();
    if (!exists.ok()) return exists.status();
    if (!*exists) {
      result->left_out.push_back(absl::StrCat(name, " was dropped after the loss"));
    } else if (fill->WasFilled()) {
      fill->Skip();
    } else if (!fill->Refuse()) {
      fills.push_back(std::move(fill));
      result->collections.push_back(name);
    }
  }
  if (options.dry_run) return absl::OkStatus();
  result->begun = true;
  for (const std::unique_ptr<CollectionFill>& fill : fills) {
    if (absl::Status status = fill->Run(); !status.ok()) return status;
  }
  return absl::OkStatus();
}

}  // namespace rasputin::client::backup
