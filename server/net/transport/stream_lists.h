// Owns the streams of a server's connection, and keeps the order in which they advance.
//
// A stream is *ready* to advance, *waiting* for an event, or *queued* for a slot. The slots limit
// how many short calls of a connection are executed at a time. A stream changes its list without a
// search or an allocation, and keeps its address. The class is not thread-safe.
//
// Invariant: Streams are queued only while all slots are taken, unless the connection has ended.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_STREAM_LISTS_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_STREAM_LISTS_H_

#include <glog/logging.h>

#include <cstddef>
#include <cstdint>
#include <iterator>
#include <list>
#include <utility>

namespace rasputin::server {

template <typename Stream>
class StreamLists;

// The type `Stream` must derive from this class.
template <typename Stream>
class ListedStream {
 private:
  friend class StreamLists<Stream>;

  std::list<Stream>* list_ = nullptr;
  typename std::list<Stream>::iterator place_;
  bool has_slot_ = false;
};

enum class SlotFate : uint8_t {
  kHadNone,
  kFreed,
  kPassedOn,  // The first queued stream has the slot, and is ready.
};

template <typename Stream>
class StreamLists {
 public:
  explicit StreamLists(size_t slots) : slots_(slots) {}
  StreamLists(const StreamLists&) = delete;

  size_t size() const { return ready_.size() + waiting_.size() + queued_.size(); }
  bool HasQueued() const { return !queued_.empty(); }
  bool IsQueued(const Stream& stream) const { return stream.list_ == &queued_; }
  // Returns null if no stream is ready.
  Stream* first_ready() { return ready_.empty() ? nullptr : &ready_.front(); }
  const Stream* first_ready() const { return ready_.empty() ? nullptr : &ready_.front(); }

  // Constructs a waiting stream.
  template <typename... Arguments>
  Stream& Add(Arguments&&... arguments) {
    Stream& stream = waiting_.emplace_back(std::forward<Arguments>(arguments)...);
    stream.list_ = &waiting_;
    stream.place_ = std::prev(waiting_.end());
    return stream;
  }
  // Destroys the stream, which must have no slot.
  void Erase(Stream* stream) {
    CHECK(!stream->has_slot_) << "the slot of a stream would be lost";
    stream->list_->erase(stream->place_);
  }
  // Moves a stream to `gone` and returns it, or returns null if none is left.
  Stream* MoveAnyTo(std::list<Stream>* gone) {
    if (size() == 0) return nullptr;
    Stream* stream = &(!ready_.empty() ? ready_ : !queued_.empty() ? queued_ : waiting_).front();
    Move(stream, gone);
    return stream;
  }

  // A stream that is ready keeps its place, unless it `goes_first`. A queued one stays queued.
  void MakeReady(Stream* stream, bool goes_first) {
    if (IsQueued(*stream)) return;
    if (stream->list_ != &ready_) Move(stream, &ready_);
    if (goes_first) ready_.splice(ready_.begin(), ready_, stream->place_);
  }
  void MakeWaiting(Stream* stream) { Move(stream, &waiting_); }

  // Returns true if the stream has a slot or gets one. Otherwise the stream is queued.
  bool TakeSlot(Stream* stream) {
    if (stream->has_slot_) return true;
    if (slots_taken_ >= slots_) {
      Move(stream, &queued_);
      return false;
    }
    CHECK(queued_.empty()) << "a stream overtakes those that are queued";
    ++slots_taken_;
    return stream->has_slot_ = true;
  }
  // Ends the stream's use of a slot, or its wait for one. `passes_on` is false only after the end
  // of the connection.
  SlotFate ReleaseSlot(Stream* stream, bool passes_on) {
    if (IsQueued(*stream)) Move(stream, &waiting_);
    if (!std::exchange(stream->has_slot_, false)) return SlotFate::kHadNone;
    CHECK_GT(slots_taken_, 0u);
    if (queued_.empty() || !passes_on) {
      --slots_taken_;
      return SlotFate::kFreed;
    }
    Stream* next = &queued_.front();
    CHECK(!next->has_slot_) << "a stream with a slot is queued";
    next->has_slot_ = true;
    Move(next, &ready_);
    return SlotFate::kPassedOn;
  }

  // `visit` gets a pointer to each waiting stream, and may make that one ready.
  template <typename Visit>
  void VisitWaiting(const Visit& visit) {
    for (auto next = waiting_.begin(); next != waiting_.end();) visit(&*next++);
  }
  // `visit` must not change the lists.
  template <typename Visit>
  void VisitAll(const Visit& visit) {
    for (std::list<Stream>* list : {&ready_, &waiting_, &queued_}) {
      for (Stream& stream : *list) visit(&stream);
    }
  }

 private:
  static void Move(Stream* stream, std::list<Stream>* list) {
    list->splice(list->end(), *std::exchange(stream->list_, list), stream->place_);
  }

  const size_t slots_;
  size_t slots_taken_ = 0;
  std::list<Stream> ready_;
  std::list<Stream> waiting_;
  std::list<Stream> queued_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_STREAM_LISTS_H_
