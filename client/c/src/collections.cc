// Implements rasputin/collections.h, and the creation and dropping of collections.
//
// An update writes over the message that it has read, so settings of later versions stay.

#include <string>
#include <utility>

#include "client/c/src/call.h"
#include "client/c/src/views.h"

namespace rasputin::client::c {

namespace {

using HeldCollection = Held<rasputin_collection_info, admin::v1::GetCollectionResponse>;
using HeldCollections = Held<rasputin_collection_list, admin::v1::ListCollectionsResponse>;

void CopyTexts(const rasputin_bytes* texts, size_t count, const char* name, Arguments* arguments,
               google::protobuf::RepeatedPtrField<std::string>* copy) {
  copy->Clear();
  for (const rasputin_bytes& text : arguments->Items(texts, count, name)) {
    copy->Add(arguments->Text(text, name));
  }
}

// Parts that stay empty are left out, because not every type of collection takes them.
void CopyNestedSettings(const rasputin_collection_settings& in, Arguments* arguments,
                        type::v1::CollectionOptions* out) {
  type::v1::SplitThresholds* const split = out->mutable_split();
  split->set_size_bytes(in.split.size_bytes);
  split->set_requests_per_second(in.split.requests_per_second);
  split->set_cpu_millicores(in.split.cpu_millicores);
  split->set_read_bytes_per_second(in.split.read_bytes_per_second);
  split->set_written_bytes_per_second(in.split.written_bytes_per_second);
  if (split->ByteSizeLong() == 0) out->clear_split();

  Labels* const labels = out->mutable_placement()->mutable_required_labels();
  labels->clear();
  arguments->CopyPairs(in.required_labels, in.required_label_count, "the list of labels", labels);
  Labels* const preferred = out->mutable_placement()->mutable_leader_labels();
  preferred->clear();
  arguments->CopyPairs(in.leader_labels, in.leader_label_count, "the list of labels", preferred);
  if (out->placement().ByteSizeLong() == 0) out->clear_placement();

  type::v1::KeyspaceOptions* const keyspace = out->mutable_keyspace();
  keyspace->set_slot_number(in.keyspace.slot_number);
  keyspace->set_request_bytes_max(in.keyspace.request_bytes_max);
  keyspace->set_operations_max(in.keyspace.operations_max);
  CopyTexts(in.keyspace.client_urls, in.keyspace.client_url_count, "the list of URLs", arguments,
            keyspace->mutable_client_urls());
  if (keyspace->ByteSizeLong() == 0) out->clear_keyspace();
}

void CopySettings(const rasputin_collection_settings& in, Arguments* arguments,
                  type::v1::CollectionOptions* out) {
  out->set_replication_factor(in.replication_factor);
  out->set_real_time_order(in.real_time_order);
  out->set_quota_bytes(in.quota_bytes);
  out->set_retention_bytes(in.retention_bytes);
  out->set_partitions(in.partitions);
  out->set_no_record_isolation(in.no_record_isolation);
  out->set_history_retention_ms(
      arguments->NotNegative(in.history_retention_ms, "history_retention_ms"));
  out->set_retention_ms(arguments->NotNegative(in.retention_ms, "retention_ms"));
  out->set_keep_ms(arguments->NotNegative(in.keep_ms, "keep_ms"));
  if (in.async_durability != (out->durability() == type::v1::DURABILITY_ASYNC)) {
    out->set_durability(in.async_durability ? type::v1::DURABILITY_ASYNC
                                            : type::v1::DURABILITY_QUORUM);
  }
  out->clear_levels();
  for (const rasputin_level& level :
       arguments->Items(in.levels, in.level_count, "the list of levels")) {
    type::v1::Level* const added = out->add_levels();
    added->set_interval_ms(arguments->NotNegative(level.interval_ms, "the interval of a level"));
    added->set_keep_ms(arguments->NotNegative(level.keep_ms, "keep_ms of a level"));
    added->set_buckets_joined(arguments->Options(&level).buckets_joined);
  }
  CopyTexts(in.resource_attributes, in.resource_attribute_count, "the list of attributes",
            arguments, out->mutable_resource_attributes());
  CopyNestedSettings(in, arguments, out);
}

rasputin_level ViewOfLevel(const type::v1::Level& in) {
  return {static_cast<int64_t>(in.interval_ms()),
          static_cast<int64_t>(in.keep_ms()),
          in.buckets_joined(),
          {}};
}

rasputin_collection_settings ViewOfSettings(const type::v1::CollectionOptions& in, Lists* lists) {
  rasputin_collection_settings out{};
  out.replication_factor = in.replication_factor();
  out.real_time_order = in.real_time_order();
  out.quota_bytes = in.quota_bytes();
  out.retention_bytes = in.retention_bytes();
  out.partitions = in.partitions();
  out.no_record_isolation = in.no_record_isolation();
  out.history_retention_ms = static_cast<int64_t>(in.history_retention_ms());
  out.retention_ms = static_cast<int64_t>(in.retention_ms());
  out.keep_ms = static_cast<int64_t>(in.keep_ms());
  out.split.size_bytes = in.split().size_bytes();
  out.split.requests_per_second = in.split().requests_per_second();
  out.split.cpu_millicores = in.split().cpu_millicores();
  out.split.read_bytes_per_second = in.split().read_bytes_per_second();
  out.split.written_bytes_per_second = in.split().written_bytes_per_second();
  out.keyspace.slot_number = in.keyspace().slot_number();
  out.keyspace.request_bytes_max = in.keyspace().request_bytes_max();
  out.keyspace.operations_max = in.keyspace().operations_max();
  out.async_durability = in.durability() == type::v1::DURABILITY_ASYNC;
  lists->AddPairs(in.placement().required_labels(), &out.required_labels,
                  &out.required_label_count);
  lists->AddPairs(in.placement().leader_labels(), &out.leader_labels, &out.leader_label_count);
  lists->Add(in.levels(), &out.levels, &out.level_count, ViewOfLevel);
  lists->Add(in.resource_attributes(), &out.resource_attributes, &out.resource_attribute_count,
             ViewOf);
  lists->Add(in.keyspace().client_urls(), &out.keyspace.client_urls, &out.keyspace.client_url_count,
             ViewOf);
  return out;
}

rasputin_collection_info ViewOfCollection(const type::v1::Collection& in, Lists* lists) {
  return {in.name().c_str(),
          in.id(),
          static_cast<rasputin_collection_type>(in.type()),
          in.ready(),
          in.dropping(),
          in.over_quota(),
          ViewOfSettings(in.options(), lists),
          {}};
}

}  // namespace

extern "C" {

rasputin_error* rasputin_collection_create(rasputin_client* client, const char* name,
                                           rasputin_collection_type type,
                                           const rasputin_collection_options* options) noexcept {
  Call call(client, options);
  admin::v1::CreateCollectionRequest request;
  request.set_name(call.Collection(name));
  request.set_type(static_cast<type::v1::CollectionType>(type));
  const rasputin_collection_options& given = call.Options(options);
  rasputin_collection_settings settings = call.Options(given.settings);
  if (settings.partitions == 0) settings.partitions = given.partitions;
  call.Require(given.partitions == 0 || given.partitions == settings.partitions,
               "the options and the settings differ in their partitions; set only one of them");
  CopySettings(settings, &call, request.mutable_options());
  if (rasputin_error* error = call.Begin()) return error;
  const auto response = call.clients().admin.With(call.options()).CreateCollection(request);
  call.clients().partition_counts.Forget(request.name());
  return call.End(response.status(), Effect::kWrites);
}

rasputin_error* rasputin_collection_drop(rasputin_client* client, const char* name,
                                         const rasputin_call_options* options) noexcept {
  Call call(client, options);
  const std::string collection = call.Collection(name);
  if (rasputin_error* error = call.Begin()) return error;
  const auto response = call.clients().admin.With(call.options()).DropCollection(collection);
  call.clients().partition_counts.Forget(collection);
  return call.End(response.status(), Effect::kWrites);
}

rasputin_error* rasputin_collection_get(rasputin_client* client, const char* name,
                                        const rasputin_call_options* options,
                                        rasputin_collection_info** info) noexcept {
  Call call(client, options);
  call.Out(info, "the place for the description");
  const std::string collection = call.Collection(name);
  if (rasputin_error* error = call.Begin()) return error;
  auto found = call.clients().admin.With(call.options()).GetCollection(collection);
  if (!found.ok()) return call.End(found.status());
  auto* const held = new HeldCollection(*std::move(found));
  *info = held;
  **info = ViewOfCollection(held->message.collection(), &held->lists);
  return nullptr;
}

void rasputin_collection_info_free(rasputin_collection_info* info) noexcept {
  HeldCollection::Free(info);
}

rasputin_error* rasputin_collections(rasputin_client* client, const rasputin_call_options* options,
                                     rasputin_collection_list** list) noexcept {
  Call call(client, options);
  call.Out(list, "the place for the list");
  if (rasputin_error* error = call.Begin()) return error;
  auto found = call.clients().admin.With(call.options()).ListCollections();
  if (!found.ok()) return call.End(found.status());
  auto* const held = new HeldCollections(*std::move(found));
  held->lists.Add(held->message.collections(), &held->collections, &held->count,
                  [held](const auto& one) { return ViewOfCollection(one, &held->lists); });
  held->more = held->message.more();
  *list = held;
  return nullptr;
}

void rasputin_collection_list_free(rasputin_collection_list* list) noexcept {
  HeldCollections::Free(list);
}

rasputin_error* rasputin_collection_update(rasputin_client* client, const char* name,
                                           rasputin_settings_editor edit, void* context,
                                           const rasputin_call_options* options) noexcept {
  rasputin_update_options all{};
  if (options != nullptr) all.call = *options;
  return rasputin_collection_update_with(client, name, edit, context, &all);
}

rasputin_error* rasputin_collection_update_with(rasputin_client* client, const char* name,
                                                rasputin_settings_editor edit, void* context,
                                                const rasputin_update_options* options) noexcept {
  Call call(client, options);
  call.Require(edit != nullptr, "the function must not be null");
  admin::v1::UpdateCollectionRequest request;
  request.set_allow_deletion(call.Options(options).allow_deletion);
  request.set_name(call.Collection(name));
  if (rasputin_error* error = call.Begin()) return error;
  Admin admin = call.clients().admin.With(call.options());
  const auto found = admin.GetCollection(request.name());
  if (!found.ok()) return call.End(found.status());
  Lists lists;
  rasputin_collection_settings settings = ViewOfSettings(found->collection().options(), &lists);
  if (rasputin_error* error = edit(context, &settings)) return error;
  request.set_basis(found->basis());
  *request.mutable_options() = found->collection().options();
  CopySettings(call.Options(&settings), &call, request.mutable_options());
  if (!call.status().ok()) return NewError(call.status());
  return call.End(admin.UpdateCollection(request).status(), Effect::kWrites);
}

}  // extern "C"

}  // namespace rasputin::client::c
