// Grants and revokes the read permit of a replica.
//
// A permit follows the renewals of the lease for at most D. When it has run out, the next read
// takes a turn and earns a new one. So ranges that nobody reads cost nothing. The functions are
// called within the store's turn.

#ifndef RASPUTIN_RANGE_TURN_READ_PERMITS_H_
#define RASPUTIN_RANGE_TURN_READ_PERMITS_H_

#include "range/replica/replica.h"
#include "range/types/ports.h"
#include "range/types/request.h"

namespace rasputin::range {

// Gives the observer a permit, unless the replica has one that holds. The replica must just have
// served `read` by lease, in the turn that began at `now`. That is a get or a scan, or any read of
// a type with revisions.
void GrantReadPermit(const ClockReading& now, const Request& read, ReplicaContext& context,
                     Replica* replica);
// Lets the permit last as long as the lease now does. Returns false if the replica has none that
// holds any more.
bool ExtendReadPermit(const ClockReading& now, Replica* replica);
// Revokes the permit unless the lease still covers it. Call it before the group's messages leave,
// because they may let another replica lead.
void RevokeReadPermitIfUncovered(Replica* replica);
// Revokes the permit if the descriptor has changed. Call it before the applied commands are written
// to the engine, because they may remove the range's rows.
void RevokeReadPermitIfChanged(Replica* replica);
void RevokeReadPermit(Replica* replica);
// Tells the permit of new versions and locks. Call it both before and after the applied commands
// are written to the engine. So the permit is suspended before anybody can learn of a vote, and
// until the resolved value can be read.
void UpdateReadPermit(const Replica& replica);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TURN_READ_PERMITS_H_
