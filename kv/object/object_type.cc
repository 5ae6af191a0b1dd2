// See object_type.h.

#include "kv/object/object_type.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kv/format/fingerprint.h"
#include "kv/format/item_key.h"
#include "kv/format/wire.h"
#include "kv/history/row_reader.h"
#include "kv/history/row_writer.h"
#include "kv/object/object_reads.h"
#include "kv/object/object_rows.h"
#include "kv/range_state/apply_once.h"
#include "kv/range_state/session_table.h"
#include "rasputin/object/v1/object.pb.h"
#include "rasputin/storage/v1/object.pb.h"

namespace rasputin::kv {
namespace {

using storage::v1::ObjectCommand;
using storage::v1::ObjectHead;
using storage::v1::ObjectNote;
using storage::v1::ObjectQuery;
using storage::v1::ObjectUpload;

// On a nearly full disk, a body of this size is refused like a chunk.
constexpr size_t kLargeBodyBytes = 32 << 10;

Outcome CommandAnswer(const google::protobuf::MessageLite& response) {
  return {OutcomeCode::kOk, absl::Cord(response.SerializeAsString()), {}};
}

Outcome MalformedObjectCommand() {
  return {OutcomeCode::kInvalidArgument, {}, "the request is not one of the type object"};
}

Outcome UploadEnded() {
  return {OutcomeCode::kNotFound,
          {},
          "the upload is not open: it was published, aborted, or not prolonged in time "
          "(--object-upload-seconds of the nodes); begin another one"};
}

Outcome OtherSize(const ObjectHead& head, uint64_t declared) {
  return {OutcomeCode::kFailedPrecondition,
          {},
          absl::StrCat("the upload has ", head.size(), " bytes, but ", declared,
                       " were announced: check its source, and upload it anew")};
}

Outcome Written(uint64_t version, const ObjectHead& head) {
  ::rasputin::object::v1::PutResponse response;
  response.set_success(true);
  response.set_version(version);
  response.set_size(head.size());
  response.set_crc32c(head.crc32c());
  return CommandAnswer(response);
}

// Applies one command.
class Execution {
 public:
  Execution(const RangeScope& scope, const Command& command, IndexedBatch* batch)
      : scope_(scope), command_(command), version_(command.version), batch_(batch) {}

  absl::StatusOr<Outcome> Run() {
    std::optional<FieldsAndData> parts = DetachData(command_.body);
    if (!parts.has_value() || !body_.ParseFromString(parts->fields))
      return MalformedObjectCommand();
    data_ = std::move(parts->data);
    switch (command_.operation) {
      case Operation::kObjectPut:
        return PutOnce();
      case Operation::kObjectDelete:
        return ApplyOnce(
            scope_, command_, batch_, [this] { return Delete(); }, FingerprintOfRequest());
      case Operation::kObjectBegin:
        return body_.reader().empty() ? Begin() : NoteDownload();
      case Operation::kObjectChunk:
        return Piece();
      case Operation::kObjectCollect:
        return Collect();
      default:
        break;
    }
    absl::StatusOr<ObjectNote> note = ReadObjectNote(scope_, name(), body_.note_id(), *batch_);
    if (!note.ok()) return note.status();
    if (command_.operation == Operation::kObjectProlong) return Prolong(*std::move(note));
    if (command_.operation == Operation::kObjectAbandon) return Abandon(*std::move(note));
    return Forget(*std::move(note));
  }

 private:
  // An object. Its version is 0 if there is none.
  struct Object {
    RowHeader row;
    ObjectHead head;
  };

  const std::string& name() const { return body_.name(); }

  absl::StatusOr<Object> ReadObject() const {
    const auto row = ReadRow(scope_, ObjectHeadKey(name()), version_, *batch_);
    if (!row.ok()) return row.status();
    if (!row->has_value()) return Object();
    absl::StatusOr<ObjectHead> head = DecodeObjectHead((*row)->payload());
    if (!head.ok()) return head.status();
    return Object{**row, *std::move(head)};
  }

  bool ConditionHolds(const Object& old) const {
    const bool has_condition = body_.expected_absent() || body_.expected_version() != 0;
    return !has_condition || old.row.version == body_.expected_version();
  }

  std::string NoteKey(uint64_t id) const {
    return DataKey(scope_.collection_id, ObjectNoteKey(name(), id));
  }

  void WriteNote(uint64_t id, const ObjectNote& note) {
    batch_->Put(NoteKey(id), EncodeRowHeader({version_}, 0) + note.SerializeAsString());
  }

  void NoteEnd(const Object& object, uint64_t ends) {
    if (!object.head.has_upload()) return;
    ObjectNote note;
    note.set_state(ObjectNote::STATE_ENDING);
    *note.mutable_head() = object.head;
    note.set_ends(ends);
    note.set_expires(object.row.expires);
    WriteNote(object.row.version, note);
  }

  absl::Status RemoveBody(const Object& old, RowWriter* writer) const {
    if (old.row.version == 0 || old.head.has_upload()) return absl::OkStatus();
    return writer->Remove(ObjectBodyKey(name()), version_);
  }

  // [H-26] A repeat may have another upload, and a flawed one has the checksum of what is left of
  // its chunks. So neither is included.
  uint32_t FingerprintOfRequest() const {
    if (!command_.fingerprinted) return 0;
    return Fingerprint()
        .Add(name())
        .Add(body_.head().size())
        .Add(body_.expected_version())
        .Add(uint64_t{body_.expected_absent()})
        .value();
  }

  // The first answer tells the checksum of the bytes that were put under this id.
  absl::StatusOr<Outcome> PutOnce() {
    absl::StatusOr<Outcome> outcome = ApplyOnce(
        scope_, command_, batch_, [this] { return Put(); }, FingerprintOfRequest());
    if (!outcome.ok() || !command_.fingerprinted || !command_.session || !body_.flaw().empty()) {
      return outcome;
    }
    ::rasputin::object::v1::PutResponse first;
    if (first.ParseFromString(std::string(outcome->response)) && first.success() &&
        first.version() != version_ && first.crc32c() != body_.head().crc32c()) {
      return RefuseReusedId();
    }
    return outcome;
  }

  absl::StatusOr<Outcome> Put() {
    const absl::StatusOr<Object> old = ReadObject();
    if (!old.ok()) return old.status();
    Object fresh{
        {version_, ExpiresAt(VersionAfter(version_, scope_.lead_ms), body_.expires_after_ms())},
        body_.head()};
    if (body_.expires() != 0) fresh.row.expires = std::max(body_.expires(), version_ + 1);
    if (fresh.head.has_upload()) {
      ObjectUpload& upload = *fresh.head.mutable_upload();
      if (old->head.has_upload() && old->head.upload().id() == upload.id() &&
          body_.flaw().empty()) {
        return Written(old->row.version, old->head);
      }
      const absl::StatusOr<ObjectNote> note = ReadObjectNote(scope_, name(), upload.id(), *batch_);
      if (!note.ok()) return note.status();
      // Only an open note proves that the chunks which were counted are still there.
      if (note->state() != ObjectNote::STATE_OPEN) return UploadEnded();
      if (!body_.flaw().empty()) return Outcome{OutcomeCode::kFailedPrecondition, {}, body_.flaw()};
      upload.MergeFrom(note->head().upload());
      const uint64_t declared = note->head().size();
      if (declared != 0 && declared != fresh.head.size()) return OtherSize(fresh.head, declared);
    }
    if (ConditionHolds(*old)) return Replace(*old, fresh);
    ::rasputin::object::v1::PutResponse response;
    response.set_version(old->row.version);
    return CommandAnswer(response);
  }

  absl::StatusOr<Outcome> Replace(const Object& old, const Object& fresh) {
    RowWriter writer(scope_, version_, batch_);
    absl::Status status = fresh.head.has_upload() ? RemoveBody(old, &writer)
                                                  : writer.Put(ObjectBodyKey(name()), fresh.row,
                                                               CordBytes(data_), {0, data_.size()});
    if (status.ok())
      status = writer.Put(ObjectHeadKey(name()), fresh.row, fresh.head.SerializeAsString());
    if (!status.ok()) return status;
    if (fresh.head.has_upload()) batch_->Delete(NoteKey(fresh.head.upload().id()));
    NoteEnd(old, version_);
    if (fresh.row.expires != 0) NoteEnd(fresh, fresh.row.expires);
    return Written(version_, fresh.head);
  }

  absl::StatusOr<Outcome> Delete() {
    const absl::StatusOr<Object> old = ReadObject();
    if (!old.ok()) return old.status();
    ::rasputin::object::v1::DeleteResponse response;
    response.set_previous_version(old->row.version);
    if (old->row.version == 0 || !ConditionHolds(*old)) return CommandAnswer(response);
    RowWriter writer(scope_, version_, batch_);
    absl::Status status = RemoveBody(*old, &writer);
    if (status.ok()) status = writer.Remove(ObjectHeadKey(name()), version_);
    if (!status.ok()) return status;
    NoteEnd(*old, version_);
    response.set_success(true);
    response.set_version(version_);
    return CommandAnswer(response);
  }

  absl::StatusOr<Outcome> Begin() {
    ObjectNote note;
    note.set_state(ObjectNote::STATE_OPEN);
    ObjectUpload& upload = *note.mutable_head()->mutable_upload();
    upload.set_id(version_);
    upload.set_piece_bytes(body_.upload().piece_bytes());
    note.mutable_head()->set_size(body_.head().size());
    note.set_resume_key(body_.resume_key());
    return Prolong(std::move(note));
  }

  Outcome NoteDownload() {
    ObjectNote note;
    note.set_state(ObjectNote::STATE_DOWNLOAD);
    note.set_reader(body_.reader());
    ObjectUpload& download = *note.mutable_head()->mutable_upload();
    download.set_id(body_.note_id());
    download.set_until(VersionAfter(version_, body_.duration_ms()));
    WriteNote(DownloadNoteId(body_.note_id(), body_.reader()), note);
    return Outcome();
  }

  absl::StatusOr<Outcome> Prolong(ObjectNote note) {
    if (note.state() != ObjectNote::STATE_OPEN) return UploadEnded();
    if (command_.session.has_value()) {
      // The range must not forget the client, or the id of a long Put would be too old to publish.
      SessionTable sessions(scope_, version_, batch_);
      const auto refusal = AdmitSession(*command_.session, version_, &sessions);
      if (!refusal.ok()) return refusal.status();
      if (refusal->has_value()) return **refusal;
    }
    ObjectUpload& upload = *note.mutable_head()->mutable_upload();
    upload.set_until(std::max(upload.until(), VersionAfter(version_, body_.duration_ms())));
    WriteNote(upload.id(), note);
    return CommandAnswer(upload);
  }

  absl::StatusOr<Outcome> Piece() {
    if (version_ > body_.upload().until()) return UploadEnded();
    std::string key =
        DataKey(scope_.collection_id, ObjectChunkKey(name(), body_.upload().id(), body_.offset()));
    const absl::StatusOr<std::optional<ValueHead>> there = batch_->GetHead(key);
    if (!there.ok()) return there.status();
    if (!there->has_value()) {
      batch_->Put(std::move(key), EncodeChunk({version_, body_.crc32c()}, data_));
      return Outcome();
    }
    const absl::StatusOr<ChunkHeader> first = DecodeChunk((*there)->bytes);
    if (!first.ok()) return first.status();
    if (first->crc32c == body_.crc32c() && (*there)->size == kChunkHeaderBytes + data_.size()) {
      return Outcome();
    }
    return Outcome{OutcomeCode::kAlreadyExists,
                   {},
                   absl::StrCat("the upload has other bytes at offset ", body_.offset(),
                                ", and a piece cannot change: begin another upload")};
  }

  // Answers with the note as it was, if its chunks may now be removed.
  Outcome Abandon(ObjectNote note) {
    const bool due = body_.aborts()
                         ? note.state() == ObjectNote::STATE_OPEN
                         : NoteDueAt(scope_, note, body_.keep_ms(), version_) <= version_;
    if (!due || note.state() == ObjectNote::STATE_UNSPECIFIED) return Outcome();
    if (note.state() == ObjectNote::STATE_DOWNLOAD) {
      batch_->Delete(NoteKey(body_.note_id()));
      return Outcome();
    }
    Outcome outcome = CommandAnswer(note);
    note.set_state(ObjectNote::STATE_ABANDONED);
    WriteNote(body_.note_id(), note);
    return outcome;
  }

  // Answers with its version as 8 bytes.
  Outcome Collect() {
    // A reader tells a published chunk from a late one in the same place by its version.
    if (version_ < body_.upload().newest_piece()) {
      return {OutcomeCode::kFailedPrecondition, {}, "the clock of the range is behind; try again"};
    }
    if (auto keys = ChunksInRange(scope_, name(), body_.upload().id()); keys.has_value()) {
      batch_->DeleteRange(std::move(keys->begin), std::move(keys->end));
    }
    std::string version;
    AppendFixed64(version_, &version);
    return {OutcomeCode::kOk, absl::Cord(version), {}};
  }

  Outcome Forget(ObjectNote note) {
    if (note.state() != ObjectNote::STATE_ABANDONED) return Outcome();
    if (body_.collected_at() >= note.head().upload().until()) {
      batch_->Delete(NoteKey(body_.note_id()));
    } else {
      note.set_state(ObjectNote::STATE_EMPTIED);
      WriteNote(body_.note_id(), note);
    }
    return Outcome();
  }

  const RangeScope& scope_;
  const Command& command_;
  const uint64_t version_;
  IndexedBatch* const batch_;
  ObjectCommand body_;
  absl::Cord data_;
};

class Objects final : public CollectionType {
 public:
  bool Owns(Operation operation) const override { return FamilyOf(operation) == Family::kObject; }

  absl::StatusOr<Outcome> Apply(const RangeScope& scope, const Command& command,
                                IndexedBatch* batch) const override {
    return Execution(scope, command, batch).Run();
  }

  Growth GrowthOf(Operation operation, const absl::Cord& body) const override {
    if (operation == Operation::kObjectChunk) return Growth::kBlobs;
    if (operation == Operation::kObjectBegin) return Growth::kRows;
    if (operation != Operation::kObjectPut) return Growth::kNone;
    if (body.size() >= kLargeBodyBytes) return Growth::kBlobs;
    ObjectCommand put;
    const bool publishes = put.ParseFromString(std::string(body)) && put.head().has_upload();
    return publishes ? Growth::kNone : Growth::kRows;
  }

  ReadPlan PlanRead(Operation, const absl::Cord& body) const override {
    ReadPlan plan;
    for (WireReader reader(body); reader.Next();) {
      if (reader.field() == ObjectQuery::kAtFieldNumber) plan.at = reader.number();
      if (reader.field() == ObjectQuery::kAnyReplicaFieldNumber)
        plan.any_state = reader.number() != 0;
    }
    return plan;
  }

  absl::StatusOr<Outcome> Read(const RangeScope& scope, Operation, const absl::Cord& body,
                               const Engine& engine) const override {
    ObjectQuery query;
    if (!query.ParseFromString(std::string(body))) return MalformedObjectCommand();
    return ReadObjects(scope, query, engine);
  }

  absl::StatusOr<std::string> SplitPosition(const RangeScope&, absl::string_view,
                                            absl::string_view position,
                                            const IndexedBatch&) const override {
    std::string allowed(position);
    allowed.resize(ObjectRowAt(position) == ObjectRow::kChunk ? kChunkPositionBytes : 0);
    return allowed;
  }

  RowRole RoleOf(absl::string_view position) const override {
    const bool is_head = !position.empty() && ObjectRowAt(position) == ObjectRow::kHead;
    return is_head ? RowRole::kChanging : RowRole::kHidden;
  }

  absl::Status ListChanges(absl::string_view user_key, const RowView& row,
                           ChangeVisitor visit) const override {
    const std::optional<ItemKeyParts> key = ParseItemKey(user_key);
    const absl::StatusOr<ObjectHead> head = DecodeObjectHead(row.payload);
    if (!key.has_value() || !head.ok()) return DamagedObjectRow();
    visit(user_key, row.version, EncodeObjectInfo(key->name, row, *head));
    return absl::OkStatus();
  }
};

}  // namespace

const CollectionType& ObjectType() {
  static const Objects type{};
  return type;
}

}  // namespace rasputin::kv
