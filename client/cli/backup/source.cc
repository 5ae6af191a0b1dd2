// See source.h.

#include "client/cli/backup/source.h"

#include <algorithm>
#include <memory>
#include <thread>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "api/restores/closed_name.h"
#include "api/text/reason.h"
#include "client/auth.h"
#include "client/cli/backup/disowned_writes.h"
#include "client/cli/backup/idempotency_collection.h"
#include "client/cli/backup/sample_journal.h"

namespace rasputin::client::backup {
namespace {

using Clock = std::chrono::steady_clock;

constexpr auto kRetryPause = std::chrono::milliseconds(50);
constexpr size_t kCursorsMax = 256;

Record RecordOf(const kv::v1::KeyValue& row) {
  Record record;
  record.set_key(row.key());
  record.set_version(row.version());
  record.set_value(row.value());
  record.set_expires(row.expires());
  record.set_lease_id(row.lease_id());
  return record;
}

absl::Status Stopped() {
  return absl::CancelledError("the backup was stopped before all rows were saved");
}

absl::Status LossError(const std::string& name) {
  return absl::OutOfRangeError(
      absl::StrCat("the collection '", name,
                   "' has lost ranges, so backups may have their only copy; keep those, and see "
                   "`rasputin doctor`"));
}

}  // namespace

bool IsOfSwap(const absl::Status& error) {
  return absl::IsOutOfRange(error) && api::IsBecause(error, api::Reason::kSwapped);
}

service::Cursor CursorOf(const type::v1::Collection& collection, uint64_t after) {
  service::Cursor cursor;
  cursor.set_collection(collection.name());
  cursor.set_collection_id(collection.id());
  cursor.set_after(after);
  cursor.set_without_changes(true);
  return cursor;
}

absl::Status StatusOfResult(const service::CursorResult& result) {
  return {static_cast<absl::StatusCode>(result.code()), result.message()};
}

Source::Source(const ClientOptions& cluster, const BackupOptions* options)
    : options_(options), cluster_(cluster) {}

absl::StatusOr<uint64_t> Source::ClusterId() {
  const auto status = cluster_.admin.GetStatus();
  if (status.ok()) return status->cluster_id();
  if (!absl::IsPermissionDenied(status.status())) return status.status();
  const absl::StatusOr<Collections> listed = List(options_->collections);
  if (!listed.ok()) return listed.status();
  if (listed->empty()) return uint64_t{0};
  // A watch from a history that never was ends at once, and names the present one.
  change::v1::WatchRequest request;
  request.set_collection(listed->begin()->second.name());
  request.set_key(std::string(1, '\0'));
  request.set_history("1/0");
  const auto woken = cluster_.client.Watch(request);
  if (!woken.ok()) return woken.status();
  const std::string& history = woken->history();
  uint64_t id = 0;
  return absl::SimpleAtoi(history.substr(0, history.find('/')), &id) ? id : 0;
}

absl::StatusOr<Source::Collections> Source::List(const std::vector<std::string>& names,
                                                 std::set<std::string>* closed) {
  Collections found;
  const auto add = [&](const type::v1::Collection& one) {
    const bool of_users =
        one.type() == type::v1::COLLECTION_TYPE_KV || CopierOf(one.type()) != nullptr;
    const std::lock_guard<std::mutex> lock(mutex_);
    if (one.has_loss()) ids_with_loss_.insert(one.id());
    if (!one.has_loss()) ids_with_loss_.erase(one.id());
    if (one.closed_by() == 0 || api::IsSetAside(one)) {
      closed_.erase(one.name());
    } else if (!one.dropping()) {
      if (closed != nullptr) closed->insert(one.name());
      if (closed_.insert_or_assign(one.name(), one.has_loss()).second) {
        options_->on_note(one.has_loss() ? absl::StrCat("the collection '", one.name(),
                                                        "' is not saved while it is damaged")
                                         : ClosedText(one.name()));
      }
    }
    if (of_users && one.closed_by() == 0 && one.ready() && !one.dropping()) {
      found[one.id()] = one;
    }
  };
  for (const std::string& name : names) {
    const auto got = cluster_.admin.GetCollection(name);
    if (got.ok()) add(got->collection());
    if (!got.ok() && !absl::IsNotFound(got.status())) return got.status();
  }
  if (!names.empty()) return found;
  const auto all = cluster_.admin.ListCollections();
  if (!all.ok()) return all.status();
  ListedIds ids;
  ids.next = all->next_id();
  for (const type::v1::Collection& one : all->collections()) {
    add(one);
    if (one.dropping()) continue;
    ids.living.insert(one.id());
    if (!one.ready() || (one.closed_by() != 0 && !api::IsSetAside(one)))
      ids.unready.push_back(one.id());
  }
  const std::lock_guard<std::mutex> lock(mutex_);
  listed_ids_ = std::move(ids);
  return found;
}

absl::StatusOr<bool> Source::SeesAll() const {
  if (!cluster_.client.options().uses_tls()) return true;
  const auto me = Auth(cluster_.client.options()).WhoAmI();
  if (!me.ok()) return me.status();
  return std::any_of(me->grants().begin(), me->grants().end(), [](const auto& grant) {
    return grant.collection() == "*" && grant.start().empty() && grant.end().empty();
  });
}

// It asks before it lists, so that a collection which is created meanwhile does not look omitted.
absl::StatusOr<Source::Collections> Source::ListChosen(std::set<std::string>* closed) {
  if (!asks_for_keys_) return List(options_->collections, closed);
  const auto keys = cluster_.admin.GetCollection(kIdempotencyCollection);
  // Only a user who may read nothing is denied the answer.
  if (absl::IsPermissionDenied(keys.status())) asks_for_keys_ = false;
  if (!keys.ok() && asks_for_keys_ && !absl::IsNotFound(keys.status())) return keys.status();
  absl::StatusOr<Collections> listed = List(options_->collections, closed);
  if (!listed.ok() || !keys.ok()) return listed;
  const type::v1::Collection& rows = keys->collection();
  if (!rows.ready() || rows.dropping() || rows.closed_by() != 0) return listed;
  if (asks_for_keys_.exchange(false) && !listed->contains(rows.id())) {
    options_->on_note(absl::StrCat(
        "the idempotency keys are not saved, so after a restore into a new cluster a repeated "
        "write is executed again; to save them, ",
        "grant this user `read` on ", rows.name(),
        options_->collections.empty() ? "" : ", and add it to --collection"));
  }
  return listed;
}

absl::StatusOr<uint64_t> Source::Poll(const Cursors& cursors, uint64_t until,
                                      std::chrono::milliseconds hold, const TakeResult& take,
                                      std::string* history) {
  for (size_t next = 0; next < cursors.size();) {
    service::ReadChangesRequest request;
    request.set_until(until);
    if (history != nullptr) request.set_history(*history);
    request.set_hold_ms(static_cast<uint64_t>(hold.count()));
    for (size_t i = next; i < std::min(next + kCursorsMax, cursors.size()); ++i)
      *request.add_cursors() = cursors[i];
    absl::StatusOr<service::ReadChangesResponse> response = backups()->ReadChanges(request);
    if (!response.ok()) return response.status();
    // Rows that no history covers could come from older disks.
    if (response->history().empty())
      return absl::UnavailableError(
          "a node has not learned that the upgrade is finished; try again");
    until = response->until();
    if (history != nullptr) *history = response->history();
    if (hold.count() == 0) default_hold_ms_ = response->hold_ms();
    for (service::CursorResult& result : *response->mutable_results()) {
      if (absl::Status taken = take(next++, until, &result); !taken.ok()) return taken;
    }
  }
  return until;
}

absl::Status Source::CheckHistory(const std::string& history) const {
  service::ReadChangesRequest request;
  request.set_history(history);
  return history.empty() ? absl::OkStatus() : backups()->ReadChanges(request).status();
}

absl::Status Source::Persist(const ShouldStop& should_stop, PieceWriter* writer,
                             const std::function<absl::Status(const AddRecord&)>& attempt) {
  bool got_on = false;
  absl::Status written;
  const AddRecord add = [&](const Record& record) {
    got_on = true;
    records_.fetch_add(1, std::memory_order_relaxed);
    return written = should_stop() ? Stopped() : writer->Add(record);
  };
  for (Clock::time_point progress_at = Clock::now(); !should_stop();
       std::this_thread::sleep_for(kRetryPause)) {
    absl::Status status = attempt(add);
    if (!written.ok()) return written;
    if (std::exchange(got_on, false)) progress_at = Clock::now();
    if (!MayPassWithTime(status) || Clock::now() - progress_at > options_->hold) return status;
  }
  return Stopped();
}

absl::Status Source::Persist(const ShouldStop& should_stop,
                             const std::function<absl::Status()>& attempt) {
  return Persist(should_stop, nullptr, [&](const AddRecord&) { return attempt(); });
}

absl::Status Source::SavePairs(const std::string& name, uint64_t at, std::string* last_key,
                               const AddRecord& add) {
  kv::v1::ScanRequest request;
  request.set_collection(name);
  request.set_at(at);
  request.set_start(*last_key);
  DisownedWrites disowned(
      [this](const std::string& written, uint64_t version) { return Disowns(written, version); });
  absl::StatusOr<bool> is_void = false;
  const absl::Status scanned = cluster_.client.Scan(request, [&](const kv::v1::KeyValue& row) {
    if (row.key() == *last_key) return true;
    if (name == kIdempotencyCollection) is_void = disowned.Concern(row.value(), row.version());
    if (!is_void.ok()) return false;
    *last_key = row.key();
    Record record = RecordOf(row);
    if (*is_void) record.clear_value();
    return add(record).ok();
  });
  return is_void.ok() ? scanned : is_void.status();
}

absl::StatusOr<bool> Source::Disowns(const std::string& name, uint64_t version) {
  const std::vector<std::string>& chosen = options_->collections;
  if (!chosen.empty() && std::count(chosen.begin(), chosen.end(), name) == 0) return false;
  const auto found = cluster_.admin.GetCollection(name);
  absl::Status status = found.status();
  bool is_disowned = false;
  if (status.ok() && found->collection().ready() && !found->collection().dropping() &&
      found->collection().closed_by() == 0) {
    const auto take = [&is_disowned](size_t, uint64_t, service::CursorResult* result) {
      is_disowned = result->disowned() || IsOfSwap(StatusOfResult(*result));
      return StatusOfResult(*result);
    };
    status = Poll({CursorOf(found->collection(), version)}, 0, std::chrono::milliseconds(1), take)
                 .status();
  }
  const bool is_answer = status.ok() || absl::IsOutOfRange(status) || absl::IsNotFound(status) ||
                         absl::IsPermissionDenied(status);
  return is_answer ? absl::StatusOr<bool>(is_disowned) : status;
}

absl::Status Source::CheckSame(const type::v1::Collection& collection,
                               const ShouldStop& should_stop) {
  const std::string& name = collection.name();
  type::v1::Collection now;
  absl::Status status = Persist(should_stop, [&] {
    const auto got = cluster_.admin.GetCollection(name);
    if (got.ok()) now = got->collection();
    return absl::IsNotFound(got.status()) ? absl::OkStatus() : got.status();
  });
  if (!status.ok()) return status;
  const bool has_id = now.id() == collection.id();
  if (has_id && api::IsDamaged(now)) return LossError(name);
  if (now.fence() != (has_id ? collection.fence() : 0)) {
    return absl::OutOfRangeError(absl::StrCat("the collection '", name, "' took part in a ",
                                              api::PhraseOf(api::Reason::kSwapped),
                                              " while it was saved; try again"));
  }
  if (has_id && !now.dropping() && now.closed_by() == 0) return absl::OkStatus();
  return absl::NotFoundError(absl::StrCat("the collection '", name, "' was dropped"));
}

absl::Status Source::CheckNoLoss(const type::v1::Collection& collection) {
  const std::lock_guard<std::mutex> lock(mutex_);
  return ids_with_loss_.contains(collection.id()) ? LossError(collection.name()) : absl::OkStatus();
}

void Source::NoteClosures(std::set<std::string> closed, uint64_t after, Manifest* manifest) {
  NoteClosed(std::move(closed), after, manifest);
  const std::lock_guard<std::mutex> lock(mutex_);
  for (archive::v1::Closure& closure : *manifest->mutable_closures()) {
    const auto found = closed_.find(closure.name());
    if (closure.until() == 0 && found != closed_.end()) closure.set_damaged(found->second);
  }
}

void Source::NoteHoles(const SavedCollection& saved, const std::vector<Hole>& holes) const {
  for (const Hole& hole : holes) {
    const bool is_known = std::ranges::any_of(saved.holes(), [&hole](const Hole& known) {
      return known.name() == hole.name() && known.partition() == hole.partition();
    });
    if (!is_known) options_->on_note(HoleText(saved.collection().name(), hole));
  }
}

absl::StatusOr<Saved> Source::CopyRows(const SavedCollection& saved, uint64_t at,
                                       PieceWriter* writer, const ShouldStop& should_stop) {
  const std::string& name = saved.collection().name();
  std::unique_ptr<ItemCopier> copier;
  if (const auto make = CopierOf(saved.collection().type())) copier = make(&cluster_, name);
  std::string last_key;
  Holes holes(saved.collection().type());
  SampleJournalSaver journal(backups(), saved.collection());
  bool lacks_journal = saved.collection().type() == type::v1::COLLECTION_TYPE_TIMESERIES;
  const absl::Status copied = Persist(should_stop, writer, [&](const AddRecord& write) {
    const AddRecord add = [&](const Record& record) {
      options_->on_row();
      holes.Add(record);
      Pace(record.key().size() + record.value().size(), should_stop);
      return write(record);
    };
    absl::Status status = lacks_journal ? journal.Save(at, at, add) : absl::OkStatus();
    if (status.ok()) {
      lacks_journal = false;
      status = copier == nullptr ? SavePairs(name, at, &last_key, add) : copier->Save(at, add);
    }
    if (!absl::IsNotFound(status) && !absl::IsUnavailable(status)) return status;
    // A node may still take the name for a former collection, and a closed one is unavailable.
    const absl::Status same = CheckSame(saved.collection(), should_stop);
    return same.ok() ? absl::UnavailableError(status.message()) : same;
  });
  if (MayPassWithTime(copied)) return copied;
  absl::Status status = CheckSame(saved.collection(), should_stop);
  status.Update(copied);
  if (!status.ok()) return status;
  absl::StatusOr<Piece> piece = writer->Finish(saved.number(), 0, at);
  if (!piece.ok()) return piece.status();
  if (copier == nullptr) return Saved{*std::move(piece)};
  if (const std::string note = copier->TakeNote(); !note.empty()) options_->on_note(note);
  NoteHoles(saved, holes.List());
  return Saved{*std::move(piece), copier->revision(), copier->was_closed(), holes.List()};
}

void Source::Pace(uint64_t bytes, const ShouldStop& should_stop) {
  if (options_->bytes_per_second_max == 0) return;
  std::unique_lock<std::mutex> lock(mutex_);
  paced_until_ = std::max(paced_until_, Clock::now()) +
                 std::chrono::nanoseconds(bytes * 1'000'000'000 / options_->bytes_per_second_max);
  const Clock::time_point until = paced_until_;
  lock.unlock();
  while (until > Clock::now() + kRetryPause && !should_stop())
    std::this_thread::sleep_for(kRetryPause);
}

}  // namespace rasputin::client::backup
