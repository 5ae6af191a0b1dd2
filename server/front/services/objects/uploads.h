// Carries out the steps of uploads, for Put and for the calls of resumable uploads alike.
//
// Any node can take any step. The outcome kNotFound says that the upload has ended. Callers shield
// the steps, so that each is completed even if its client goes. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_OBJECTS_UPLOADS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_OBJECTS_UPLOADS_H_

#include <cstdint>
#include <map>
#include <string>
#include <tuple>

#include "absl/strings/cord.h"
#include "rasputin/object/v1/object.pb.h"
#include "rasputin/storage/v1/object.pb.h"
#include "server/front/services/objects/object_requests.h"

namespace rasputin::server {

class Uploads {
 public:
  struct Chunk {
    uint64_t upload_id = 0;
    uint64_t offset = 0;
    absl::Cord bytes;
    uint32_t crc32c = 0;
  };

  // What a client declares when it begins. Both may be left out.
  struct Terms {
    uint64_t size = 0;
    std::string resume_key{};
    uint64_t bytes_per_second = 0;  // A new upload gets pieces that fit this limit, unless it is 0.
  };

  Uploads(const FrontOptions* options, FrontCounters* counters, Scheduler* scheduler,
          Dispatcher* dispatcher)
      : options_(options), counters_(counters), scheduler_(scheduler), dispatcher_(dispatcher) {}

  Duration prolong_period() const { return options_->objects.upload_duration / 10; }

  // Goes on with the open upload that has these terms, or begins one.
  Task<AnswerOr<object::v1::BeginUploadResponse>> Begin(ObjectTarget target, Terms terms);
  Task<AnswerOr<storage::v1::ObjectUpload>> Prolong(ObjectTarget target, uint64_t upload_id);
  // Prolongs the upload first, unless this node has done so within the period.
  Task<RangeAnswer> PutChunk(ObjectTarget target, Chunk chunk);
  // Counts the chunks, and publishes them if they have the size of the head in `put`, and with
  // `checks_crc` its checksum. Answers with an object.v1.PutResponse.
  Task<RangeAnswer> Publish(ObjectTarget target, storage::v1::ObjectCommand put, bool checks_crc);
  Task<RangeAnswer> Abort(ObjectTarget target, uint64_t upload_id);

 private:
  struct Known {
    storage::v1::ObjectUpload upload;
    Instant asked_at;
  };

  Task<AnswerOr<object::v1::BeginUploadResponse>> BeginAnew(ObjectTarget target, Terms terms);
  object::v1::BeginUploadResponse Begun(const storage::v1::ObjectUpload& upload,
                                        const storage::v1::ObjectTally& chunks) const;
  // Sums up the chunks before the first gap.
  Task<AnswerOr<storage::v1::ObjectTally>> Count(ObjectTarget target, uint64_t upload_id);
  Task<AnswerOr<storage::v1::ObjectUpload>> Extend(ObjectTarget target, kv::Operation operation,
                                                   storage::v1::ObjectCommand command);
  Task<RangeAnswer> Send(ObjectTarget target, Chunk chunk, storage::v1::ObjectUpload upload);

  const FrontOptions* const options_;
  FrontCounters* const counters_;
  Scheduler* const scheduler_;
  Dispatcher* const dispatcher_;
  // Caches what the notes said, by upload id, collection and name. Clients are not trusted with it.
  std::map<std::tuple<uint64_t, uint64_t, std::string>, Known> known_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_OBJECTS_UPLOADS_H_
