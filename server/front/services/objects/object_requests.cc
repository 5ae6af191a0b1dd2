// See object_requests.h.

#include "server/front/services/objects/object_requests.h"

#include <cstddef>
#include <utility>

#include "absl/strings/str_cat.h"
#include "google/protobuf/io/coded_stream.h"
#include "google/protobuf/io/zero_copy_stream_impl_lite.h"
#include "kv/object/object_rows.h"
#include "rasputin/v1/error.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/items.h"
#include "server/front/calls/strict_request.h"

namespace rasputin::server {
namespace {

constexpr size_t kAttributesBytesMax = 16 << 10;
// Parsing can take thirty times the size of a message, so a larger one is not even parsed.
constexpr size_t kFieldsBytesMax = 64 << 10;
constexpr uint64_t kLifeMsMax = uint64_t{36'525} * 24 * 3600 * 1000;

}  // namespace

absl::Status ParseObjectRequest(const absl::Cord& bytes, google::protobuf::Message* request,
                                absl::Cord* data) {
  std::optional<kv::FieldsAndData> parts;
  if (data != nullptr) {
    parts = kv::DetachData(bytes);
    if (!parts.has_value()) {
      return absl::InvalidArgumentError(
          absl::StrCat("the bytes are not a ", request->GetTypeName(),
                       ": check that client and server agree on its proto"));
    }
    *data = std::move(parts->data);
  }
  const size_t size = parts.has_value() ? parts->fields.size() : bytes.size();
  if (size > kFieldsBytesMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("the request has ", size, " bytes besides its data, and at most ",
                     kFieldsBytesMax, " are allowed: check its name and attributes"));
  }
  return ParseRequest(parts.has_value() ? std::move(parts->fields) : std::string(bytes), request);
}

absl::Status CheckObjectSize(uint64_t size) {
  if (size <= kObjectBytesMax) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("the object has ", size,
                                                 " bytes or more, and at most ", kObjectBytesMax,
                                                 " are allowed: divide it"));
}

absl::Status TakePutOptions(const object::v1::PutOptions& options,
                            storage::v1::ObjectCommand* put) {
  if (options.expected_case() != object::v1::PutOptions::EXPECTED_NOT_SET &&
      !options.expected_absent() && options.expected_version() == 0) {
    return absl::InvalidArgumentError(
        "expected_version must not be 0, and expected_absent must not be false; leave both out to "
        "write without a condition");
  }
  if (options.expires_after_ms() > kLifeMsMax) {
    return absl::InvalidArgumentError(absl::StrCat("expires_after_ms is ",
                                                   options.expires_after_ms(), ", and at most ",
                                                   kLifeMsMax, " is allowed"));
  }
  if (options.expires_after_ms() != 0 && options.expires() != 0) {
    return absl::InvalidArgumentError("set only one of expires_after_ms and expires");
  }
  put->set_expected_version(options.expected_version());
  put->set_expected_absent(options.expected_absent());
  put->set_expires_after_ms(options.expires_after_ms());
  put->set_expires(options.expires());
  if (!options.has_attributes()) return absl::OkStatus();
  if (const size_t size = options.attributes().ByteSizeLong(); size > kAttributesBytesMax) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the attributes have ", size, " bytes, and at most ", kAttributesBytesMax, " are allowed"));
  }
  google::protobuf::io::StringOutputStream bytes(put->mutable_head()->mutable_attributes());
  google::protobuf::io::CodedOutputStream coded(&bytes);
  coded.SetSerializationDeterministic(true);  // The order of a map is arbitrary otherwise.
  options.attributes().SerializeWithCachedSizes(&coded);
  return absl::OkStatus();
}

RangeCall ObjectTarget::Read(storage::v1::ObjectQuery query, absl::string_view key) const {
  query.set_name(name);
  RangeCall call = ItemRead(kv::Operation::kObjectRead, collection,
                            key.empty() ? kv::ObjectHeadKey(name) : std::string(key),
                            absl::Cord(query.SerializeAsString()), deadline);
  call.wants_descriptor = query.kind() == storage::v1::ObjectQuery::KIND_TALLY;
  call.any_replica = query.any_replica() || query.at() != 0;
  call.renames = renames;
  call.read_index = read_index && !call.any_replica;
  return call;
}

RangeCall ObjectTarget::Write(kv::Operation operation, storage::v1::ObjectCommand command,
                              absl::Cord data, absl::string_view key) const {
  command.set_name(name);
  RangeCall call =
      ItemWrite(operation, collection, key.empty() ? kv::ObjectHeadKey(name) : std::string(key),
                kv::AttachData(command.SerializeAsString(), std::move(data)), id, deadline);
  call.wants_descriptor = operation == kv::Operation::kObjectCollect;
  call.renames = renames;
  // Only these two change what readers see.
  if (operation != kv::Operation::kObjectPut && operation != kv::Operation::kObjectDelete) {
    call.repeatable = true;
  }
  return call;
}

CallResult ToTransferResult(const RangeAnswer& answer, const api::Router& router) {
  if (answer.response.outcome != range::Outcome::kNotFound) return ToCallResult(answer, router);
  return RefuseCall(absl::StatusCode::kAborted, rasputin::v1::ERROR_REASON_OBJECT_GONE,
                    answer.response.message);
}

}  // namespace rasputin::server
