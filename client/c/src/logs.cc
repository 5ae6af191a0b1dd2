// Implements rasputin/logs.h over the Log of the C++ client.
//
// That client chooses the partition of an append, and makes all repeats.

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_split.h"
#include "client/c/src/call.h"
#include "client/c/src/cursor.h"
#include "client/c/src/log_positions.h"
#include "client/c/src/log_records.h"
#include "client/c/src/views.h"

struct rasputin_log_reader
    : rasputin::client::c::Cursor<rasputin::log::v1::ReadResponse, rasputin_record> {
  using Cursor::Cursor;

  std::string position;  // It has been lent to the program.
};

struct rasputin_stream_list
    : rasputin::client::c::Cursor<rasputin::log::v1::ListResponse, rasputin_bytes> {
  using Cursor::Cursor;
};

namespace rasputin::client::c {
namespace {

using HeldStreamInfo = Held<rasputin_stream_info, log::v1::DescribeResponse>;

log::v1::ReadRequest ReadRequestOf(const rasputin_stream& stream,
                                   const rasputin_read_options& options, Arguments* arguments) {
  auto request = RequestTo<log::v1::ReadRequest>(stream, arguments);
  request.set_partition(options.partition);
  request.set_all_partitions(options.all_partitions != 0);
  arguments->Require(
      options.all_partitions == 0 || (options.partition == 0 && options.one_partition == 0),
      "a read takes either one partition or all");
  const auto begins = [&](bool chosen) {
    arguments->Require(!chosen || request.start_case() == log::v1::ReadRequest::START_NOT_SET,
                       "a read can begin in only one way");
    return chosen;
  };
  if (begins(IsPresent(options.from_offset))) request.set_from_offset(options.from_offset.value);
  if (begins(IsPresent(options.from_time_ms))) {
    request.set_from_time_ms(
        arguments->NotNegative(static_cast<int64_t>(options.from_time_ms.value), "the time"));
  }
  if (begins(options.from_group.size != 0)) {
    request.set_from_group(arguments->Text(options.from_group, "the name of the group"));
  }
  if (begins(options.from_end)) request.set_from_end(true);
  if (begins(options.after_positions != nullptr)) {
    const std::string all = arguments->OptionalText(options.after_positions, "a position");
    for (absl::string_view one : absl::StrSplit(all, ',')) request.add_positions(std::string(one));
  }
  request.set_follow(options.follow);
  request.set_skip_trimmed(options.skip_trimmed);
  request.set_limit(options.limit);
  request.set_at(options.at);
  request.set_staleness_max_ms(arguments->NotNegative(options.staleness_ms, "the staleness"));
  request.set_at_least_version(options.at_least_version);
  return request;
}

void DescribeStream(HeldStreamInfo* held) {
  const log::v1::DescribeResponse& found = held->message;
  held->partition_count = found.partition_count();
  held->lists.Add(
      found.partitions(), &held->partitions, &held->used_partition_count,
      [](const log::v1::Partition& one) -> rasputin_partition_info {
        return {one.partition(), one.oldest_offset(), one.end_offset(), one.size_bytes(), {}};
      });
  held->lists.Add(found.positions(), &held->positions, &held->position_count,
                  [](const log::v1::Position& one) -> rasputin_group_info {
                    return {ViewOf(one.group()), one.partition(), one.next_offset(), 0, 0, {}};
                  });
  held->lists.Add(found.claims(), &held->claims, &held->claim_count,
                  [](const log::v1::Claim& one) -> rasputin_group_info {
                    return {ViewOf(one.group()), one.partition(), 0,
                            one.number(),        one.lease_id(),  {}};
                  });
  held->lists.Add(found.members(), &held->members, &held->member_count,
                  [](const log::v1::Member& one) -> rasputin_group_info {
                    return {ViewOf(one.group()), 0, 0, 0, one.lease_id(), {}};
                  });
}

template <typename Request>
Request RequestOfGroup(const rasputin_stream& stream, rasputin_bytes group, Arguments* arguments) {
  auto request = RequestTo<Request>(stream, arguments);
  request.set_group(arguments->Text(group, "the name of the group"));
  return request;
}

rasputin_error* TrimPartition(rasputin_client* client, rasputin_stream stream, uint32_t partition,
                              uint64_t before, bool beyond_end,
                              const rasputin_call_options* options, uint64_t* oldest_offset) {
  Call call(client, options);
  call.Clear(oldest_offset);
  auto request = RequestTo<log::v1::TrimRequest>(stream, &call);
  request.set_partition(partition);
  request.set_before(before);
  request.set_beyond_end(beyond_end);
  if (rasputin_error* error = call.Begin()) return error;
  const absl::StatusOr<log::v1::TrimResponse> done = call.log().Trim(request);
  if (done.ok() && oldest_offset != nullptr) *oldest_offset = done->oldest_offset();
  return call.End(done.status(), Effect::kWrites);
}

}  // namespace

extern "C" {

rasputin_error* rasputin_log_append(rasputin_client* client, rasputin_stream stream,
                                    const rasputin_record* records, size_t count,
                                    const rasputin_append_options* options,
                                    rasputin_append_result* result) noexcept {
  Call call(client, options);
  call.Clear(result);
  const rasputin_append_options& given = call.Options(options);
  auto request = RequestTo<log::v1::AppendRequest>(stream, &call);
  for (const rasputin_record& record : call.Items(records, count, "the list of records")) {
    CopyRecord(record, &call, request.add_records());
  }
  if (IsPresent(given.expected_offset)) {
    call.NotNull(result, "the place for the result of a condition");
    request.set_expected_offset(given.expected_offset.value);
  }
  request.set_time_ms(call.NotNegative(given.time_ms, "the time"));
  request.set_durability(DurabilityOf(given.quorum));
  request.set_idempotency_key(call.IdempotencyKey(given.idempotency_key));
  call.Require(given.partition.value <= UINT32_MAX, "the partition must fit into 32 bits");
  if (rasputin_error* error = call.Begin()) return error;
  Log log = call.log();
  const auto count_partitions = [&] {
    return call.clients().partition_counts.Get(request.collection(), &log);
  };
  const absl::StatusOr<uint32_t> partition =
      IsPresent(given.partition) ? static_cast<uint32_t>(given.partition.value)
                                 : log.PartitionFor(request, count_partitions, given.spread != 0);
  if (!partition.ok()) return call.End(partition.status());
  request.set_partition(*partition);
  const absl::StatusOr<log::v1::AppendResponse> done = log.Append(std::move(request));
  if (done.ok() && result != nullptr) {
    *result = {done->success(),      done->early(),   *partition,
               done->first_offset(), done->version(), {}};
  }
  return call.End(done.status(), Effect::kWrites);
}

rasputin_error* rasputin_log_reader_open(rasputin_client* client, rasputin_stream stream,
                                         const rasputin_read_options* options,
                                         rasputin_log_reader** reader) noexcept {
  auto cursor = std::make_unique<rasputin_log_reader>(client, options);
  Call& call = cursor->call;
  call.Out(reader, "the place for the reader");
  log::v1::ReadRequest request = ReadRequestOf(stream, call.Options(options), &call);
  if (options == nullptr) request.set_all_partitions(true);
  if (rasputin_error* error = call.Begin()) return error;
  const bool named = call.Options(options).one_partition != 0;
  cursor->Start(
      (call.log().*(named ? &Log::OpenPartition : &Log::OpenRead))(std::move(request), {}),
      [](const log::v1::ReadResponse& response, Lists* lists,
         std::vector<rasputin_record>* records) {
        UnpackRecords(response.batches(), response.partition(), lists, records);
      });
  // A read from the end must not miss what the program appends before it asks for a record.
  if (rasputin_error* error = cursor->Turn()) return error;
  *reader = cursor.release();
  return nullptr;
}

rasputin_error* rasputin_log_reader_next(rasputin_log_reader* reader,
                                         const rasputin_record** record) noexcept {
  return rasputin_log_reader::Next(reader, record);
}

const char* rasputin_log_reader_position(rasputin_log_reader* reader) noexcept {
  if (reader == nullptr || reader->last() == nullptr) return nullptr;
  reader->position = PositionBehind(reader->page(), reader->last()->offset);
  return reader->position.c_str();
}

void rasputin_log_reader_free(rasputin_log_reader* reader) noexcept { FreeHandle(reader); }

rasputin_error* rasputin_log_trim(rasputin_client* client, rasputin_stream stream,
                                  uint32_t partition, uint64_t before,
                                  const rasputin_call_options* options,
                                  uint64_t* oldest_offset) noexcept {
  return TrimPartition(client, stream, partition, before, /*beyond_end=*/false, options,
                       oldest_offset);
}

rasputin_error* rasputin_log_trim_beyond_end(rasputin_client* client, rasputin_stream stream,
                                             uint32_t partition, uint64_t before,
                                             const rasputin_call_options* options,
                                             uint64_t* oldest_offset) noexcept {
  return TrimPartition(client, stream, partition, before, /*beyond_end=*/true, options,
                       oldest_offset);
}

rasputin_error* rasputin_log_describe(rasputin_client* client, rasputin_stream stream,
                                      const rasputin_call_options* options,
                                      rasputin_stream_info** info) noexcept {
  return rasputin_log_describe_group(client, stream, {}, 0, options, info);
}

rasputin_error* rasputin_log_describe_group(rasputin_client* client, rasputin_stream stream,
                                            rasputin_bytes group, uint64_t at,
                                            const rasputin_call_options* options,
                                            rasputin_stream_info** info) noexcept {
  Call call(client, options);
  call.Out(info, "the place for the description");
  auto request = RequestOfGroup<log::v1::DescribeRequest>(stream, group, &call);
  request.set_at(at);
  if (rasputin_error* error = call.Begin()) return error;
  absl::StatusOr<log::v1::DescribeResponse> found = call.log().Describe(std::move(request));
  if (!found.ok()) return call.End(found.status());
  auto* const held = new HeldStreamInfo(*std::move(found));
  DescribeStream(held);
  *info = held;
  return nullptr;
}

void rasputin_stream_info_free(rasputin_stream_info* info) noexcept { HeldStreamInfo::Free(info); }

rasputin_error* rasputin_stream_list_open(rasputin_client* client, const char* collection,
                                          rasputin_bytes prefix,
                                          const rasputin_call_options* options,
                                          rasputin_stream_list** list) noexcept {
  auto cursor = std::make_unique<rasputin_stream_list>(client, options);
  Call& call = cursor->call;
  call.Out(list, "the place for the list");
  log::v1::ListRequest request;
  request.set_collection(call.Collection(collection));
  request.set_prefix(call.Bytes(prefix, "the prefix"));
  if (rasputin_error* error = call.Begin()) return error;
  const auto fetch = [&call, request,
                      more = true](log::v1::ListResponse* page) mutable -> absl::StatusOr<bool> {
    if (!more) return false;
    absl::StatusOr<log::v1::ListResponse> found = call.log().List(request);
    if (!found.ok()) return found.status();
    *page = *std::move(found);
    more = page->more() && !page->streams().empty();
    if (more) request.set_after(*page->streams().rbegin());
    return true;
  };
  cursor->Start(fetch,
                [](const log::v1::ListResponse& page, Lists*, std::vector<rasputin_bytes>* names) {
                  for (const std::string& name : page.streams()) names->push_back(ViewOf(name));
                });
  *list = cursor.release();
  return nullptr;
}

rasputin_error* rasputin_stream_list_next(rasputin_stream_list* list,
                                          const rasputin_bytes** name) noexcept {
  return rasputin_stream_list::Next(list, name);
}

void rasputin_stream_list_free(rasputin_stream_list* list) noexcept { FreeHandle(list); }

rasputin_error* rasputin_log_set_position(rasputin_client* client,
                                          const rasputin_log_position* position,
                                          const rasputin_call_options* options,
                                          rasputin_group_result* result) noexcept {
  Call call(client, options);
  call.Out(result, "the place for the result");
  auto request = PositionOf<log::v1::SetPositionRequest>(position, &call);
  if (rasputin_error* error = call.Begin()) return error;
  const auto done = call.log().SetPosition(std::move(request));
  if (done.ok()) *result = {done->success(), done->next_offset(), done->claim(), 0, {}};
  return call.End(done.status(), Effect::kWrites);
}

rasputin_error* rasputin_log_join(rasputin_client* client, rasputin_stream stream,
                                  rasputin_bytes group, uint64_t lease,
                                  const rasputin_call_options* options) noexcept {
  Call call(client, options);
  auto request = RequestOfGroup<log::v1::JoinRequest>(stream, group, &call);
  request.set_lease_id(call.NotZero(lease, "the lease"));
  if (rasputin_error* error = call.Begin()) return error;
  return call.End(call.log().Join(std::move(request)), Effect::kWrites);
}

rasputin_error* rasputin_log_claim(rasputin_client* client, rasputin_stream stream,
                                   uint32_t partition, rasputin_bytes group, uint64_t lease,
                                   const rasputin_call_options* options,
                                   rasputin_group_result* result) noexcept {
  Call call(client, options);
  call.Out(result, "the place for the result");
  auto request = RequestOfGroup<log::v1::ClaimRequest>(stream, group, &call);
  request.set_partition(partition);
  request.set_lease_id(call.NotZero(lease, "the lease"));
  if (rasputin_error* error = call.Begin()) return error;
  const absl::StatusOr<log::v1::ClaimResponse> done = call.log().Claim(std::move(request));
  if (done.ok())
    *result = {done->success(), done->next_offset(), done->claim(), done->lease_id(), {}};
  return call.End(done.status(), Effect::kWrites);
}

rasputin_error* rasputin_log_release(rasputin_client* client, rasputin_stream stream,
                                     uint32_t partition, rasputin_bytes group, uint64_t claim,
                                     const rasputin_call_options* options) noexcept {
  Call call(client, options);
  auto request = RequestOfGroup<log::v1::ReleaseRequest>(stream, group, &call);
  request.set_partition(partition);
  request.set_claim(claim);
  if (rasputin_error* error = call.Begin()) return error;
  return call.End(call.log().Release(std::move(request)), Effect::kWrites);
}

}  // extern "C"
}  // namespace rasputin::client::c
