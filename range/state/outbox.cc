// See outbox.h.

#include "range/state/outbox.h"

namespace rasputin::range {
namespace {

using consensus::Message;

}  // namespace

Outbox::Outbox(Transport* transport, const ReplicaTable* replicas,
               const storage::v1::StoreManifest& manifest)
    : transport_(transport),
      replicas_(replicas),
      forgotten_(manifest.forgotten_store_ids().begin(), manifest.forgotten_store_ids().end()) {}

Message Outbox::MakeReply(const Message& to, consensus::MessageBody body) const {
  Message message;
  message.range = to.range;
  message.generation = to.generation;
  message.from = to.to;
  message.to = to.from;
  message.from_store = replicas_->store();
  message.to_store = to.from_store;
  message.term = to.term;
  message.body = std::move(body);
  return message;
}

void Outbox::PostRepair(const Replica& replica, StoreId to, storage::v1::RepairMessage content) {
  content.set_applied_index(replica.applied().value());
  consensus::Message message;
  message.range = replica.range();
  message.from = replica.self();
  message.from_store = replicas_->store();
  message.to_store = to;
  message.body = consensus::Repair{absl::Cord(content.SerializeAsString())};
  Post(std::move(message));
}

void Outbox::SendMessages() {
  for (consensus::Message& message : effects_.messages) {
    if (IsForgotten(message.to_store)) continue;
    const Replica* replica = replicas_->Find(message.range);
    if (replica != nullptr) message.generation = Generation(replica->descriptor().generation());
    std::vector<Message>& queue = outgoing_[message.to_store];
    if (queue.empty()) queue.reserve(effects_.messages.size() / outgoing_.size() + 1);
    queue.push_back(std::move(message));
  }
  effects_.messages.clear();
  for (auto& [store, messages] : outgoing_) {
    if (messages.empty()) continue;
    transport_->Send(store, std::move(messages));
    messages.clear();
  }
}

void Outbox::GiveAnswers() {
  std::vector<Answer> answers;
  answers.swap(answers_);
  for (Answer& answer : answers) answer.completion->Done(std::move(answer.response));
}

}  // namespace rasputin::range
