// See kv_sender.h.

#include "server/front/services/keys/kv_sender.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "api/route/full_key.h"
#include "kv/format/wire.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {
namespace {

using kv::Operation;
using kv::WireReader;

// A close needs about this long to reach distant followers, and is not asked for again meanwhile.
constexpr Duration kRefreshPause = std::chrono::milliseconds(200);

uint64_t NumberIn(WireReader message, uint32_t field) {
  uint64_t number = 0;
  while (message.Next()) {
    if (message.field() == field && message.type() == kv::WireType::kVarint) {
      number = message.number();
    }
  }
  return number;
}

uint64_t VersionShown(Operation operation, WireReader answer, uint64_t latest);

uint64_t VersionInBatchResult(WireReader result, uint64_t latest) {
  while (result.Next()) {
    if (result.type() != kv::WireType::kBytes) continue;
    switch (result.field()) {
      case kv::v1::BatchResult::kGetFieldNumber:
        return VersionShown(Operation::kGet, result.Message(), latest);
      case kv::v1::BatchResult::kSetFieldNumber:
        return VersionShown(Operation::kSet, result.Message(), latest);
      case kv::v1::BatchResult::kCasFieldNumber:
        return VersionShown(Operation::kCas, result.Message(), latest);
      case kv::v1::BatchResult::kDeleteFieldNumber:
        return VersionShown(Operation::kDelete, result.Message(), latest);
      default:
        break;
    }
  }
  return 0;
}

// An answer without a version shows that a key is absent, and so perhaps a deletion of this very
// moment. `latest` stands for that.
uint64_t VersionShown(Operation operation, WireReader answer, uint64_t latest) {
  uint64_t version = 0;
  if (operation == Operation::kGet) {
    version = std::max(NumberIn(answer, kv::v1::GetResponse::kVersionFieldNumber),
                       NumberIn(answer, kv::v1::GetResponse::kReadVersionFieldNumber));
  } else if (operation == Operation::kSet) {
    version = NumberIn(answer, kv::v1::SetResponse::kVersionFieldNumber);
  } else if (operation == Operation::kCas) {
    version = NumberIn(answer, kv::v1::CasResponse::kVersionFieldNumber);
  } else if (operation == Operation::kDelete) {
    version = NumberIn(answer, kv::v1::DeleteResponse::kVersionFieldNumber);
  } else if (operation == Operation::kScan) {
    version = NumberIn(answer, kv::v1::ScanResponse::kReadVersionFieldNumber);
  } else {
    while (answer.Next() && answer.type() == kv::WireType::kBytes) {
      version = std::max(version, VersionInBatchResult(answer.Message(), latest));
    }
  }
  return version == 0 ? latest : version;
}

}  // namespace

RangeCall KvRangeCall(Operation operation, absl::Cord request, const kv::RequestFields& fields,
                      uint64_t collection, Instant deadline) {
  RangeCall call;
  const bool reads_past = operation == Operation::kBatch && fields.at != 0;
  call.operation = reads_past ? Operation::kBatchRead : operation;
  call.body = std::move(request);
  if (!reads_past) call.id = fields.request_id;
  call.first_key = api::FullKey(collection, fields.first_key);
  call.last_key = api::FullKey(collection, fields.last_key);
  call.read_index = fields.read_index;
  call.mutates = fields.mutates;
  call.early = fields.may_be_early;
  call.repeatable = !fields.mutates || fields.request_id.has_value();
  call.deadline = deadline;
  call.any_replica = fields.at != 0 || fields.staleness_max_ms != 0;
  call.staleness_max_ms = fields.staleness_max_ms;
  return call;
}

Task<RangeAnswer> KvSender::Send(RangeCall call) {
  const bool ordered = order_->AppliesTo(api::CollectionOf(call.first_key));
  const Promise<RangeAnswer> answer(scheduler_);
  Send(now(), std::move(call), ordered, answer);
  return answer.Get();
}

void KvSender::Send(const ClockReading& now, RangeCall&& call, bool ordered, Dispatcher::Done done,
                    const range::RangeDescriptor* located) {
  if (ordered) {
    done = [this, operation = call.operation, then = std::move(done)](const ClockReading&,
                                                                      RangeAnswer answer) mutable {
      tasks_.Spawn(AnswerInOrder(operation, std::move(answer), std::move(then)));
    };
  }
  if (call.staleness_max_ms != 0) {
    done = [this, read = call, then = std::move(done)](const ClockReading& when,
                                                       RangeAnswer answer) mutable {
      RefreshIfAgeing(when, std::move(read), answer);
      then(when, std::move(answer));
    };
  }
  dispatcher_->Send(now, std::move(call), std::move(done), located);
}

void KvSender::RefreshIfAgeing(const ClockReading& now, RangeCall read, const RangeAnswer& answer) {
  if (!answer.ok()) return;
  const uint64_t clock = store_->ClockVersion(now);
  const uint64_t shown = VersionShown(read.operation, WireReader(answer.response.body), clock);
  if (shown >= clock || (clock - shown) >> 16 <= read.staleness_max_ms / 2) return;
  if (refreshing_.insert(answer.range).second) tasks_.Spawn(Refresh(answer.range, std::move(read)));
}

Task<> KvSender::Refresh(RangeId range, RangeCall read) {
  read.any_replica = false;
  read.deadline = now().boot + options_->attempt_wait;
  co_await dispatcher_->Send(std::move(read));
  co_await Sleep(kRefreshPause);
  refreshing_.erase(range);
}

Task<> KvSender::AnswerInOrder(Operation operation, RangeAnswer answer, Dispatcher::Done done) {
  if (answer.ok()) {
    const uint64_t version =
        VersionShown(operation, WireReader(answer.response.body), order_->Latest(now()));
    co_await order_->WhenPast(version);
  }
  done(now(), std::move(answer));
}

}  // namespace rasputin::server
