// Lets a task wait for work that runs outside the event loop, such as hashing a password.
//
// Work waits here for a free thread, so that of a cancelled task never begins. Work that has begun
// runs to its end. The class is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ROUTING_WORKERS_H_
#define RASPUTIN_SERVER_FRONT_ROUTING_WORKERS_H_

#include <array>
#include <functional>

#include "server/front/ports/ports.h"
#include "server/front/routing/front_part.h"
#include "server/front/tasks/semaphore.h"

namespace rasputin::server {

class Workers : public FrontPart {
 public:
  // `port` may be null. The work then runs in a later turn of the front end.
  Workers(PartList* parts, WorkerPort* port);

  // `work` may outlive the task, so it must share what it uses, and touch nothing of the front end.
  // Returns false if the deadline came before the work began.
  Task<bool> Run(WorkKind kind, std::function<void()> work, Instant deadline = Instant::max());

 private:
  Task<bool> Occupy(Semaphore::Permit thread, WorkKind kind, std::function<void()> work);

  WorkerPort* const port_;
  std::array<Semaphore, 2> threads_;  // The index is the kind.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ROUTING_WORKERS_H_
