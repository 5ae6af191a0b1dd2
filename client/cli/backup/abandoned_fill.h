// Ends what an interrupted `restore --lost` of release 0.5.0 or earlier has left in a collection.
//
// That command wrote into the live collection. Meanwhile it paused the roll-ups of time series,
// and kept the times of their levels in the option `restore_note`. The function is pure.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_ABANDONED_FILL_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_ABANDONED_FILL_H_

#include "rasputin/type/v1/collection.pb.h"

namespace rasputin::client::backup {

// Ends the note of an unfinished restore. After a fill of time series, it gives the levels their
// times back, and leaves a note that makes those releases refuse any further fill.
type::v1::CollectionOptions OptionsAfterFill(type::v1::CollectionOptions options);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_ABANDONED_FILL_H_
