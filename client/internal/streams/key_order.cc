// See key_order.h.

#include "client/internal/streams/key_order.h"

#include <functional>
#include <list>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/status.h"

namespace rasputin::client {
namespace {

std::pair<std::string_view, std::string_view> PlaceOf(const PendingOperation& operation) {
  const std::string_view collection = *operation.collection;
  return {collection == "default" ? "" : collection, *operation.key};
}

bool AreEqualGets(const PendingOperation& a, const PendingOperation& b) {
  return !a.IsWrite() && !b.IsWrite() &&
         a.message.get().SerializeAsString() == b.message.get().SerializeAsString();
}

}  // namespace

bool KeyOrder::SameKey::operator()(const PendingOperation* a, const PendingOperation* b) const {
  return a == b || PlaceOf(*a) == PlaceOf(*b);
}

OperationPtr KeyOrder::Admit(OperationPtr operation) {
  const auto [collection, key] = PlaceOf(*operation);
  const std::hash<std::string_view> hash;
  operation->key_hash = hash(key) + (collection.empty() ? 0 : 31 * hash(collection));
  if (!barred_.empty() &&
      (barred_.size() >= kBarredKeysMax || barred_.contains(operation->key_hash))) {
    operation->error.Update(barred_error_);
    return operation;
  }
  const auto [first, is_free] = under_way_.try_emplace(operation.get());
  operation->has_turn = is_free;
  if (is_free) return operation;
  std::list<OperationPtr>& waiting = first->first->waiting;
  if (!waiting.empty() && AreEqualGets(*waiting.back(), *operation)) {
    waiting.back()->sharers.push_back(std::move(operation));
  } else {
    waiting.push_back(std::move(operation));
  }
  return nullptr;
}

void KeyOrder::Release(PendingOperation* operation, const absl::Status& result,
                       std::vector<OperationPtr>* ready) {
  if (!operation->has_turn) return;
  under_way_.erase(operation);
  std::list<OperationPtr>& waiting = operation->waiting;
  if (!result.ok() && operation->IsWrite()) {
    absl::Status error;
    if (operation->session.has_value() && OutcomeIsUnknown(result)) {
      if (barred_.size() < kBarredKeysMax) barred_.try_emplace(operation->key_hash);
      error = barred_error_ = UnmetConditionError(
          absl::StrCat("the operation was not sent, because an earlier write of the pipeline has "
                       "an unknown outcome; check that, and use a new pipeline: ",
                       result.message()));
    } else {
      error = UnmetConditionError(absl::StrCat(
          "the operation was not sent, because an earlier write of its key has failed; mend "
          "that, and start both again: ",
          result.message()));
    }
    for (OperationPtr& behind : waiting) {
      behind->error.Update(error);
      ready->push_back(std::move(behind));
    }
    return;
  }
  if (waiting.empty()) return;
  OperationPtr next = std::move(waiting.front());
  waiting.pop_front();
  next->waiting.swap(waiting);
  next->has_turn = true;
  under_way_.try_emplace(next.get());
  ready->push_back(std::move(next));
}

}  // namespace rasputin::client
