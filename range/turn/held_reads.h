// Holds back the reads of a keyspace's changes that have found nothing new [E-12].
//
// Such a read is submitted again when its replica has applied another entry, or when its `wait_us`
// is over. So the class never touches the engine, and works at followers too. It is not
// thread-safe.

#ifndef RASPUTIN_RANGE_TURN_HELD_READS_H_
#define RASPUTIN_RANGE_TURN_HELD_READS_H_

#include <vector>

#include "range/replica/replica.h"
#include "range/types/request.h"
#include "rasputin/storage/v1/keyspace.pb.h"

namespace rasputin::range {

class HeldReads {
 public:
  // Takes an executed read of kKeyspaceChanges, and returns true if it has kept its request.
  // Otherwise the answer is to be sent. It has become a refusal if no news can come here.
  bool Hold(const ClockReading& now, ReadAnswer* read);
  // Submits the reads that are due, and returns their replicas.
  std::vector<Replica*> Release(const ClockReading& now, std::vector<Answer>* answers);
  // Refuses the reads of a replica that is about to be destroyed.
  void Forget(const Replica* replica, std::vector<Answer>* answers);
  consensus::Instant NextDeadline() const;

 private:
  struct Held {
    Replica* replica = nullptr;
    consensus::Index applied;  // The read has seen the entries up to this one.
    consensus::Instant until;
    storage::v1::KeyspaceRead body;
    Request request;
  };

  // Each node sends one such read for each keyspace that it watches, so there are few.
  std::vector<Held> held_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TURN_HELD_READS_H_
