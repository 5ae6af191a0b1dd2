// Fetches the first item of a reader at once, so that "from now on" means its opening [L-29].
//
// Its thread ends with that item, or with the error that takes its place. Otherwise it works as
// client/reader.h says. Not thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_STARTED_READER_H_
#define RASPUTIN_CLIENT_INTERNAL_STARTED_READER_H_

#include <grpc/grpc.h>

#include <memory>
#include <thread>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/cancellation.h"
#include "client/internal/attempts.h"
#include "client/internal/caller.h"
#include "client/internal/either_cancellation.h"
#include "client/internal/fork_guard.h"
#include "client/internal/quiet_thread.h"
#include "client/reader.h"

namespace rasputin::client {

template <typename Item>
class StartedReader : public Reader<Item> {
 public:
  // `open` takes WaitOptions, and returns a reader of `caller` that obeys them.
  template <typename Open>
  StartedReader(const Caller& caller, const WaitOptions& wait, const Open& open) {
    if (state_.get_deleter().Check().ok()) state_.reset(new State(caller, wait, open));
  }

 private:
  struct State {
    template <typename Open>
    State(const Caller& caller, const WaitOptions& wait, const Open& open)
        : given(caller.cancellation(), wait.cancellation),
          stop(&dropped, given.get()),
          reader(open(WaitOptions{stop.get(), wait.until})) {
      const BlockedSignals blocked;
      grpc_init();  // From here on, the child of a fork knows that it lacks the thread.
      thread = StartQuietThread("first-read", [this] { found = reader->Next(&first); });
    }
    ~State() {
      dropped.Cancel();
      if (thread.joinable()) thread.join();
      grpc_shutdown();
    }

    Cancellation dropped;
    const EitherCancellation given;
    const EitherCancellation stop;
    const std::unique_ptr<Reader<Item>> reader;
    Item first;
    absl::StatusOr<bool> found;
    std::thread thread;
  };

  absl::StatusOr<bool> Read(Item* item) override {
    if (absl::Status usable = state_.get_deleter().Check(); !usable.ok()) return usable;
    if (!state_->thread.joinable()) return state_->reader->Next(item);
    state_->thread.join();
    if (state_->stop.get()->cancelled()) return CancelledByCaller();
    *item = std::move(state_->first);
    return state_->found;
  }

  ForkGuarded<State> state_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_STARTED_READER_H_
