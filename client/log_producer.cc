// See log_producer.h.

#include "client/log_producer.h"

#include <algorithm>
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

constexpr uint32_t kSendersMax = 8;
// These are the limits of log.v1.AppendRequest.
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
      partitions_(partition_count) {
  while (senders_.size() < std::min(partition_count, kSendersMax))
    senders_.push_back(StartQuietThread("log-producer", [this] { SendBatches(); }));
  exit_flush_ = std::make_unique<ExitFlush>(
      log_.options().logger, "records of a producer",
      [this] { return unconfirmed_ != 0 && !halted_; },
      [this] { return reported_ ? 0 : unconfirmed_.load(); });
}

LogProducer::~LogProducer() {
  if (guard_->IsInherited()) {
    Abandon(&has_work_, &answered_, &partitions_, &ready_, &failure_, &senders_);
    return;
  }
  Await();
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    closing_ = true;
  }
  has_work_.notify_all();
  for (std::thread& sender : senders_) sender.join();
  if (failure_.ok() || reported_) return;
  log_.options().logger.Write(
      ClientLogger::Severity::kWarning,
      absl::StrCat("a producer has given up ", unconfirmed_.load(),
                   " records; flush it to handle that: ", failure_.message()));
}

absl::Status LogProducer::Send(log::v1::Record record, std::optional<uint32_t> partition) {
  if (guard_->IsInherited()) return guard_->Check();
  const auto count = static_cast<uint32_t>(partitions_.size());
  if (partition.has_value() && options_.divide_at_node) {
    return InvalidRequestError("with divide_at_node, give the record a key and no partition");
  }
  uint32_t number = partition.has_value() ? *partition : PartitionOfKey(record.key(), count);
  if (number >= count) {
    return InvalidRequestError(
        absl::StrCat("there is no partition ", number, ": the stream has 0 to ", count - 1));
  }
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
  if (options_.spread && !partition.has_value() && record.key().empty()) {
    number = static_cast<uint32_t>(keyless_records_++ % count);
  }
  Partition& target = partitions_[number];
  if (target.waiting.empty() || target.waiting.back().request.records_size() == kBatchRecordsMax ||
      target.waiting.back().content_bytes + bytes > kBatchContentBytesMax) {
    target.waiting.emplace_back().request.set_partition(number);
  }
  *target.waiting.back().request.add_records() = std::move(record);
  target.waiting.back().content_bytes += bytes;
  memory_bytes_ += kRecordMemoryBytes + bytes;
  if (target.queued++ == target.answered) {
    ready_.push_back(&target);
    has_work_.notify_one();
  }
  return absl::OkStatus();
}

void LogProducer::SendBatches() {
  std::unique_lock<std::mutex> lock(mutex_);
  while (true) {
    has_work_.wait(lock, [this] { return closing_ || (!ready_.empty() && failure_.ok()); });
    if (closing_) return;
    Partition* const partition = ready_.front();
    ready_.pop_front();
    Batch batch = std::move(partition->waiting.front());
    partition->waiting.pop_front();
    ++under_way_;
    lock.unlock();
    const auto records = static_cast<size_t>(batch.request.records_size());
    const absl::Status status = SendBatch(&batch.request);
    lock.lock();
    --under_way_;
    memory_bytes_ -= records * kRecordMemoryBytes + batch.content_bytes;
    if (status.ok()) {
      partition->answered += records;
      unconfirmed_ -= records;
      if (!partition->waiting.empty()) ready_.push_back(partition);
    } else {
      partition->waiting.push_front(std::move(batch));
      if (failure_.ok() || OutcomeIsUnknown(status)) failure_ = status;
    }
    halted_ = !failure_.ok() && under_way_ == 0;
    answered_.notify_all();
  }
}

absl::Status LogProducer::SendBatch(log::v1::AppendRequest* request) {
  const auto deliver = [this](auto* message) {
    message->set_collection(options_.collection);
    message->set_stream(options_.stream);
    message->set_durability(options_.durability);
    return log_.Deliver(message);
  };
  if (!options_.divide_at_node) return deliver(request);
  log::v1::ProduceRequest undivided;
  undivided.mutable_records()->Swap(request->mutable_records());
  absl::Status status = deliver(&undivided);
  undivided.mutable_records()->Swap(request->mutable_records());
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
  std::vector<uint64_t> wanted;
  for (const Partition& partition : partitions_) wanted.push_back(partition.queued);
  for (size_t i = 0; i < wanted.size(); ++i) {
    const bool ended = answered_.wait_until(lock, until, [&] {
      return failure_.ok() ? partitions_[i].answered >= wanted[i] : under_way_ == 0;
    });
    if (!ended) return false;
  }
  return true;
}

std::vector<log::v1::Record> LogProducer::Unconfirmed() {
  if (guard_->IsInherited()) return {};
  std::unique_lock<std::mutex> lock(mutex_);
  std::vector<log::v1::Record> records;
  if (failure_.ok()) return records;
  answered_.wait(lock, [this] { return under_way_ == 0; });
  for (const Partition& partition : partitions_) {
    for (const Batch& batch : partition.waiting)
      records.insert(records.end(), batch.request.records().begin(), batch.request.records().end());
  }
  return records;
}

bool LogProducer::has_reported() const { return reported_ || guard_->IsInherited(); }

uint64_t LogProducer::appended() const {
  if (guard_->IsInherited()) return 0;
  const std::lock_guard<std::mutex> lock(mutex_);
  uint64_t sum = 0;
  for (const Partition& partition : partitions_) sum += partition.answered;
  return sum;
}

}  // namespace rasputin::client
