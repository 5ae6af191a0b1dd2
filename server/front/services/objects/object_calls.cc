// See object_calls.h.

#include "server/front/services/objects/object_calls.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "api/checksum/crc32c.h"
#include "api/text/reason.h"
#include "kv/format/item_key.h"
#include "kv/format/wire.h"
#include "rasputin/object/v1/object.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {
namespace {

namespace pb = object::v1;
using storage::v1::ObjectCommand;
using storage::v1::ObjectQuery;

constexpr uint32_t kListLimitMax = 1000;
constexpr size_t kResumeKeyBytesMax = 256;

template <typename Request>
absl::Status TakeName(const Request& request, std::string* name) {
  *name = request.name();
  return CheckItemName("object", *name);
}

absl::Status TakeName(const pb::ListRequest& request, std::string* name) {
  *name = std::max(request.prefix(), request.start());
  // A page may begin just behind the longest name.
  const size_t size = std::max(request.prefix().size(), request.start().size());
  if (size <= kv::kItemNameBytesMax + 1) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "prefix or start has ", size, " bytes, but a name has at most ", kv::kItemNameBytesMax));
}

}  // namespace

ObjectCalls::ObjectCalls(PartList* parts, const FrontOptions* options, StorePort* store,
                         FrontCounters* counters, api::Router* router, Dispatcher* dispatcher,
                         ClusterVersion* version, CallTable* calls, Items* items, Upkeep* upkeep,
                         const ProtectedTimestamps* protections)
    : FrontPart(parts),
      options_(options),
      router_(router),
      dispatcher_(dispatcher),
      items_(items),
      protections_(protections),
      uploads_(options, counters, scheduler_, dispatcher),
      streams_(parts, options, counters, router, dispatcher, version, calls, items, &uploads_),
      collector_(options, store, counters, scheduler_, dispatcher) {
  upkeep->SetJob(type::v1::COLLECTION_TYPE_OBJECT,
                 [this](UpkeepRange range) { return collector_.Visit(std::move(range)); });
}

template <typename Request>
Task<RefusalOr<ObjectTarget>> ObjectCalls::Open(OpenCall* call, Request* request, AddsData adds,
                                                absl::Cord* data) {
  ObjectTarget target{0, {}, call->deadline};
  absl::Status status = ParseObjectRequest(std::exchange(call->request, {}), request, data);
  if (status.ok()) status = TakeName(*request, &target.name);
  if (!status.ok()) co_return RefuseInvalid(status);
  const auto collection = co_await items_->Resolve(
      request->collection(), type::v1::COLLECTION_TYPE_OBJECT, adds, call->deadline);
  if (!collection.ok()) co_return collection.refusal;
  target.collection = collection->id();
  target.keep_ms = collection->options().keep_ms();
  co_return target;
}

template <typename Request>
absl::Status ObjectCalls::TakeRequestId(CallId id, const Request& request,
                                        ObjectTarget* target) const {
  if (!request.has_request_id()) return absl::OkStatus();
  const auto taken = items_->TakeRequestId(id, request.request_id());
  if (taken.ok()) target->id = *taken;
  return taken.status();
}

template <typename Request>
Task<RefusalOr<RangeAnswer>> ObjectCalls::Read(const Request* request, ObjectTarget target,
                                               ObjectQuery query) {
  if (!type::v1::Consistency_IsValid(request->consistency())) {
    co_return RefuseInvalid(absl::InvalidArgumentError(absl::StrCat(
        "consistency has an unknown value: ", api::PhraseOf(api::Reason::kUnknownField))));
  }
  target.read_index = request->consistency() == type::v1::CONSISTENCY_READ_INDEX;
  const uint64_t at = request->at();
  if (at != 0) {
    if (target.read_index || query.version() != 0) {
      co_return RefuseInvalid(
          absl::InvalidArgumentError("`at` excludes `version` and CONSISTENCY_READ_INDEX"));
    }
    const absl::Status status = protections_->CheckNotAhead(now(), at);
    if (!status.ok()) co_return RefuseChecked(status);
    query.set_at(at);
  }
  RangeCall read = target.Read(std::move(query));
  RangeAnswer answer = co_await dispatcher_->Send(std::move(read));
  if (at != 0) protections_->Explain(now(), nullptr, at, &answer);
  co_return std::move(answer);
}

CallResult ObjectCalls::Confirm(const RangeAnswer& answer) const {
  return answer.ok() ? CallResult() : ToTransferResult(answer, *router_);
}

Task<CallResult> ObjectCalls::Put(OpenCall call) {
  pb::PutRequest request;
  absl::Cord data;
  auto target = co_await Open(&call, &request, AddsData::kYes, &data);
  if (!target.ok()) co_return target.refusal;
  const absl::Status status = TakeRequestId(call.id, request, &*target);
  if (!status.ok()) co_return RefuseInvalid(status);
  co_return co_await streams_.Put(call.id, *target, std::move(request), std::move(data),
                                  call.completion);
}

Task<CallResult> ObjectCalls::Get(OpenCall call) {
  const Instant opened_by =
      call.deadline == Instant::max() ? now().boot + options_->call_duration_max : call.deadline;
  pb::GetRequest request;
  const auto target = co_await Open(&call, &request);
  if (!target.ok()) co_return target.refusal;
  ObjectQuery query;
  query.set_kind(ObjectQuery::KIND_OPEN);
  query.set_version(request.version());
  query.set_offset(request.offset());
  query.set_length(request.length());
  query.set_reader(streams_.ReaderOf(call.id));
  query.set_keep_ms(target->keep_ms);
  const ObjectTarget head{target->collection, target->name, opened_by};
  auto opened = co_await Read(&request, head, std::move(query));
  if (!opened.ok()) co_return opened.refusal;
  if (RangeAnswer& answer = *opened; answer.ok())
    co_return co_await streams_.Get(call.id, *target, request, std::move(answer.response.body));
  if (request.version() == 0) co_return ToCallResult(*opened, *router_);
  co_return ToTransferResult(*opened, *router_);
}

Task<CallResult> ObjectCalls::Stat(OpenCall call) {
  pb::StatRequest request;
  const auto target = co_await Open(&call, &request);
  if (!target.ok()) co_return target.refusal;
  ObjectQuery query;
  query.set_kind(ObjectQuery::KIND_STAT);
  const auto answer = co_await Read(&request, *target, std::move(query));
  if (!answer.ok()) co_return answer.refusal;
  co_return ToCallResult(*answer, *router_);
}

Task<CallResult> ObjectCalls::List(OpenCall call) {
  pb::ListRequest request;
  const auto target = co_await Open(&call, &request);
  if (!target.ok()) co_return target.refusal;
  if (!absl::StartsWith(target->name, request.prefix())) co_return CallResult();
  ObjectQuery query;
  query.set_kind(ObjectQuery::KIND_LIST);
  query.set_prefix(request.prefix());
  query.set_limit(request.limit() == 0 ? kListLimitMax : std::min(request.limit(), kListLimitMax));
  query.set_steps_max(options_->objects.steps_max);
  if (!request.delimiter().empty()) query.set_delimiter(request.delimiter());
  const auto answer = co_await Read(&request, *target, std::move(query));
  if (!answer.ok()) co_return answer.refusal;
  co_return ToCallResult(*answer, *router_);
}

Task<CallResult> ObjectCalls::Delete(OpenCall call) {
  pb::DeleteRequest request;
  auto target = co_await Open(&call, &request);
  if (!target.ok()) co_return target.refusal;
  const absl::Status status = TakeRequestId(call.id, request, &*target);
  if (!status.ok()) co_return RefuseInvalid(status);
  ObjectCommand command;
  command.set_expected_version(request.expected_version());
  RangeCall write = target->Write(kv::Operation::kObjectDelete, std::move(command));
  const RangeAnswer answer = co_await dispatcher_->Send(std::move(write));
  co_return ToCallResult(answer, *router_);
}

Task<CallResult> ObjectCalls::BeginUpload(OpenCall call) {
  pb::BeginUploadRequest request;
  const auto target = co_await Open(&call, &request, AddsData::kYes);
  if (!target.ok()) co_return target.refusal;
  ObjectCommand unused;
  absl::Status status = TakePutOptions(request.options(), &unused);
  status.Update(CheckObjectSize(request.size()));
  if (const size_t size = request.resume_key().size(); size > kResumeKeyBytesMax) {
    status.Update(
        absl::InvalidArgumentError(absl::StrCat("resume_key has ", size, " bytes, and at most ",
                                                kResumeKeyBytesMax, " are allowed: hash it")));
  }
  if (!status.ok()) co_return RefuseInvalid(status);
  const Uploads::Terms terms = {request.size(), request.resume_key(),
                                items_->CallerOf(call.id).bytes_per_second};
  const auto begun = co_await Shield(&tasks_, uploads_.Begin(*target, terms));
  if (!begun.ok()) co_return ToCallResult(begun, *router_);
  co_return OkResult(*begun);
}

Task<CallResult> ObjectCalls::PutPiece(OpenCall call) {
  pb::PutPieceRequest request;
  absl::Cord data;
  const auto target = co_await Open(&call, &request, AddsData::kYes, &data);
  if (!target.ok()) co_return target.refusal;
  absl::Status status = CheckObjectSize(request.offset());
  status.Update(CheckObjectSize(request.offset() + data.size()));
  if (!status.ok()) co_return RefuseInvalid(status);
  const uint32_t crc = api::Crc32c(data);
  if (request.has_crc32c() && request.crc32c() != crc) {
    co_return RefuseInvalid(
        absl::InvalidArgumentError("the piece does not have its CRC-32C: send it again"));
  }
  Uploads::Chunk chunk{request.upload_id(), request.offset(), std::move(data), crc};
  co_return Confirm(co_await Shield(&tasks_, uploads_.PutChunk(*target, std::move(chunk))));
}

Task<CallResult> ObjectCalls::ProlongUpload(OpenCall call) {
  pb::ProlongUploadRequest request;
  const auto target = co_await Open(&call, &request);
  if (!target.ok()) co_return target.refusal;
  co_return Confirm(co_await Shield(&tasks_, uploads_.Prolong(*target, request.upload_id())));
}

Task<CallResult> ObjectCalls::Publish(OpenCall call) {
  pb::PublishRequest request;
  auto target = co_await Open(&call, &request);
  if (!target.ok()) co_return target.refusal;
  ObjectCommand put;
  absl::Status status = TakePutOptions(request.options(), &put);
  status.Update(TakeRequestId(call.id, request, &*target));
  if (!status.ok()) co_return RefuseInvalid(status);
  put.mutable_head()->set_size(request.size());
  put.mutable_head()->set_crc32c(request.crc32c());
  put.mutable_head()->mutable_upload()->set_id(request.upload_id());
  RangeAnswer answer =
      co_await Shield(&tasks_, uploads_.Publish(*target, std::move(put), request.has_crc32c()));
  if (answer.ok()) {
    std::string field;
    kv::AppendBytesHeader(pb::PublishResponse::kResultFieldNumber, answer.response.body.size(),
                          &field);
    answer.response.body.Prepend(field);
  }
  co_return ToTransferResult(answer, *router_);
}

Task<CallResult> ObjectCalls::AbortUpload(OpenCall call) {
  pb::AbortUploadRequest request;
  const auto target = co_await Open(&call, &request);
  if (!target.ok()) co_return target.refusal;
  co_return Confirm(co_await uploads_.Abort(*target, request.upload_id()));
}

}  // namespace rasputin::server
