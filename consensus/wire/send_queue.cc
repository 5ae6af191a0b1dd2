// Implements send_queue.h.

#include "consensus/wire/send_queue.h"

#include <algorithm>
#include <bit>
#include <optional>

namespace rasputin::consensus::wire {
namespace {

// These are the indexes in SendQueue::Content.
constexpr size_t kMessageKind = 0;
constexpr size_t kRequestKind = 1;
constexpr size_t kReplyKind = 2;

// An element counts at least this much, so that a frame stays below kFrameElementsMax.
constexpr size_t kElementBytesMin = 64;
constexpr size_t kRoomMax = size_t{4} << 20;

template <typename Element>
size_t QueuedBytes(const Element& element) {
  return std::max(EncodedBytes(element), kElementBytesMin);
}

uint64_t LaneOfReply(size_t bytes) { return std::bit_width(bytes) / 3; }

Cargo CargoOf(const Message& message) {
  if (const auto* append = std::get_if<AppendRequest>(&message.body)) {
    return append->entries.empty() ? Cargo::kOtherMessage : Cargo::kEntries;
  }
  if (std::holds_alternative<PullReply>(message.body)) return Cargo::kPulledEntries;
  if (std::holds_alternative<SnapshotChunk>(message.body)) return Cargo::kSnapshotChunk;
  return std::holds_alternative<Repair>(message.body) ? Cargo::kRepair : Cargo::kOtherMessage;
}
Cargo CargoOf(const ForwardRequest&) { return Cargo::kRequest; }
Cargo CargoOf(const ForwardReply&) { return Cargo::kReply; }

std::optional<uint64_t> ForwardIdOf(const Message&) { return std::nullopt; }
std::optional<uint64_t> ForwardIdOf(const ForwardRequest& request) { return request.id; }
std::optional<uint64_t> ForwardIdOf(const ForwardReply& reply) { return reply.id; }

absl::Cord EncodeAlone(const Message& message) { return EncodeFrame({&message, 1}); }
absl::Cord EncodeAlone(const ForwardRequest& request) { return EncodeFrame({}, {&request, 1}); }
absl::Cord EncodeAlone(const ForwardReply& reply) { return EncodeFrame({}, {}, {&reply, 1}); }

}  // namespace

bool SendQueue::Admit(const LaneKey& key, size_t bytes) {
  Tally& tally = tallies_[key.first];
  if (bytes <= kSmallBytes) {
    if (tally.small_bytes >= bytes_max_) return false;
    tally.small_bytes += bytes;
  } else if (tally.bytes >= bytes_max_) {
    SortIntoLanes();
    if (lanes_.contains(key) || tally.bytes + bytes > 2 * bytes_max_) return false;
  }
  tally.bytes += bytes;
  fresh_.bytes += bytes;
  return true;
}

bool SendQueue::Add(Message&& message) {
  if (!Admit({kMessageKind, message.range.value()}, QueuedBytes(message))) return false;
  fresh_.messages.push_back(std::move(message));
  return true;
}

bool SendQueue::Add(ForwardRequest&& request) {
  if (!Admit({kRequestKind, request.payload.range.value()}, QueuedBytes(request))) return false;
  fresh_.requests.push_back(std::move(request));
  return true;
}

bool SendQueue::Add(ForwardReply&& reply) {
  const size_t bytes = QueuedBytes(reply);
  if (!Admit({kReplyKind, LaneOfReply(bytes)}, bytes)) return false;
  fresh_.replies.push_back(std::move(reply));
  return true;
}

void SendQueue::Release(const Waiting& waiting) {
  Tally& tally = tallies_[waiting.content.index()];
  tally.bytes -= waiting.bytes;
  if (waiting.bytes <= kSmallBytes) tally.small_bytes -= waiting.bytes;
  const auto id = std::visit([](const auto& one) { return ForwardIdOf(one); }, waiting.content);
  if (id.has_value()) held_back_.erase(held_back_.find(*id));
}

void SendQueue::AddToLane(uint64_t number, Waiting waiting) {
  const auto id = std::visit([](const auto& one) { return ForwardIdOf(one); }, waiting.content);
  if (id.has_value()) held_back_.insert(*id);
  const auto [entry, is_new] = lanes_.try_emplace({waiting.content.index(), number});
  if (is_new) turns_.push_back(entry->first);
  entry->second.waiting.push_back(std::move(waiting));
}

void SendQueue::SortIntoLanes() {
  Batch fresh = std::exchange(fresh_, {});
  for (Message& message : fresh.messages) {
    const size_t bytes = QueuedBytes(message);
    const RangeId range = message.range;
    AddToLane(range.value(), {std::move(message), bytes});
  }
  for (ForwardReply& reply : fresh.replies) {
    const size_t bytes = QueuedBytes(reply);
    AddToLane(LaneOfReply(bytes), {std::move(reply), bytes});
  }
  for (ForwardRequest& request : fresh.requests) {
    const size_t bytes = QueuedBytes(request);
    const RangeId range = request.payload.range;
    AddToLane(range.value(), {std::move(request), bytes});
  }
}

bool SendQueue::IsHeldBack(uint64_t id) {
  SortIntoLanes();
  return held_back_.contains(id);
}

SendQueue::Taken SendQueue::Take(size_t room, bool knows_pieces) {
  room = std::clamp(room, kSmallBytes, kRoomMax);
  Taken taken;
  if (lanes_.empty() && fresh_.bytes <= room) {
    taken.frame = EncodeFrame(fresh_.messages, fresh_.requests, fresh_.replies);
    taken.elements = fresh_.messages.size() + fresh_.requests.size() + fresh_.replies.size();
    fresh_.messages.clear();
    fresh_.requests.clear();
    fresh_.replies.clear();
    fresh_.bytes = 0;
    tallies_ = {};
    return taken;
  }
  SortIntoLanes();
  // A lane has one turn in a frame at most, as Frame::pieces demands.
  Batch whole;
  for (size_t left = turns_.size(), bytes = 0; left > 0 && bytes < room; --left) {
    const LaneKey key = turns_.front();
    turns_.pop_front();
    const size_t share = std::max((room - bytes) / left, kSmallBytes);
    bytes += Serve(key, share, knows_pieces, &whole, &taken);
    if (lanes_.at(key).waiting.empty()) {
      lanes_.erase(key);
    } else {
      turns_.push_back(key);
    }
  }
  taken.frame.Append(EncodeFrame(whole.messages, whole.requests, whole.replies));
  return taken;
}

size_t SendQueue::Serve(const LaneKey& key, size_t share, bool may_cut, Batch* whole,
                        Taken* taken) {
  Lane& lane = lanes_.at(key);
  size_t bytes = 0;
  std::optional<Cargo> reported;
  while (!lane.waiting.empty() && bytes < share) {
    Waiting& first = lane.waiting.front();
    const bool fits = first.bytes <= std::max(share - bytes, kSmallBytes);
    // An element that fits into the lane's next turn is not worth cutting.
    if (!fits && bytes > 0) break;
    const Cargo cargo = std::visit([](const auto& one) { return CargoOf(one); }, first.content);
    if ((cargo == Cargo::kEntries || first.bytes > kSmallBytes) && reported != cargo) {
      taken->advanced.push_back({RangeId(key.second), cargo});
      reported = cargo;
    }
    if (!lane.rest.empty() || (may_cut && !fits)) {
      bytes += Cut(key, share, taken);
      if (!lane.rest.empty()) break;
    } else {
      bytes += first.bytes;
      if (auto* message = std::get_if<Message>(&first.content)) {
        whole->messages.push_back(std::move(*message));
      } else if (auto* request = std::get_if<ForwardRequest>(&first.content)) {
        whole->requests.push_back(std::move(*request));
      } else {
        whole->replies.push_back(std::get<ForwardReply>(std::move(first.content)));
      }
    }
    Release(first);
    lane.waiting.pop_front();
    ++taken->elements;
  }
  return bytes;
}

size_t SendQueue::Cut(const LaneKey& key, size_t bytes_max, Taken* taken) {
  Lane& lane = lanes_.at(key);
  const Content& content = lane.waiting.front().content;
  if (lane.rest.empty()) {
    lane.rest = std::visit([](const auto& one) { return EncodeAlone(one); }, content);
  }
  Piece piece;
  piece.cargo = std::visit([](const auto& one) { return CargoOf(one); }, content);
  piece.lane = key.second;
  piece.data = lane.rest.Subcord(0, bytes_max);
  lane.rest.RemovePrefix(piece.data.size());
  piece.last = lane.rest.empty();
  taken->frame.Append(EncodePieceFrame(piece));
  return piece.data.size();
}

void SendQueue::Rewind() {
  for (auto& [key, lane] : lanes_) lane.rest.Clear();
}

std::vector<SendQueue::Waiting> SendQueue::DropKind(size_t kind) {
  SortIntoLanes();
  std::vector<Waiting> dropped;
  const auto begin = lanes_.lower_bound({kind, 0});
  const auto end = lanes_.lower_bound({kind + 1, 0});
  for (auto lane = begin; lane != end; ++lane) {
    for (Waiting& waiting : lane->second.waiting) {
      Release(waiting);
      dropped.push_back(std::move(waiting));
    }
  }
  lanes_.erase(begin, end);
  std::erase_if(turns_, [kind](const LaneKey& key) { return key.first == kind; });
  return dropped;
}

size_t SendQueue::DropMessages() { return DropKind(kMessageKind).size(); }

size_t SendQueue::DropReplies() { return DropKind(kReplyKind).size(); }

std::vector<uint64_t> SendQueue::DropRequests() {
  std::vector<uint64_t> ids;
  for (const Waiting& waiting : DropKind(kRequestKind)) {
    ids.push_back(std::get<ForwardRequest>(waiting.content).id);
  }
  return ids;
}

}  // namespace rasputin::consensus::wire
