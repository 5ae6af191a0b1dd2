// See problem_table.h. deploy/reference_problems.py reads this file, so the texts stay literals.

#include "server/status/inspection/problem_table.h"

#include <iterator>

namespace rasputin::server {
namespace {

constexpr ProblemAdvice GeneralAdvice(const char* text, const char* command = "") {
  return {"", "", text, command};
}

constexpr ProblemAdvice AdviceInCase(const char* name, const char* when, const char* text,
                                     const char* command = "") {
  return {name, when, text, command};
}

constexpr ProblemKind kProblemTable[] = {
    {"split-brain",
     ProblemKind::kCritical,
     "Some keys are served twice after a [recovery](disasters.md#when-a-majority-is-lost), so "
     "clients may see different data.",
     {AdviceInCase(
          "both-run", "Stores that were declared lost run again.",
          "Stop the nodes of one side now, and keep their directories. Stop those that were "
          "declared lost, unless {survivor|the survivor} is a clone or the recovery was a mistake.",
          "rasputin store audit"),
      AdviceInCase("overlap", "Two ranges overlap.",
                   "Stop the clients, copy the directories of all nodes, and restore a backup from "
                   "before the recovery into a new cluster.",
                   "rasputin range ls")}},
    {"store-silent",
     ProblemKind::kCritical,
     "A store does not answer.",
     {GeneralAdvice("Start the node, or mend the network.", "rasputin cluster status"),
      AdviceInCase(
          "declared-lost", "It was declared lost in a recovery.",
          "Never start it again, because it would serve another history. Take it off the list:",
          "rasputin store forget {store|STORE}"),
      AdviceInCase("not-open", "",
                   "Restart no other node. Wait if this one is starting, or replaces the store by "
                   "itself, as a pod of Kubernetes does. Otherwise give it its own disk back.",
                   "rasputin cluster status"),
      AdviceInCase(
          "no-tls", "",
          "Compare the two nodes' --secret-file, or what `rasputin certs show` says of their "
          "--certs-dir. If one node has missed a renewal or a rotation, copy the new files to it.",
          "rasputin cluster status"),
      AdviceInCase("still-heard", "",
                   "It may have stopped a moment ago. If this lasts, check the network and the "
                   "firewall between the two nodes, and whether the silent one is overloaded.",
                   "rasputin cluster status"),
      AdviceInCase("sibling-runs", "[Another store of its node](stores.md) runs.",
                   "The node restarts a store that has ended. If the store hangs, kill its "
                   "process. If that does not help, read what the log says of {number|that store}, "
                   "and check its disk and the firewall. Restart no other node.",
                   "rasputin store ls"),
      AdviceInCase("disk-lost", "It does not come back.",
                   "If its disk is lost for good, [add a node](disasters.md#replacing-a-dead-node) "
                   "and use `rasputin store decommission`."),
      AdviceInCase(
          "leaving", "",
          "It is being decommissioned, so this also ends when `rasputin plan` has no work left.")}},
    {"shard-hung",
     ProblemKind::kCritical,
     "A node's event loop has been stuck for half the length of a lease (1 s by default), usually "
     "on the disk. The node takes no calls, so give `rasputin doctor` another node's address too.",
     {GeneralAdvice("Other replicas take over if there are any. Look for errors of the disk in the "
                    "kernel's log. Restart the node if it does not recover.",
                    "journalctl --dmesg --priority=warning")}},
    {"disk-stalled",
     ProblemKind::kCritical,
     "A write of the Raft log has taken more than half the length of a lease. Until the disk "
     "answers, `/readyz` gives 503.",
     {GeneralAdvice("Other replicas take over if there are any. Look for errors of the disk in the "
                    "kernel's log. [Replace the node](cluster.md#removing-a-node) if stalls recur.",
                    "journalctl --dmesg --priority=warning")}},
    {"disk-full",
     ProblemKind::kCritical,
     "A store [refuses writes that add data](full-disk.md#bringing-writes-back). Nothing is lost, "
     "and reads and deletions go on.",
     {GeneralAdvice("Enlarge the disk, also if `df -i` shows that it lacks inodes. Or delete keys "
                    "or collections. Never delete a file in the storage directory. Readers may "
                    "keep the space of deleted data; this lists them:",
                    "rasputin collection holds")}},
    {"replica-damaged",
     ProblemKind::kCritical,
     "A store has found corrupt bytes, has lost files or has gone back in time, and has not "
     "[healed](#a-store-is-damaged) yet.",
     {AdviceInCase(
          "corrupt", "The store [does not serve](#a-store-is-damaged).",
          "Check its disk. Its node says: {damage|what is damaged, and whether it waits for you}.",
          "rasputin cluster status"),
      AdviceInCase("rollback", "The store reports a rollback.",
                   "Start no older copy or clone of a directory. Follow \"A store that went back "
                   "in time\" in docs/operate/disasters.md.",
                   "rasputin cluster status"),
      AdviceInCase("files-lost", "Files have vanished while the node ran.",
                   "Restart no node yet. Stop whatever deletes files there, and take a backup at "
                   "once. Then follow \"Files were deleted\" in docs/operate/troubleshooting.md."),
      AdviceInCase("values-damaged", "Large values are damaged.",
                   "Start the stores that are down, so that the values can be repaired. Then check "
                   "the disk.",
                   "rasputin cluster status"),
      AdviceInCase("values-lost", "Large values are damaged at every replica.",
                   "The node's log names the ranges in its lines with `event=value-lost`. [Write "
                   "those values anew](#large-values-are-damaged), or restore their collection "
                   "from a backup, under another name or after a drop.")}},
    {"replica-halted",
     ProblemKind::kCritical,
     "A replica has stopped serving, because its rows differ from the others' or because it cannot "
     "apply a log entry.",
     {GeneralAdvice("The cluster replaces it as soon as another replica has passed that entry. "
                    "Start any stores of the range that are down."),
      AdviceInCase("everywhere", "All replicas have halted.",
                   "No replica can pass that entry, so reads and writes of the range fail. Restart "
                   "one of these nodes with more memory or a newer program, or give the entry up "
                   "with --skip-entries={range|RANGE}:{index|INDEX}. See \"An entry that crashes "
                   "nodes\" in docs/operate/integrity.md.")}},
    {"replicas-differ",
     ProblemKind::kCritical,
     "The replicas of a range have different rows, and no majority agrees. Reads may be wrong.",
     {GeneralAdvice(
         "Start any stores that are down, and compare again. If there is still no majority, "
         "[choose the right replica](integrity.md#when-there-is-no-majority) with --trust-store.",
         "rasputin range verify {range|RANGE}")}},
    {"range-without-leader",
     ProblemKind::kCritical,
     "Reads and writes of a range's keys fail. If it is range 1, the meta range, collections and "
     "permissions cannot be changed either.",
     {GeneralAdvice(
          "A range needs a majority of its stores, so bring {stores|them} back. If [a majority is "
          "lost for good](disasters.md#when-a-majority-is-lost), see `rasputind recover --help`.",
          "rasputin range describe {range|RANGE}"),
      AdviceInCase("stores-up", "The stores are up.",
                   "Check that the range's stores reach each other, and that they have the same "
                   "--lease-duration-ms.",
                   "rasputin range describe {range|RANGE}"),
      AdviceInCase(
          "all-lost", "No working store has a replica.",
          "If [all replicas of a range are lost for "
          "good](disasters.md#when-a-zone-is-lost), so are its keys: `rasputind recover "
          "lost-majority` makes it anew, and `rasputin restore --lost` brings its data back.")}},
    {"collection-damaged",
     ProblemKind::kCritical,
     "Some ranges of a collection have [lost all replicas](disasters.md#when-a-zone-is-lost), so "
     "it is closed to clients. What has survived can be read as NAME@ID.",
     {GeneralAdvice("Bring the lost data back with `rasputin restore BACKUP --lost`. If no backup "
                    "has it, give it up for good with `rasputin collection open NAME`. This "
                    "command shows the names:",
                    "rasputin collection ls"),
      AdviceInCase("unrecorded", "The cluster has not closed the collection yet.",
                   "That takes a few seconds, but waits for the end of an upgrade, so finish that "
                   "first. Then run `rasputin restore BACKUP --lost`, or give the data up with "
                   "`rasputin collection open NAME`.",
                   "rasputin cluster upgrade --finish"),
      AdviceInCase("restoring", "A restore was loading the collection.",
                   "Repeat that restore, or keep what is left with `rasputin collection open "
                   "NAME`. This command shows the names:",
                   "rasputin collection ls"),
      AdviceInCase("accepted", "The loss was accepted, but the collection is still closed.",
                   "Repeat `rasputin collection open NAME`. This command shows the names:",
                   "rasputin collection ls")}},
    {"clock-unconfirmed",
     ProblemKind::kCritical,
     "A node [distrusts its clock](#a-clock-has-jumped), which has jumped, and too few other nodes "
     "are up to confirm the new time.",
     {GeneralAdvice(
         "If the clock is wrong, set it and restart the node. If it is right, start the other "
         "nodes, or restart this one with --confirm-date=YYYY-MM-DD and today's date. All data "
         "that has expired by then is deleted. Type the date yourself, because `date` would repeat "
         "a wrong clock. This command shows a machine's clock:",
         "timedatectl")}},
    {"range-in-the-future",
     ProblemKind::kCritical,
     "A range's versions are ahead of its leader's clock. It refuses transactions and snapshots, "
     "and nothing in it expires. If it is ten minutes ahead, it also refuses writes with a request "
     "id, which all libraries send.",
     {GeneralAdvice("A clock was ahead, or is behind now. Set all clocks. If the problem stays, "
                    "restart each node with --rewind-versions --confirm-date=YYYY-MM-DD and "
                    "today's date. Follow \"The way back from the future\" in "
                    "docs/operate/disasters.md. This command shows a machine's clock:",
                    "timedatectl"),
      AdviceInCase("near", "",
                   "A clock was ahead, or is behind now. Set it, and the problem ends when that "
                   "time has passed. This command shows a machine's clock:",
                   "timedatectl")}},
    {"store-sick",
     ProblemKind::kWarning,
     "A store is [much slower than its peers](sick-nodes.md). If another store fails, quorums need "
     "the sick one, and all clients are slowed down.",
     {GeneralAdvice("It hands its leaderships to other stores, and gets them back when it has been "
                    "well for a while. Mend the slow part of its machine, or [replace the "
                    "node](cluster.md#removing-a-node).",
                    "rasputin cluster status"),
      AdviceInCase("majority", "",
                   "It cannot step aside while most stores are as slow. Mend those disks, or "
                   "replace the nodes.",
                   "rasputin cluster status")}},
    {"compactions-behind",
     ProblemKind::kWarning,
     "For ten seconds, writes have arrived faster than a store could [compact "
     "them](sick-nodes.md#when-compactions-fall-behind). That is normal during a large import.",
     {GeneralAdvice("Writes are slowed down, unless the store has stepped aside. Write less, add "
                    "nodes, or give it a faster disk or more cores (--compaction-threads).",
                    "rasputin cluster status")}},
    {"clients-suffer",
     ProblemKind::kCritical,
     "Calls or connections [keep failing, being refused or waiting](#calls-fail-or-are-slow).",
     {GeneralAdvice("Mend the other problems first, if there are any. Then do what each line of "
                    "the report says, and check {flags|any flag that it names}. If calls wait or "
                    "run out of time, check the disk, the processor and the network of the store "
                    "that leads, and look for a busy range:",
                    "rasputin top")}},
    {"requirement-unmet",
     ProblemKind::kWarning,
     "A collection does not lie on stores with the labels of its --require.",
     {GeneralAdvice(
         "If too few stores have the labels, start nodes with that --locality, or use `rasputin "
         "collection update NAME --require`. The cluster then moves the replicas by itself.",
         "rasputin plan")}},
    {"range-short-of-replicas",
     ProblemKind::kWarning,
     "A range has fewer working replicas than it should. A store is down, is cut off from the "
     "leader, or [has fallen behind](full-disk.md#a-store-that-has-fallen-behind).",
     {GeneralAdvice(
          "Bring {stores|the missing stores} back. Otherwise the cluster copies the replicas to "
          "other stores after --store-dead-after-seconds, if it has enough stores.",
          "rasputin plan"),
      AdviceInCase("copying", "",
                   "The cluster copies the missing replicas by itself. The plan shows the "
                   "progress, and what is in the way:",
                   "rasputin plan"),
      AdviceInCase("few-nodes", "",
                   "{replicas|N} replicas need as many {places|nodes}, but the cluster has "
                   "{count|fewer}. Add nodes, or lower the number of replicas of the collection, "
                   "which `rasputin range ls` names.",
                   "rasputin plan"),
      AdviceInCase("member-full", "",
                   "Store {store|S} is full and has fallen behind, so deletions do not reach it. "
                   "Enlarge its disk. Or delete data, and have each of these ranges copied anew, "
                   "as with `rasputin range replicas {range|RANGE} remove {store|S}`.",
                   "rasputin plan"),
      AdviceInCase("no-lease", "",
                   "Store {store|S} runs, but grants store {leader|L} no lease. Check the network "
                   "between the two, and the log of store {store|S}.",
                   "rasputin plan"),
      AdviceInCase("no-placement", "",
                   "The placement is paused or off, so the cluster copies no replicas by itself. "
                   "Bring back the stores that are down, or let the placement run.",
                   "rasputin plan")}},
    {"range-badly-spread",
     ProblemKind::kWarning,
     "The loss of one host, rack, zone or region would take down a majority of a range's replicas, "
     "although the cluster could avoid that. Or two of its voters are on one node.",
     {GeneralAdvice("The cluster spreads the replicas by itself within minutes, unless the "
                    "placement is paused or off. The plan shows the progress:",
                    "rasputin plan")}},
    {"preference-unmet",
     ProblemKind::kWarning,
     "Some ranges have no voter on a running, undrained store with the labels of their "
     "collection's [--prefer-leaders](zones.md).",
     {GeneralAdvice("Other stores lead meanwhile. Start or undrain nodes with that --locality, or "
                    "use `rasputin collection update NAME --prefer-leaders`. The cluster then "
                    "moves the leaders by itself.",
                    "rasputin plan")}},
    {"disk-nearly-full",
     ProblemKind::kWarning,
     "Less than a tenth of a disk is free, and less than 100 GiB. A small disk is reported sooner, "
     "when less than a fifth and less than 2 GiB are free.",
     {GeneralAdvice("Enlarge the disk, [add a node](cluster.md#adding-a-node), or delete data. "
                    "Writes are refused when the disk is full.",
                    "rasputin cluster status")}},
    {"backup-failing",
     ProblemKind::kWarning,
     "A [backup](backup.md) reports an error, such as a full disk. With --keep or "
     "--overdue-after, and after broken items, the error stays until its next run.",
     {GeneralAdvice(
         "Remove the cause, and start `rasputin backup` again if it has ended. If a backup has "
         "ended for good, run `rasputin backups forget NAME`. This command shows all backups:",
         "rasputin backups ls")}},
    {"backup-overdue",
     ProblemKind::kWarning,
     "The newest restore point of a [backup](backup.md) is older than its --overdue-after. A "
     "backup counts as `silent` if it has not reported for a minute.",
     {GeneralAdvice("Newer writes are not saved. Read the log of `rasputin backup`, and start it "
                    "again if it has ended. If it is too slow, raise its --bytes-per-second. If a "
                    "backup has ended for good, run `rasputin backups forget NAME`, which keeps "
                    "its files. This command shows all backups:",
                    "rasputin backups ls")}},
    {"etcd-port-closed",
     ProblemKind::kWarning,
     "A node cannot open the port of an etcd keyspace, or its --etcd-keyspace or --etcd-tls names "
     "a keyspace that does not exist.",
     {GeneralAdvice("Clients must use other nodes meanwhile. Free the port, widen the node's "
                    "--etcd-ports, or move the keyspace with `rasputin collection update NAME "
                    "--slot`. This command shows the names:",
                    "rasputin collection ls")}},
    {"etcd-not-compacted",
     ProblemKind::kWarning,
     "Old values take more than half of a keyspace's quota.",
     {GeneralAdvice("Run `etcdctl compact`, or let the cluster compact by age with `rasputin "
                    "collection update NAME --retention 10m`. Old values also stay for --history, "
                    "and for some minutes for a backup, unless you run `rasputin collection "
                    "end-holds NAME`. This command shows the names:",
                    "rasputin collection ls")}},
    {"collection-set-aside",
     ProblemKind::kWarning,
     "`rasputin restore --lost` or a swap has replaced a damaged collection. It stays closed under "
     "another name, and still takes space.",
     {GeneralAdvice("If the new data is right, remove the old with `rasputin collection drop "
                    "NAME`. To try another backup, swap it back with `rasputin collection swap`, "
                    "which also sets aside all writes since the restore. This command shows the "
                    "names:",
                    "rasputin collection ls")}},
    {"creation-stuck",
     ProblemKind::kWarning,
     "A collection has been in creation for more than 30 s, and serves nothing. The cluster keeps "
     "trying to finish it.",
     {GeneralAdvice("Start the nodes that are down. To learn the obstacle, repeat `rasputin "
                    "collection create NAME`. To give up, drop the collection. This command shows "
                    "the names:",
                    "rasputin collection ls")}},
    {"collection-over-quota",
     ProblemKind::kWarning,
     "A collection's [quota](cluster.md#quotas) refuses writes that add data.",
     {GeneralAdvice("Delete data there, or raise the quota with `rasputin collection update NAME "
                    "--quota-bytes`. This command shows the names:",
                    "rasputin collection ls")}},
    {"collection-near-quota",
     ProblemKind::kWarning,
     "A collection uses more than 80% of its [quota](cluster.md#quotas).",
     {GeneralAdvice(
         "Delete or compact data there before writes are refused, or raise the quota with "
         "`rasputin collection update NAME --quota-bytes`. This command shows the names:",
         "rasputin collection ls")}},
    {"metric-at-series-limit",
     ProblemKind::kWarning,
     "A metric has reached its limit of series, usually because a label has very many values. New "
     "series are refused.",
     {GeneralAdvice(
         "Let the sender drop the label, and then [delete its "
         "series](../guide/time-series.md#too-many-series). They also stop counting a day after "
         "their last value. If they are all wanted, raise --metric-series-max at all nodes.")}},
    {"metric-many-series",
     ProblemKind::kWarning,
     "A metric is near its limit of series, or a label has very many values.",
     {GeneralAdvice("Let the sender drop the label, and then delete its series. If they are all "
                    "wanted, raise --metric-series-max at all nodes.")}},
    {"samples-slow",
     ProblemKind::kWarning,
     "Samples of Prometheus cannot take the fast way through [their collection's "
     "journal](../guide/prometheus.md#many-samples).",
     {GeneralAdvice("Prometheus may fall behind."),
      AdviceInCase("stalled", "No samples have left the journal for a minute.",
                   "A full journal refuses new samples, so mend the collection's ranges, or free "
                   "their disks."),
      AdviceInCase("bypassed", "At least 1,000 samples a second bypass the journal.",
                   "Remove the collection's --history, or stop its snapshots and subscribers and "
                   "run `rasputin collection end-holds NAME`.")}},
    {"log-group-stuck",
     ProblemKind::kWarning,
     "A consumer group makes no progress.",
     {AdviceInCase(
          "outside", "Its position lies outside of the records.",
          "`rasputin log describe STREAM --collection NAME` shows the partitions and how to go on. "
          "`rasputin log set-position STREAM --collection NAME --group GROUP --skip-trimmed` "
          "accepts a loss, and lets the group go on at the oldest record."),
      AdviceInCase("failing",
                   "A record has [three "
                   "failures](../guide/logs.md#records-that-crash-their-handler) or more.",
                   "`rasputin log read STREAM --collection NAME --partition N --from OFFSET "
                   "--limit 1` shows the record. Mend the handler, or let it move deliveries with "
                   "`failures` to a dead-letter stream. To skip the record, stop the members and "
                   "give the next offset to `rasputin log set-position`."),
      AdviceInCase(
          "hung", "A member has unread records, and does not move on.",
          "Restart the member, or free its partitions with `rasputin client-lease revoke LEASE`. A "
          "member with a [processing timeout](../guide/logs.md#handlers-that-hang) does that by "
          "itself. If one delivery rightly takes so long, lower the member's limit of records, or "
          "raise --group-stall-seconds.")}},
    {"log-group-behind",
     ProblemKind::kWarning,
     "A consumer group has unread records that have used 80% of their retention.",
     {GeneralAdvice(
         "Start more members, or raise the retention with `rasputin collection update "
         "NAME` and --retention or --retention-bytes. For a group that nobody needs, "
         "remove it with `rasputin log set-position STREAM --group GROUP --remove-group`.")}},
    {"log-stream-lopsided",
     ProblemKind::kWarning,
     "One partition of a stream is trimmed for its size while the others are empty, so the stream "
     "keeps only a part of what it could.",
     {GeneralAdvice(
         "Records without a key [go to partition 0](../guide/logs.md#partitions). Give the records "
         "different keys, or append them with the option `spread`. If one partition is meant, "
         "raise the limit with `rasputin collection update NAME` and --retention-bytes. This "
         "report goes an hour after the last such trim.")}},
    {"subscriber-behind",
     ProblemKind::kWarning,
     "A named subscriber has lost the history that it needs, or soon will.",
     {AdviceInCase("near", "Its position has used 80% of the collection's --history.",
                   "Start its program, make that faster, or raise --history with `rasputin "
                   "collection update NAME`. If nobody needs the subscriber, remove it."),
      AdviceInCase("gone", "Its position is older than that, or its collection is gone.",
                   "Unless its program still runs and catches up, remove it with `rasputin "
                   "subscriber remove NAME --collection COLLECTION`. Add `--user USER` for that of "
                   "another user, or `--user -` for one without a user. If it is still needed, "
                   "create it anew and let its program copy the keys again.")}},
    {"metrics-refused",
     ProblemKind::kWarning,
     "A node has refused values that were sent to a collection of time series.",
     {GeneralAdvice(
         "Do what each line of the report says. A line goes 10 minutes after its last refusal.")}},
    {"metrics-doubled",
     ProblemKind::kWarning,
     "Metrics with one service, process id and start time come under [several "
     "resources](../reference/time-series.md#running-totals) at once, and each resource counts. "
     "Nodes compare only a sample of their senders.",
     {GeneralAdvice(
         "If gateways add the attribute that differs, drop it there. For running totals, it is "
         "enough to give each sender its own service.instance.id, or to send deltas. If the "
         "senders really are several, their sum is right. This report goes 10 minutes after the "
         "cause.")}},
    {"async-writes-lost",
     ProblemKind::kWarning,
     "Writes that a store had [acknowledged alone](../guide/async.md#what-is-counted) are gone, or "
     "may "
     "be.",
     {GeneralAdvice(
         "Search the node's log for `event=async-` to see the ranges and the versions, and write "
         "the data again if you can. This report goes an hour after the last loss.")}},
    {"store-quarantined",
     ProblemKind::kWarning,
     "A node has replaced its damaged store, and keeps it in a folder `quarantined-*`. It empties "
     "that folder only if it needs the room and other stores have the data.",
     {GeneralAdvice("Check that disk. The folder may hold the only copy of a range, so delete it "
                    "only when every range has a leader and all its replicas.")}},
    {"replica-replaced",
     ProblemKind::kWarning,
     "A store had to halt a replica, and keeps its rows in the folder "
     "[`evidence`](integrity.md#comparing-replicas).",
     {GeneralAdvice("The node's log says why, with `event=replica-halted`. Check the memory and "
                    "the disk of that machine, and then move or delete the files.")}},
    {"messages-damaged",
     ProblemKind::kWarning,
     "In the last ten minutes, a node has dropped a message that did not match its checksum.",
     {GeneralAdvice(
         "No data was harmed. Check the network between the two machines, and their memory.")}},
    {"flags-differ",
     ProblemKind::kWarning,
     "Nodes disagree about a flag.",
     {AdviceInCase("setting", "It is a [setting of the cluster](cluster.md#settings).",
                   "Such a flag changes the setting only when all nodes agree. Restart those that "
                   "differ, one at a time, or set the value with `rasputin cluster settings`."),
      AdviceInCase("waiting", "", "Start the others with it, or change the setting by its command.",
                   "rasputin cluster settings"),
      AdviceInCase("leases", "It is --lease-duration-ms or --clock-rate-error-max.",
                   "Nodes with different values refuse each other's leases. Restart those that "
                   "differ with the value of the others.")}},
    {"clock-differs",
     ProblemKind::kWarning,
     "A node's clock is more than 0.1 s from the median of all nodes. This check is too "
     "coarse for collections with --real-time-order.",
     {GeneralAdvice(
         "Restore points can have writes in the wrong order, and transactions fail beyond a "
         "second. [Run NTP](cluster.md#clocks) on all machines. This command shows whether a "
         "machine does:",
         "timedatectl")}},
    {"certificate-expires",
     ProblemKind::kWarning,
     "A certificate that a node uses expires within 30 days.",
     {GeneralAdvice("[Put a new one](security.md#renewal) into the node's --certs-dir; it needs no "
                    "restart. `rasputin certs node HOST --renew` makes that of a node, and "
                    "`rasputin certs rotate` a new authority.",
                    "rasputin certs node --help"),
      AdviceInCase(
          "keyspace", "",
          "Renew that file of --etcd-tls with the tool that made it. For kubeadm's server.crt, "
          "that is `kubeadm certs renew etcd-server`. The node needs no restart.")}},
    {"tls-folder-refused",
     ProblemKind::kWarning,
     "A node's new certificates would not work. It goes on with the old ones, but may not start "
     "again.",
     {GeneralAdvice("Mend the --secret-file, or the files in --certs-dir or --etcd-tls, which the "
                    "node reads again within ten "
                    "seconds. Its log names the fault, with `event=certificates-refused`.",
                    "rasputin certs show --help")}},
    {"token-expires",
     ProblemKind::kWarning,
     "Clients use a token that has expired, or that is in the last tenth of its life and has at "
     "most 14 days left. A node that restarts forgets which tokens were used.",
     {GeneralAdvice("Give the clients a new one from `rasputin token create USER`. Then end this "
                    "warning with `rasputin token revoke ID`.",
                    "rasputin token ls")}},
    {"open-to-network",
     ProblemKind::kWarning,
     "Anybody who reaches a node can read and change all data.",
     {GeneralAdvice("Give all clients [credentials](security.md), and then start the node without "
                    "--tls=optional.",
                    "rasputin cluster status")}},
    {"etcd-open-elsewhere",
     ProblemKind::kWarning,
     "A keyspace asks its clients for credentials, but anybody who reaches a node's --cli-port can "
     "export, replace or drop it.",
     {GeneralAdvice("[Secure the cluster](security.md): start all nodes with --secret-file and "
                    "without --tls=optional. Clients of etcd keep their own credentials. Until "
                    "then, let a firewall close that port.",
                    "rasputin secret create --help")}},
    {"etcd-tls-differs",
     ProblemKind::kWarning,
     "Other nodes give a keyspace's port its own certificate or authority, and this node does not.",
     {GeneralAdvice(
         "Give all nodes the same --etcd-tls. Until then, this node may let in clients that the "
         "others refuse, and clients with TLS may fail there. This command shows the names:",
         "rasputin collection ls")}},
    {"too-few-files",
     ProblemKind::kWarning,
     "A node's [limit of open files](sizing.md#file-descriptors) allows fewer than half of "
     "--connections-max connections, or it has just refused one. Its log names the client with the "
     "most connections.",
     {GeneralAdvice("More connections need a higher hard limit of open files (`LimitNOFILE=` of "
                    "systemd), and a restart. This command shows the limit of a shell:",
                    "ulimit -Hn")}},
    {"placement-paused",
     ProblemKind::kWarning,
     "An operator has paused the placement, so the cluster neither balances load nor replaces lost "
     "replicas.",
     {GeneralAdvice("Resume it when the work that needed the pause is done:",
                    "rasputin plan resume")}},
    {"versions-differ",
     ProblemKind::kWarning,
     "The nodes run different versions of `rasputind`.",
     {GeneralAdvice("That is safe during an [upgrade](upgrades.md). Upgrade the remaining nodes "
                    "one at a time, or take the upgraded ones back.",
                    "rasputin cluster status")}},
    {"upgrade-not-finished",
     ProblemKind::kWarning,
     "All nodes run a newer program, but the [upgrade is not "
     "finished](upgrades.md#finishing-an-upgrade).",
     {GeneralAdvice("New features wait until you run `rasputin cluster upgrade --finish`. After "
                    "that, nodes cannot go back to the old program.",
                    "rasputin cluster upgrade")}},
};
static_assert(std::size(kProblemTable) <= 64, "ProblemFinder has one bit for each kind");

}  // namespace

absl::Span<const ProblemKind> ProblemKinds() { return kProblemTable; }

}  // namespace rasputin::server
