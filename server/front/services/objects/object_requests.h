// Checks the requests of ObjectService, and makes calls to the ranges of an object.
//
// Errors have the code INVALID_ARGUMENT. The functions are pure.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_OBJECTS_OBJECT_REQUESTS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_OBJECTS_OBJECT_REQUESTS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "api/route/router.h"
#include "kv/format/command.h"
#include "rasputin/object/v1/object.pb.h"
#include "rasputin/storage/v1/object.pb.h"
#include "server/front/ports/ports.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

inline constexpr uint64_t kObjectBytesMax = uint64_t{1} << 40;

// Decodes strictly. If `data` is not null, it gets the field of that name without a copy.
absl::Status ParseObjectRequest(const absl::Cord& bytes, google::protobuf::Message* request,
                                absl::Cord* data = nullptr);
absl::Status CheckObjectSize(uint64_t size);
// Checks the options, and copies them to a command kObjectPut.
absl::Status TakePutOptions(const object::v1::PutOptions& options, storage::v1::ObjectCommand* put);

// The object that a call concerns, and the call's own terms.
struct ObjectTarget {
  // These set the name in the body. The call goes to the range of `key`, or else of the head.
  RangeCall Read(storage::v1::ObjectQuery query, absl::string_view key = {}) const;
  RangeCall Write(kv::Operation operation, storage::v1::ObjectCommand command, absl::Cord data = {},
                  absl::string_view key = {}) const;

  uint64_t collection = 0;
  std::string name;
  Instant deadline;
  std::optional<kv::RequestId> id{};
  bool read_index = false;
  uint64_t keep_ms = 0;           // The option of the collection.
  uint64_t renames = UINT64_MAX;  // See RangeCall.
};

// Works like ToCallResult for a step of a transfer, where kNotFound means OBJECT_GONE.
CallResult ToTransferResult(const RangeAnswer& answer, const api::Router& router);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_OBJECTS_OBJECT_REQUESTS_H_
