// An epoll loop with timers, and the two mailboxes that connect it to the rest of the server.
//
// The *socket side* consists of the watchers and the posted tasks. One mutex guards it. The thread
// that calls Wait and RunRound is the queue's *owner*, and only the owner reads from sockets.
//
// The *user side* consists of the delivered tasks. They run wherever RunDeliveries is called, which
// for an executor is inside the event loop. The two sides share no state and never wait for each
// other. Tasks keep their order in both directions.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_EVENT_QUEUE_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_EVENT_QUEUE_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <set>
#include <thread>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/any_invocable.h"
#include "consensus/core/types.h"

namespace rasputin::server {

class EventQueue;

// Something on the socket side that waits for descriptors or for a time. Its queue owns it.
class Watcher {
 public:
  // An urgent watcher runs first in every round, however many others are ready.
  explicit Watcher(bool urgent) : urgent_(urgent) {}
  Watcher(const Watcher&) = delete;
  virtual ~Watcher() = default;

  EventQueue* queue() const { return queue_; }
  uint64_t id() const { return id_; }
  bool urgent() const { return urgent_; }

  // A watcher that yields runs after all others, even if it is urgent. All that yield share a fifth
  // of a busy round, however many they are.
  void set_yields(bool yields) { yields_ = yields; }
  bool yields() const { return yields_; }

  // Asks for a call of OnReady.
  void Schedule();
  // Asks for a call of OnFlush, after everything else that is being done now.
  void ScheduleFlush();
  // Asks for a call of OnTimer at `at`. Only the earliest request counts.
  void WakeAt(consensus::Instant at);

 protected:
  // Reports the epoll `events` of `fd` to OnReady. Returns false and sets errno on failure.
  bool Watch(int fd, uint32_t events);
  void Unwatch(int fd);
  // Ends all calls from the queue. The object is destroyed after the running task or round.
  void Remove();
  // Hands the object to another queue. The caller must not touch it afterwards.
  void MoveTo(EventQueue* other);

  virtual void OnAdded() = 0;
  // These two run on the owner's thread. `events` is 0 after Schedule.
  virtual void OnReady(uint32_t events) = 0;
  virtual void OnTimer(consensus::Instant now) = 0;
  virtual void OnFlush() {}

 private:
  friend class EventQueue;

  std::unique_ptr<Watcher> Release();

  const bool urgent_;
  bool yields_ = false;
  EventQueue* queue_ = nullptr;
  uint64_t id_ = 0;
  uint32_t events_ = 0;
  bool scheduled_ = false;
  bool flush_scheduled_ = false;
  consensus::Instant wakes_at_ = consensus::Instant::max();
};

class EventQueue {
 public:
  using Task = absl::AnyInvocable<void()>;

  EventQueue();
  ~EventQueue();

  // The owner runs these around each round, outside the socket side. Set them before it starts.
  void SetRoundHooks(std::function<void()> begin, std::function<void()> end);

  // Blocks for at most `wait`, and not at all if there is work. Only the owner calls it.
  void Wait(consensus::Duration wait);
  // Runs the posted tasks, the ready watchers for about a millisecond and the timers, and then
  // writes. Watchers that are left over come first in the next round. Only the owner calls it.
  void RunRound();

  // Any thread may call the following methods.
  // Ends the owner's present or next wait.
  void Interrupt();
  // Queues a task for the socket side. It may wait until Flush or Interrupt is called.
  void Post(Task task);
  // Runs the posted tasks and writes their output, or wakes the owner if they are many or the
  // socket side is busy. It must not be called from the socket side.
  void Flush();
  // Queues a task for the user side. `bytes` is the size of the message that it holds.
  void Deliver(Task task, size_t bytes = 0);
  // Returns whether there are waiting deliveries that an earlier call has not reported.
  bool TakeNews() { return news_.exchange(false); }
  // Returns roughly how much memory the waiting deliveries hold.
  size_t delivery_bytes() const { return delivery_bytes_.load(); }
  // Runs the delivered tasks, and returns false if there were none. One thread calls it at a time.
  bool RunDeliveries();

  // The following methods belong to the socket side.
  // Returns the id of the watcher, which is never 0 and never used again.
  uint64_t Add(std::unique_ptr<Watcher> watcher);
  // Returns null if the watcher has been removed.
  Watcher* Find(uint64_t id) const;
  std::vector<Watcher*> ListWatchers() const;
  // Returns when the present or the last round began.
  consensus::Instant round_began() const { return round_began_; }
  // Returns when watchers that are not urgent should return.
  consensus::Instant round_ends() const { return round_ends_; }

 private:
  friend class Watcher;

  bool IsOwner() const { return owner_.load() == std::this_thread::get_id(); }
  void RunPosted();
  void RunFirst(std::deque<uint64_t>* ready);
  void RunYielding();
  void RunTimers();
  // Writes, destroys the removed watchers and updates `due_`.
  void Settle();

  const int epoll_fd_;
  const int wake_fd_;
  std::function<void()> begin_round_;
  std::function<void()> end_round_;
  std::vector<std::pair<uint64_t, uint32_t>> polled_;  // The owner's ids and events from Wait.
  std::atomic<std::thread::id> owner_{std::thread::id()};
  std::atomic<bool> sleeping_{false};
  std::atomic<bool> interrupted_{false};
  std::atomic<consensus::Instant> due_{consensus::Instant::max()};  // When a round is needed.

  std::mutex mail_mutex_;  // Guards the two vectors, and changes of their counts.
  std::vector<Task> posted_;
  std::vector<Task> delivered_;
  std::atomic<size_t> posted_count_{0};
  std::atomic<size_t> delivery_bytes_{0};
  std::atomic<bool> news_{false};
  std::vector<Task> running_deliveries_;  // It belongs to the user side.

  std::mutex socket_mutex_;  // Guards the rest, and all watchers.
  std::vector<Task> running_posted_;
  uint64_t last_id_ = 0;
  std::deque<uint64_t> urgent_;
  std::deque<uint64_t> ready_;
  std::deque<uint64_t> yielding_;
  std::vector<uint64_t> unflushed_;
  std::set<std::pair<consensus::Instant, uint64_t>> timers_;
  consensus::Instant round_began_;
  consensus::Instant round_ends_;
  absl::flat_hash_map<uint64_t, std::unique_ptr<Watcher>> watchers_;
  std::vector<std::unique_ptr<Watcher>> removed_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_EVENT_QUEUE_H_
