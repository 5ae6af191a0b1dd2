// See uploads.h.

#include "server/front/calls/object/uploads.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/checksum/crc32c.h"
#include "kv/object/object_rows.h"
#include "rasputin/object/v1/object.pb.h"

namespace rasputin::server {
namespace {

using kv::Operation;
using storage::v1::ObjectCommand;
using storage::v1::ObjectQuery;
using storage::v1::ObjectTally;
using storage::v1::ObjectUpload;

constexpr size_t kKnownMax = 4096;
constexpr int kLateAttemptsMax = 3;

// Returns why the pieces are not the object that `head` describes, or "".
std::string FlawOf(const ObjectTally& pieces, const storage::v1::ObjectHead& head,
                   bool checks_crc) {
  if (pieces.gap() || pieces.size() < head.size()) {
    return absl::StrCat(
        "the upload lacks the bytes at offset ", pieces.size(),
        ": send all pieces, of which only the last may be short, and publish again");
  }
  if (pieces.size() != head.size()) {
    return absl::StrCat("the upload has ", pieces.size(), " bytes, but `size` says ", head.size());
  }
  if (checks_crc && pieces.crc32c() != head.crc32c()) {
    return "the pieces do not have the checksum of the object: check its source, and upload it "
           "anew";
  }
  return "";
}

}  // namespace

struct Uploads::PieceJob {
  ObjectTarget target;
  Piece piece;
  Done done;
  int late_attempts = 0;
};

void Uploads::Begin(const ClockReading& now, const ObjectTarget& target, const Terms& terms,
                    Done done) {
  if (terms.resume_key.empty()) return BeginAnew(now, target, terms, std::move(done));
  ObjectQuery query;
  query.set_kind(ObjectQuery::KIND_UPLOAD);
  query.set_resume_key(terms.resume_key);
  query.set_length(terms.size);
  query.set_steps_max(items_->options().objects.steps_max);
  items_->Send(
      now, target.Read(std::move(query)),
      [this, target, terms, done = std::move(done)](const ClockReading& when, RangeAnswer answer) {
        if (!Succeeded(answer)) return done(when, std::move(answer));
        if (answer.response.body.empty()) return BeginAnew(when, target, terms, done);
        Resume(when, target, terms, BodyOf<ObjectUpload>(answer).id(), done);
      });
}

void Uploads::BeginAnew(const ClockReading& now, const ObjectTarget& target, const Terms& terms,
                        Done done) {
  ++counters_->uploads_begun;
  ObjectCommand command;
  command.mutable_upload()->set_piece_bytes(items_->options().objects.piece_bytes);
  if (terms.size != 0) command.mutable_head()->set_size(terms.size);
  command.set_resume_key(terms.resume_key);
  Extend(now, target, Operation::kObjectBegin, std::move(command),
         [this, done = std::move(done)](const ClockReading& when, RangeAnswer answer) {
           if (!Succeeded(answer)) return done(when, std::move(answer));
           done(when, Begun(BodyOf<ObjectUpload>(answer), ObjectTally()));
         });
}

void Uploads::Resume(const ClockReading& now, const ObjectTarget& target, const Terms& terms,
                     uint64_t upload_id, Done done) {
  const auto prolonged = [this, target, terms, done = std::move(done)](const ClockReading& when,
                                                                       RangeAnswer answer) {
    if (answer.response.outcome == range::Outcome::kNotFound)
      return BeginAnew(when, target, terms, done);
    if (!Succeeded(answer)) return done(when, std::move(answer));
    const auto upload = BodyOf<ObjectUpload>(answer);
    Count(when, target, upload.id(),
          [this, upload, done](const ClockReading& later, const RangeAnswer& last,
                               const ObjectTally& pieces) {
            done(later, Succeeded(last) ? Begun(upload, pieces) : last);
          });
  };
  Prolong(now, target, upload_id, prolonged);
}

RangeAnswer Uploads::Begun(const ObjectUpload& upload, const ObjectTally& pieces) const {
  object::v1::BeginUploadResponse response;
  response.set_upload_id(upload.id());
  response.set_piece_bytes(upload.piece_bytes());
  response.set_prolong_every_ms(prolong_period() / std::chrono::milliseconds(1));
  response.set_present_bytes(pieces.size());
  response.set_present_crc32c(pieces.crc32c());
  RangeAnswer answer;
  answer.response.body = response.SerializeAsString();
  return answer;
}

void Uploads::Prolong(const ClockReading& now, const ObjectTarget& target, uint64_t upload_id,
                      Done done) {
  ObjectCommand command;
  command.set_note_id(upload_id);
  Extend(now, target, Operation::kObjectProlong, std::move(command), std::move(done));
}

void Uploads::Extend(const ClockReading& now, const ObjectTarget& target, Operation operation,
                     ObjectCommand command, Done done) {
  command.set_duration_ms(items_->options().objects.upload_duration / std::chrono::milliseconds(1));
  items_->Send(now, target.Write(operation, std::move(command)),
               [this, target, asked_at = now.boot, done = std::move(done)](const ClockReading& when,
                                                                           RangeAnswer answer) {
                 if (Succeeded(answer)) {
                   if (known_.size() >= kKnownMax) known_.erase(known_.begin());
                   const auto upload = BodyOf<ObjectUpload>(answer);
                   known_[{upload.id(), target.collection, target.name}] = {upload, asked_at};
                 }
                 done(when, std::move(answer));
               });
}

void Uploads::PutPiece(const ClockReading& now, const ObjectTarget& target, Piece piece,
                       Done done) {
  const auto known = known_.find({piece.upload_id, target.collection, target.name});
  const auto job = std::make_shared<PieceJob>(PieceJob{target, std::move(piece), std::move(done)});
  job->target.id.reset();
  if (known == known_.end() || now.boot - known->second.asked_at >= prolong_period()) {
    return ProlongAndSend(now, job);
  }
  Send(now, job, known->second.upload);
}

void Uploads::ProlongAndSend(const ClockReading& now, const std::shared_ptr<PieceJob>& job) {
  Prolong(now, job->target, job->piece.upload_id,
          [this, job](const ClockReading& when, RangeAnswer answer) {
            if (!Succeeded(answer)) return job->done(when, std::move(answer));
            Send(when, job, BodyOf<ObjectUpload>(answer));
          });
}

void Uploads::Send(const ClockReading& now, const std::shared_ptr<PieceJob>& job,
                   const ObjectUpload& upload) {
  const Piece& piece = job->piece;
  const uint32_t full = upload.piece_bytes();
  if (piece.bytes.empty() || piece.bytes.size() > full || piece.offset % full != 0) {
    const RangeAnswer refusal = RefusedAnswer(
        range::Outcome::kInvalidArgument,
        absl::StrCat("the piece has ", piece.bytes.size(), " bytes at offset ", piece.offset,
                     "; it must have 1 to ", full, " bytes, at a multiple of that"));
    return items_->dispatcher().After(
        now, Duration::zero(),
        [job, refusal](const ClockReading& when) { job->done(when, refusal); });
  }
  ObjectCommand command;
  *command.mutable_upload() = upload;
  command.set_offset(piece.offset);
  command.set_crc32c(piece.crc32c);
  RangeCall call =
      job->target.Write(Operation::kObjectPiece, std::move(command), piece.bytes,
                        kv::ObjectPieceKey(job->target.name, upload.id(), piece.offset));
  items_->Send(now, std::move(call), [this, job](const ClockReading& when, RangeAnswer answer) {
    if (Succeeded(answer)) counters_->bytes_put += job->piece.bytes.size();
    if (answer.response.outcome == range::Outcome::kNotFound) {
      // The piece was late. Only the note knows whether the upload has ended.
      if (++job->late_attempts < kLateAttemptsMax) return ProlongAndSend(when, job);
      answer =
          RefusedAnswer(range::Outcome::kClocksDiffer,
                        "a piece keeps arriving after the end of its upload: set the clocks of the "
                        "nodes, or raise --object-upload-seconds");
    }
    job->done(when, std::move(answer));
  });
}

void Uploads::Count(const ClockReading& now, const ObjectTarget& target, uint64_t upload_id,
                    Counted done) {
  const auto sum = std::make_shared<ObjectTally>();
  const kv::KeySpan keys = kv::ObjectPieceKeys(target.name, upload_id);
  ItemWalk walk;
  walk.start = keys.begin;
  walk.end = keys.end;
  walk.call = [this, target, upload_id, sum](const ClockReading&, const std::string& from) {
    ObjectQuery query;
    query.set_kind(ObjectQuery::KIND_TALLY);
    query.mutable_upload()->set_id(upload_id);
    query.set_offset(sum->size());
    query.set_start_key(from);
    query.set_steps_max(items_->options().objects.steps_max);
    return target.Read(std::move(query), from);
  };
  walk.step = [sum](const ClockReading&, const RangeAnswer& answer) {
    const auto part = BodyOf<ObjectTally>(answer);
    sum->set_size(sum->size() + part.size());
    sum->set_crc32c(api::JoinCrc32c(sum->crc32c(), part.crc32c(), part.size()));
    sum->set_newest_piece(std::max(sum->newest_piece(), part.newest_piece()));
    sum->set_gap(part.gap());
    return ItemWalk::Step{part.gap(), part.resume_key()};
  };
  walk.done = [sum, done = std::move(done)](const ClockReading& when, RangeAnswer answer) {
    done(when, std::move(answer), *sum);
  };
  items_->Walk(now, std::move(walk));
}

void Uploads::Publish(const ClockReading& now, const ObjectTarget& target, ObjectCommand put,
                      bool checks_crc, Done done) {
  const uint64_t upload_id = put.head().upload().id();
  known_.erase({upload_id, target.collection, target.name});
  Count(now, target, upload_id,
        [this, target, checks_crc, put = std::move(put), done = std::move(done)](
            const ClockReading& when, RangeAnswer answer, const ObjectTally& pieces) mutable {
          if (!Succeeded(answer)) return done(when, std::move(answer));
          // A flawed command is sent too: it may repeat a request whose object has come and gone.
          put.set_flaw(FlawOf(pieces, put.head(), checks_crc));
          put.mutable_head()->set_crc32c(pieces.crc32c());
          put.mutable_head()->mutable_upload()->set_newest_piece(pieces.newest_piece());
          items_->Send(when, target.Write(Operation::kObjectPut, std::move(put)), std::move(done));
        });
}

void Uploads::Abort(const ClockReading& now, const ObjectTarget& target, uint64_t upload_id,
                    Done done) {
  known_.erase({upload_id, target.collection, target.name});
  ObjectCommand command;
  command.set_note_id(upload_id);
  command.set_aborts(true);
  items_->Send(now, target.Write(Operation::kObjectAbandon, std::move(command)), std::move(done));
}

}  // namespace rasputin::server
