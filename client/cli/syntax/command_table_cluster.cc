// The rows of the commands on the cluster, its ranges and its stores.

#include <vector>

#include "client/cli/syntax/command_topics.h"

namespace rasputin::client {
namespace {

const FlagRow kWait = {"wait", "", "",
                       "Waits until the change is complete. On a terminal, that is the default."};

}  // namespace

std::vector<CommandRow> RangeCommands() {
  return {
      {"range ls",
       "",
       "Lists the ranges in key order, with their leaders, members, and the load of the 1,000 "
       "busiest.",
       {{"collection", "NAME", "", "Only the ranges of this collection."}, kHex}},
      {"range describe",
       "RANGE",
       "Shows one range as its leader sees it; `explain KEY` says it in words.",
       {kHex}},
      {"range split",
       "KEY",
       "Splits the range that holds KEY, so that KEY begins the right half. Repeating it is safe.",
       {kCollection, kHex}},
      {"range merge",
       "RANGE [RIGHT]",
       "Merges a range, by its id, with its right neighbour, which must be on the same stores. "
       "Repeating it is safe if you give the neighbour's id as RIGHT. Otherwise each repetition "
       "merges one more range.",
       {}},
      {"range verify",
       "[RANGE]",
       "Compares the replicas of a range, or of all ranges, and has those replaced that differ "
       "from a majority. The exit code is 0 if all are equal in the end.",
       {{"collection", "NAME", "", "Compares only the ranges of this collection."},
        {"trust-store", "STORE", "",
         "Replaces all replicas of RANGE that differ from this store's, even a majority."}}},
      {"range replicas",
       "RANGE [CHANGE] [STORE] [NEW]",
       "Shows the replicas of a range, or changes them: add STORE, remove STORE, or replace STORE "
       "NEW. Repeating it is safe and goes on where it ended. Without --timeout, it waits ten "
       "minutes, and longer while the copy advances.",
       {}},
      {"lease transfer",
       "RANGE STORE",
       "Hands the leadership of a range to a store that holds a replica. RANGE and STORE are ids, "
       "as in `range ls` and `store ls`. Balancing may undo it; `collection update "
       "--prefer-leaders` lasts.",
       {}},
  };
}

std::vector<CommandRow> AdminCommands() {
  return {
      {"cluster init",
       "",
       "Creates the cluster out of the nodes in the seed list. Repeating it is safe; waits a "
       "minute "
       "unless --timeout is given.",
       {}},
      {"cluster status",
       "",
       "Shows the state, version, load and disk of every store, as a node sees them. The stores "
       "of one node share a row, whose FREE is that of the fullest. It warns of "
       "plaintext, expiring certificates and an unfinished upgrade, and says how many problems "
       "`doctor` finds. Exit code 1 if the cluster is not initialised.",
       {}},
      {"cluster upgrade",
       "",
       "Shows the cluster version, what each store knows, and when an upgrade finishes by itself.",
       {{"hold", "", "",
         "Pauses upgrades, so that none finishes by itself and a rollback stays possible. Exit "
         "code 4 if no store saves that."},
        {"release", "", "", "Ends the pause. Exit code 1 if some store may still keep it."},
        {"finish", "", "",
         "Finishes the upgrade now, even if it is paused. The older program cannot run "
         "afterwards."}}},
      {"cluster settings",
       "[NAME] [VALUE]",
       "Lists the settings that apply to the whole cluster, or changes one. Flags then no longer "
       "change it.",
       {{"reset", "", "", "Lets the flag change the setting again, once all nodes agree."}}},
      {"doctor",
       "",
       "Lists what needs an operator, with advice and a command for each problem. Exit code 1 if "
       "there is any. If no node answers, it says what is wrong with each of --endpoints; the exit "
       "code is then 3, or 4 if a node refuses you.",
       {}},
  };
}

std::vector<CommandRow> LoadCommands() {
  return {
      {"explain",
       "KEY",
       "Says in words which range holds KEY, where it is and who leads it, what its load is, when "
       "it would split, and what was decided about it lately and why.",
       {kCollection, kHex}},
      {"console",
       "",
       "Serves the console for a browser on this machine, with the keys that a node with TLS "
       "hides. It needs the right `inspect`, and runs until Ctrl-C.",
       {{"port", "PORT", "0", "Listens at this port of 127.0.0.1; 0: at any free one."}}},
      {"top",
       "",
       "Shows the busiest ranges, keys and clients, the stores, and the newest slow calls and "
       "decisions. On a terminal it does so each second. With --heatmap it draws the load of all "
       "keys over time instead.",
       {{"once", "", "", "Shows them once, on a terminal too."},
        {"rows", "COUNT", "20",
         "At most this many ranges and decisions, up to 1000, and a quarter as many keys, clients "
         "and slow calls. A heat map has at most 128."},
        {"heatmap", "", "", "Draws a heat map. Set NO_COLOR for one without colours."},
        {"span", "TIME", "15m", "Heat map: how far it looks back, from 10s to 7d."},
        {"measure", "NAME", "requests",
         "Heat map: requests, reads, writes, read-bytes or written-bytes."},
        {"collection", "NAME", "", "Heat map: only this collection."},
        {"hex", "", "", "Keys are shown in hexadecimal."}}},
  };
}

std::vector<CommandRow> StoreCommands() {
  return {
      {"store ls",
       "",
       "Lists the stores with the facts of `cluster status`. It needs the meta range.",
       {}},
      {"store replace",
       "STORE NEW",
       "Moves every replica of a store, dead or alive, to another one, one range at a time. A "
       "range that is already on both stores keeps both replicas, unless it has one to spare. The "
       "command lists such ranges, and exits with code 4. Repeating it goes on where it ended. "
       "Without --timeout, it waits ten minutes for each range, and longer while a copy advances.",
       {}},
      {"store drain",
       "STORE",
       "Has the cluster hand the store's leaderships to other stores, and give it neither "
       "leaderships "
       "nor replicas until `store undrain`. Its replicas stay. A host or an address in the "
       "place of STORE names all stores of that node.",
       {kWait}},
      {"store undrain",
       "STORE",
       "Lets the store take leaderships and replicas again. It also cancels a decommissioning. "
       "A host or an address in the place of STORE names all stores of that node.",
       {}},
      {"store ok-to-stop",
       "STORES",
       "Says whether every range would keep a quorum of sound replicas without these stores. Exit "
       "code 1 if not. STORES is a list of ids, hosts or addresses, with commas.",
       {}},
      {"store decommission",
       "STORE",
       "Has the cluster move everything off the store and take it off the list for good. "
       "Repeating it is safe. A host or an address in the place of STORE names all stores of that "
       "node.",
       {kWait}},
      {"plan",
       "[CHANGE]",
       "Shows what the cluster moves by itself, what it will move and has moved, and why; "
       "pause stops that until resume.",
       {}},
      {"store forget",
       "STORE",
       "Takes a store that holds no replica any more off the list, for good. Repeating it is safe.",
       {}},
  };
}

std::vector<CommandRow> KubernetesCommands() {
  const FlagRow storage = {"storage-dir", "FOLDER", "/var/lib/rasputin/data",
                           "The --storage-dir of the pod's node."};
  const FlagRow account = {"account-dir", "FOLDER", "/var/run/secrets/kubernetes.io/serviceaccount",
                           "Holds the service account's files token, ca.crt and namespace."};
  return {
      {"kubernetes start",
       "",
       "Runs as the init container of a pod. It ensures that only the first volume of pod 0 can "
       "ever create the cluster, gives all pods one secret, and claims the volume of the backups. "
       "It reads the same variables as `kubernetes stop`.",
       {storage,
        account,
        {"config-map", "NAME", "rasputin-founder", "Remembers that the cluster was created."},
        {"secret-name", "NAME", "",
         "The Secret that holds the cluster's secret. The first pod fills it."},
        {"secret-copy", "FILE", "/var/lib/rasputin/cluster-secret",
         "Gets a copy of that Secret. It is the node's --secret-file."},
        {"tls", "MODE", "required",
         "The node's --tls. An open cluster gets a secret only with `optional`."}}},
      {"kubernetes stop",
       "",
       "Runs as the preStop hook of a pod. If the pod's StatefulSet was scaled below it, this has "
       "its store decommissioned and waits for that. Otherwise it waits while another store is "
       "down or another pod stops. It reads POD_NAME, KUBERNETES_SERVICE_HOST and "
       "KUBERNETES_SERVICE_PORT, and also FOUNDER, PEERS and NAMESPACE of deploy/base. --timeout "
       "limits only the wait for answers.",
       {storage,
        account,
        {"seeds", "COUNT", "3", "With fewer pods than this, no store is decommissioned."},
        {"logfile", "FILE", "",
         "Also appends the messages to this file; /proc/1/fd/1 is the container's log."}}},
  };
}

std::vector<CommandRow> BackupListCommands() {
  return {
      {"backups ls",
       "",
       "Lists the backups that have reported to the cluster. It shows the newest restore point of "
       "each, and whether that is overdue.",
       {}},
      {"backups forget",
       "NAME",
       "Makes the cluster stop expecting a backup. Its files stay. A backup that still runs comes "
       "back with its next report.",
       {}},
  };
}

// Those that act against the protocol's own judgement.
std::vector<CommandRow> WithdrawCommands() {
  return {
      {"store withdraw",
       "STORE",
       "Has every store that is reached withdraw what it promised to a leader on STORE, which must "
       "be proved dead, so that others may lead at once. If STORE is NOT dead it may serve stale "
       "reads for about a lease; no write is lost. A store that was heard less than half a lease "
       "ago (1 s) is refused. The command first waits for that long, which is enough after a kill. "
       "Every store records the withdrawal; see `store audit`.",
       {{"i-proved-that-this-store-is-dead", "STORE", "",
         "Required: repeat the store's id to confirm that its process is gone or its machine is "
         "off. A store that does not answer may still be alive."}}},
      {"store audit",
       "",
       "Shows where operators overrode the protocol's safety rules: promises withdrawn, ranges "
       "recovered from a survivor.",
       {}},
  };
}

}  // namespace rasputin::client
