// See kv_ordered_answer.h.

#include "server/front/calls/kv_ordered_answer.h"

#include <algorithm>
#include <utility>

#include "kv/format/wire.h"
#include "rasputin/kv/v1/kv.pb.h"

namespace rasputin::server {
namespace {

using kv::Operation;
using kv::WireReader;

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

Dispatcher::Done InRealTimeOrder(RealTimeOrder* order, Operation operation, Dispatcher::Done done) {
  return [order, operation, done = std::move(done)](const ClockReading& now,
                                                    RangeAnswer answer) mutable {
    if (answer.response.outcome != range::Outcome::kOk) return done(now, std::move(answer));
    const uint64_t version =
        VersionShown(operation, WireReader(answer.response.body), order->Latest(now));
    order->WhenPast(now, version,
                    [done = std::move(done), answer = std::move(answer)](
                        const ClockReading& when) mutable { done(when, std::move(answer)); });
  };
}

}  // namespace rasputin::server
