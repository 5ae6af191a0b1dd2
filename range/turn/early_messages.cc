// See early_messages.h.

#include "range/turn/early_messages.h"

#include <utility>
#include <variant>

namespace rasputin::range {
namespace {

using consensus::Message;

uint64_t PayloadBytes(const std::vector<consensus::Entry>& entries) {
  uint64_t bytes = 0;
  for (const consensus::Entry& entry : entries) bytes += entry.payload.size();
  return bytes;
}

uint64_t PayloadBytes(const Message& message) {
  if (const auto* append = std::get_if<consensus::AppendRequest>(&message.body)) {
    return PayloadBytes(append->entries);
  }
  if (const auto* pulled = std::get_if<consensus::PullReply>(&message.body)) {
    return PayloadBytes(pulled->entries);
  }
  return 0;
}

}  // namespace

void EarlyMessages::Keep(Message message) {
  bytes_ += PayloadBytes(message);
  messages_.push_back(std::move(message));
  while (messages_.size() > kMessagesMax || bytes_ > kBytesMax) {
    bytes_ -= PayloadBytes(messages_.front());
    messages_.pop_front();
  }
}

std::vector<Message> EarlyMessages::Take(RangeId range) {
  std::vector<consensus::Message> messages;
  std::deque<consensus::Message> others;
  for (consensus::Message& message : messages_) {
    if (message.range == range) {
      messages.push_back(std::move(message));
    } else {
      others.push_back(std::move(message));
    }
  }
  messages_.clear();
  bytes_ = 0;
  for (consensus::Message& message : others) Keep(std::move(message));
  return messages;
}

}  // namespace rasputin::range
