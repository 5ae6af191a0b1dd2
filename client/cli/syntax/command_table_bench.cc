// The row of the command `bench`.

#include "client/cli/syntax/command_topics.h"

namespace rasputin::client {

CommandRow BenchCommand() {
  return {
      "bench",
      "",
      "Measures throughput, latency and CPU under load. Its keys are in a collection of its own, "
      "which it drops at the end. CPU of servers is counted where they "
      "run on this machine; OTHERS is the share of its processors that other processes took.",
      {{"operations", "LIST", "set,get,cas",
        "The operations to measure, one after the other: set, get, cas, scan (1 to 100 rows), "
        "ycsb-a to ycsb-f, txn (compares and sets three keys), transfer (reads three keys, then "
        "sets them if unchanged), increment (of one counter; with --etcd by compare and put), "
        "update (with --etcd: compares a key's revision and sets it)."},
       {"outstanding", "LIST", "1,64,256",
        "How many operations are under way at most; 1600 with --pipeline, or else 1024 with "
        "--rate."},
       {"pipeline", "", "",
        "Uses the Pipeline stream, and for etcd transactions of 100 operations."},
       {"lean-client", "", "",
        "Speaks gRPC without the gRPC library, whose cost can hide what the servers can do."},
       {"request-ids", "", "", "Gives each write a RequestId, as the C++ client does."},
       {"rate", "COUNT", "0",
        "Starts this many operations a second, and measures latency from the intended start. With "
        "0, one starts whenever one ends."},
       {"distribution", "NAME", "",
        "Chooses keys: uniform, zipfian, hot (nine of ten operations on one key) or tail (sets "
        "append keys, reads prefer the newest). Without it: uniform, or as YCSB defines."},
       {"ranges", "COUNT", "1", "Splits the keys into this many ranges first."},
       {"splits", "COUNT", "0",
        "Splits the first range this many times during each loop. The JSON shows how long each "
        "split stalled requests."},
       {"subscribers", "COUNT", "0",
        "Follows the sets with this many change streams, and shows their events and delay."},
       {"skip-load", "", "",
        "Does not write the keys first. Reads then need a --collection that holds them."},
       {"connections", "COUNT", "4", "TCP connections to each node."},
       {"threads", "COUNT", "1", "Threads of the client; each serves some of the connections."},
       {"keys", "COUNT", "100000", "How many different keys."},
       {"value-size", "BYTES", "256", "Size of a value."},
       {"seconds", "SECONDS", "10", "How long each loop is measured, for example 0.5."},
       {"warmup", "SECONDS", "2", "How long each loop runs before the measurement begins."},
       {"rounds", "COUNT", "1", "How often each loop is repeated; 3 with --compare."},
       {"collection", "NAME", "",
        "Writes --keys keys `bench-...` into this collection instead; they stay."},
       {"any-node", "", "", "Goes to the endpoints round robin instead of to the leaders."},
       {"etcd", "HOST:PORT,...", "", "Drives this etcd cluster instead, with the same load."},
       {"etcd-certs-dir", "PATH", "",
        "Calls etcd with TLS. The folder holds ca.crt, and tls.crt and tls.key if etcd wants "
        "them."},
       {"compare", "", "", "Alternates between both clusters and shows them in one table."},
       {"pids", "NAME=PID,...", "",
        "Processes whose CPU is counted, instead of those found by their ports; names of etcd's "
        "begin with etcd. A node's main process stands for all its stores."},
       {"allow-errors", "", "",
        "Exits with 0 although some operations fail, for a measurement under faults or overload."},
       {"result", "PATH", "", "Also writes the result as JSON to a file."}}};
}

}  // namespace rasputin::client
