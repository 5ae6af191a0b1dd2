// Implements rasputin/workers.h over the LogProducer and the LogMember of the C++ client.
//
// The producer has a thread that sends, and the member two that keep its lease.

#include <chrono>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "client/c/src/call.h"
#include "client/c/src/cursor.h"
#include "client/c/src/log_records.h"
#include "client/c/src/views.h"
#include "client/log_member.h"
#include "client/log_producer.h"

struct rasputin_producer : rasputin::client::c::Sender {
  rasputin_producer(const rasputin_client* client, const rasputin_producer_options* options)
      : call(client, options) {}

  rasputin::client::c::OwnedError Finish() override {
    if (sender->has_reported()) return nullptr;
    return rasputin::client::c::OwnedError(rasputin_producer_flush(this));
  }

  rasputin::client::c::Call call;
  std::unique_ptr<rasputin::client::LogProducer> sender;
  std::mutex mutex;  // It guards what follows, which is filled once after a failure.
  std::vector<rasputin::log::v1::Record> unconfirmed;
  std::vector<rasputin_record> views;
  rasputin::client::c::Lists lists;
};

struct rasputin_member
    : rasputin::client::c::Cursor<rasputin::client::LogMember::Delivery, rasputin_delivery> {
  using Cursor::Cursor;

  std::optional<rasputin::client::LogMember> reader;
};

namespace rasputin::client::c {
namespace {

// Returns why a producer or a member must not be used. A cancellation is left to the C++ client,
// which knows what it has done to the records.
template <typename Handle>
rasputin_error* WorkerRefusal(const Handle* handle, const char* name, Arguments* arguments) {
  arguments->NotNull(handle, name);
  if (!arguments->status().ok()) return NewError(arguments->status());
  return handle->call.IsInherited() ? handle->call.Interruption() : nullptr;
}

void UnpackDelivery(const LogMember::Delivery& delivery, Lists* lists,
                    std::vector<rasputin_delivery>* views) {
  std::vector<rasputin_record> records;
  UnpackRecords(delivery.batches, delivery.position.partition(), lists, &records);
  const txn::v1::LogPosition& position = delivery.position;
  rasputin_delivery& view = views->emplace_back();
  view.partition = position.partition();
  view.failures = delivery.failures;
  lists->Add(records, &view.records, &view.count, [](const rasputin_record& one) { return one; });
  view.position = {{position.collection().c_str(), ViewOf(position.stream())},
                   position.partition(),
                   ViewOf(position.group()),
                   position.next_offset(),
                   position.claim(),
                   rasputin_some(position.expected_offset()),
                   {}};
}

}  // namespace

extern "C" {

rasputin_error* rasputin_producer_new(rasputin_client* client, rasputin_stream stream,
                                      const rasputin_producer_options* options,
                                      rasputin_producer** producer) noexcept {
  auto made = std::make_unique<rasputin_producer>(client, options);
  Call& call = made->call;
  call.Out(producer, "the place for the producer");
  LogProducerOptions wanted{call.Collection(stream.collection),
                            call.Key(stream.name, "the name of the stream"),
                            DurabilityOf(call.Options(options).quorum)};
  wanted.divide_at_node = true;
  if (rasputin_error* error = call.Begin()) return error;
  wanted.deadline = call.named_timeout();
  Log log = call.log();
  auto opened = LogProducer::Open(&log, std::move(wanted));
  if (!opened.ok()) return call.End(opened.status());
  made->sender = *std::move(opened);
  *producer = made.release();
  call.clients().senders.Add(*producer);
  return nullptr;
}

rasputin_error* rasputin_producer_send(rasputin_producer* producer,
                                       const rasputin_record* record) noexcept {
  Arguments arguments;
  arguments.NotNull(record, "the record");
  log::v1::Record copy;
  CopyRecord(arguments.Options(record), &arguments, &copy);
  if (rasputin_error* error = WorkerRefusal(producer, "the producer", &arguments)) return error;
  if (rasputin_error* error = producer->call.Interruption()) return error;
  return producer->call.End(producer->sender->Send(std::move(copy)), Effect::kWrites);
}

rasputin_error* rasputin_producer_flush(rasputin_producer* producer) noexcept {
  Arguments arguments;
  if (rasputin_error* error = WorkerRefusal(producer, "the producer", &arguments)) return error;
  return producer->call.End(producer->sender->Flush(), Effect::kWrites);
}

uint64_t rasputin_producer_appended(const rasputin_producer* producer) noexcept {
  return producer == nullptr || producer->call.IsInherited() ? 0 : producer->sender->appended();
}

size_t rasputin_producer_unconfirmed(rasputin_producer* producer,
                                     const rasputin_record** records) noexcept {
  Arguments::Clear(records);
  if (producer == nullptr || producer->call.IsInherited()) return 0;
  const std::lock_guard<std::mutex> lock(producer->mutex);
  if (producer->unconfirmed.empty()) {
    producer->unconfirmed = producer->sender->Unconfirmed();
    for (const log::v1::Record& record : producer->unconfirmed)
      producer->views.push_back(ViewOfRecord(record, &producer->lists));
  }
  if (records != nullptr) *records = producer->views.data();
  return producer->views.size();
}

void rasputin_producer_free(rasputin_producer* producer) noexcept {
  if (producer == nullptr || producer->call.IsInherited()) return;
  producer->sender->Await();
  producer->call.clients().senders.Free(producer);
}

rasputin_error* rasputin_member_open(rasputin_client* client, rasputin_stream stream,
                                     rasputin_bytes group, const rasputin_member_options* options,
                                     rasputin_member** member) noexcept {
  auto cursor = std::make_unique<rasputin_member>(client, options);
  Call& call = cursor->call;
  call.Out(member, "the place for the member");
  const rasputin_member_options& given = call.Options(options);
  LogMemberOptions wanted{call.Collection(stream.collection),
                          call.Key(stream.name, "the name of the stream"),
                          call.Text(group, "the name of the group")};
  if (given.ttl_ms != 0) {
    wanted.ttl = std::chrono::milliseconds(call.NotNegative(given.ttl_ms, "the time to live"));
  }
  wanted.skip_trimmed = given.skip_trimmed;
  wanted.limit = given.limit;
  wanted.processing_timeout =
      call.Timeout(given.processing_timeout_ms, "the processing timeout", {});
  if (rasputin_error* error = call.Begin()) return error;
  LogMember& reader =
      cursor->reader.emplace(call.clients().keys.With(call.lasting_options()),
                             call.clients().log.With(call.lasting_options()), wanted);
  const WaitOptions wait{call.options().cancellation};
  cursor->Start([&reader, wait](LogMember::Delivery* next) { return reader.Next(next, wait); },
                UnpackDelivery);
  *member = cursor.release();
  return nullptr;
}

rasputin_error* rasputin_member_next(rasputin_member* member,
                                     const rasputin_delivery** delivery) noexcept {
  return rasputin_member::Next(member, delivery);
}

rasputin_error* rasputin_member_close(rasputin_member* member) noexcept {
  Arguments arguments;
  if (rasputin_error* error = WorkerRefusal(member, "the member", &arguments)) return error;
  return member->call.End(member->reader->Close(), Effect::kWrites);
}

void rasputin_member_free(rasputin_member* member) noexcept { FreeHandle(member); }

}  // extern "C"
}  // namespace rasputin::client::c
