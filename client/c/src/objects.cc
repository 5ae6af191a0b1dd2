// Implements rasputin/objects.h over the Objects of the C++ client.
//
// That client divides the transfers into steps, and checks their bytes.

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "client/c/src/call.h"
#include "client/c/src/cursor.h"
#include "client/c/src/views.h"
#include "client/status.h"

struct rasputin_object_list
    : rasputin::client::c::Cursor<rasputin::object::v1::ListResponse, rasputin_object_info> {
  using Cursor::Cursor;
};

namespace rasputin::client::c {
namespace {

using object::v1::ObjectInfo;
// The string holds the bytes that were read.
using HeldObject = Held<rasputin_object_info, std::pair<ObjectInfo, std::string>>;

// A page of a list ends where the node's does, whose last object is the first of the next page.
constexpr int kListedObjectsMax = 999;

template <typename Request>
Request RequestOfObject(const char* collection, rasputin_bytes name, Arguments* arguments) {
  Request request;
  request.set_collection(arguments->Collection(collection));
  request.set_name(arguments->Key(name, "the name of the object"));
  return request;
}

template <typename Request>
void SetReadOptions(const rasputin_object_options& options, Request* request) {
  request->set_at(options.at);
  request->set_consistency(ConsistencyOf(options.read_index));
}

const rasputin_object_options& OptionsWithoutPart(const rasputin_object_options* options,
                                                  Arguments* arguments) {
  const rasputin_object_options& given = arguments->Options(options);
  arguments->Require(given.offset == 0 && given.length == 0,
                     "only a get takes an offset and a length");
  return given;
}

object::v1::PutOptions PutOptionsOf(const rasputin_put_options& given, Arguments* arguments) {
  object::v1::PutOptions options;
  object::v1::Attributes* const attributes = options.mutable_attributes();
  attributes->set_content_type(arguments->Text(given.content_type, "the content type"));
  arguments->CopyPairs(given.metadata, given.metadata_count, "the list of metadata",
                       attributes->mutable_metadata());
  options.set_expires_after_ms(arguments->NotNegative(given.expires_after_ms, "the expiry"));
  if (arguments->KindOf(given.condition) == RASPUTIN_IF_VERSION) {
    options.set_expected_version(
        arguments->NotZero(given.condition.version, "the expected version"));
  } else if (given.condition.kind == RASPUTIN_IF_ABSENT) {
    options.set_expected_absent(true);
  } else {
    arguments->Require(given.condition.kind == RASPUTIN_ALWAYS,
                       "a put can only expect a version or an absent object");
  }
  return options;
}

rasputin_object_info InfoOf(const ObjectInfo& info, Lists* lists) {
  rasputin_object_info view{};
  view.name = ViewOf(info.name());
  view.version = info.version();
  view.size = info.size();
  view.crc32c = info.crc32c();
  view.content_type = ViewOf(info.attributes().content_type());
  lists->AddPairs(info.attributes().metadata(), &view.metadata, &view.metadata_count);
  view.expires = info.expires();
  return view;
}

rasputin_object_info* NewObjectInfo(ObjectInfo info) {
  auto* const held = new HeldObject({std::move(info), ""});
  *static_cast<rasputin_object_info*>(held) = InfoOf(held->message.first, &held->lists);
  return held;
}

absl::StatusOr<bool> FetchObjects(const Call& call, std::optional<object::v1::ListRequest>* request,
                                  object::v1::ListResponse* page) {
  if (!request->has_value()) return false;
  page->Clear();
  const auto take = [page](const ObjectInfo& info) {
    if (page->objects_size() == kListedObjectsMax) {
      page->set_next_start(info.name());
      return false;
    }
    *page->add_objects() = info;
    return true;
  };
  const absl::Status status =
      call.objects().ListByFolder(**request, take, [&take](const std::string& name) {
        ObjectInfo folder;
        folder.set_name(name);
        return take(folder);
      });
  if (!status.ok()) return status;
  (*request)->set_start(page->next_start());
  if (page->next_start().empty()) request->reset();
  return true;
}

object::v1::PutRequest PutRequestOf(const char* collection, rasputin_bytes name,
                                    const rasputin_put_options* options,
                                    rasputin_object_result* result, Call* call) {
  const rasputin_put_options& given = call->Options(options);
  if (given.condition.kind != RASPUTIN_ALWAYS) {
    call->NotNull(result, "the place for the result of a condition");
  }
  auto request = RequestOfObject<object::v1::PutRequest>(collection, name, call);
  *request.mutable_options() = PutOptionsOf(given, call);
  return request;
}

rasputin_error* EndPut(const absl::StatusOr<object::v1::PutResponse>& done,
                       rasputin_object_result* result, Call* call) {
  if (done.ok() && result != nullptr) {
    *result = {done->success(), done->version(), done->size(), done->crc32c(), {}};
  }
  return call->End(done.status(), Effect::kWrites);
}

}  // namespace

extern "C" {

void rasputin_object_info_free(rasputin_object_info* info) noexcept { HeldObject::Free(info); }

rasputin_error* rasputin_object_put(rasputin_client* client, const char* collection,
                                    rasputin_bytes name, rasputin_bytes data,
                                    const rasputin_put_options* options,
                                    rasputin_object_result* result) noexcept {
  if (data.data == nullptr && data.size != 0) {
    Arguments::Clear(result);
    return NewError(InvalidRequestError("the data are null, but their size is not 0"));
  }
  absl::string_view rest(data.data, data.size);
  const auto read = [](void* context, char* buffer, size_t capacity,
                       size_t* size) -> rasputin_error* {
    auto* const bytes = static_cast<absl::string_view*>(context);
    *size = bytes->copy(buffer, capacity);
    bytes->remove_prefix(*size);
    return nullptr;
  };
  rasputin_put_options wanted = options == nullptr ? rasputin_put_options{} : *options;
  wanted.allow_empty = 1;
  return rasputin_object_put_from(client, collection, name, read, &rest, &wanted, result);
}

rasputin_error* rasputin_object_put_from(rasputin_client* client, const char* collection,
                                         rasputin_bytes name, rasputin_source source, void* context,
                                         const rasputin_put_options* options,
                                         rasputin_object_result* result) noexcept {
  Call call(client, options);
  call.Clear(result);
  call.Require(source != nullptr, "the source must not be null");
  object::v1::PutRequest request = PutRequestOf(collection, name, options, result, &call);
  if (rasputin_error* error = call.Begin()) return error;
  CallbackError failure;
  const auto read = [&](char* buffer, size_t capacity) -> absl::StatusOr<size_t> {
    size_t size = 0;
    const absl::Status status = failure.Keep(source(context, buffer, capacity, &size));
    if (!status.ok()) return status;
    if (size > capacity)
      return InvalidRequestError("the source gave more bytes than there is room");
    return size;
  };
  const absl::StatusOr<object::v1::PutResponse> done =
      call.objects().Put(std::move(request), read, {call.Options(options).allow_empty != 0});
  if (rasputin_error* error = failure.ReleaseFor(done.status())) return error;
  return EndPut(done, result, &call);
}

rasputin_error* rasputin_object_put_file(rasputin_client* client, const char* collection,
                                         rasputin_bytes name, int fd,
                                         const rasputin_put_options* options,
                                         rasputin_object_result* result) noexcept {
  Call call(client, options);
  call.Clear(result);
  call.Require(fd >= 0, "the file is not open");
  object::v1::PutRequest request = PutRequestOf(collection, name, options, result, &call);
  if (rasputin_error* error = call.Begin()) return error;
  const SourceOptions source{call.Options(options).allow_empty != 0};
  return EndPut(call.objects().PutFile(std::move(request), fd, nullptr, source), result, &call);
}

rasputin_error* rasputin_object_get(rasputin_client* client, const char* collection,
                                    rasputin_bytes name, const rasputin_object_options* options,
                                    rasputin_object_info** info) noexcept {
  std::string data;
  const auto append = [](void* context, const char* bytes, size_t size) -> rasputin_error* {
    static_cast<std::string*>(context)->append(bytes, size);
    return nullptr;
  };
  rasputin_error* const error =
      rasputin_object_get_to(client, collection, name, append, &data, options, info);
  if (error != nullptr || *info == nullptr) return error;
  auto* const held = static_cast<HeldObject*>(*info);
  held->message.second = std::move(data);
  held->data = ViewOf(held->message.second);
  return nullptr;
}

rasputin_error* rasputin_object_get_to(rasputin_client* client, const char* collection,
                                       rasputin_bytes name, rasputin_sink sink, void* context,
                                       const rasputin_object_options* options,
                                       rasputin_object_info** info) noexcept {
  Call call(client, options);
  call.Out(info, "the place for the description");
  call.Require(sink != nullptr, "the sink must not be null");
  const rasputin_object_options& given = call.Options(options);
  auto request = RequestOfObject<object::v1::GetRequest>(collection, name, &call);
  SetReadOptions(given, &request);
  request.set_offset(given.offset);
  request.set_length(given.length);
  if (rasputin_error* error = call.Begin()) return error;
  CallbackError failure;
  absl::StatusOr<std::optional<ObjectInfo>> found =
      call.objects().Get(std::move(request), [&](const ObjectInfo&, absl::string_view bytes) {
        return failure.Keep(bytes.empty() ? nullptr : sink(context, bytes.data(), bytes.size()));
      });
  if (rasputin_error* error = failure.ReleaseFor(found.status())) return error;
  if (found.ok() && found->has_value()) *info = NewObjectInfo(std::move(**found));
  return call.End(found.status());
}

rasputin_error* rasputin_object_stat(rasputin_client* client, const char* collection,
                                     rasputin_bytes name, const rasputin_object_options* options,
                                     rasputin_object_info** info) noexcept {
  Call call(client, options);
  call.Out(info, "the place for the description");
  auto request = RequestOfObject<object::v1::StatRequest>(collection, name, &call);
  SetReadOptions(OptionsWithoutPart(options, &call), &request);
  if (rasputin_error* error = call.Begin()) return error;
  const absl::StatusOr<object::v1::StatResponse> found = call.objects().Stat(request);
  if (found.ok() && found->has_info()) *info = NewObjectInfo(found->info());
  return call.End(found.status());
}

rasputin_error* rasputin_object_delete(rasputin_client* client, const char* collection,
                                       rasputin_bytes name, rasputin_optional expected_version,
                                       const rasputin_call_options* options,
                                       rasputin_object_result* result) noexcept {
  Call call(client, options);
  call.Clear(result);
  if (IsPresent(expected_version)) call.NotNull(result, "the place for the result of a condition");
  auto request = RequestOfObject<object::v1::DeleteRequest>(collection, name, &call);
  request.set_expected_version(call.IfPresent(expected_version, "the expected version"));
  if (rasputin_error* error = call.Begin()) return error;
  const absl::StatusOr<object::v1::DeleteResponse> done = call.objects().Delete(std::move(request));
  if (done.ok() && result != nullptr) {
    result->success = done->success();
    result->version = done->success() ? done->version() : done->previous_version();
  }
  return call.End(done.status(), Effect::kWrites);
}

rasputin_error* rasputin_object_list_open(rasputin_client* client, const char* collection,
                                          rasputin_bytes prefix,
                                          const rasputin_object_options* options,
                                          rasputin_object_list** list) noexcept {
  return rasputin_object_list_open_by_folder(client, collection, prefix, {}, options, list);
}

rasputin_error* rasputin_object_list_open_by_folder(rasputin_client* client, const char* collection,
                                                    rasputin_bytes prefix, rasputin_bytes delimiter,
                                                    const rasputin_object_options* options,
                                                    rasputin_object_list** list) noexcept {
  auto cursor = std::make_unique<rasputin_object_list>(client, options);
  Call& call = cursor->call;
  call.Out(list, "the place for the list");
  std::optional<object::v1::ListRequest> request(std::in_place);
  request->set_collection(call.Collection(collection));
  request->set_prefix(call.Bytes(prefix, "the prefix"));
  request->set_delimiter(call.Bytes(delimiter, "the delimiter"));
  SetReadOptions(OptionsWithoutPart(options, &call), &*request);
  if (rasputin_error* error = call.Begin()) return error;
  cursor->Start(
      [&call, request](object::v1::ListResponse* page) mutable {
        return FetchObjects(call, &request, page);
      },
      [](const object::v1::ListResponse& page, Lists* lists,
         std::vector<rasputin_object_info>* infos) {
        for (const ObjectInfo& info : page.objects()) infos->push_back(InfoOf(info, lists));
      });
  *list = cursor.release();
  return nullptr;
}

rasputin_error* rasputin_object_list_next(rasputin_object_list* list,
                                          const rasputin_object_info** info) noexcept {
  return rasputin_object_list::Next(list, info);
}

void rasputin_object_list_free(rasputin_object_list* list) noexcept { FreeHandle(list); }

}  // extern "C"
}  // namespace rasputin::client::c
