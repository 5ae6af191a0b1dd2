// The table of mutants; see list.h.

#include "tests/mutants/list.h"

#include <iterator>

namespace rasputin::mutants {
namespace {

constexpr auto kSim = Instrument::kSimulator;
constexpr auto kTxn = Instrument::kTransactions;
constexpr auto kTypes = Instrument::kCollections;
constexpr auto kEtcd = Instrument::kKeyspaces;
constexpr auto kCores = Instrument::kCores;
constexpr auto kStores = Instrument::kStores;
constexpr auto kLeases = Instrument::kLeases;
constexpr auto kCompare = Instrument::kComparison;
constexpr Hunt kRowCacheTest = {Instrument::kOwnTest, "row_cache_mutants_test", 0, false};

constexpr MutantInfo kMutants[] = {
    {1, "an ack is credited to the oldest pending entry", {kCores, "random", 1000, true}},
    {2, "a refusal counts as an ack", {kCores, "random", 1000, true}},
    {3, "answers of an earlier lease round renew the lease", {kLeases, "", 1000, true}},
    {4, "a lease is counted from the answer's arrival", {kSim, "", 600, false}},
    {5, "role checked instead of lease", {kCores, "random", 1000, true}},
    {6, "promises are kept by the wall clock", {kSim, "wall-steps", 600, false}},
    {7, "term or vote not durable", {kCores, "random", 1000, true}},
    {8, "a restarted member counts twice", {kCores, "rebound-follower", 100, true}},
    {9, "votes counted per connection", {kCores, "random", 1000, false}},
    {10, "the vote rule ignores the last term", {kCores, "overtaken-vote", 100, true}},
    {11, "two votes in one term", {kCores, "random", 1000, true}},
    {12, "log matching not checked", {kCores, "random", 1000, true}},
    {13, "entries applied under the leader's commit index", {kCores, "random", 1000, true}},
    {14, "gaps accepted", {kCores, "random", 1000, true}},
    {15, "commit of an earlier term by counting", {kCores, "unlucky", 1000, true}},
    {16, "waiters keyed by index only", {kSim, "", 600, false}},
    {17, "a storage error at apply ignored", {kSim, "engine-failures", 600, true}},
    {18, "no retransmission", {kCores, "lost-append", 100, true}},
    {19, "a candidate's grants bind", {kCores, "random", 1000, true}},
    {20, "lease renewed without progress", {kCompare, "stalled-disk", 5, true}},
    {21, "promise forgotten at restart", {kLeases, "", 1000, true}},
    {22, "release before giving up", {kCores, "abdication", 100, true}},
    {23, "check the lease, then read", {kSim, "pauses", 600, false}},
    {24, "no echo", {kLeases, "", 1000, true}},
    {25, "no catch-up", {kCompare, "constrained", 5, true}},
    {26, "no release", {kCompare, "quorum-loss", 5, true}},
    {27, "drift bound ignored", {kLeases, "", 1000, true}},
    {28, "a new leader serves before its first entry is applied", {kSim, "", 600, false}},
    {29, "ack before sync", {kSim, "", 600, true}},
    {30, "applied index outside the batch", {kSim, "power-losses", 600, false}},
    {31, "split child starts with a lease", {kSim, "splits", 600, false}},
    {32,
     "a commit index past a split announced before the leader applied it",
     {kSim, "splits-stalls", 1000, false}},
    {33, "generation not checked on read", {kSim, "splits", 600, false}},
    {34, "session table lost at split", {kSim, "splits-retries", 600, false}},
    {35, "session table lost at snapshot", {kSim, "changes", 600, false}},
    {36, "joint quorum counts one half", {kCores, "halves", 100, true}},
    {37, "a learner counted", {kCores, "learners-go", 100, true}},
    // Only the outgoing half of a joint configuration counts. Counting a removed member's own vote
    // would be no fault, because a member that was removed later holds entries that the candidate
    // lacks.
    {38,
     "removed members vote: the half that a change removes decides alone",
     {kCores, "halves", 100, true}},
    {39, "a snapshot older than the state installed", {kCores, "changes", 1000, true}},
    {40, "torn tail kept", {Instrument::kLogCrashes, "", 300, true}},
    {41, "corruption in the middle truncated", {Instrument::kLogDamage, "", 100, true}},
    {42, "log cut before the engine flushed", {kSim, "power-losses", 600, false}},
    {43, "a merge's right range serves reads while frozen", {kStores, "asks-frozen", 10, true}},
    {44, "a stale descriptor overwrites a newer one", {Instrument::kDirectory, "", 1000, true}},
    {45, "a relay loop", {kSim, "front-ends", 600, false}},
    {46, "async answers before the leader's sync", {kTypes, "early-crashes", 300, true}},
    {47, "a subscription skips a change at a split", {kTxn, "splits", 200, false}},
    {48, "a version goes backwards at a leader change", {kSim, "wall-steps", 600, false}},
    {49, "a released term binds again", {kCores, "late-append", 100, true}},
    {50, "\"released\" said while leading a higher term", {kCores, "stranded-query", 100, true}},
    {51,
     "a binding counted at another epoch than the supported one",
     {kCores, "new-epoch", 100, true}},
    {52, "expired treated as withdrawn", {kLeases, "", 1000, true}},
    {53, "a late pull installed", {kCores, "late-pull", 100, true}},
    {54, "a child leads term 1 after a restart", {kSim, "splits-kills", 1000, false}},
    {55, "a child starts in term 0", {kSim, "splits", 600, false}},
    {56, "epochs per store", {kCompare, "comes-back", 5, true}},
    {57, "no nonce in refusals", {kLeases, "", 1000, true}},
    {58, "a stalled store answers ok", {kLeases, "", 1000, true}},
    {59,
     "a stopped replica keeps its followers bound",
     {Instrument::kStores, "leader-leaves", 5, true}},
    {60, "no echo together with no release", {kCompare, "deaf", 5, true}},
    {61,
     "a removed replica's store forgets that it was there",
     {kCores, "late-snapshot", 100, true}},
    {62, "generation not checked where a command is applied", {kSim, "splits", 600, false}},
    {63,
     "a leader appends in a higher term before a quorum granted it",
     {kCores, "changes", 2000, false}},
    {64, "a joint configuration is left before it is committed", {kCores, "halves", 100, true}},
    {65, "a read index without a round", {kCores, "random", 1000, true}},
    {66, "votes of an earlier campaign counted", {kCores, "late-vote", 200, true}},
    {67, "a binding is not durable", {kCores, "random", 3000, false}},
    {68, "a bound replica votes", {kCores, "random", 1000, true}},
    {69, "a lease ends when all of its holder's clocks say so", {kSim, "suspends", 600, false}},
    {71, "a withdrawal is acted on before it is durable", {kLeases, "", 1000, true}},
    {72, "a leader counts what its own disk has not finished", {kCores, "random", 3000, false}},
    {73, "session table lost at merge", {kStores, "repeats-after-merge", 10, true}},
    {74,
     "a freeze is answered before all members hold it",
     {kStores, "freezes-without-member", 10, true}},
    {75,
     "a merge that was abandoned is carried out",
     {kStores, "merges-after-giving-up", 10, true}},
    {76,
     "an absorbed range's log goes before the merge is flushed",
     {kStores, "crashes-after-merge", 10, true}},
    {77,
     "versions of the right range not regarded by the left one",
     {kStores, "merges-wrong-clock", 10, true}},
    {78,
     "a left-over replica goes though a merge needs it",
     {kStores, "lags-behind-merge", 10, true}},
    {79, "nobody remembers an absorbed range", {kStores, "leaves-merged-range", 10, true}},
    {80, "a replica is removed before another one is there", {kSim, "placement", 600, false}},
    {81,
     "a store that was asked counts as heard, whether it answered or not",
     {kSim, "placement", 600, false}},
    {82, "what drains is forgotten", {kSim, "placement", 600, false}},
    {83,
     "a move goes on though others have changed the range's members",
     {kSim, "placement-changes", 3000, false}},
    {84,
     "a store that was taken off the list meanwhile gets a vote",
     {kSim, "leaving-stores", 2000, false}},
    {85,
     "a store is retired while the directory misses a range",
     {kSim, "leaving-stores", 2000, false}},
    {90,
     "an absorbed range is put back into the directory by a late write",
     {Instrument::kDirectory, "", 1000, true}},
    {91,
     "a response of a scan speaks of keys that were read at another instant",
     {kSim, "scans", 600, false}},
    {95,
     "after a failed sync the last write is synced again, not written again",
     {Instrument::kLogCrashes, "", 300, true}},
    {100, "combined sets lose their own sequences", {kSim, "pipelines", 100, false}},
    {101, "two sets of one key are combined", {kSim, "pipelines", 100, false}},
    {102, "combined sets without a request id are sent again", {kSim, "pipelines", 600, false}},
    {265, "a merge keeps the session cache", {kTxn, "merges", 200, false}},
    {266, "a known client's slots are taken for empty", {kSim, "splits-retries", 600, false}},
    {267, "the session cache misses a used sequence", {kSim, "splits-retries", 600, false}},
    {380, "a merge keeps the lower bound of a client", {kSim, "crowds", 600, false}},
    {381, "a resolve of an acknowledged request aborts", {kTxn, "late-resolves", 600, false}},
    {382, "one expired id fails its batch", {kSim, "crowds", 600, false}},
    {383, "an acknowledged sequence runs again", {kSim, "crowds", 600, false}},
    {384, "a sweep drops an active client", {kSim, "crowds", 600, false}},
    {385, "a combined batch runs under its first id", {kSim, "crowds", 600, false}},
    {386, "a row between two slices is skipped", {kSim, "crowds", 600, false}},
    {105, "a read permit outlives the release", {kStores, "hands-over-permit", 5, true}},
    {106, "a read permit outlives a split or freeze", {kSim, "permits", 600, false}},
    {107, "a read permit does not run out", {kSim, "permits-hangs", 600, false}},
    {520, "a direct scan ends with its range", {kSim, "scans", 600, false}},
    {521, "a direct scan passes a lock", {kTxn, "intervals", 400, false}},
    {108, "a repeated change of rights is judged anew", {kSim, "rights", 100, false}},
    {109, "a late change of rights undoes a later one", {kSim, "rights", 100, false}},
    {110, "tokens outlive their user", {kSim, "rights", 100, false}},
    {111, "rights are enforced before their last page", {kSim, "rights", 100, false}},
    {112, "a store confirms rights before it has saved them", {kSim, "rights", 100, false}},
    {113, "all users share one mask of client ids", {kSim, "rights", 100, false}},
    {730, "old rights admit stale reads", {kSim, "rights", 100, false}},
    {120,
     "the cluster version is raised though a store has joined since the survey",
     {Instrument::kUpgrades, "", 200, false}},
    {121,
     "the cluster version is raised before all manifests have it",
     {Instrument::kUpgrades, "", 200, false}},
    {122,
     "a store that holds an upgrade prepares it for an automatic attempt",
     {Instrument::kUpgrades, "hold", 200, false}},
    {123,
     "a store does not copy a hold that it missed",
     {Instrument::kUpgrades, "hold", 200, false}},
    {130, "a check does not make a missing vote a no", {kTxn, "finishers", 200, true}},
    // A prepare runs again once its locks are resolved. It still obeys a remembered no, whose loss
    // is mutant 130.
    {131, "a late prepare runs again", {kTxn, "lost-votes", 200, false}},
    {132, "the others are resolved before the home", {kTxn, "finishers", 200, true}},
    {133, "an attempt is ended before all its locks are resolved", {kTxn, "finishers", 200, true}},
    {134, "a finisher carries its own result, not the home's", {kTxn, "finishers", 200, false}},
    {135, "a coordinator takes a forgotten vote for a no", {kTxn, "lost-votes", 200, false}},
    {136, "a prepare ignores the remembered answer", {kTxn, "repeats", 200, false}},
    // The separate command that remembers a failed comparison [T-17] is left out.
    {137, "a failed comparison is not remembered", {kTxn, "repeats", 200, false}},
    {138, "votes ignore when rows expire", {kTxn, "expiry", 200, false}},
    {139, "compared keys are not locked", {kTxn, "locks", 200, true}},
    {140, "a resolve does not raise the floor", {kTxn, "locks", 200, true}},
    {141, "a merge does not join the floors", {kTxn, "merges", 200, false}},
    {142, "gets pass a lock", {kTxn, "locks", 200, true}},
    {143, "sets pass a lock", {kTxn, "locks", 200, true}},
    {144, "a transaction without writes reads only once", {kTxn, "slow-reads", 200, false}},
    {145, "the second read does not close the range", {kTxn, "slow-reads", 200, false}},
    {146, "the second read of an absent key ignores removals", {kTxn, "slow-reads", 200, false}},
    {147, "the floor does not count for an absent key", {kTxn, "slow-reads", 200, false}},
    {148, "a snapshot does not wait for locks", {kTxn, "snapshots", 200, false}},
    {149, "a snapshot takes its version from the node's clock", {kTxn, "snapshots", 200, false}},
    {150, "pages at a version pass locks", {kTxn, "snapshots", 200, false}},
    // The leader reads above its floor, and a snapshot sends no second close. That also holds for
    // 152, but under 151 that leader's later versions stay above the read.
    {151, "a range is closed only in its leader's memory", {kTxn, "handovers", 200, false}},
    {152, "a range is not closed for a read at a version", {kTxn, "handovers", 200, false}},
    {153, "a mark is taken from the clock", {kTxn, "streams", 200, true}},
    {154, "a mark ignores locks", {kTxn, "streams", 200, true}},
    {155, "a transaction has the home's version, not the highest", {kTxn, "locks", 200, true}},
    {156, "reads do not wait for real-time order", {kTxn, "real-time", 200, false}},
    // No compaction filter drops garbage here [T-7], so a close deletes it without writing the
    // window row.
    {157, "garbage is deleted by a horizon that is only in memory", {kTxn, "retention", 200, true}},
    {158, "a retention that grows does not raise `since`", {kTxn, "retention", 200, true}},
    {430, "an operator's end spares the holds in use", {kTxn, "ended holds", 200, false}},
    {431, "an operator's end also ends later holds", {kTxn, "ended holds", 200, false}},
    {159, "a split loses the window", {kTxn, "splits", 200, false}},
    {160, "a merge loses the window", {kTxn, "merges", 200, false}},
    {161, "a row expires by the leader's clock alone", {kTxn, "expiry", 200, false}},
    // A deposed leader cannot commit. Its node sends the end to the next leader, and the mutant
    // ignores the term in it.
    {162, "a deposed leader ends a client lease", {kTxn, "client-leases", 200, false}},
    {163, "a subscription skips a change at a merge", {kTxn, "merges", 200, false}},
    {164, "a subscription skips a change at the ring's end", {kTxn, "streams", 200, true}},
    {165, "half a version is delivered as a whole one", {kTxn, "streams", 200, true}},
    {166, "a mark is sent ahead of its changes", {kTxn, "streams", 200, true}},
    {167, "an interval lock is not repeated at a split", {kTxn, "intervals", 200, false}},
    {169, "direct gets pass a lock", {kTxn, "locks", 200, true}},
    {170,
     "a read shows an expiry while a transaction that saw the row can commit",
     {kTxn, "late-votes", 400, false}},
    {171, "tables are synced before bulk files", {kTypes, "bulk-crashes", 300, true}},
    {172, "the values of an arriving snapshot are swept", {kTypes, "bulk-snapshots", 300, true}},
    {173, "a dead value is freed at once", {kTypes, "bulk-crashes", 300, true}},
    {174, "a value is freed by the flushed state alone", {kTypes, "bulk-crashes", 300, true}},
    {175, "a value is freed under an open view", {kTypes, "bulk-snapshots", 300, true}},
    {541, "a sync leaves values in the queue", {kTypes, "bulk-crashes", 300, true}},
    {542, "a queued value is scrubbed on the disk", {kTypes, "bulk-crashes", 300, true}},
    {176, "a late piece is executed", {kTypes, "late-pieces", 300, true}},
    // The collector forgets a note after its first round, although pieces may still be executed.
    {177, "a note goes before the ranges are closed", {kTypes, "late-pieces", 300, true}},
    {178, "a note goes before its pieces", {kTypes, "dying-collectors", 1000, false}},
    {179, "publishing does not look for its upload", {kTypes, "late-pieces", 300, true}},
    {720, "anybody may download an ended object", {kTypes, "late-pieces", 1000, false}},
    {721, "a download ends with its object", {kTypes, "late-pieces", 1000, false}},
    {180, "batches lie at their first offset", {kTypes, "log-splits", 300, true}},
    {181, "a split beyond the next offset", {kTypes, "log-splits", 300, true}},
    // The range of the head notes a trim as finished before the older ranges have removed their
    // rows.
    {182, "a trim goes from new to old", {kTypes, "log-splits", 300, true}},
    {183, "an early answer behind a split", {kTypes, "early-splits", 300, true}},
    {184, "the window has no bound", {kTypes, "early-losses", 300, true}},
    {185, "a repeated append counts again", {kTypes, "log-packs", 300, true}},
    {186, "a repeated Record counts again", {kTypes, "roll-ups", 300, true}},
    // Subscribers get all batches of a packed row under the version of that row.
    {187, "packing loses a batch's version", {kTypes, "log-packs", 300, true}},
    {188, "a rolled-up value stays", {kTypes, "roll-ups", 300, true}},
    {189, "a late value is dropped", {kTypes, "roll-ups", 300, true}},
    {687, "a fill replaces a recorded value", {kTypes, "roll-ups", 1000, false}},
    {190, "a damaged value is served", {kTypes, "flips", 300, true}},
    {191, "repair takes another version", {kTypes, "flips", 300, true}},
    {192, "a lost early answer is not counted", {kTypes, "early-losses", 300, true}},
    {200, "any valid lease is kept at a re-election", {kSim, "contests", 600, false}},
    {201, "a snapshot brings only its position's term", {kSim, "contests", 600, false}},
    {202, "a follower applies before its term is durable", {kSim, "contests", 600, false}},
    {215, "a recovered range accepts older positions", {Instrument::kRecoveries, "", 200, true}},
    {216, "a history starts where the survivor ends", {Instrument::kRecoveries, "", 200, true}},
    {217, "a watch sleeps through a recovery", {Instrument::kRecoveries, "", 200, true}},
    {218, "a split loses the start of the history", {Instrument::kRecoveries, "", 1000, false}},
    {230, "the clocks of replaced stores still vote", {Instrument::kClocks, "", 100, true}},
    {231, "a wrong clock is followed while a store is away", {Instrument::kClocks, "", 100, true}},
    {232, "a leader logs writes behind a rewind", {Instrument::kClocks, "", 100, true}},
    {240, "a new leader vouches for a thawed freeze", {kStores, "freezes-after-thaw", 10, true}},
    {241, "an absorbed range is noted for a merge", {kStores, "absorbs-twice", 10, true}},
    {242, "a late rollback thaws for an absorbed range", {kStores, "late-rollback", 1, true}},
    {243, "a leftover is noted for a merge", {kStores, "absorbs-leftover", 10, true}},
    {250, "a cached row returns when its forgotten span is dropped", kRowCacheTest},
    {251, "a lookup that a change has overtaken is cached", kRowCacheTest},
    {252, "a refused lookup is cached as a missing key", kRowCacheTest},
    {270, "the cached end of a lease outlasts a suspension", {kSim, "", 600, false}},
    {271, "a kept entry is applied though it was overwritten", {kCores, "random", 1000, false}},
    {272, "the cached start of a log misses a cut", {kSim, "", 600, false}},
    {255, "a job reads the engine instead of a view", {kStores, "scans-beside-write", 1, true}},
    {256, "a job knows no locks", {kStores, "scans-up-to-lock", 1, true}},
    {257,
     "a split takes sessions from before its turn",
     {kStores, "repeats-behind-split", 1, true}},
    {275, "a job that has met a lock trusts its reads", {kTxn, "locks", 200, false}},
    {280, "two jobs stage one snapshot at a time", {kSim, "changes", 600, false}},
    {300, "a count ignores keys that were deleted later", {kEtcd, "keyspace-reads", 300, false}},
    // The node lets the transaction pass. The replicas then refuse it with a wrong error.
    {301, "a key changes twice in a revision", {kEtcd, "keyspace-reads", 300, false}},
    {302, "an operation sees what later ones change", {kEtcd, "keyspace-reads", 300, false}},
    {303, "the sweep takes the compacted revision", {kEtcd, "keyspace-sweeps", 300, false}},
    {304, "the sweep ignores holds", {kEtcd, "keyspace-holds", 600, false}},
    {305, "the sweep removes a key that was created again", {kEtcd, "keyspace-sweeps", 300, false}},
    {306, "a watch from now begins at a stale feed", {kEtcd, "keyspace-watches", 300, false}},
    {307, "progress names the leader's revision", {kEtcd, "keyspace-watches", 300, false}},
    {308, "a repeated write of etcd counts again", {kEtcd, "keyspace-deaths", 300, false}},
    {309, "an expiry of an old term counts", {kEtcd, "keyspace-leases", 1000, false}},
    {310, "a list goes on below the swept revision", {kEtcd, "keyspace-sweeps", 1000, false}},
    {311, "a remembered count serves another revision", {kEtcd, "keyspace-reads", 300, false}},
    {312, "a recovery skips no revisions", {Instrument::kRecoveries, "keyspace", 200, false}},
    {460,
     "a count sees the slices of an unfinished revision",
     {kEtcd, "keyspace-slices", 300, false}},
    {461,
     "slices that begin anew pass over their own keys",
     {kEtcd, "keyspace-slices", 600, false}},
    {462, "each slice of a lease's end is a revision", {kEtcd, "keyspace-slices", 300, false}},
    {463, "a sliced command is not remembered", {kEtcd, "keyspace-slices", 300, false}},
    {464, "a recovery does not raise the term", {Instrument::kRecoveries, "keyspace", 200, false}},
    {470, "a visitor's write ignores changed users", {kEtcd, "keyspace-users", 300, false}},
    {471, "a visitor's read ignores changed users", {kEtcd, "keyspace-users", 300, false}},
    {472, "remembered rights deny a visitor", {kEtcd, "keyspace-users", 300, false}},
    {473, "a watch outlives its user's right", {kEtcd, "keyspace-users", 300, false}},
    {474, "a token outlives its password", {kEtcd, "keyspace-users", 300, false}},
    {475, "a direct get ignores a keyspace's users", {kEtcd, "keyspace-users", 300, false}},
    {480, "the parts of an answer show a later revision", {kEtcd, "keyspace-reads", 600, false}},
    {481, "a sorted key overtakes one that had no room", {kEtcd, "keyspace-reads", 1000, false}},
    {482,
     "an operation sees a later deletion of an interval",
     {kEtcd, "keyspace-reads", 1000, false}},
    {320, "a lock is taken without comparing its key", {kTypes, "lock-queues", 300, false}},
    {321, "every waiter takes itself for the first", {kTypes, "lock-queues", 300, false}},
    {322, "a repeated Acquire loses its place", {kTypes, "lock-queues", 300, false}},
    {323, "a Cas drops its lease", {kTypes, "lock-queues", 300, false}},
    {324, "a repeated Produce chooses other partitions", {kTypes, "groups", 300, false}},
    {325, "a poll notes nothing as processed", {kTypes, "groups", 300, false}},
    {330, "a late cumulative point counts as the newest", {kTypes, "senders", 300, false}},
    {331, "a new stream drops the mark of another", {kTypes, "senders", 300, false}},
    {688, "a renamed sender counts from zero", {kTypes, "senders", 300, false}},
    {689, "a dissolved chain goes on counting its points", {kTypes, "senders", 1000, false}},
    {332, "a deletion forgets a stream's mark", {kTypes, "senders", 300, false}},
    {333, "a repeated sample counts again", {kTypes, "handovers", 300, false}},
    {334, "an overtaken native histogram is left out", {kTypes, "senders", 300, false}},
    {686, "a query misses what a late point has moved", {kTypes, "late-points", 2000, false}},
    {335, "the point after a late one does not learn of it", {kTypes, "senders", 300, false}},
    {570, "ids outlast their run", {kTypes, "handovers", 300, false}},
    {571, "a query leaves out sealed runs", {kTypes, "handovers", 300, false}},
    {572, "a run goes while a snapshot needs it", {kTypes, "sample-snapshots", 300, false}},
    {573, "a deletion leaves no fence", {kTypes, "sample-deletions", 2000, false}},
    {574, "the journal stays open for subscribers", {kTypes, "sample-snapshots", 300, false}},
    {575, "the index misses new series", {kTypes, "sample-deletions", 600, false}},
    {576, "a deletion does not wait for the journal", {kTypes, "sample-deletions", 300, false}},
    {577, "a piece counts beside its cell", {kTypes, "handovers", 300, false}},
    {578, "a handover leaves out a page", {kTypes, "handovers", 300, false}},
    {579, "a read of the past sees later batches", {kTypes, "sample-backups", 300, false}},
    {580, "a base lacks the batches of a sealed run", {kTypes, "sample-backups", 2000, false}},
    {581, "a poll misses the end of a run", {kTypes, "sample-backups", 2000, false}},
    {582, "samples are erased under a hold", {kTypes, "sample-replays", 2000, false}},
    {684, "a base shows the journal in cells", {kTypes, "sample-backups", 2000, false}},
    {685, "a fence has only a deletion's own runs", {kTypes, "sample-erasures", 2000, false}},
    {583, "a deletion erases only in one run", {kTypes, "sample-deletions", 2000, false}},
    {560, "a new collection gets no hold", {kTypes, "tenants", 300, false}},
    {561, "a poll brings changes above its version", {kTypes, "tenants", 300, false}},
    {562, "a poll reads only the first range", {kTypes, "tenants", 300, false}},
    {410, "a frame's checksum is not checked", {kSim, "", 600, false}},
    {411, "an entry's checksum is not checked", {kSim, "", 600, false}},
    {412, "a slice is hashed at a later index", {kSim, "", 600, false}},
    {413, "an outvoted replica goes on", {kSim, "", 600, false}},
    {400, "a store that went back takes part", {kSim, "rollbacks", 100, false}},
    {401, "only forgotten starts count, not writes", {kSim, "rollbacks", 100, false}},
    {402, "a stamp tells of a write under way", {kSim, "rollbacks", 300, false}},
    {420, "a stalled leader awaits a handover", {Instrument::kSickness, "", 24, false}},
    {421, "a slow disk is sick among slow ones", {Instrument::kSickness, "", 24, false}},
    {422, "a store is well without recovering", {Instrument::kSickness, "", 24, false}},
    {423, "pacing ignores the followers", {Instrument::kSickness, "", 24, false}},
    {440, "an append passes a locked head", {kTypes, "log-orders", 300, true}},
    {441, "an event gets the version of its resolve", {kTypes, "log-orders", 300, true}},
    {442, "an aborted commit appends its event", {kTypes, "log-orders", 300, true}},
    {443, "a resolve leaves the event out", {kTypes, "log-orders", 300, true}},
    {444, "an add forgets the expiry", {kTypes, "log-orders", 300, true}},
    {445, "a failed add votes yes", {kTypes, "log-orders", 300, true}},
    {450, "a reverse scan ends with its first range", {kTxn, "snapshots", 200, true}},
    {451, "a record is blamed for its whole delivery", {kTypes, "poison", 300, false}},
    {452, "an expiry ignores an unconfirmed date", {Instrument::kClocks, "lone", 4, true}},
    {453, "a client of an unconfirmed date is dropped", {Instrument::kClocks, "lone", 4, true}},
    {500, "each store of a machine votes with its clock", {kSim, "machines", 200, false}},
    {501, "a store compares itself with stores", {Instrument::kSickness, "machines", 6, false}},
    {502, "each link to a machine counts", {Instrument::kSickness, "machines", 6, false}},
    {503, "the planner gives siblings two voters", {kSim, "machines", 200, false}},
    {504, "an operator gives siblings two voters", {kSim, "machines", 200, false}},
    {505, "a leader writes before it has heard a clock", {kStores, "leads-before-clock", 5, true}},
    {530, "balance takes leaders out of their zone", {kSim, "placement-zones", 200, false}},
    {531, "no voter is brought to the preferred zone", {kSim, "placement-zones", 200, false}},
    {360, "a new collection keeps too few replicas", {Instrument::kFoundings, "", 100, true}},
    {361, "a new collection stays on forbidden stores", {Instrument::kFoundings, "", 100, true}},
    {362, "a creation needs the newest collection", {Instrument::kFoundings, "", 100, true}},
    {363, "the meta range keeps three replicas", {Instrument::kFoundings, "", 100, true}},
    {590,
     "a stale range is revived with its old bounds",
     {Instrument::kDisasters, "", 3000, false}},
    {591, "a recovery prefers the older descriptor", {Instrument::kDisasters, "", 3000, false}},
    {592, "a recovery overlooks a split in the log", {Instrument::kDisasters, "", 3000, false}},
    {593, "a recovery overlooks a merge in the log", {Instrument::kDisasters, "", 3000, false}},
    {594, "a revived range stays frozen", {kStores, "recovers-frozen", 5, true}},
    {595, "a repeated recovery removes a new range", {Instrument::kDisasters, "", 3000, false}},
    {596, "a survivor applies its own removal", {Instrument::kDisasters, "", 3000, false}},
    {683, "revived leases lack the keys of others", {Instrument::kRecoveries, "", 1000, false}},
    {597, "the leader's flag becomes the setting", {Instrument::kSettings, "", 300, false}},
    {598, "an upgrade takes the replicas from the flags", {Instrument::kSettings, "", 300, false}},
    {599, "flags overwrite a pinned setting", {Instrument::kSettings, "", 300, false}},
    {600, "a sealed range takes writes", {Instrument::kRestores, "", 300, false}},
    {601, "a lifted seal still allows a replacement", {Instrument::kRestores, "", 300, false}},
    {602, "a closed collection serves clients", {Instrument::kRestores, "", 300, false}},
    {603, "a replaced collection is not emptied", {Instrument::kRestores, "", 300, false}},
    {604, "a trim removes held records", {Instrument::kRestores, "", 300, false}},
    {605, "any history of a backup is accepted", {Instrument::kRestores, "", 300, false}},
    {606, "the revision of a name is forgotten", {Instrument::kRestores, "", 300, false}},
    {640, "a read within a run skips the other ranges", {kTxn, "absent-keys", 200, false}},
    {641, "a read within a run ignores removals", {kTxn, "absent-keys", 400, false}},
    {642, "an absent key is only read after the pivot", {kTxn, "absent-keys", 400, false}},
    {643, "a summary ignores the floor", {kTxn, "runs", 200, false}},
    {644, "a summary ignores the expiry", {kTxn, "quiet-runs", 200, false}},
    {645, "a read within a run always claims a version", {kTxn, "runs", 200, false}},
    {646, "the members of a group share one version", {kTxn, "rushes", 200, false}},
    {647, "a member does not see the add of an earlier one", {kTxn, "rushes", 200, false}},
    {648, "a resolve does not remember a member's answer", {kTxn, "rushes", 200, false}},
    {649, "the outcome row loses the answers", {kTxn, "finished-groups", 200, false}},
    {650, "a kept expiry counts from the later member", {kTxn, "rushes", 200, false}},
    {651, "a resolve lies only above the first member", {kTxn, "rushes", 200, false}},
    {652, "a set does not keep the expiry", {kTxn, "rushes", 200, false}},
    {670, "a reused request id passes for a repeat", {Instrument::kRepeats, "", 20, false}},
    {671, "an idempotency key may be present", {Instrument::kRepeats, "", 20, false}},
    {672, "a repeat reports its own failed comparison", {Instrument::kRepeats, "", 20, false}},
    {680, "a promise is withdrawn as soon as its stream ends", {kSim, "resets", 200, false}},
    {681, "a leader reads by support that is only held", {kSim, "resets", 200, false}},
    {682, "a short request cuts a longer promise", {kLeases, "", 1000, true}},
    {690, "commands overtake an older cluster's raise", {Instrument::kOlderStores, "", 50, false}},
    {691, "an older cluster's raise needs all stores", {Instrument::kOlderStores, "", 50, false}},
    {692, "an older directory keeps its format", {Instrument::kOlderStores, "", 50, false}},
};

}  // namespace

const char* ToString(Instrument instrument) {
  switch (instrument) {
    case Instrument::kSimulator:
      return "simulator";
    case Instrument::kTopologies:
      return "simulator, liveness";
    case Instrument::kCollections:
      return "simulator, collections";
    case Instrument::kKeyspaces:
      return "simulator, keyspaces";
    case Instrument::kTransactions:
      return "simulator, transactions";
    case Instrument::kUpgrades:
      return "simulator, upgrades";
    case Instrument::kOlderStores:
      return "simulator, older directories";
    case Instrument::kDisasters:
      return "simulator, disasters";
    case Instrument::kRepeats:
      return "simulator, repeats";
    case Instrument::kRestores:
      return "simulator, restores";
    case Instrument::kSettings:
      return "simulator, settings";
    case Instrument::kRecoveries:
      return "simulator, recoveries";
    case Instrument::kSickness:
      return "simulator, gray failures";
    case Instrument::kFoundings:
      return "simulator, new collections";
    case Instrument::kClocks:
      return "simulator, clocks";
    case Instrument::kCores:
      return "cores";
    case Instrument::kStores:
      return "stores";
    case Instrument::kLeases:
      return "store leases";
    case Instrument::kDirectory:
      return "directory";
    case Instrument::kLogCrashes:
      return "log, crashes";
    case Instrument::kLogDamage:
      return "log, damage";
    case Instrument::kComparison:
      return "comparison";
    case Instrument::kOwnTest:
      return "own test";
  }
  return "";
}

const std::vector<MutantInfo>& AllMutants() {
  static const auto* all = new std::vector<MutantInfo>(std::begin(kMutants), std::end(kMutants));
  return *all;
}

}  // namespace rasputin::mutants
