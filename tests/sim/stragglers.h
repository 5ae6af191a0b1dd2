// Faults that hold up single kinds of messages, and let them go when a promise ends.
//
// A cut link delays everything alike, and heals at a time that is unrelated to the protocol. A
// fault of the protocol that needs one late message in a narrow window then stays hidden. The three
// faults here choose their victims at random, but aim their timing at the ends of promises. The
// class is not responsible for judging, and is not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_STRAGGLERS_H_
#define RASPUTIN_TESTS_SIM_STRAGGLERS_H_

#include <memory>

#include "tests/sim/cluster.h"
#include "tests/sim/random.h"

namespace rasputin::sim {

struct StragglerOptions {
  // One store's requests for support are lost until the promise lapses. Its other messages pass.
  bool lease_lapses = false;
  // A request for a vote waits until its receiver's binding ends.
  bool late_votes = false;
  // A new leader's links stall, each after some messages or all at once.
  bool late_appends = false;
};

class Stragglers {
 public:
  // `cluster` must outlive the object.
  Stragglers(Cluster* cluster, const StragglerOptions& options, const Random& random);
  ~Stragglers();

  void Start();
  // Holds up nothing more. What is held still arrives.
  void Stop();

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_STRAGGLERS_H_
