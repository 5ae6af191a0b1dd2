// See uploads.h.

#include "server/front/services/objects/uploads.h"

#include <algorithm>
#include <bit>
#include <chrono>
#include <cstddef>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/checksum/crc32c.h"
#include "kv/object/object_rows.h"
#include "server/front/calls/items.h"

namespace rasputin::server {
namespace {

using kv::Operation;
using object::v1::BeginUploadResponse;
using storage::v1::ObjectCommand;
using storage::v1::ObjectQuery;
using storage::v1::ObjectTally;
using storage::v1::ObjectUpload;

constexpr size_t kKnownMax = 4096;
constexpr int kLateAttemptsMax = 3;

// Returns why the chunks are not the object that `head` describes, or "".
std::string FlawOf(const ObjectTally& chunks, const storage::v1::ObjectHead& head,
                   bool checks_crc) {
  if (chunks.gap() || chunks.size() < head.size()) {
    return absl::StrCat(
        "the upload lacks the bytes at offset ", chunks.size(),
        ": send all pieces, of which only the last may be short, and publish again");
  }
  if (chunks.size() != head.size()) {
    return absl::StrCat("the upload has ", chunks.size(), " bytes, but `size` says ", head.size());
  }
  if (checks_crc && chunks.crc32c() != head.crc32c()) {
    return "the pieces do not have the checksum of the object: check its source, and upload it "
           "anew";
  }
  return "";
}

// [T-140] Libraries have up to eight pieces under way, and all must start within the two seconds
// that an attempt may wait for its user's limit.
uint32_t PieceBytesAtRate(uint32_t usual, uint64_t bytes_per_second) {
  constexpr uint64_t kLimitedPieceBytesMin = 64 << 10;
  if (bytes_per_second == 0) return usual;
  const uint64_t fitting = std::max(std::bit_floor(bytes_per_second / 4), kLimitedPieceBytesMin);
  return static_cast<uint32_t>(std::min<uint64_t>(usual, fitting));
}

}  // namespace

Task<AnswerOr<BeginUploadResponse>> Uploads::Begin(ObjectTarget target, Terms terms) {
  if (terms.resume_key.empty()) co_return co_await BeginAnew(target, terms);
  ObjectQuery query;
  query.set_kind(ObjectQuery::KIND_UPLOAD);
  query.set_resume_key(terms.resume_key);
  query.set_length(terms.size);
  query.set_steps_max(options_->objects.steps_max);
  RangeCall search = target.Read(std::move(query));
  const auto found = co_await dispatcher_->Ask<ObjectUpload>(std::move(search));
  if (!found.ok()) co_return found;
  if (found.response.body.empty()) co_return co_await BeginAnew(target, terms);
  const auto upload = co_await Prolong(target, found->id());
  if (upload.outcome() == range::Outcome::kNotFound) co_return co_await BeginAnew(target, terms);
  if (!upload.ok()) co_return upload;
  const auto chunks = co_await Count(target, upload->id());
  if (!chunks.ok()) co_return chunks;
  co_return Begun(*upload, *chunks);
}

Task<AnswerOr<BeginUploadResponse>> Uploads::BeginAnew(ObjectTarget target, Terms terms) {
  ++counters_->objects.uploads_begun;
  ObjectCommand command;
  command.mutable_upload()->set_piece_bytes(
      PieceBytesAtRate(options_->objects.piece_bytes, terms.bytes_per_second));
  if (terms.size != 0) command.mutable_head()->set_size(terms.size);
  command.set_resume_key(terms.resume_key);
  const auto upload = co_await Extend(target, Operation::kObjectBegin, std::move(command));
  if (!upload.ok()) co_return upload;
  co_return Begun(*upload, ObjectTally());
}

BeginUploadResponse Uploads::Begun(const ObjectUpload& upload, const ObjectTally& chunks) const {
  BeginUploadResponse response;
  response.set_upload_id(upload.id());
  response.set_piece_bytes(upload.piece_bytes());
  response.set_prolong_every_ms(prolong_period() / std::chrono::milliseconds(1));
  response.set_present_bytes(chunks.size());
  response.set_present_crc32c(chunks.crc32c());
  return response;
}

Task<AnswerOr<ObjectUpload>> Uploads::Prolong(ObjectTarget target, uint64_t upload_id) {
  ObjectCommand command;
  command.set_note_id(upload_id);
  return Extend(std::move(target), Operation::kObjectProlong, std::move(command));
}

Task<AnswerOr<ObjectUpload>> Uploads::Extend(ObjectTarget target, Operation operation,
                                             ObjectCommand command) {
  command.set_duration_ms(options_->objects.upload_duration / std::chrono::milliseconds(1));
  RangeCall call = target.Write(operation, std::move(command));
  const Instant asked_at = scheduler_->now().boot;
  const auto upload = co_await dispatcher_->Ask<ObjectUpload>(std::move(call));
  if (upload.ok()) {
    if (known_.size() >= kKnownMax) known_.erase(known_.begin());
    known_[{upload->id(), target.collection, target.name}] = {*upload, asked_at};
  }
  co_return upload;
}

Task<RangeAnswer> Uploads::PutChunk(ObjectTarget target, Chunk chunk) {
  target.id.reset();
  const auto known = known_.find({chunk.upload_id, target.collection, target.name});
  const bool is_fresh =
      known != known_.end() && scheduler_->now().boot - known->second.asked_at < prolong_period();
  AnswerOr<ObjectUpload> upload;
  if (is_fresh) *upload = known->second.upload;
  for (int attempt = 0; attempt < kLateAttemptsMax; ++attempt) {
    if (attempt > 0 || !is_fresh) upload = co_await Prolong(target, chunk.upload_id);
    if (!upload.ok()) co_return upload;
    const RangeAnswer answer = co_await Send(target, chunk, *upload);
    if (answer.ok()) counters_->objects.bytes_put += chunk.bytes.size();
    // Otherwise the chunk was late. Only the note knows whether the upload has ended.
    if (answer.outcome() != range::Outcome::kNotFound) co_return answer;
  }
  co_return RefusedAnswer(range::Outcome::kClocksDiffer,
                          "a piece keeps arriving after the end of its upload: set the clocks of "
                          "the nodes, or raise --object-upload-seconds");
}

Task<RangeAnswer> Uploads::Send(ObjectTarget target, Chunk chunk, ObjectUpload upload) {
  const uint32_t full = upload.piece_bytes();
  if (chunk.bytes.empty() || chunk.bytes.size() > full || chunk.offset % full != 0) {
    co_return RefusedAnswer(
        range::Outcome::kInvalidArgument,
        absl::StrCat("the piece has ", chunk.bytes.size(), " bytes at offset ", chunk.offset,
                     "; it must have 1 to ", full, " bytes, at a multiple of that"));
  }
  ObjectCommand command;
  *command.mutable_upload() = upload;
  command.set_offset(chunk.offset);
  command.set_crc32c(chunk.crc32c);
  RangeCall call = target.Write(Operation::kObjectChunk, std::move(command), std::move(chunk.bytes),
                                kv::ObjectChunkKey(target.name, upload.id(), chunk.offset));
  co_return co_await dispatcher_->Send(std::move(call));
}

Task<AnswerOr<ObjectTally>> Uploads::Count(ObjectTarget target, uint64_t upload_id) {
  const kv::KeySpan keys = kv::ObjectChunkKeys(target.name, upload_id);
  ObjectTally sum;
  for (std::optional<std::string> from = keys.begin; from.has_value() && !sum.gap();) {
    ObjectQuery query;
    query.set_kind(ObjectQuery::KIND_TALLY);
    query.mutable_upload()->set_id(upload_id);
    query.set_offset(sum.size());
    query.set_start_key(*from);
    query.set_steps_max(options_->objects.steps_max);
    RangeCall call = target.Read(std::move(query), *from);
    const auto part = co_await dispatcher_->Ask<ObjectTally>(std::move(call));
    if (!part.ok()) co_return part;
    sum.set_size(sum.size() + part->size());
    sum.set_crc32c(api::JoinCrc32c(sum.crc32c(), part->crc32c(), part->size()));
    sum.set_newest_piece(std::max(sum.newest_piece(), part->newest_piece()));
    sum.set_gap(part->gap());
    from = NextItemKey(part, part->resume_key(), keys.end);
  }
  co_return sum;
}

Task<RangeAnswer> Uploads::Publish(ObjectTarget target, ObjectCommand put, bool checks_crc) {
  const uint64_t upload_id = put.head().upload().id();
  known_.erase({upload_id, target.collection, target.name});
  const auto chunks = co_await Count(target, upload_id);
  if (!chunks.ok()) co_return chunks;
  // A flawed command is sent too: it may repeat a request whose object has come and gone.
  put.set_flaw(FlawOf(*chunks, put.head(), checks_crc));
  put.mutable_head()->set_crc32c(chunks->crc32c());
  put.mutable_head()->mutable_upload()->set_newest_piece(chunks->newest_piece());
  RangeCall call = target.Write(Operation::kObjectPut, std::move(put));
  co_return co_await dispatcher_->Send(std::move(call));
}

Task<RangeAnswer> Uploads::Abort(ObjectTarget target, uint64_t upload_id) {
  known_.erase({upload_id, target.collection, target.name});
  ObjectCommand command;
  command.set_note_id(upload_id);
  command.set_aborts(true);
  return dispatcher_->Send(target.Write(Operation::kObjectAbandon, std::move(command)));
}

}  // namespace rasputin::server
