// See log_producer.h.

#include "client/log_producer.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "client/internal/delivery_time.h"
#include "client/internal/exit_flush.h"
#include "client/internal/fork_guard.h"
#include "client/internal/quiet_thread.h"
#include "client/status.h"
#include "google/protobuf/io/coded_stream.h"

namespace rasputin::client {
namespace {

// A node makes one append for each partition of a request, so a full one should have only a few.
constexpr uint32_t kPartitionsPerLane = 16;
// These are the limits of log.v1.ProduceRequest.
constexpr int kBatchRecordsMax = 1024;
constexpr size_t kBatchContentBytesMax = 1 << 20;
// A record takes about this much memory besides its content.
constexpr size_t kRecordMemoryBytes = 128;

size_t ContentBytesOf(const log::v1::Record& record) {
  size_t bytes = record.key().size() + record.value().size();
  for (const log::v1::Header& header : record.headers()) {
    const size_t size = header.ByteSizeLong();
    bytes += 1 + google::protobuf::io::CodedOutputStream::VarintSize64(size) + size;
  }
  return bytes;
}

}  // namespace

absl::StatusOr<std::unique_ptr<LogProducer>> LogProducer::Open(Log* log,
                                                               LogProducerOptions options) {
  const absl::StatusOr<uint32_t> count =
      options.divide_at_node ? 1 : log->PartitionCount(options.collection);
  if (!count.ok()) return count.status();
  return std::unique_ptr<LogProducer>(new LogProducer(log, std::move(options), *count));
}

LogProducer::LogProducer(Log* log, LogProducerOptions options, uint32_t partition_count)
    : guard_(std::make_unique<ThreadGuard>()),
      log_(log->With({options.deadline.value_or(DeliveryTimeOf(log->options()))})),
      options_(std::move(options)),
      partition_count_(partition_count) {
  sender_ = StartQuietThread("log-producer", [this] { SendBatches(); });
  exit_flush_ = std::make_unique<ExitFlush>(
      log_.options().logger, "records of a producer",
      [this] { return unconfirmed_ != 0 && !halted_; },
      [this] { return reported_ ? 0 : unconfirmed_.load(); });
}

LogProducer::~LogProducer() {
  if (guard_->IsInherited()) {
    Abandon(&has_work_, &answered_, &batches_, &lanes_, &failure_, &sender_);
    return;
  }
  Await();
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    closing_ = true;
  }
  has_work_.notify_all();
  sender_.join();
  if (failure_.ok() || reported_) return;
  log_.options().logger.Write(
      ClientLogger::Severity::kWarning,
      absl::StrCat("a producer has given up ", unconfirmed_.load(),
                   " records; flush it to handle that: ", failure_.message()));
}

absl::Status LogProducer::Send(log::v1::Record record, std::optional<uint32_t> partition) {
  if (guard_->IsInherited()) return guard_->Check();
  if (partition.has_value() && options_.divide_at_node) {
    return InvalidRequestError("with divide_at_node, give the record a key and no partition");
  }
  if (partition.value_or(0) >= partition_count_) {
    return InvalidRequestError(absl::StrCat("there is no partition ", *partition,
                                            ": the stream has 0 to ", partition_count_ - 1));
  }
  const bool spreads = options_.spread || options_.divide_at_node;
  if (!partition.has_value() && record.key().empty() && !spreads) partition = 0;
  const size_t bytes = ContentBytesOf(record);
  if (bytes > kBatchContentBytesMax) {
    return InvalidRequestError(
        absl::StrCat("the record has ", bytes, " bytes; the limit is ", kBatchContentBytesMax));
  }
  std::unique_lock<std::mutex> lock(mutex_);
  answered_.wait(lock, [this] { return memory_bytes_ <= options_.memory_bytes || !failure_.ok(); });
  if (!failure_.ok()) {
    reported_ = true;
    return failure_;
  }
  ++unconfirmed_;
  uint32_t lane = partition.value_or(partition_count_);
  if (!partition.has_value() && !record.key().empty()) {
    const uint32_t of_key = PartitionOfKey(record.key(), partition_count_);
    // Records that are spread may reach any partition, and so must share a lane with all others.
    if (!spreads) lane += of_key / kPartitionsPerLane;
    if (lanes_.count(of_key) != 0) lane = of_key;
  }
  Batch*& batch = lanes_[lane];
  if (batch == nullptr || batch->request.records_size() == kBatchRecordsMax ||
      batch->content_bytes + bytes > kBatchContentBytesMax) {
    batch = &batches_.emplace_back();
    batch->lane = lane;
    batch->number = ++made_batches_;
    has_work_.notify_one();
  }
  *batch->request.add_records() = std::move(record);
  batch->content_bytes += bytes;
  memory_bytes_ += kRecordMemoryBytes + bytes;
  return absl::OkStatus();
}

LogProducer::Batch& LogProducer::CloseFirstBatch() {
  for (;; batches_.pop_front()) {
    Batch& first = batches_.front();
    if (lanes_[first.lane] == &first) lanes_[first.lane] = nullptr;
    if (batches_.size() == 1) return first;
    Batch& next = batches_[1];
    if (first.lane < partition_count_ || next.lane < partition_count_ ||
        first.request.records_size() + next.request.records_size() > kBatchRecordsMax ||
        first.content_bytes + next.content_bytes > kBatchContentBytesMax) {
      return first;
    }
    for (log::v1::Record& record : *next.request.mutable_records())
      *first.request.add_records() = std::move(record);
    next.request.Swap(&first.request);
    next.content_bytes += first.content_bytes;
  }
}

void LogProducer::SendBatches() {
  std::unique_lock<std::mutex> lock(mutex_);
  while (failure_.ok()) {
    has_work_.wait(lock, [this] { return closing_ || !batches_.empty(); });
    if (closing_) return;
    Batch& batch = CloseFirstBatch();
    lock.unlock();
    const absl::Status status = SendBatch(&batch);
    lock.lock();
    if (status.ok()) {
      const auto records = static_cast<size_t>(batch.request.records_size());
      memory_bytes_ -= records * kRecordMemoryBytes + batch.content_bytes;
      appended_ += records;
      unconfirmed_ -= records;
      answered_batches_ = batch.number;
      batches_.pop_front();
    }
    failure_ = status;
    halted_ = !status.ok();
    answered_.notify_all();
  }
}

absl::Status LogProducer::SendBatch(Batch* batch) {
  const auto deliver = [this](auto* message) {
    message->set_collection(options_.collection);
    message->set_stream(options_.stream);
    message->set_durability(options_.durability);
    return log_.Deliver(message);
  };
  if (batch->lane >= partition_count_) return deliver(&batch->request);
  log::v1::AppendRequest append;
  append.set_partition(batch->lane);
  append.mutable_records()->Swap(batch->request.mutable_records());
  absl::Status status = deliver(&append);
  append.mutable_records()->Swap(batch->request.mutable_records());
  return status;
}

absl::Status LogProducer::Flush() {
  if (guard_->IsInherited()) return guard_->Check();
  Await();
  const std::lock_guard<std::mutex> lock(mutex_);
  reported_ = !failure_.ok();
  return failure_;
}

bool LogProducer::Await(std::chrono::steady_clock::time_point until) {
  if (guard_->IsInherited()) return true;
  std::unique_lock<std::mutex> lock(mutex_);
  const uint64_t wanted = made_batches_;
  return answered_.wait_until(lock, until,
                              [&] { return !failure_.ok() || answered_batches_ >= wanted; });
}

std::vector<log::v1::Record> LogProducer::Unconfirmed() {
  if (guard_->IsInherited()) return {};
  const std::lock_guard<std::mutex> lock(mutex_);
  std::vector<log::v1::Record> records;
  if (failure_.ok()) return records;
  for (const Batch& batch : batches_)
    records.insert(records.end(), batch.request.records().begin(), batch.request.records().end());
  return records;
}

bool LogProducer::has_reported() const { return reported_ || guard_->IsInherited(); }

uint64_t LogProducer::appended() const {
  if (guard_->IsInherited()) return 0;
  const std::lock_guard<std::mutex> lock(mutex_);
  return appended_;
}

}  // namespace rasputin::client
