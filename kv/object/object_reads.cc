// See object_reads.h.

#include "kv/object/object_reads.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/string_view.h"
#include "api/checksum/crc32c.h"
#include "kv/format/item_key.h"
#include "kv/format/key.h"
#include "kv/format/wire.h"
#include "kv/history/row_reader.h"
#include "kv/history/window.h"
#include "kv/object/object_rows.h"
#include "rasputin/object/v1/object.pb.h"

namespace rasputin::kv {
namespace {

using ::rasputin::object::v1::GetResponse;
using ::rasputin::object::v1::ListResponse;
using ::rasputin::object::v1::StatResponse;
using storage::v1::ObjectHead;
using storage::v1::ObjectNote;
using storage::v1::ObjectQuery;

constexpr size_t kListBytes = 1 << 20;
constexpr uint64_t kStepsPerName = 4;
constexpr int kDueNotesMax = 64;

Outcome ReadAnswer(absl::Cord response) { return {OutcomeCode::kOk, std::move(response), {}}; }

Outcome Gone() {
  return {OutcomeCode::kNotFound,
          {},
          "this version of the object was replaced, deleted or has expired: read the object anew, "
          "or give slow readers more time with the collection's --keep or --history"};
}

Outcome Ended() {
  return {
      OutcomeCode::kNotFound,
      {},
      "this version of the object was replaced, deleted or has expired, and only downloads that "
      "had begun go on: read the object anew, or keep old versions with the collection's "
      "--history"};
}

// Stepping over a row costs in proportion to its size, unless its value lies in a blob file.
uint64_t StepsOver(const EngineIterator& rows) {
  return 1 + (rows.value_checksum().has_value() ? 0 : rows.value_size() >> 10);
}

std::string ObjectsEndOf(const RangeScope& scope) {
  return scope.end.empty() ? DataEnd(scope.collection_id) : DataKey(scope.collection_id, scope.end);
}

// Finds the names that have or recently had rows in the data or in the history of a range. It seeks
// past the rows of each name, so the size of an object does not matter.
class NameCursor {
 public:
  NameCursor(const RangeScope& scope, char space, uint64_t passes_max, const Engine& engine)
      : collection_(scope.collection_id),
        in_history_(space == kHistorySpace),
        end_(in_history_ ? HistoryEnd(collection_, scope.end) : ObjectsEndOf(scope)),
        rows_(engine.NewPausingIterator(EngineKey(scope.start), end_, passes_max)) {}

  // It is nullopt at the end of the range.
  const std::optional<std::string>& name() const { return name_; }
  uint64_t steps() const { return steps_ + rows_->passed(); }

  // Goes forward to the first name from `first` on.
  absl::Status MoveTo(const std::string& first) {
    if (!name_.has_value() || *name_ >= first) return absl::OkStatus();
    name_.reset();
    for (std::string key = EngineKey(ItemKey(first)); key < end_;) {
      rows_->Seek(key);
      key = rows_->Valid() ? std::string(rows_->key()) : rows_->paused_at();
      if (key.empty()) return rows_->status();
      name_ = NameIn(key);
      steps_ += kStepsPerName;
      if (name_.has_value()) break;
      if (rows_->Valid()) return DamagedObjectRow();
    }
    return absl::OkStatus();
  }

 private:
  std::string EngineKey(absl::string_view key) const {
    return in_history_ ? HistoryKey(collection_, key, 0) : DataKey(collection_, key);
  }
  std::optional<std::string> NameIn(absl::string_view engine_key) const {
    std::string old_key;
    uint64_t until = 0;
    if (in_history_ && !DecodeHistoryKey(engine_key, &old_key, &until).ok()) return std::nullopt;
    auto parts = ParseItemKey(in_history_ ? absl::string_view(old_key) : UserKeyOf(engine_key));
    if (!parts.has_value()) return std::nullopt;
    return std::move(parts->name);
  }

  const uint64_t collection_;
  const bool in_history_;
  const std::string end_;
  const std::unique_ptr<EngineIterator> rows_;
  std::optional<std::string> name_{std::in_place};
  uint64_t steps_ = 0;
};

// Answers one query.
class Reading {
 public:
  Reading(const RangeScope& scope, const ObjectQuery& query, const Engine& engine)
      : scope_(scope), query_(query), engine_(engine) {}

  absl::StatusOr<Outcome> Stat() const {
    const absl::StatusOr<Found> found = Find(query_.name(), query_.at());
    if (!found.ok()) return found.status();
    if (found->refusal.has_value()) return *found->refusal;
    std::string response;
    AppendInfo(StatResponse::kInfoFieldNumber, query_.name(), *found, &response);
    AppendNumberField(StatResponse::kReadVersionFieldNumber,
                      query_.at() != 0 ? query_.at() : scope_.floor, &response);
    return ReadAnswer(absl::Cord(std::move(response)));
  }

  absl::StatusOr<Outcome> Open() const {
    const absl::StatusOr<Found> found = Find(query_.name(), query_.at());
    if (!found.ok()) return found.status();
    if (found->refusal.has_value()) return *found->refusal;
    if (query_.version() != 0 && query_.version() != found->row.version) return OpenEnded();
    if (found->row.version == 0) return Outcome();
    return OpenFound(*found, query_.at());
  }

  absl::StatusOr<Outcome> Piece() const {
    const storage::v1::ObjectUpload& upload = query_.upload();
    if (upload.piece_bytes() == 0) return Gone();
    const uint64_t begin = query_.offset() - query_.offset() % upload.piece_bytes();
    absl::StatusOr<std::optional<std::string>> row = engine_.Get(
        DataKey(scope_.collection_id, ObjectChunkKey(query_.name(), upload.id(), begin)));
    if (!row.ok()) return row.status();
    if (!row->has_value()) return Gone();
    const absl::StatusOr<ChunkHeader> header = DecodeChunk(**row);
    if (!header.ok()) return header.status();
    if (header->version > upload.newest_piece()) return Gone();
    absl::Cord bytes(**std::move(row));
    bytes.RemovePrefix(kChunkHeaderBytes);
    return ReadAnswer(Cut("", bytes, begin, header->crc32c));
  }

  absl::StatusOr<Outcome> List() const {
    NameCursor data(scope_, kDataSpace, query_.steps_max(), engine_);
    std::optional<NameCursor> history;
    if (query_.at() != 0) history.emplace(scope_, kHistorySpace, query_.steps_max(), engine_);
    std::string page;
    uint32_t count = 0;
    std::optional<std::string> name = query_.name();
    std::string rest;  // The names below this one are done.
    while (name.has_value() && absl::StartsWith(*name, query_.prefix())) {
      const absl::StatusOr<Found> found = Find(*name, query_.at());
      if (!found.ok()) return found.status();
      if (found->refusal.has_value()) return *found->refusal;
      rest = AppendListed(*name, *found, &page);
      if (rest.empty()) return ReadAnswer(absl::Cord(std::move(page)));
      count += found->row.version != 0;
      absl::Status moved = data.MoveTo(rest);
      if (history.has_value()) moved.Update(history->MoveTo(rest));
      if (!moved.ok()) return moved;
      name = data.name();
      if (history.has_value() && history->name().has_value()) {
        if (!name.has_value() || history->name() < name) name = history->name();
      }
      // The last name may have its head in the next range, if an iterator has paused at the bound.
      if (name.has_value() && !scope_.end.empty() && ObjectHeadKey(*name) >= scope_.end)
        name.reset();
      const uint64_t steps = data.steps() + (history.has_value() ? history->steps() : 0);
      if (count >= query_.limit() || page.size() >= kListBytes || steps > query_.steps_max()) break;
    }
    std::string next = name.has_value() ? *name : FirstNameBehindRange();
    if (!next.empty()) next = std::max(next, rest);  // A folder may reach into later ranges.
    if (absl::StartsWith(next, query_.prefix())) {
      AppendBytesField(ListResponse::kNextStartFieldNumber, next, &page);
    }
    return ReadAnswer(absl::Cord(std::move(page)));
  }

  absl::StatusOr<Outcome> Tally() const {
    const uint64_t id = query_.upload().id();
    const std::optional<KeySpan> keys = ChunksInRange(scope_, query_.name(), id);
    if (!keys.has_value()) return Outcome();
    storage::v1::ObjectTally tally;
    const auto rows = engine_.NewIterator(keys->begin, keys->end);
    rows->Seek(DataKey(scope_.collection_id, query_.start_key()));
    for (uint64_t steps = 0; rows->Valid(); rows->Next()) {
      const absl::string_view key = UserKeyOf(rows->key());
      tally.set_gap(ReadFixed64(key.substr(key.size() - 8)) != query_.offset() + tally.size());
      if (tally.gap() || steps > query_.steps_max()) {
        tally.set_resume_key(std::string(key));
        break;
      }
      steps += StepsOver(*rows);
      const absl::StatusOr<ChunkHeader> chunk = DecodeChunk(rows->value_head());
      if (!chunk.ok()) return chunk.status();
      const uint64_t size = rows->value_size() - kChunkHeaderBytes;
      tally.set_size(tally.size() + size);
      tally.set_crc32c(api::JoinCrc32c(tally.crc32c(), chunk->crc32c, size));
      tally.set_newest_piece(std::max(tally.newest_piece(), chunk->version));
    }
    if (!rows->status().ok()) return rows->status();
    return ReadAnswer(absl::Cord(tally.SerializeAsString()));
  }

  // It may miss an upload among very many notes. The client then begins anew.
  absl::StatusOr<Outcome> OpenUpload() const {
    const std::string begin = DataKey(scope_.collection_id, ObjectNoteKey(query_.name(), 0));
    const auto rows = engine_.NewPausingIterator(
        begin, DataKey(scope_.collection_id, ObjectNoteKey(query_.name(), ~uint64_t{0})),
        query_.steps_max());
    rows->Seek(begin);
    for (uint64_t steps = 0; rows->Valid() && steps <= query_.steps_max(); rows->Next()) {
      steps += StepsOver(*rows);
      const absl::StatusOr<ObjectNote> note = DecodeObjectNote(rows->value());
      if (!note.ok()) return rows->status().ok() ? note.status() : rows->status();
      if (note->state() == ObjectNote::STATE_OPEN && note->resume_key() == query_.resume_key() &&
          note->head().size() == query_.length()) {
        return ReadAnswer(absl::Cord(note->head().upload().SerializeAsString()));
      }
    }
    if (rows->paused_at().empty() && !rows->status().ok()) return rows->status();
    return Outcome();
  }

  absl::StatusOr<Outcome> Notes() const {
    storage::v1::ObjectNotesDue due;
    due.set_next_due(~uint64_t{0});
    const std::string begin = DataKey(scope_.collection_id, query_.start_key());
    const std::string end = ObjectsEndOf(scope_);
    const auto rows = engine_.NewPausingIterator(begin, end, query_.steps_max());
    rows->Seek(begin);
    uint64_t steps = 0;
    while (rows->Valid()) {
      const bool tired = steps > 0 && steps + rows->passed() > query_.steps_max();
      if (tired || due.notes_size() == kDueNotesMax) break;
      steps += StepsOver(*rows);
      const std::optional<ItemKeyParts> key = ParseItemKey(UserKeyOf(rows->key()));
      if (!key.has_value() || key->position.empty()) return DamagedObjectRow();
      if (ObjectRowAt(key->position) == ObjectRow::kChunk) {
        rows->Seek(std::min(end, DataKey(scope_.collection_id, ItemEnd(key->name))));
        continue;
      }
      if (ObjectRowAt(key->position) == ObjectRow::kNote) {
        if (absl::Status status = AddNote(*key, *rows, &due); !status.ok()) return status;
      }
      rows->Next();
    }
    due.set_steps(steps + rows->passed());
    const std::string resume = rows->Valid() ? std::string(rows->key()) : rows->paused_at();
    if (resume.empty() && !rows->status().ok()) return rows->status();
    if (!resume.empty() && resume < end) due.set_resume_key(std::string(UserKeyOf(resume)));
    return ReadAnswer(absl::Cord(due.SerializeAsString()));
  }

 private:
  // The version is 0 if there is no object.
  struct Found {
    std::optional<Outcome> refusal;
    RowHeader row{};
    ObjectHead head{};
  };

  absl::StatusOr<Found> Find(absl::string_view name, uint64_t at) const {
    absl::StatusOr<RowRead> read = ReadRowAt(scope_, ObjectHeadKey(name), at, engine_);
    if (!read.ok()) return read.status();
    if (!read->row.has_value()) return Found{std::move(read->refusal)};
    absl::StatusOr<ObjectHead> head = DecodeObjectHead(read->row->payload());
    if (!head.ok()) return head.status();
    return Found{std::nullopt, *read->row, *std::move(head)};
  }

  // An object that has ended is served if a read at some version could still find it. Otherwise
  // only a download that has begun goes on, and that has its first bytes.
  absl::StatusOr<Outcome> OpenEnded() const {
    const uint64_t version = query_.version();
    const uint64_t at = std::max(version, HorizonOf(scope_));
    const absl::StatusOr<Found> old = Find(query_.name(), at);
    if (!old.ok()) return old.status();
    if (old->row.version == version) return OpenFound(*old, at);
    if (!query_.reader().empty()) {
      const absl::StatusOr<bool> has_begun = IsDownloadNoted(version, 0);
      if (!has_begun.ok()) return has_begun.status();
      if (!*has_begun || query_.offset() == 0) return Ended();
    }
    const auto note = ReadObjectNote(scope_, query_.name(), version, engine_);
    if (!note.ok()) return note.status();
    if (note->state() != ObjectNote::STATE_ENDING) return Gone();
    return OpenFound({std::nullopt, {version, note->expires()}, note->head()}, at);
  }

  // Returns whether the reader's download of that version may go on for this long.
  absl::StatusOr<bool> IsDownloadNoted(uint64_t version, uint64_t duration_ms) const {
    const auto note =
        ReadObjectNote(scope_, query_.name(), DownloadNoteId(version, query_.reader()), engine_);
    if (!note.ok()) return note.status();
    const storage::v1::ObjectUpload& download = note->head().upload();
    return note->reader() == query_.reader() && download.id() == version &&
           download.until() >= VersionAfter(std::max(scope_.floor, scope_.clock), duration_ms);
  }

  // A body is read at the version `at`.
  absl::StatusOr<Outcome> OpenFound(const Found& found, uint64_t at) const {
    std::string info;
    AppendInfo(GetResponse::kInfoFieldNumber, query_.name(), found, &info);
    if (found.head.has_upload()) {
      storage::v1::ObjectOpening opening;
      *opening.mutable_upload() = found.head.upload();
      opening.set_size(found.head.size());
      if (!query_.reader().empty()) {
        const absl::StatusOr<bool> noted = IsDownloadNoted(found.row.version, query_.keep_ms());
        if (!noted.ok()) return noted.status();
        if (!*noted) opening.set_unnoted_version(found.row.version);
      }
      AppendNumberField(GetResponse::kOffsetFieldNumber, query_.offset(), &info);
      return ReadAnswer(AttachData(opening.SerializeAsString(), absl::Cord(std::move(info))));
    }
    auto body = ReadRowAt(scope_, ObjectBodyKey(query_.name()), at, engine_);
    if (!body.ok()) return body.status();
    if (!body->row.has_value()) return DamagedObjectRow();
    absl::Cord bytes(std::move(body->row->bytes));
    bytes.RemovePrefix(body->row->payload_offset);
    return ReadAnswer(AttachData("", Cut(std::move(info), bytes, 0, found.head.crc32c())));
  }

  static void AppendInfo(uint32_t field, absl::string_view name, const Found& found,
                         std::string* out) {
    if (found.row.version == 0) return;
    AppendBytesField(field, EncodeObjectInfo(name, found.row, found.head), out);
  }

  // Lists the object or its folder. Only an object that exists makes a folder. Returns the lowest
  // name that can follow, or "" if there is none.
  std::string AppendListed(const std::string& name, const Found& found, std::string* page) const {
    const std::string& delimiter = query_.delimiter();
    const size_t at = name.find(delimiter, query_.prefix().size());
    if (found.row.version == 0 || delimiter.empty() || at == std::string::npos) {
      AppendInfo(ListResponse::kObjectsFieldNumber, name, found, page);
      return name + '\0';
    }
    std::string folder = name.substr(0, at + delimiter.size());
    AppendBytesField(ListResponse::kFoldersFieldNumber, folder, page);
    folder.erase(folder.find_last_not_of('\xff') + 1);
    if (!folder.empty()) folder.back() = static_cast<char>(folder.back() + 1);
    return folder;
  }

  // Completes a GetResponse with the requested part of `bytes`, which lie at `begin` in the object.
  absl::Cord Cut(std::string fields, const absl::Cord& bytes, uint64_t begin, uint32_t crc) const {
    absl::Cord part = bytes.Subcord(query_.offset() - begin,
                                    query_.length() == 0 ? bytes.size() : query_.length());
    AppendNumberField(GetResponse::kOffsetFieldNumber, query_.offset(), &fields);
    AppendNumberField(GetResponse::kCrc32CFieldNumber,
                      part.size() == bytes.size() ? crc : api::Crc32c(part), &fields);
    return AttachData(std::move(fields), std::move(part));
  }

  // Returns the lowest name whose head lies in a later range, or "" if there is none.
  std::string FirstNameBehindRange() const {
    const std::optional<ItemKeyParts> end = ParseItemKey(scope_.end);
    if (!end.has_value()) return "";
    return end->position.empty() ? end->name : end->name + '\0';
  }

  absl::Status AddNote(const ItemKeyParts& key, const EngineIterator& row,
                       storage::v1::ObjectNotesDue* due) const {
    if (key.position.size() != 1 + sizeof(uint64_t)) return DamagedObjectRow();
    const absl::StatusOr<ObjectNote> note = DecodeObjectNote(row.value());
    if (!note.ok()) return row.status().ok() ? note.status() : row.status();
    const uint64_t now = std::max(scope_.floor, scope_.clock);
    const uint64_t due_at = NoteDueAt(scope_, *note, query_.keep_ms(), now);
    if (due_at > now) {
      due->set_next_due(std::min(due->next_due(), due_at));
      if (note->state() == ObjectNote::STATE_ENDING && note->ends() <= now)
        due->set_kept_bytes(due->kept_bytes() + note->head().size());
    } else {
      storage::v1::ObjectNotesDue::Note* added = due->add_notes();
      added->set_name(key.name);
      added->set_id(ReadFixed64(key.position.substr(1)));
    }
    return absl::OkStatus();
  }

  const RangeScope& scope_;
  const ObjectQuery& query_;
  const Engine& engine_;
};

}  // namespace

absl::StatusOr<Outcome> ReadObjects(const RangeScope& scope, const ObjectQuery& query,
                                    const Engine& engine) {
  const Reading reading(scope, query, engine);
  switch (query.kind()) {
    case ObjectQuery::KIND_STAT:
      return reading.Stat();
    case ObjectQuery::KIND_OPEN:
      return reading.Open();
    case ObjectQuery::KIND_PIECE:
      return reading.Piece();
    case ObjectQuery::KIND_LIST:
      return reading.List();
    case ObjectQuery::KIND_TALLY:
      return reading.Tally();
    case ObjectQuery::KIND_NOTES:
      return reading.Notes();
    case ObjectQuery::KIND_UPLOAD:
      return reading.OpenUpload();
    default:
      return Outcome{
          OutcomeCode::kInvalidArgument, {}, "the kind of read is unknown: upgrade this node"};
  }
}

}  // namespace rasputin::kv
