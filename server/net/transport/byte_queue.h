// Shares a number of bytes among the streams of all connections. Those that find no room wait.
//
// A claim is granted as a whole, so half-received messages never wait for each other. Connections
// take turns by start-time fair queueing. A claim that exceeds the whole room is granted alone.
//
// The class is thread-safe, and must outlive its claims. Each claim is used by one thread at a
// time.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_BYTE_QUEUE_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_BYTE_QUEUE_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>

namespace rasputin::server {

class ByteQueue {
 public:
  // It gives its bytes back, or leaves the queue, when it is destroyed.
  class Claim {
   public:
    Claim(ByteQueue* queue, size_t bytes) : queue_(queue), bytes_(bytes) {}
    Claim(const Claim&) = delete;
    ~Claim();

    bool granted() const { return granted_; }
    size_t bytes() const { return bytes_; }
    // Returns whether any claim waits in the same queue.
    bool IsInDemand() const;
    // Gives back all that exceeds `bytes`. The claim must have been granted.
    void Lower(size_t bytes);

   private:
    friend class ByteQueue;

    ByteQueue* const queue_;
    size_t bytes_;
    std::atomic<bool> granted_{false};
    // These two are valid while the claim waits.
    std::multimap<uint64_t, Claim*>::iterator place_;
    std::function<void()> on_granted_;
  };

  explicit ByteQueue(size_t bytes_max) : bytes_max_(bytes_max) {}

  // If the claim is not granted at once, `on_granted` runs when it is. That happens on any thread,
  // and it must not use the queue. Each connection keeps its own `turn`, which is 0 at first.
  std::unique_ptr<Claim> Ask(size_t bytes, uint64_t* turn, std::function<void()> on_granted);
  // Returns a granted claim, or null if the bytes do not fit at present.
  std::unique_ptr<Claim> TryToTake(size_t bytes);

 private:
  bool Fits(size_t bytes) const { return used_bytes_ == 0 || used_bytes_ + bytes <= bytes_max_; }
  void GrantWaiting();

  const size_t bytes_max_;
  std::mutex mutex_;  // Guards the rest.
  size_t used_bytes_ = 0;
  uint64_t turn_ = 0;                        // It is that of the last claim that had to wait.
  std::multimap<uint64_t, Claim*> waiting_;  // The key is the turn.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_BYTE_QUEUE_H_
