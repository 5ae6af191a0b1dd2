// Moves the bytes of objects in steps, each of which may be repeated at another node.
//
// The functions block, and are thread-safe. objects.h says what callers may rely on.

#ifndef RASPUTIN_CLIENT_INTERNAL_OBJECT_TRANSFER_H_
#define RASPUTIN_CLIENT_INTERNAL_OBJECT_TRANSFER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "client/internal/caller.h"
#include "client/reader.h"
#include "google/protobuf/message_lite.h"
#include "rasputin/object/v1/object.pb.h"

namespace rasputin::client {

// Makes calls of ObjectService that concern one object.
class ObjectTransfer {
 public:
  // Replaces `chunk` by the next `size` bytes. It gives fewer only at the end.
  using ReadChunk = std::function<absl::Status(size_t size, std::string* chunk)>;

  ObjectTransfer(Caller caller, std::string collection, std::string name);

  // Returns a request that names the object.
  template <typename Request>
  Request NewRequest() const {
    Request request;
    request.set_collection(collection_);
    request.set_name(name_);
    return request;
  }
  // Plans a call to the leader of the object's head.
  CallPlan Plan(bool mutation) const;
  // Does the same for a call whose attempts take time in proportion to a number of bytes.
  CallPlan PatientPlan(bool mutation) const;
  // Sends one message to `method`, such as "Stat", and takes one back.
  absl::Status Call(const CallPlan& plan, absl::string_view method,
                    const google::protobuf::MessageLite& request,
                    google::protobuf::MessageLite* response) const;

  // Sends the chunks that an upload lacks, and adds all to the size and the checksum of `publish`.
  // If the upload has other bytes than those that are read, the error is ALREADY_EXISTS.
  absl::Status SendChunks(const object::v1::BeginUploadResponse& upload, const ReadChunk& read,
                          object::v1::PublishRequest* publish) const;
  std::unique_ptr<Reader<object::v1::GetResponse>> Download(object::v1::GetRequest request) const;
  // Tries for a short time to abort an upload, also after a cancellation.
  void Abort(uint64_t upload_id) const;

  const Caller& caller() const { return caller_; }

 private:
  const Caller caller_;
  const std::string collection_;
  const std::string name_;
  const std::string head_key_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_OBJECT_TRANSFER_H_
